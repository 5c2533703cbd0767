/** Turns the history of the config store into timeline entries. Every node has the history of the whole cluster. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { formatNodePort, formatPortSpan } from '@ryokan/api/display/port-span.ts';
import type { TimelineEntry } from '@ryokan/api/methods/node/timeline.ts';
import { msg, type Text, withTexts } from '@ryokan/api/text.ts';
import { catalog, identifyDocument } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore, HistoryIndex, Version } from '../../config-store/store.ts';
import { keptChanges } from '../../config-store/transaction.ts';
import { guestLabel, parseGuestPath } from '../../guests/core/guest-store.ts';
import { changedLines } from '../../util/line-diff.ts';
import { guestSections, hasGuestSections } from './guest-sections.ts';
import { guestOfDocument, maySeeDocument, type Reader, shownLine } from './shown-config.ts';
import {
  entryId,
  guestVisibility,
  isOnPage,
  newestFirst,
  type TimelineQuery,
  timeRange,
} from './timeline-query.ts';

/** The writes of one transaction to one document. A guest that changes its node has two paths. */
interface Write {
  readonly id: string;
  readonly time: number;
  readonly revision: number;
  readonly vmid: number | undefined;
  readonly paths: string[];
}

const maxChangedLines = 100;
/** Number of database queries between two turns of the event loop. */
const queriesPerTurn = 20;
const versionsPerBatch = 500;

export async function configEntries(
  store: ConfigStore,
  reader: Reader,
  query: TimelineQuery,
): Promise<TimelineEntry[]> {
  const index = store.historyIndex;
  if (!index) return [];
  const maySeeGuest = guestVisibility(store, reader);
  const seesAuthors = reader.can('/', ['Sys.Audit']);
  const entries: TimelineEntry[] = [];
  let position = 0;
  for await (const write of listWrites(index, reader, query)) {
    if (entries.length >= query.limit) break;
    if (position++ % queriesPerTurn === 0) await nextTurn();
    const { id, time, vmid } = write;
    if (vmid !== undefined && !(await maySeeGuest(vmid, time))) continue;
    const change = describe(index, write);
    if (!change) continue;
    const { text, author, changes } = change;
    const isOwn = author === reader.user || author.startsWith(`${reader.user}!`);
    entries.push({
      id,
      time,
      kind: 'config',
      severity: 'info',
      ...withTexts({ text }),
      ...(vmid === undefined ? {} : { vmid }),
      ...(author !== '' && (seesAuthors || isOwn) ? { user: author } : {}),
      ...(changes.length === 0 ? {} : { changes }),
    });
  }
  return entries;
}

/** Yields the versions that the reader may see in batches. Each batch is older than the previous one. */
async function* visibleVersions(
  index: HistoryIndex,
  reader: Reader,
  query: TimelineQuery,
): AsyncGenerator<Version[]> {
  const { fromMs, toMs } = timeRange(query);
  if (query.vmid === undefined && reader.canEverywhere(['VM.Audit'])) {
    for (let endMs = toMs; ;) {
      const versions = index.newest(fromMs, endMs, versionsPerBatch);
      if (versions.length === 0) return;
      yield versions.filter(([path]) => maySeeDocument(reader, path));
      endMs = versions.reduce((oldest, [, , time]) => Math.min(oldest, time), endMs) - 1;
      await nextTurn();
    }
  }
  // Few of all versions are of interest, so it is faster to read them by document.
  const paths = index
    .paths()
    .filter(
      (path) => query.vmid === undefined || guestOfDocument(path) === query.vmid || hasGuestSections(path),
    )
    .filter((path) => maySeeDocument(reader, path));
  const versions: Version[] = [];
  for (const [position, path] of paths.entries()) {
    if (position % queriesPerTurn === 0) await nextTurn();
    for (const [revision, time] of index.times(path))
      if (time >= fromMs && time <= toMs) versions.push([path, revision, time]);
  }
  yield versions;
}

/** Yields the newest first. */
async function* listWrites(index: HistoryIndex, reader: Reader, query: TimelineQuery): AsyncGenerator<Write> {
  for await (const versions of visibleVersions(index, reader, query)) {
    const writes = new Map<string, Write>();
    for (const [path, revision, time] of versions) {
      const vmid = query.vmid ?? guestOfDocument(path);
      const name = parseGuestPath(path) ? String(vmid) : encodeURI(path);
      const id = entryId(time, `c${String(revision).padStart(16, '0')}.${name}`);
      if (!isOnPage(query, id)) continue;
      const write = writes.get(id) ?? { id, time, revision, vmid, paths: [] };
      write.paths.push(path);
      writes.set(id, write);
    }
    yield* [...writes.values()].sort(newestFirst);
  }
}

