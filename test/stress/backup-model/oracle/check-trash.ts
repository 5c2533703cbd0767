/** Compares the trash with the model, and records its new and removed entries in it. */
import type { Action } from '../action.ts';
import type { Content, Guest, Model, TrashEntry } from '../model.ts';
import type { NodeClient } from '../node-client.ts';
import { isSetAside, type Volumes } from './volumes.ts';

export type ListedEntry = Pick<TrashEntry, 'id' | 'kind' | 'vmid' | 'volumes'> & {
  readonly 'restore-vmid'?: number;
};

/** What the node held at one moment. */
export interface Inventory {
  readonly guests: ReadonlyMap<number, Guest>;
  readonly detached: ReadonlyMap<string, { readonly content: Content }>;
  readonly backups: readonly string[];
  readonly trash: ReadonlyMap<string, TrashEntry>;
  /** The volumes on the storages, including those that no config refers to. */
  readonly volids: readonly string[];
}

export const inventoryOf = (model: Model, volumes: Volumes): Inventory => ({
  guests: new Map(model.guests),
  detached: new Map(model.detached),
  backups: [...model.backups.keys()],
  trash: new Map(model.trash),
  volids: volumes.list(),
});

export const listTrash = (client: NodeClient): Promise<ListedEntry[]> => client.get('/cluster/trash');

/** Returns the violations. Call this after the guests have been checked. */
export function checkTrash(
  model: Model,
  { trash: change = {}, guest }: Action,
  before: Inventory,
  found: {
    readonly entries: readonly ListedEntry[];
    readonly volids: readonly string[];
    readonly holdersOf: (id: string) => string[];
  },
  tookEffect: boolean,
): string[] {
  const problems: string[] = [];
  const leaving = change.restores ?? change.deletes;
  for (const known of before.trash.values()) {
    const { id, setAside } = known;
    const heldIn = known.heldIn.length > 0 ? found.holdersOf(id) : [];
    const hasLostImage =
      heldIn.length < known.heldIn.length && known.heldIn.some((volid) => !found.volids.includes(volid));
    const stored = setAside.filter((volid) => found.volids.includes(volid));
    if (found.entries.some((entry) => entry.id === id)) {
      if (id === leaving && tookEffect) problems.push(`the entry ${id} is still in the trash`);
      if (stored.length < setAside.length)
        problems.push(`the entry ${id} has lost a volume of [${setAside}]`);
      if (heldIn.length < known.heldIn.length && !hasLostImage)
        problems.push(`the entry ${id} has lost a snapshot`);
      model.trash.set(id, { ...known, heldIn });
      continue;
    }
    model.trash.delete(id);
    // An entry goes with an image that holds a part of it. The check of the dry run requires that it is named.
    if (id !== leaving && hasLostImage) continue;
    if (id !== leaving) problems.push(`the entry ${id} of the trash is lost`);
    else if (stored.length > 0) problems.push(`the entry ${id} has left [${stored}] behind`);
  }

  const added = found.entries.filter(({ id }) => !before.trash.has(id));
  const former = guest && before.guests.get(guest.vmid);
  const setAside = found.volids.filter(
    (volid) => isSetAside(volid) && !volid.includes('@') && !before.volids.includes(volid),
  );
  const lostSnapshots = before.volids.filter(
    (id) => !found.volids.includes(id) && found.volids.includes(id.split('@')[0] ?? ''),
  );
  for (const entry of added) {
    if (!former || entry.kind !== change.adds || added.length > 1)
      problems.push(`the trash should not have the entry ${JSON.stringify(entry)}`);
    else
      model.trash.set(entry.id, {
        ...entry,
        setAside,
        heldIn: found.holdersOf(entry.id),
        lostSnapshots,
        guest: former,
        isOfReplacedGuest: entry.kind === 'restore' && model.guests.get(former.vmid)?.uid !== former.uid,
        detached: before.detached,
      });
  }
  const isGone = former && !model.guests.has(former.vmid);
  if (change.adds && !change.isOptional && added.length === 0 && (tookEffect || isGone))
    problems.push(`the trash has no new entry of the kind '${change.adds}'`);
  return problems;
}
