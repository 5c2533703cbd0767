/**
 * Takes and removes disk snapshots of a running or stopped VM. Depending on the storage, the work is done by
 * QEMU, by the storage driver or by both.
 */

import type { LayeredSnapshots } from '../../../storage/core/block-layers.ts';
import type { StorageDriver } from '../../../storage/core/driver.ts';
import type { GuestDisk } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { volumeExists } from '../../core/owned-volumes.ts';
import { driverOf, hasSnapshot } from '../../core/snapshots/operations.ts';
import { whilePaused } from '../lifecycle/pause.ts';
import { driveGraph, rootNode } from '../qmp/block-graph.ts';
import type { JsonObject, QmpClient } from '../qmp/client.ts';
import { withTpmImageClosed } from '../resources/tpm-export.ts';
import { closeUnused, liveLayers, openFiles, openOverlay, type RunningDisk, settleMerge } from './layers.ts';
import { runningDisk } from './running-disk.ts';

/** QMP timeout in ms for snapshot commands. Writing the tables of a large image can take a long time. */
const snapshotCommandOptions = { timeout: 300_000 };

/** The VM whose disks a snapshot operation acts on. */
export interface SnapshotGuest {
  readonly services: GuestServices;
  readonly vmid: number;
  /** Undefined if the VM is not running. */
  readonly qmp: QmpClient | undefined;
  readonly signal?: AbortSignal;
}

/**
 * How a disk's snapshots are managed: by the storage driver, by QEMU inside the image, or by both as a chain
 * of files.
 */
type SnapshotBackend =
  | { readonly by: 'storage'; readonly driver: StorageDriver; readonly name: string }
  | { readonly by: 'qemu'; readonly qmp: QmpClient }
  | {
      readonly by: 'layers';
      readonly layers: LayeredSnapshots;
      readonly name: string;
      readonly running: RunningDisk;
    };

async function snapshotBackendOf(guest: SnapshotGuest, disk: GuestDisk): Promise<SnapshotBackend> {
  const { services, vmid, qmp, signal } = guest;
  const { driver, name } = await driverOf(services, disk.volid);
  if (!qmp || !(await driveGraph(qmp, disk.key))) return { by: 'storage', driver, name };
  const { liveSnapshot } = driver.capabilities;
  if (liveSnapshot === 'qemu') return { by: 'qemu', qmp };
  if (liveSnapshot === 'storage' || !driver.layers) return { by: 'storage', driver, name };
  const running = await runningDisk(services, vmid, qmp, disk);
  return {
    by: 'layers',
    layers: driver.layers,
    name,
    running: { ...running, ...(signal ? { signal } : {}) },
  };
}

/** A snapshot that is prepared and ready to be taken. */
export interface PreparedSnapshot {
  /**
   * Snapshots all disks at the same point in time. QEMU blocks I/O to its disks for the whole transaction. If
   * a storage driver takes any of the snapshots, the VM is also paused, and `paused` is called just before
   * the pause.
   */
  take(paused: () => void): Promise<void>;
}

/**
 * Performs the slow preparation while the VM keeps running. To undo it, call `abortDiskSnapshot` for each
 * disk.
 */
export async function prepareSnapshot(
  guest: SnapshotGuest,
  disks: readonly GuestDisk[],
  snapshot: string,
): Promise<PreparedSnapshot> {
  const { services, vmid, qmp } = guest;
  const actions: JsonObject[] = [];
  const below: (() => Promise<void>)[] = [];
  for (const disk of disks) {
    const backend = await snapshotBackendOf(guest, disk);
    if (backend.by === 'storage')
      below.push(() =>
        withTpmImageClosed(services, vmid, disk.key, () =>
          backend.driver.snapshotCreate(backend.name, snapshot),
        ),
      );
    else if (backend.by === 'layers') actions.push(await prepareOverlay(backend, snapshot));
    else {
      const data = { device: await rootNode(backend.qmp, disk.key), name: snapshot };
      actions.push({ type: 'blockdev-snapshot-internal-sync', data });
    }
  }
  const take = async () => {
    if (qmp && actions.length > 0) await qmp.execute('transaction', { actions }, snapshotCommandOptions);
    for (const takeStorageSnapshot of below) await takeStorageSnapshot();
  };
  return { take: (paused) => (qmp && below.length > 0 ? whilePaused(qmp, paused, take) : take()) };
}

/** Creates a new layer for the disk and returns the transaction action that makes QEMU write to it. */
async function prepareOverlay(
  { layers, name, running }: Extract<SnapshotBackend, { by: 'layers' }>,
  snapshot: string,
): Promise<JsonObject> {
  await layers.create(name, snapshot, liveLayers(running));
  const graph = await driveGraph(running.qmp, running.key);
  const [current] = await layers.chain(name);
  if (!current) throw new Error(`'${name}' has no current state`);
  const overlay = await openOverlay(running, current.source);
  return { type: 'blockdev-snapshot', data: { node: graph?.file?.name, overlay } };
}

/** Removes the snapshot from one disk. Does nothing if the snapshot does not exist. */
export async function removeFromDisk(guest: SnapshotGuest, disk: GuestDisk, snapshot: string): Promise<void> {
  if (!(await hasSnapshot(guest.services, disk.volid, snapshot))) return;
  const backend = await snapshotBackendOf(guest, disk);
  if (backend.by === 'storage') await backend.driver.snapshotDelete(backend.name, snapshot);
  else if (backend.by === 'layers') {
    await backend.layers.delete(backend.name, snapshot, liveLayers(backend.running));
  } else {
    const device = await rootNode(backend.qmp, disk.key);
    await backend.qmp.execute(
      'blockdev-snapshot-delete-internal-sync',
      { device, name: snapshot },
      snapshotCommandOptions,
    );
  }
}

/** Undoes an unfinished snapshot of one disk, regardless of how far it got. */
export async function abortDiskSnapshot(
  guest: SnapshotGuest,
  disk: GuestDisk,
  snapshot: string,
): Promise<void> {
  const backend = await snapshotBackendOf(guest, disk);
  if (backend.by === 'layers') {
    const { layers, name, running } = backend;
    await closeUnused(running.qmp, disk.key);
    const [, ...below] = await openFiles(running.qmp, disk.key);
    const belongsToSnapshot = (path = '') => layers.keeps(name, snapshot, path);
    if (!(await Promise.all(below.map(belongsToSnapshot))).includes(true))
      return layers.takeBack(name, snapshot, liveLayers(running));
  }
  // Without hard links, the image has only the snapshot's name until its overlay has been created.
  if (backend.by === 'storage' && backend.driver.layers && !(await volumeExists(guest.services, disk.volid)))
    return backend.driver.layers.takeBack(backend.name, snapshot, { moved: async () => {} });
  await removeFromDisk(guest, disk, snapshot);
}

/**
 * Resolves an interrupted snapshot removal so that QEMU's block graph matches the files. The snapshot may
 * still exist afterward.
 */
export async function settleRemoval(guest: SnapshotGuest, disk: GuestDisk, snapshot: string): Promise<void> {
  const backend = await snapshotBackendOf(guest, disk);
  if (backend.by !== 'layers') return;
  const replaced = !(await hasSnapshot(guest.services, disk.volid, snapshot));
  const chain = await backend.layers.chain(backend.name);
  await settleMerge(
    backend.running,
    replaced,
    chain.map(({ source }) => source),
  );
}
