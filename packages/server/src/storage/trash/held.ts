/**
 * An entry can hold a state as an internal snapshot of a qcow2 image that still belongs to a guest. No config lists
 * that snapshot. This module keeps the entries in step with such images.
 */
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type ConfigStore, ConflictError, type Write } from '../../config-store/store.ts';
import { retryWhile } from '../../util/wait-until.ts';
import {
  describeEntry,
  entryRemoval,
  entryWrite,
  findEntry,
  type TrashEntry,
  trashEntries,
} from './entries.ts';

export type HeldDisk = NonNullable<TrashEntry['held']>[number];

/** The name of a guest's snapshot begins with a letter, so the two cannot collide. */
export const heldSnapshot = ({ id }: Pick<TrashEntry, 'id'>): string => `__trash_${id}__`;

/** Hides the entry, and leaves the deletion of its data to the cleanup. */
export const discarded = (entry: TrashEntry): TrashEntry => ({
  ...entry,
  unfinished: { step: 'discard', node: entry.node, upid: '' },
});

export const isDiscarded = ({ unfinished }: TrashEntry): boolean => unfinished?.step === 'discard';

/** Ends an entry whose volumes have left the trash. It stays on record until its snapshots are deleted. */
export const entryEnd = (entry: TrashEntry): Write =>
  entry.held?.length ? entryWrite(discarded({ ...entry, volumes: [] })) : entryRemoval(entry);

interface Host {
  readonly store: ConfigStore;
  readonly settings: { readonly node: string };
}

/** Needs no entry lock, so a caller that holds a guest lock or the lock of another entry cannot deadlock. */
export const updateEntry = (
  { store, settings }: Host,
  id: string,
  change: (entry: TrashEntry) => Write,
  author = 'trash',
): Promise<void> =>
  retryWhile(
    (error) => error instanceof ConflictError,
    async () => {
      const entry = findEntry(store, settings.node, id);
      if (!entry) return;
      const path = catalog.trashEntry.path(entry.node, id);
      await store.commit([{ path, revision: store.get(path)?.revision ?? 0 }], [change(entry)], { author });
    },
    { intervalMs: 10, timeoutMs: 10_000 },
  );

/** An ID on a local storage means another volume on each node. */
export const entriesHolding = ({ store, settings }: Host, volid: string, isShared: boolean): TrashEntry[] =>
  trashEntries(store, settings.node).filter(
    ({ node, held }) =>
      (isShared || node === settings.node) && held?.some((disk) => disk.volid === withoutBase(volid)),
  );

/** Returns how much of a local guest's image belongs to the trash, which no quota charges. */
export const heldBytes = ({ store, settings }: Host, volid: string): number =>
  trashEntries(store, settings.node)
    .flatMap(({ held = [] }) => held)
    .reduce((sum, disk) => sum + (disk.volid === withoutBase(volid) ? disk.bytes : 0), 0);

/** Call this after an image has been renamed. */
export async function followRename(host: Host, from: string, to: string, isShared: boolean): Promise<void> {
  const follow = (disk: HeldDisk) =>
    disk.volid === withoutBase(from) ? { ...disk, volid: withoutBase(to) } : disk;
  for (const { id } of entriesHolding(host, from, isShared))
    await updateEntry(host, id, (entry) => entryWrite({ ...entry, held: entry.held?.map(follow) }));
}

/**
 * Discards the entries that hold a state in an image that is gone or cannot keep it. The other disks of such a
 * state are useless on their own. Returns the names of the snapshots.
 */
export async function forgetHeld(
  host: Host,
  volid: string,
  isShared: boolean,
  log: (line: AnyText) => void,
): Promise<string[]> {
  const entries = entriesHolding(host, volid, isShared);
  for (const entry of entries) {
    await updateEntry(host, entry.id, (now) =>
      entryWrite(discarded({ ...now, held: now.held?.filter((disk) => disk.volid !== withoutBase(volid)) })),
    );
    if (!entry.unfinished)
      log(
        msg`[trash.heldLost] deleted from the trash, because it was stored inside '${volid}': ${describeEntry(entry)}`,
      );
  }
  return entries.map(heldSnapshot);
}
