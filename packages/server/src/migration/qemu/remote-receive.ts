/**
 * Receives a live migration of a VM from another cluster. A local QEMU waits for the disks and memory, and
 * the source decides when the VM resumes.
 */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import type { Server } from 'node:net';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest } from '../../guests/core/guest-store.ts';
import {
  cloudInitKey,
  createCloudInitDrive,
  newCloudInitStorage,
} from '../../guests/qemu/cloud-init/drive.ts';
import { writeCloudInit } from '../../guests/qemu/cloud-init/refresh.ts';
import { requireQemuConfig } from '../../guests/qemu/config.ts';
import { formatDrive, parseDrive } from '../../guests/qemu/drive-value.ts';
import { guestAccount } from '../../guests/qemu/guest-account.ts';
import { startVm } from '../../guests/qemu/lifecycle/start.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { waitForMigrationStatus } from '../../guests/qemu/qmp/migration-job.ts';
import { savedHardware } from '../../guests/qemu/saved-state/load.ts';
import type { MustWait } from '../../host/process/pause-when-full.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { listenWithBackpressure } from '../remote/backpressure-socket.ts';
import type { TunnelValues } from '../remote/commands.ts';
import { incomingVmSockets } from '../remote/sockets.ts';
import type { LiveReceiver } from '../remote/strategy.ts';
import { exportDisk, sparseDiskKeys } from './disk-exports.ts';

const objectIn = (params: TunnelValues, key: string): TunnelValues => {
  const value = params[key];
  return typeof value === 'object' && value !== null ? (value as TunnelValues) : {};
};

/** Creates the drive that a value such as `local:cloudinit` requests. An incoming live migration does not write it. */
export async function createRequestedCloudInit(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
  authorize: (storage: string) => void,
  task: TaskContext,
): Promise<ConfigProperties> {
  const key = cloudInitKey(properties);
  if (key === undefined) return properties;
  const requested = parseDrive(key, properties[key] ?? '');
  const storage = newCloudInitStorage(requested);
  if (storage === undefined) return properties;
  authorize(storage);
  const drive = await createCloudInitDrive(services, vmid, requested, storage, task);
  const placed = { ...properties, [key]: formatDrive(key, drive) };
  await writeCloudInit(services, vmid, requireQemuConfig(placed, vmid), drive.file, guestAccount(), task);
  return placed;
}

/** The source's pending decision on whether to resume the VM. */
class Decision {
  readonly promise: Promise<boolean>;
  resolve: (resume: boolean) => void = () => {};

  constructor() {
    this.promise = new Promise((resolve) => {
      this.resolve = resolve;
    });
  }
}

export class IncomingRemoteVm implements LiveReceiver {
  private readonly sockets: ReturnType<typeof incomingVmSockets>;
  /** Socket of QEMU's NBD server, behind the backpressure proxy. */
  private readonly diskSocket: string;
  private readonly end = new AbortController();
  private readonly decision = new Decision();
  private arrived: Promise<unknown> | undefined;
  private started: Promise<void> | undefined;
  private qmp: QmpClient | undefined;
  private server: Server | undefined;

  constructor(
    private readonly services: GuestServices,
    private readonly vmid: number,
    /** Reports whether the target storages are too low on space to accept more data. */
    private readonly mustWait: MustWait,
    private readonly task: TaskContext,
  ) {
    this.sockets = incomingVmSockets(services.paths, vmid);
    this.diskSocket = `${this.sockets.disks.path}-qemu`;
  }

  async start(params: TunnelValues): Promise<TunnelValues> {
    const { services, vmid, task, sockets } = this;
    const { forcemachine, forcecpu, 'nets-host-mtu': mtus } = objectIn(params, 'start_params');
    const keys = Object.keys(objectIn(objectIn(params, 'migrate_opts'), 'nbd'));
    const known = { runningmachine: forcemachine, runningcpu: forcecpu, 'running-nets-host-mtu': mtus };
    const texts = Object.entries(known).flatMap(([key, value]) =>
      typeof value === 'string' ? [[key, value] as const] : [],
    );
    const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
    const sparseDisks = await sparseDiskKeys(
      services.storage,
      requireQemuConfig(file.properties, vmid),
      keys,
    );
    const hardware = { ...savedHardware(Object.fromEntries(texts)), incoming: true, sparseDisks };
    const signal = AbortSignal.any([task.signal, this.end.signal]);
    let resolveListening = () => {};
    const listening = new Promise<void>((resolve) => {
      resolveListening = resolve;
    });
    const receive = async (qmp: QmpClient): Promise<boolean> => {
      this.qmp = qmp;
      await this.listen(qmp, keys, sparseDisks);
      this.arrived = waitForMigrationStatus(qmp, 'completed', { signal });
      resolveListening();
      await this.arrived;
      const ended = once(signal, 'abort').then(() => signal.throwIfAborted());
      return (await Promise.race([this.decision.promise, ended])) === true;
    };
    const options = { skiplock: true, incoming: { hardware, receive } };
    this.started = guestLock(services, 'qemu', vmid, { signal }, (lock) =>
      startVm(services, lock, options, { ...task, signal }),
    );
    this.started.catch(() => {});
    await Promise.race([listening, this.started]);
    const drives = keys.map((key) => [
      key,
      { nbd_uri: `nbd:unix:${sockets.disks.name}:exportname=${exportName(key)}` },
    ]);
    return {
      migrate: {
        proto: 'unix',
        addr: sockets.memory.name,
        unix_sockets: keys.length > 0 ? [sockets.disks.name] : [],
      },
      drives: Object.fromEntries(drives),
    };
  }

  private async listen(
    qmp: QmpClient,
    keys: readonly string[],
    sparseDisks: readonly string[],
  ): Promise<void> {
    const { memory, disks } = this.sockets;
    await qmp.execute('migrate-set-capabilities', { capabilities: [{ capability: 'events', state: true }] });
    await qmp.execute('migrate-incoming', { uri: `unix:${memory.path}` });
    if (keys.length === 0) return;
    await qmp.execute('nbd-server-start', { addr: { type: 'unix', data: { path: this.diskSocket } } });
    this.server = await listenWithBackpressure(disks.path, this.diskSocket, this.mustWait, this.end.signal);
    for (const key of keys) await exportDisk(qmp, key, exportName(key), sparseDisks);
  }

  async closeDisks(): Promise<void> {
    await this.arrived;
    await this.qmp?.execute('nbd-server-stop');
  }

  async settle(resume: boolean): Promise<void> {
    this.decision.resolve(resume);
    await this.started;
  }

  async close(): Promise<void> {
    this.end.abort();
    await this.started?.catch(() => {});
    this.server?.close();
    for (const path of [this.sockets.memory.path, this.sockets.disks.path, this.diskSocket])
      rmSync(path, { force: true });
  }
}

const exportName = (key: string): string => `drive-${key}`;
