/**
 * Fleecing provides a point-in-time view of a running VM's disks while the guest keeps writing. Each disk has
 * these QEMU block nodes:
 * - `drive-scsi0`: the usual root node, which the guest device is attached to
 * - `before-scsi0`: a filter that copies blocks to the local fleecing image `scratch-scsi0` before they are
 *   overwritten
 * - `format-scsi0`: the disk's image
 * - `moment-scsi0`: the point-in-time view, which reads from both images and is exported over NBD
 *
 * A slow backup therefore never slows down the guest. If a write to the fleecing image fails or times out,
 * the view becomes invalid and the backup fails, but the guest keeps running. A disk without a fleecing image
 * has the same nodes, with overwrite-buffer.ts as `scratch-scsi0`.
 *
 * The undo finds these nodes by name, so it needs no state from the task that created them.
 */

import { rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { every, type Periodic } from '../../../host/every.ts';
import { NbdClient } from '../../../storage/images/nbd/client.ts';
import { stagingPath } from '../../../storage/sources/uploads/staging.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestDisk } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { whileFrozen } from '../agent/fsfreeze.ts';
import { driveNodes } from '../command-line/devices/block.ts';
import { ovmfFiles } from '../command-line/devices/machine.ts';
import { configuredDrives } from '../command-line/drive-options.ts';
import { requireQemuConfig } from '../config.ts';
import { addDiskKey } from '../disk-key.ts';
import { endProcess, withQmp } from '../lifecycle/power.ts';
import { isRunning, vmProcess } from '../lifecycle/process.ts';
import { resolveVolume } from '../lifecycle/start-host.ts';
import { ioUringSupport } from '../qemu-facts.ts';
import { type BlockNode, driveGraph, imageNode, removeNodes, rootNode } from '../qmp/block-graph.ts';
import type { JsonObject, QmpClient } from '../qmp/client.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { shutdownAction } from '../saved-bitmaps/exit-hold.ts';
import { planBitmapSave } from '../saved-bitmaps/save-restore.ts';
import {
  captureLaterWrites,
  type DirtyBitmapRef,
  disableDirtyBitmaps,
  finalizeDirtyBitmaps,
  startDirtyBitmap,
  type Tracking,
} from './dirty-bitmaps.ts';
import { type FleecingPlaces, type FleecingTarget, FleecingTargets } from './fleecing-targets.ts';
import type { ChunkOrder } from './overwrite-buffer.ts';
import type { SpaceCheck } from './space-checks.ts';

/** Undo step that stops fleecing after a backup has crashed. Arguments: `{ vmid }`. */
export const stopFleecingUndo = 'backup.end-moment';

/**
 * QMP timeout in ms for block graph changes. They wait for a disk flush, which can take a long time on slow
 * storage.
 */
const graphChangeOptions = { timeout: 600_000 };

export interface FleecingOptions extends FleecingPlaces {
  /** Runs `work` while the guest is paused. By default, the guest agent freezes the file systems instead. */
  readonly hold?: (qmp: QmpClient, work: () => Promise<void>) => Promise<void>;
  /** Enables dirty bitmaps that track the guest's changes from this point in time. */
  readonly tracking?: Tracking | undefined;
}

/** The point-in-time view of a disk. The caller must close both `disk` and `changes`. */
export interface FleecingDisk {
  readonly disk: NbdClient;
  /**
   * NBD client whose extents report the changes since the last backup. Absent if those changes are unknown.
   */
  readonly changes?: NbdClient;
  readonly direct?: DirectImage;
}

/**
 * A raw image that can be read directly, which is much faster than going through QEMU. Blocks that the guest
 * has written since the point in time must be read again over NBD.
 */
export interface DirectImage {
  readonly path: string;
  /**
   * Opens a client whose extents report the blocks written since the point in time. The caller must close it.
   */
  later(): Promise<Pick<NbdClient, 'extents' | 'close'>>;
}

/** Opens the point-in-time view of the disk with the given key. */
export type OpenFleecingDisk = (key: string) => Promise<FleecingDisk>;

/** Starts fleecing and runs `work` with the point-in-time view. The caller must hold the guest lock. */
export async function withFleecing<T>(
  services: GuestServices,
  vmid: number,
  disks: readonly GuestDisk[],
  options: FleecingOptions,
  task: TaskContext,
  work: (open: OpenFleecingDisk, orders: ReadonlyMap<string, ChunkOrder>) => Promise<T>,
): Promise<T> {
  const socket = qemuRunPaths(services.paths, vmid).nbd;
  const targets = new FleecingTargets(services, vmid, disks.length, task);
  const changes = new Map<string, DirtyBitmapRef>();
  /** Block node name of each image, by disk key. */
  const images = new Map<string, string>();
  let isFinished = false;
  const end = async () => {
    targets.closeBuffers();
    await stopFleecing(services, vmid, task, isFinished).finally(() => targets.closeServer());
    await targets.removeImages();
  };
  const givenUp = new AbortController();
  let earlyEnd: Promise<void> | undefined;
  let spaceTimers: Periodic[] = [];
  // A full storage pauses the guest. `work` may be stuck on the backup storage, so this cannot wait for it.
  const checkSpace = async (check: SpaceCheck, signal: AbortSignal) => {
    if (earlyEnd || !(await check.isLow().catch(() => false))) return;
    if (signal.aborted || givenUp.signal.aborted) return;
    givenUp.abort(new RyokanError('failed', targets.failure));
    task.warn(targets.failure);
    // The final call of `end` tries again and reports the error.
    earlyEnd = end().catch(() => {});
  };
  task.undo(stopFleecingUndo, { vmid });
  try {
    await withQmp(services, vmid, async (qmp) => {
      const filters: JsonObject[] = [];
      for (const disk of disks) {
        const target = await targets.add(disk, options);
        // Undos run in reverse order, and a block device cannot be removed while QEMU has it open.
        task.undo(stopFleecingUndo, { vmid });
        filters.push(await addFilter(services, vmid, qmp, disk.key, target));
        images.set(disk.key, (await imageNode(qmp, disk.key)).name);
        const known = options.tracking && (await startDirtyBitmap(qmp, disk.key, options.tracking));
        if (known) changes.set(disk.key, known);
      }
      // If the guest shuts down during the backup, keep QEMU alive until the backup ends.
      await qmp.execute('set-action', { shutdown: 'pause' });
      // Switch all disks atomically. QEMU blocks guest writes while it reopens the nodes.
      const begin = async () => {
        // QEMU aborts on an empty list, which a VM with nothing but a TPM state or excluded disks has.
        if (filters.length > 0)
          await qmp.execute('blockdev-reopen', { options: filters }, graphChangeOptions);
      };
      if (options.hold) await options.hold(qmp, begin);
      else if (!(await whileFrozen(services, vmid, qmp, task, begin))) await begin();
      await disableDirtyBitmaps(qmp, changes.values());
      await rm(socket, { force: true });
      // Each disk takes several connections, and QEMU's default limit is 100.
      await qmp.execute('nbd-server-start', {
        addr: { type: 'unix', data: { path: socket } },
        'max-connections': 0,
      });
      for (const { key } of disks) {
        const file = `before-${key}`;
        await qmp.execute('blockdev-add', { driver: 'snapshot-access', 'node-name': `moment-${key}`, file });
        const id = `backup-${key}`;
        const bitmaps = changes.has(key) ? [changes.get(key) as JsonObject & DirtyBitmapRef] : [];
        const exportOptions = { type: 'nbd', id, 'node-name': `moment-${key}`, name: key };
        await qmp.execute('block-export-add', { ...exportOptions, bitmaps });
      }
    });
    spaceTimers = targets.spaceChecks.map((check) =>
      every('the space check of fleecing images', check.intervalMs, (signal) => checkSpace(check, signal)),
    );
    const result = await work(async (key) => {
      const bitmap = changes.get(key)?.name;
      const isTracked = options.tracking && !options.tracking.untracked?.has(key);
      const path = isTracked && !targets.buffers.has(key) ? await rawImage(services, disks, key) : undefined;
      const later = () =>
        openLaterWrites(services, vmid, key, images.get(key) ?? '', options.tracking as Tracking, task);
      return {
        disk: await NbdClient.connect(socket, key),
        ...(bitmap === undefined ? {} : { changes: await NbdClient.connect(socket, key, { bitmap }) }),
        ...(path === undefined ? {} : { direct: { path, later } }),
      };
    }, targets.buffers);
    givenUp.signal.throwIfAborted();
    isFinished = true;
    return result;
  } catch (error) {
    givenUp.signal.throwIfAborted();
    // QEMU returns these read errors once a failed copy has made the point-in-time view invalid.
    const isInvalid = /(?:Permission denied|Operation not permitted)$/.test(messageOf(error));
    throw isInvalid || targets.hasStalled
      ? new RyokanError('failed', targets.failure, { cause: error })
      : error;
  } finally {
    await Promise.all(spaceTimers.map((timer) => timer.stop()));
    await earlyEnd;
    await end();
  }
}

/**
 * Returns the path of a disk's image if it can be read directly. It must be an unencrypted raw image that
 * only this node writes to.
 */
async function rawImage(
  { storage }: GuestServices,
  disks: readonly GuestDisk[],
  wanted: string,
): Promise<string | undefined> {
  const disk = disks.find(({ key }) => key === wanted);
  if (!disk) return undefined;
  // On shared storage, this node's page cache may be stale after another node has written to the image.
  const { capabilities } = await storage.driver(parseVolumeId(disk.volid).storage);
  if (capabilities.shared) return undefined;
  const { format, source, key } = await storage.imageSource(disk.volid);
  const { driver, filename, ...others } = source;
  const isPlain = format === 'raw' && !key && Object.keys(others).length === 0;
  return isPlain && (driver === 'file' || driver === 'host_device') ? String(filename) : undefined;
}

async function openLaterWrites(
  services: GuestServices,
  vmid: number,
  key: string,
  image: string,
  tracking: Tracking,
  log: Pick<TaskContext, 'warn'>,
): Promise<NbdClient> {
  const name = `later-${key}`;
  const bitmap = await withQmp(services, vmid, async (qmp) => {
    await waitForFleecingStorage(qmp, log);
    const later = await captureLaterWrites(qmp, image, tracking);
    const node = `moment-${key}`;
    const bitmaps = [{ ...later }];
    await qmp.execute('block-export-add', { type: 'nbd', id: name, 'node-name': node, name, bitmaps });
    return later.name;
  });
  return NbdClient.connect(qemuRunPaths(services.paths, vmid).nbd, name, { bitmap });
}

/**
 * Adds a disk's fleecing nodes without affecting the guest. Returns the `blockdev-reopen` options that insert
 * them into the I/O path.
 */
async function addFilter(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
  key: string,
  { source, volid, timeoutSeconds }: FleecingTarget,
): Promise<JsonObject> {
  const image = await imageNode(qmp, key);
  const target = `scratch-${key}`;
  if (volid !== undefined) await addDiskKey(services, qmp, volid);
  await qmp.execute('blockdev-add', { ...source, 'node-name': target, discard: 'unmap' });
  await qmp.execute('blockdev-add', {
    driver: 'copy-before-write',
    'node-name': `before-${key}`,
    file: image.name,
    target,
    'on-cbw-error': 'break-snapshot',
    'cbw-timeout': timeoutSeconds,
  });
  return { ...(await rootOptions(services, vmid, qmp, key)), file: `before-${key}` };
}

/** Returns the options of a drive's root node, without its child node. */
async function rootOptions(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
  key: string,
): Promise<JsonObject> {
  const root = await rootNode(qmp, key);
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const config = requireQemuConfig(file.properties, vmid);
  if (key === 'efidisk0') return { driver: 'raw', 'node-name': root, size: ovmfFiles(config).varsSize };
  const drive = configuredDrives(config).find((candidate) => candidate.key === key);
  const volume = await resolveVolume(services, key, file.properties[key] ?? '', 'planned');
  if (!drive || !volume) throw new Error(`the configuration has no disk '${key}'`);
  const names = { root, format: `format-${key}`, file: `file-${key}` };
  const { file: _below, ...own } = driveNodes(
    drive,
    volume,
    ioUringSupport(qmp.greeting.version.qemu),
    names,
  ).root;
  return own;
}

/**
 * Restores the original block graph and terminates QEMU if the guest has shut down in the meantime.
 * `isFinished` is true if the backup succeeded. Does nothing if there is nothing to clean up.
 */
export async function stopFleecing(
  services: GuestServices,
  vmid: number,
  log: Pick<TaskContext, 'log' | 'warn'>,
  isFinished = false,
): Promise<void> {
  if (!isRunning(services.paths, vmid)) return;
  const status = await withQmp(services, vmid, async (qmp) => {
    const nodes = await qmp.execute<{ 'node-name': string }[]>('query-named-block-nodes', { flat: true });
    const keys = nodes.flatMap((node) => /^before-(.+)$/.exec(node['node-name'])?.[1] ?? []);
    await waitForFleecingStorage(qmp, log);
    // The NBD server may never have been started.
    await qmp.execute('nbd-server-stop', {}, graphChangeOptions).catch(() => {});
    await finalizeDirtyBitmaps(qmp, isFinished);
    await removeNodes(
      qmp,
      keys.map((key) => `moment-${key}`),
    );
    const activeFilters: { key: string; below: BlockNode }[] = [];
    for (const key of keys) {
      const filter = (await driveGraph(qmp, key))?.file;
      if (filter?.name === `before-${key}` && filter.file) activeFilters.push({ key, below: filter.file });
    }
    const options: JsonObject[] = [];
    for (const { key, below } of activeFilters)
      options.push({ ...(await rootOptions(services, vmid, qmp, key)), file: below.name });
    if (options.length > 0) await qmp.execute('blockdev-reopen', { options }, graphChangeOptions);
    await planBitmapSave(services, vmid, qmp);
    await removeNodes(qmp, [...keys.map((key) => `before-${key}`), ...scratchNodes(nodes)]);
    await qmp.execute('set-action', { shutdown: shutdownAction(services.paths, vmid) });
    return (await qmp.execute<{ status: string }>('query-status')).status;
  });
  await rm(qemuRunPaths(services.paths, vmid).nbd, { force: true });
  const process = vmProcess(services.paths, vmid);
  if (status !== 'shutdown' || !process) return;
  log.log(msg`[backup.guestShutDown] the guest has shut down during its backup; ending it`);
  await endProcess(services, vmid, process, log);
}

/** Time after which a warning about an unresponsive directory is logged. */
const unresponsiveWarningSeconds = 10;

/**
 * Waits until the file systems that hold the fleecing images respond. QEMU blocks all other work while it
 * drains in-flight requests for a block graph change. Changing the graph while a file system hangs would
 * therefore stall the guest.
 */
async function waitForFleecingStorage(qmp: QmpClient, log: Pick<TaskContext, 'warn'>): Promise<void> {
  const nodes = await qmp.execute<{ 'node-name': string; drv: string; file: string }[]>(
    'query-named-block-nodes',
    { flat: true },
  );
  const own = new Set(scratchNodes(nodes));
  const files = nodes.filter((node) => own.has(node['node-name']) && node.drv === 'file');
  for (const folder of new Set(files.map(({ file }) => dirname(file)))) {
    const warningTimer = setTimeout(
      () =>
        log.warn(
          msg`[backup.scratchSilent] '${folder}' with the temporary images does not respond. The guest keeps running; the backup ends when it responds again`,
        ),
      unresponsiveWarningSeconds * 1000,
    );
    const probe = stagingPath(folder);
    // Ignore errors, because even ENOSPC shows that the file system responds.
    await writeFile(probe, '').catch(() => {});
    clearTimeout(warningTimer);
    await rm(probe, { force: true });
  }
}

const scratchNodes = (nodes: readonly { 'node-name': string }[]): string[] =>
  nodes.map((node) => node['node-name']).filter((name) => name.startsWith('scratch-'));
