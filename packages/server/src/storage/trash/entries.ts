/** Reads and writes the entries of the trash. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { ConfigStore, Write } from '../../config-store/store.ts';

const documents = catalog.trashEntry;
export type TrashRecord = NonNullable<ReturnType<typeof documents.read>>;
export type TrashedVolume = TrashRecord['volumes'][number];
export interface TrashEntry extends TrashRecord {
  readonly id: string;
  readonly node: string;
}

type Reader = Pick<ConfigStore, 'get' | 'list'>;

const defaultDays = 3;

/** Returns 0 if the trash is turned off. An invalid value must not do that. */
export function trashDays(store: Pick<ConfigStore, 'get'>): number {
  const text = datacenterOption(store, 'trash-days') ?? '';
  return /^\d+$/.test(text) ? Number(text) : defaultDays;
}

/** Listings and status queries read all entries, so each is parsed only once. */
let parsed = new Map<string, { readonly text: string; readonly entry: TrashEntry | undefined }>();

/**
 * Returns the entries of all nodes, oldest first. A damaged entry is omitted, so that its volumes stay set aside.
 * A health check reports it.
 */
export function trashEntries(store: Reader, ownNode: string): TrashEntry[] {
  const members = catalog.members.inspect(store.get(catalog.members.path())?.text ?? '').value;
  const current: typeof parsed = new Map();
  for (const node of new Set([ownNode, ...Object.keys(members?.nodes ?? {})]))
    for (const { path, text } of store.list(`nodes/${node}/trash/`)) {
      const known = parsed.get(path);
      current.set(path, known?.text === text ? known : { text, entry: parseEntry(path, text, node) });
    }
  parsed = current;
  return [...current.values()].flatMap(({ entry }) => entry ?? []).sort((a, b) => a.timeMs - b.timeMs);
}

function parseEntry(path: string, text: string, node: string): TrashEntry | undefined {
  const id = documents.match(path)?.word;
  const record = documents.inspect(text).value;
  return id !== undefined && record ? { ...record, id, node } : undefined;
}

export const findEntry = (store: Reader, ownNode: string, id: string): TrashEntry | undefined =>
  trashEntries(store, ownNode).find((entry) => entry.id === id);

export const noEntry = (id: string): RyokanError =>
  new RyokanError(
    'not-found',
    msg`[trash.noEntry] the trash has no entry '${id}'. It may have been restored or deleted`,
  );

/** `expires` is written first, because a restore of the config removes it from the text. */
export const entryWrite = ({ id, node, expires, ...record }: TrashEntry): Write => ({
  path: documents.path(node, id),
  text: documents.format({ expires, ...record }),
});

export const entryRemoval = ({ id, node }: TrashEntry): Write => ({
  path: documents.path(node, id),
  text: null,
});

/** Returns the volumes of an entry, and the images in which it holds a snapshot. */
export const disksOf = ({ volumes, held = [] }: TrashRecord) => [...volumes, ...held];

export const guestTitle = ({
  type,
  vmid,
  name,
}: Pick<NonNullable<TrashRecord['guest']>, 'type' | 'vmid' | 'name'>): string =>
  `${type === 'qemu' ? 'VM' : 'CT'} ${vmid}${name ? ` (${name})` : ''}`;

/** Returns a noun phrase for what the entry holds. */
export function describeEntry({ kind, guest, volumes, snapshot }: TrashRecord): Text {
  const from = volumes[0]?.from ?? '';
  if (!guest) return msg`[trash.ofVolume] disk '${from}'`;
  const label = guestTitle(guest);
  if (kind === 'guest') return msg`[trash.ofGuest] removed ${label}`;
  if (kind === 'disk') return msg`[trash.ofDisk] disk '${from}' of ${label}`;
  if (kind === 'restore') return msg`[trash.ofRestore] ${label} before a restore`;
  if (snapshot === undefined) return msg`[trash.ofUndo] ${label} before a rollback was undone`;
  return msg`[trash.ofRollback] ${label} before the rollback to '${snapshot}'`;
}
