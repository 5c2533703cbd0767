/** Deletes entries of the trash: on request, at their expiry, and when their space is needed. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { isInDryRun } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { isForNode, isShared } from '../core/config/storage-config.ts';
import type { StorageStatus } from '../core/driver.ts';
import type { StorageManager, Volume } from '../core/manager.ts';
import { ownerOf } from '../images/volume-ids.ts';
import {
  describeEntry,
  disksOf,
  entryRemoval,
  entryWrite,
  findEntry,
  type TrashEntry,
  trashEntries,
} from './entries.ts';
import { discarded, type HeldDisk, heldSnapshot, isDiscarded, updateEntry } from './held.ts';
import { isShort, spaceRulesOf } from './space.ts';

export interface TrashServices {
  readonly store: ConfigStore;
  readonly settings: { readonly node: string };
  readonly storage: Pick<
    StorageManager,
    'config' | 'configs' | 'driver' | 'info' | 'remove' | 'removeHeldSnapshot'
  >;
}

export type HeldRemoval = Parameters<StorageManager['removeHeldSnapshot']>[0];

export type TrashLog = (line: AnyText) => void;

/** btrfs, ZFS and Ceph free space in the background. Without a wait, more entries than necessary would go. */
const freeing = { intervalMs: 250, timeoutMs: 15_000 };
/** Smaller amounts cannot be told from the writes of guests. */
const noticeableBytes = 64 * 1024 ** 2;
/** Another process may be zeroing the volumes of the entry. */
const lockTimeoutMs = 3600_000;

export const storageOf = ({ volid }: { readonly volid: string }): string => parseVolumeId(volid).storage;

/** Returns true if this node can reach all volumes of the entry. */
export function isReachable({ storage, settings }: TrashServices, entry: TrashEntry, node = settings.node) {
  const isSharedWithNode = (id: string) =>
    storage.configs().some((config) => config.storage === id && isShared(config) && isForNode(config, node));
  return entry.node === node || disksOf(entry).map(storageOf).every(isSharedWithNode);
}

/** Only the node that has the guest knows whether an image on a shared storage is open, and may change it. */
export function isHeldHere(
  { store, storage, settings }: TrashServices,
  entry: TrashEntry,
  disk: HeldDisk,
): boolean {
  const config = storage.configs().find((other) => other.storage === storageOf(disk));
  const [, guestNode] =
    store
      .get(catalog.guestClaim.path(ownerOf(disk.volid)))
      ?.text.trim()
      .split(' ') ?? [];
  const follows = config && guestNode && isShared(config) && isForNode(config, guestNode);
  return (follows ? guestNode : entry.node) === settings.node;
}

/** Runs `work` with the current state of an entry, which is undefined if it is gone. */
export const withEntryLock = <T>(
  { store, settings: { node } }: Pick<TrashServices, 'store' | 'settings'>,
  id: string,
  work: (entry: TrashEntry | undefined) => Promise<T>,
): Promise<T> =>
  withClusterLock(store, `trash-${id}`, () => work(findEntry(store, node, id)), {
    node,
    timeout: lockTimeoutMs,
  });

/** Returns undefined if the volume or its storage does not exist. */
export const findVolume = (
  storage: Pick<StorageManager, 'info'>,
  volid: string,
): Promise<Volume | undefined> =>
  storage.info(volid).catch((error: unknown) => {
    if (error instanceof RyokanError && error.code === 'not-found') return undefined;
    throw error;
  });

/** Returns the entries that hold one of these volumes. */
export const entriesWith = ({ store, settings }: TrashServices, volids: readonly string[]): TrashEntry[] =>
  trashEntries(store, settings.node).filter(({ volumes }) =>
    volumes.some(({ volid }) => volids.includes(volid)),
  );

/** Returns the entries whose linked clones need a base image of this entry. */
export const dependentEntries = (services: TrashServices, { volumes }: TrashEntry): TrashEntry[] =>
  entriesWith(
    services,
    volumes.flatMap(({ clones = [] }) => clones),
  );

/**
 * Deletes an entry with its data. Returns false if it is gone already, or a task is moving its volumes. What only
 * another node can delete stays in a hidden entry for the cleanup of that node.
 */
