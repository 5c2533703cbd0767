/**
 * Presents a TPM state that is not a local raw volume, such as a qcow2 image, as the plain file that swtpm needs. As in
 * Proxmox VE, qemu-storage-daemon exports it through FUSE. A second process opens the image:
 *
 *     swtpm -> FUSE export -> NBD -> image server -> volume
 *
 * The server can be stopped while the VM runs, because the export holds its requests until it has reconnected. So the
 * storage driver takes and removes the snapshots of the volume as it does for a stopped VM, and only one node has a
 * shared image open for writing. The NBD connection also keeps swtpm from truncating the volume.
 */

import { closeSync, existsSync, openSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { recreateFile } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { readPidFile } from '../../../host/process/pidfile.ts';
import { isShared } from '../../../storage/core/config/storage-config.ts';
import type { ImageSource } from '../../../storage/core/driver.ts';
import { fillImage } from '../../../storage/images/qemu-img.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { blockFiles } from '../confinement/block-files.ts';
import { parseDrive } from '../drive-value.ts';
import { guestAccount } from '../guest-account.ts';
import { hasFuse, tpmStateBytes } from '../tpm-volume.ts';
import { firstHelperFd, helperFolder, startHelper } from './helper-start.ts';
import { hasTpmServerDied, stopStorageDaemon, storageDaemonProgram, tpmFiles } from './tpm-process.ts';

/** How long a request of swtpm waits for the server. */
const reconnectDelaySeconds = 600;

interface ExportedState {
  readonly services: GuestServices;
  readonly vmid: number;
  readonly volid: string;
}

/** Starts the export and returns the path of its file. `stopTpm` ends it. */
export async function exportTpmState(state: ExportedState, isIncoming: boolean): Promise<string> {
  const { services, vmid, volid } = state;
  if (!hasFuse())
    throw tpmError(
      msg`[qemu.tpmNeedsFuse] '${volid}' needs /dev/fuse, which this node lacks. Load the kernel module 'fuse', or move the TPM state to a local storage in the format raw`,
    );
  const { exported, incoming } = tpmFiles(services.paths, vmid);
  const account = guestAccount();
  const { size } = await services.storage.info(volid);
  // swtpm shrinks a raw file to its content, so a volume that was converted from one has no space to grow.
  if (size < tpmStateBytes && !isIncoming) await services.storage.resize(volid, tpmStateBytes);
  // The source node still writes to the image. The state arrives with the memory, so an empty file will do.
  if (isIncoming && isOnSharedStorage(state)) {
    recreateFile(incoming, '', 0o600, account);
    truncateSync(incoming, size);
  }
  await startServer(state);
  recreateFile(exported, '', 0o600);
  await startExport(state);
  return exported;
}

/**
 * Mounts the file as root and hands the connection to a confined process, which could not mount anything. libfuse takes
 * the mount point /dev/fd/N for such a connection.
 */
async function startExport({ services, vmid }: ExportedState): Promise<void> {
  const { exported, server, fuse } = tpmFiles(services.paths, vmid);
  const readyFile = join(services.paths.qemuRun, 'ready');
  const connection = openSync('/dev/fuse', 'r+');
  try {
    const options = 'fd=3,rootmode=100000,user_id=0,group_id=0,allow_other,default_permissions,nosuid,nodev';
    await run(
      'mount',
      ['--internal-only', '--no-canonicalize', '--no-mtab', '-t', 'fuse', '-o', options, 'tpm', exported],
      {
        files: [connection],
      },
    );
    await startHelper(
      { services, vmid },
      {
        ...fuse,
        program: storageDaemonProgram,
        failure: tpmError,
        files: [connection],
        readyFile,
        confinedTo: [
          ['write', server.socket],
          // QEMU requires the mount point to be a regular file, and never opens it.
          ['link', '/dev/fd', '/dev/fuse-fd'],
          ['link', `/dev/fuse-fd/${firstHelperFd}`, storageDaemonProgram],
        ],
        args: [
          '--blockdev',
          `driver=nbd,node-name=state,server.type=unix,server.path=${server.socket},reconnect-delay=${reconnectDelaySeconds}`,
          '--export',
          `type=fuse,id=state,node-name=state,mountpoint=/dev/fd/${firstHelperFd},writable=on,allow-other=on`,
          ...['--pidfile', readyFile],
        ],
      },
    );
  } finally {
    closeSync(connection);
  }
}

/**
 * Runs `work` while no process has the volume of a disk open. That needs no action unless the disk is an exported TPM
 * state. A later call restarts the server if this one is interrupted, so the undo of `work` must use it too.
 */
export async function withTpmImageClosed(
  services: GuestServices,
  vmid: number,
  key: string,
  work: () => Promise<void>,
): Promise<void> {
  const { incoming, server, fuse } = tpmFiles(services.paths, vmid);
  if (key !== 'tpmstate0' || !readPidFile(fuse.pidFile)) return work();
  const state = configuredState(services, vmid);
  await stopStorageDaemon(server);
  try {
    if (existsSync(incoming)) {
      await fillImage({
        from: rawFile(incoming),
        to: await imageOf(state),
        zeroed: false,
        writeThrough: true,
      });
      rmSync(incoming);
    }
    await work();
  } finally {
    await restartServer(state);
  }
}

export type TpmServices = GuestServices & { readonly membership: { catchUp(): Promise<void> } };

/** Returns false if the server has not died. The caller must hold the guest lock. */
export async function restartDeadTpmServer(services: TpmServices, vmid: number): Promise<boolean> {
  if (!hasTpmServerDied(services.paths, vmid)) return false;
  // Another node may have taken over the VM, and a storage fence would not stop a new connection.
  if (isOnSharedStorage(configuredState(services, vmid))) await services.membership.catchUp();
  await restartServer(configuredState(services, vmid));
  return true;
}

/** Throws unless this node owns the VM. */
function configuredState(services: GuestServices, vmid: number): ExportedState {
  const { tpmstate0 = '' } = readGuest(services.store, 'qemu', services.settings.node, vmid).file.properties;
  return { services, vmid, volid: parseDrive('tpmstate0', tpmstate0).file };
}

/** A failure leaves a stale PID file, as a crash does, so that the daemon reports it and tries again. */
async function restartServer(state: ExportedState): Promise<void> {
  const { server } = tpmFiles(state.services.paths, state.vmid);
  try {
    await startServer(state);
  } catch (error) {
    await stopStorageDaemon(server);
    recreateFile(server.pidFile, '', 0o644);
    throw error;
  }
}

/** Stores the state that an incoming migration has brought in its shared volume. This node must own the VM by now. */
export async function adoptIncomingTpmState(services: GuestServices, vmid: number): Promise<void> {
  if (!existsSync(tpmFiles(services.paths, vmid).incoming)) return;
  await withTpmImageClosed(services, vmid, 'tpmstate0', async () => {}).catch((cause: unknown) => {
    throw tpmError(
      msg`[qemu.tpmNotAdopted] the volume could not be opened after the migration, so changes to the TPM are not saved: ${textOf(cause)}. Check the storage, then shut down and start the VM`,
      cause,
    );
  });
}

async function startServer(state: ExportedState): Promise<void> {
  const { incoming, server, fuse } = tpmFiles(state.services.paths, state.vmid);
  const { format, source } = existsSync(incoming) ? rawFile(incoming) : await imageOf(state);
  const image = { driver: format, 'node-name': 'image', file: source };
  await startHelper(state, {
    ...server,
    program: storageDaemonProgram,
    confinedTo: await blockFiles(image),
    failure: tpmError,
    args: [
      // The options are applied in order, so the socket appears only once the image is open.
      ...['--blockdev', JSON.stringify(image)],
      ...['--nbd-server', `addr.type=unix,addr.path=${server.socket}`],
      ...['--export', 'type=nbd,id=image,node-name=image,name=,writable=on,writethrough=on'],
    ],
  });
  // A running export reconnects to the new socket.
  const exportFolder = helperFolder(state.services.paths, state.vmid, fuse);
  if (existsSync(exportFolder.path)) exportFolder.share(server.socket);
}

async function imageOf(state: ExportedState): Promise<ImageSource> {
  const { format, source } = await state.services.storage.imageSource(state.volid);
  // The idle server on the source node of a migration, or on a fenced node, still holds its locks.
  const skipsLocks = source.driver === 'file' && isOnSharedStorage(state);
  return { format, source: skipsLocks ? { ...source, locking: 'off' } : source };
}

const rawFile = (filename: string): ImageSource => ({ format: 'raw', source: { driver: 'file', filename } });

const isOnSharedStorage = ({ services, volid }: ExportedState): boolean =>
  isShared(services.storage.config(parseVolumeId(volid).storage));

export function tpmError(problem: AnyText, cause?: unknown): RyokanError {
  return new RyokanError('failed', msg`[guest.ofOption] ${'tpmstate0'}: ${problem}`, {
    context: { key: 'tpmstate0' },
    cause,
  });
}
