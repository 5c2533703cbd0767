/**
 * Source side of a live VM migration to another cluster. Disks and memory are sent to the waiting QEMU
 * through sockets at both ends of the tunnel. The tunnel commands are the same as in Proxmox VE.
 */
import { once } from 'node:events';
import { chownSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { attachedVolumesIn } from '../../guests/core/owned-volumes.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import { guestAccount } from '../../guests/qemu/guest-account.ts';
import { withQmp } from '../../guests/qemu/lifecycle/power.ts';
import { type RunningHardware, runningHardware } from '../../guests/qemu/saved-state/save.ts';
import { type RemoteSendContext, sendVolumes, storageFor } from '../remote/send-volumes.ts';
import type { HandOver, RemoteTransfer } from '../remote/strategy.ts';
import { recoverMigrationSourceUndo } from '../undo-names.ts';
import {
  type Destination,
  defaultDowntimeMs,
  isVmExecuting,
  prepareSending,
  sendRunningGuest,
} from './send-running.ts';
import { killSourceQemu, withSendingQmp } from './source-cleanup.ts';
import { summaryText } from './summary.ts';

/** A disk that the target cluster has allocated. */
interface RemoteDisk {
  /** The drive value for the config on the target. */
  readonly drivestr: string;
  readonly volid: string;
}

interface RemoteStartResponse {
  readonly migrate: { readonly addr: string };
  readonly drives?: Readonly<Record<string, { readonly nbd_uri: string }>>;
}

export async function prepareLiveTransfer(
  services: GuestServices,
  { vmid }: LockedGuest,
): Promise<RemoteTransfer> {
  const wasPaused = !(await withQmp(services, vmid, isVmExecuting));
  let disks: ReadonlyMap<string, RemoteDisk> = new Map();
  return {
    undo: [recoverMigrationSourceUndo, { vmid, paused: wasPaused ? 1 : 0 }],
    async placeVolumes(sending, file) {
      const placed = await allocateRemoteDisks(sending, file);
      disks = placed.disks;
      return placed.file;
    },
    restoreRunState: (sending, handOver) => sendRunningVm(sending, disks, wasPaused, handOver),
  };
}

/**
 * Asks the target cluster to allocate an empty disk of the same size for each disk in use. Unused disks are
 * copied offline.
 */
async function allocateRemoteDisks(
  sending: RemoteSendContext,
  file: GuestConfigFile,
): Promise<{ readonly file: GuestConfigFile; readonly disks: ReadonlyMap<string, RemoteDisk> }> {
  const { services, driver, tunnel, options } = sending;
  const inUse = attachedVolumesIn(file.properties, driver.config);
  const placed = await sendVolumes(
    sending,
    file,
    inUse.map(({ key }) => key),
  );
  const disks = new Map<string, RemoteDisk>();
  const properties: Record<string, string> = { ...placed.properties };
  for (const { key, volid } of inUse) {
    const { format, size } = await services.storage.info(volid);
    const storage = storageFor(options, parseVolumeId(volid).storage);
    const drive = { ...optionsOfDrive(properties[key] ?? ''), ...busAndIndexOf(key), file: volid, size };
    const disk = await tunnel.run<RemoteDisk>('disk', { format, storage, drive });
    disks.set(key, disk);
    properties[key] = disk.drivestr;
  }
  return { file: { ...placed, properties }, disks };
}

const optionsOfDrive = (text: string): Record<string, string> =>
  Object.fromEntries(
    text
      .split(',')
      .slice(1)
      .map((part) => {
        const at = part.indexOf('=');
        return [part.slice(0, at), part.slice(at + 1)];
      }),
  );

function busAndIndexOf(key: string): { readonly interface: string; readonly index: number } {
  const [, bus = key, index = '0'] = /^([a-z]+)(\d+)$/.exec(key) ?? [];
  return { interface: bus, index: Number(index) };
}

/**
 * Migrates the VM and resolves once it is running on the target. Until then this node owns the VM and resumes
 * it on failure.
 */
async function sendRunningVm(
  sending: RemoteSendContext,
  disks: ReadonlyMap<string, RemoteDisk>,
  wasPaused: boolean,
  handOver: HandOver,
): Promise<void> {
  const { services, options, tunnel, task } = sending;
  const { vmid, rateLimit } = options;
  const started = await withQmp(services, vmid, async (qmp) => {
    const hardware = await runningHardware(services, vmid, qmp);
    return tunnel.run<RemoteStartResponse>('start', startParams(hardware, disks));
  });
  const folder = services.paths.qemuRun;
  const sockets = {
    memory: join(folder, `${vmid}.away`),
    disks: join(folder, `${vmid}.away-nbd`),
  };
  const exports = new Map(
    Object.entries(started.drives ?? {}).map(([key, drive]) => [key, exportOf(drive.nbd_uri)]),
  );
  const ends = [await forward(sending, sockets.memory, started.migrate.addr)];
  try {
    const [first] = exports.values();
    if (first) ends.push(await forward(sending, sockets.disks, first.socket));
    const destination: Destination = {
      uri: `unix:${sockets.memory}`,
      disk: (key, name) => ({
        driver: 'nbd',
        'node-name': name,
        export: exports.get(key)?.name ?? key,
        discard: 'unmap',
        server: { type: 'unix', path: sockets.disks },
      }),
    };
    const memory = await withSendingQmp(services, vmid, task.signal, async (qmp) => {
      const sending = { rateLimit, downtime: defaultDowntimeMs };
      // No TLS is needed because the tunnel is already encrypted.
      await prepareSending(qmp, sending);
      return sendRunningGuest(qmp, [...disks.keys()], destination, sending, task);
    });
    if (disks.size > 0) await tunnel.run('nbdstop');
    await handOver(wasPaused ? 'unlock' : 'resume');
    task.log(summaryText(memory, performance.now()));
    await killSourceQemu(services, vmid, task);
  } finally {
    for (const end of ends) end();
  }
}

function startParams(
  { runningmachine, runningcpu, 'running-nets-host-mtu': mtus }: RunningHardware,
  disks: ReadonlyMap<string, RemoteDisk>,
) {
  return {
    start_params: {
      statefile: 'unix',
      skiplock: 1,
      forcemachine: runningmachine,
      forcecpu: runningcpu,
      ...(mtus === undefined ? {} : { 'nets-host-mtu': mtus }),
    },
    migrate_opts: { type: 'websocket', nbd_proto_version: 1, nbd: Object.fromEntries(disks) },
  };
}

/** Parses a URI of the form `nbd:unix:SOCKET:exportname=NAME`. */
function exportOf(uri: string): { readonly socket: string; readonly name: string } {
  const [, socket, name] = /^nbd:unix:(.+):exportname=(.+)$/.exec(uri) ?? [];
  if (socket === undefined || name === undefined) throw new Error(`unexpected address of a disk: ${uri}`);
  return { socket, name };
}

/**
 * Opens a local socket for QEMU and forwards its connections to a socket in the target cluster. Returns a
 * function that stops forwarding.
 */
async function forward(
  { cluster, socketPath, tunnel }: RemoteSendContext,
  path: string,
  socket: string,
): Promise<() => void> {
  rmSync(path, { force: true });
  const open = new Set<Duplex>();
  const server = createServer((local) => {
    local.on('error', () => {});
    const connect = async () => {
      const { ticket } = await tunnel.run<{ ticket: string }>('ticket', { path: socket });
      const remote = await cluster.connect(socketPath, { ticket, socket });
      open.add(remote);
      // Do not end the remote stream when QEMU closes, because data may still be in flight. The target
      // signals when it has received everything.
      local.pipe(remote, { end: false });
      remote.pipe(local);
      remote.on('close', () => local.destroy());
    };
    // On failure, close the local socket so that QEMU notices.
    connect().catch(() => local.destroy());
  });
  server.listen(path);
  await once(server, 'listening');
  const { uid, gid } = guestAccount();
  chownSync(path, uid, gid);
  return () => {
    server.close();
    for (const remote of open) remote.destroy();
    rmSync(path, { force: true });
  };
}