export function deleteEntry(services: TrashServices, id: string, author: string): Promise<boolean> {
  const { store, storage } = services;
  return withEntryLock(services, id, async (entry) => {
    if (!entry || (entry.unfinished && !isDiscarded(entry))) return false;
    const update = (change: (now: TrashEntry) => TrashEntry) =>
      updateEntry(services, id, (now) => entryWrite(discarded(change(now))), author);
    const held: HeldDisk[] = [];
    for (const disk of entry.held ?? []) {
      // A state that has lost one of its disks must not be offered anymore.
      const onLocked = () => update((now) => now);
      if (!isHeldHere(services, entry, disk)) held.push(disk);
      else await storage.removeHeldSnapshot({ volid: disk.volid, snapshot: heldSnapshot(entry), onLocked });
    }
    if (entry.held && !isReachable(services, { ...entry, held: [] })) {
      await update((now) => ({ ...now, held }));
      return true;
    }
    for (const clone of dependentEntries(services, entry)) await deleteEntry(services, clone.id, author);
    for (const { volid } of entry.volumes) {
      // A volume that the user has attached to a guest has left the trash.
      const volume = await findVolume(storage, volid);
      if (volume?.setAside?.trash?.id === id) await storage.remove(volid, 'requested');
    }
    if (held.length > 0) await update((now) => ({ ...now, held, volumes: [] }));
    else await store.commit([], [entryRemoval(entry)], { author });
    return true;
  });
}

/**
 * Deletes the trash on storages that are about to be destroyed. Does nothing if they still have other disks, because
 * the destruction is then going to be refused.
 */
export async function emptyTrashOn(
  services: TrashServices & { readonly storage: Pick<StorageManager, 'list'> },
  storages: readonly string[],
  task: { readonly user: string; readonly log: TrashLog },
): Promise<void> {
  for (const entry of await entriesBlocking(services, storages))
    if (await deleteEntry(services, entry.id, task.user))
      task.log(msg`[trash.deleted] deleted from the trash: ${describeEntry(entry)}`);
}

/** Returns the entries on these storages, unless one of the storages also has disks outside the trash. */
export async function entriesBlocking(
  services: TrashServices & { readonly storage: Pick<StorageManager, 'list'> },
  storages: readonly string[],
): Promise<TrashEntry[]> {
  const entries = storages.flatMap((id) => evictableEntries(services, id));
  for (const id of entries.length > 0 ? storages : [])
    for (const content of ['images', 'rootdir'] as const)
      if ((await services.storage.list(id, { content })).length > 0) return [];
  return [...new Set(entries)];
}

/** A held snapshot never counts as free space: a VM that runs without `discard` keeps its clusters for reuse. */
const bytesOn = ({ volumes }: { readonly volumes: readonly HeldDisk[] }, storage: string): number =>
  volumes.reduce((sum, volume) => sum + (storageOf(volume) === storage ? volume.bytes : 0), 0);

/** Returns the entries that this node may delete to free space on a storage, oldest first. */
export const evictableEntries = (services: TrashServices, storage: string): TrashEntry[] =>
  trashEntries(services.store, services.settings.node).filter(
    (entry) =>
      entry.expires !== undefined &&
      !entry.unfinished &&
      disksOf(entry).some((volume) => storageOf(volume) === storage) &&
      (entry.held ?? []).every((disk) => isHeldHere(services, entry, disk)) &&
      isReachable(services, entry),
  );

export const evictableBytes = (services: TrashServices, storage: string): number =>
  evictableEntries(services, storage).reduce((sum, entry) => sum + bytesOn(entry, storage), 0);

/** The daemon tries again every second, and must not flood the log. */
const reportedFailures = new Set<string>();

/** See `StorageManager.makeRoom`. */
export async function makeRoom(
  services: TrashServices,
  storage: string,
  bytes: number,
  { queryStatus, log }: { readonly queryStatus: () => Promise<StorageStatus>; readonly log: TrashLog },
): Promise<boolean> {
  const entries = evictableEntries(services, storage);
  if (entries.length === 0 || isInDryRun()) return false;
  const rules = spaceRulesOf(await services.storage.driver(storage), services.storage.config(storage));
  let status = await queryStatus();
  // A request that is going to fail anyway must not cost the trash.
  if (bytes > status.available + bytesOn({ volumes: entries.flatMap(disksOf) }, storage)) return false;
  let hasFreed = false;
  for (const entry of entries) {
    if (!isShort(status, rules, bytes)) break;
    try {
      if (await deleteEntry(services, entry.id, 'trash'))
        log(
          msg`[trash.evicted] deleted from the trash early, because storage '${storage}' needs the space: ${describeEntry(entry)}`,
        );
    } catch (error) {
      if (!reportedFailures.has(entry.id))
        log(
          msg`[trash.notDeleted] could not delete from the trash: ${describeEntry(entry)}: ${textOf(error)}`,
        );
      reportedFailures.add(entry.id);
      continue;
    }
    hasFreed = true;
    const [before, expected] = [status.used, bytesOn(entry, storage)];
    await waitUntil(async () => {
      status = await queryStatus();
      return (
        expected < noticeableBytes || before - status.used > expected / 2 || !isShort(status, rules, bytes)
      );
    }, freeing);
  }
  return hasFreed;
}