/** Returns undefined if nothing of interest has changed, or if the former content is unknown. */
function describe(
  index: HistoryIndex,
  { paths, revision, vmid }: Write,
): { text: Text; author: string; changes: string[] } | undefined {
  let author = '';
  let from: { path: string; text: string } | undefined;
  let to: typeof from;
  for (const path of paths) {
    const isTruncated = () => index.times(path).length >= keptChanges;
    const [version, previous] = index.upTo(path, revision);
    // A node that joins a cluster copies all documents, without an author.
    if (version?.revision !== revision || (!previous && (isTruncated() || version.author === ''))) continue;
    author = version.author;
    if (version.text !== null) to = { path, text: version.text };
    if (typeof previous?.text === 'string') from = { path, text: previous.text };
  }
  const path = (to ?? from)?.path;
  if (path === undefined) return undefined;
  const guest = parseGuestPath(path);
  const name = guest ? `${guestLabel(guest.type)} ${guest.vmid}` : path;
  const texts = [from?.text ?? '', to?.text ?? ''] as const;
  const isExcerpt = vmid !== undefined && hasGuestSections(path);
  const [before, after] = isExcerpt ? guestSections(path, vmid, ...texts) : texts;
  const changes = shownChanges(path, before, after);
  if (isExcerpt && changes.length === 0) return undefined;
  const formerNode = from && parseGuestPath(from.path)?.node;
  const entry = (text: Text) => ({ text, author, changes });
  if (isPortForwards(path))
    return changes.length === 0
      ? undefined
      : entry(msg`[timeline.portForwards] The port forwards of guest ${String(vmid)} were changed`);
  if (!to) return entry(msg`[timeline.deleted] ${name} was deleted`);
  if (!from) return entry(msg`[timeline.created] ${name} was created`);
  if (guest && formerNode && formerNode !== guest.node)
    return entry(msg`[timeline.moved] ${name} moved from node '${formerNode}' to node '${guest.node}'`);
  return changes.length === 0 ? undefined : entry(msg`[timeline.changed] ${name} was changed`);
}

const isPortForwards = (path: string): boolean => identifyDocument(path).name === 'portForwards';

const portForwardLines = (text: string): string[] =>
  (catalog.portForwards.inspect(text).value?.forwards ?? []).map(
    (forward) =>
      `${formatNodePort(forward)} → ${formatPortSpan({ port: forward.guestPort, count: forward.count ?? 1 })}`,
  );

/** Compares the real lines, so that a changed password is listed although both of its values are hidden. */
export function shownChanges(path: string, before: string, after: string): string[] {
  const shown = new Map<string, string>();
  const comparable = (text: string) =>
    linesInSections(path, text)
      .map(([section, line]) => {
        shown.set(section + line, section + shownLine(path, line).trim());
        return section + line;
      })
      .join('\n');
  const lines = changedLines(comparable(before), comparable(after))
    .map((line) => `${line.charAt(0)}${(shown.get(line.slice(1)) ?? '').slice(0, 500)}`)
    .filter((line, position, all) => line !== all[position - 1]);
  return lines.length > maxChangedLines ? [...lines.slice(0, maxChangedLines), '…'] : lines;
}

/**
 * Pairs each line with the name of its section. Omits what every backup or snapshot of a guest writes: its
 * lock, and the copy of the config in a snapshot.
 */
function linesInSections(path: string, text: string): (readonly [section: string, line: string])[] {
  if (isPortForwards(path)) return portForwardLines(text).map((line) => ['', line]);
  const isGuest = parseGuestPath(path) !== undefined;
  let section = '';
  return text.split('\n').flatMap((line) => {
    if (line.trim() === '') return [];
    if (line.startsWith('[')) {
      section = `${shownLine(path, line)} `;
      return /^\[(?:(?:pve:)?pending|special:.*)\]/i.test(line) ? [] : [['', line] as const];
    }
    if (isGuest) {
      const isSnapshot = section !== '' && !/^\[(?:pve:)?pending\]/i.test(section);
      return isSnapshot || /^(?:lock|parent):/.test(line) ? [] : [[section, line] as const];
    }
    if (path.endsWith('.fw') || /^\s/.test(line)) return [[section, line] as const];
    section = `[${shownLine(path, line)}] `;
    return [['', line] as const];
  });
}
