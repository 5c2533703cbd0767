/** Confirms that a backup still has all of its data, before older ones are removed in its favor. */
import { stat } from 'node:fs/promises';
import { textOf } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { statFiles } from '../../host/found-files.ts';
import { fileVersion } from '../../storage/backup-index/file-version.ts';
import type { StorageDriver } from '../../storage/core/driver.ts';
import type { Volume } from '../../storage/core/manager.ts';
import { assertIntactIndex, uniqueDigests } from '../../storage/datastore/index-file.ts';
import { findLoss } from '../../storage/datastore/integrity/lost-data.ts';
import { TimeSlices } from '../../util/time-slices.ts';
import { withStoredBackup } from '../core/source.ts';
import { confirmWhole, type ReadOptions, seemsTruncated } from './archive-end.ts';
import { type IndexedStorages, type ListedVersion, versionOf } from './backup-facts.ts';
import type { GuestMarks, MarkedBackup } from './guest-marks.ts';

/**
 * `chunks` must precede a removal, and reads an archive that is new to this node. `files` omits the chunks, except one that an earlier check found missing, for the preview
 * of one guest. `changed-files` also skips a backup that has passed before and is unchanged, for reports on a whole storage.
 */
export type Depth = 'chunks' | 'files' | 'changed-files';

/** The result of the last check of a backup, in the index of backups. */
interface Check {
  /** The name of a file or the digest of a chunk that the backup lacks. */
  readonly loss?: string | undefined;
  /** The versions of the files in a local directory, by name. The listed version only covers the manifest. */
  readonly files?: Readonly<Record<string, string>> | undefined;
}

/** Returns what the backup lacks, or undefined if it is complete. Rejects if that cannot be determined. */
export async function findLack(
  storages: IndexedStorages,
  backup: ListedVersion,
  depth: Depth,
  options: ReadOptions = {},
): Promise<AnyText | undefined> {
  const { volid } = backup;
  const { storage, name } = parseVolumeId(volid);
  const index = storages.backupIndex?.(storage);
  const known = index?.lookup<Check>('check')(name, backup.version);
  const isArchive = !isDeduplicated(volid);
  const driver = index && !isArchive ? await storages.driver(storage) : undefined;
  const folder = driver?.capabilities.localPath ? driver.path(name) : undefined;
  // A file or chunk of a deduplicated backup can come back without a change to any version.
  const isReusable = known && depth === 'changed-files' && (isArchive || known.loss === undefined);
  const isCutOff = async () => {
    const archive = { path: await storages.path(volid), name, index };
    return depth === 'chunks' ? !(await confirmWhole(archive, options)) : seemsTruncated(archive);
  };
  const check =
    isReusable && (await hasSameFiles(folder, known))
      ? known
      : isArchive
        ? { loss: (await isCutOff()) ? name : undefined }
        : await checkDeduplicated(storages, volid, { depth, folder, earlierLoss: known?.loss });
  if (check !== known && JSON.stringify(check) !== JSON.stringify(known))
    index?.record('check', name, backup.version, check);
  if (check.loss === undefined) return undefined;
  return isArchive
    ? msg`[backup.archiveTruncated] the end of the archive is missing`
    : msg`[backup.partLost] '${check.loss}' is missing or damaged`;
}

/** Returns an empty string if the file is missing or has just been written. */
const versionIn = (folder: string, file: string): Promise<string> =>
  stat(`${folder}/${file}`).then(
    (stats) => fileVersion(stats) ?? '',
    () => '',
  );

async function hasSameFiles(folder: string | undefined, { files = {} }: Check): Promise<boolean> {
  if (folder === undefined) return true;
  for (const [file, version] of Object.entries(files))
    if (version === '' || version !== (await versionIn(folder, file))) return false;
  return true;
}

function checkDeduplicated(
  storages: IndexedStorages,
  volid: string,
  {
    depth,
    folder,
    earlierLoss,
  }: { depth: Depth; folder: string | undefined; earlierLoss: string | undefined },
): Promise<Check> {
  return withStoredBackup(storages, volid, async (backup) => {
    const names = backup.files.map(({ filename }) => filename);
    const files: Record<string, string> = {};
    if (folder !== undefined) for (const file of names) files[file] = await versionIn(folder, file);
    const lostChunks = earlierLoss === undefined || names.includes(earlierLoss) ? [] : [earlierLoss];
    const findGoneChunk = async (index: Buffer) => {
      if (depth === 'chunks') return backup.findGoneChunk?.(uniqueDigests(index));
      assertIntactIndex(index);
      return lostChunks.length > 0 ? backup.findGoneChunk?.(lostChunks) : undefined;
    };
    const read = backup.storedFile?.bind(backup);
    return { loss: read && (await findLoss(backup.files, { read, findGoneChunk })), files };
  });
}

type ListedBackup = Pick<Volume, 'volid' | 'vmid' | 'ctime' | 'size' | 'version'>;

/** For more files, starting a process is faster than a call for each. */
const maxSingleStats = 50;

export interface CheckScope {
  /** Only confirms the losses that earlier checks have found. This always applies to a storage without local files. */
  readonly onlyKnown?: boolean;
  /** After this time, the backups that have never been checked are left to a later call. */
  readonly budgetMs?: number | undefined;
}

/**
 * Returns the volume IDs of the incomplete backups among `backups`, which are all on `storage`. Those of each VMID are
 * checked from the newest to the first complete one. One that cannot be read is not known to be incomplete.
 */
export async function latestIncomplete(
  storages: IndexedStorages,
  storage: string,
  backups: readonly ListedBackup[],
  { onlyKnown = false, budgetMs = 100 }: CheckScope = {},
): Promise<Set<string>> {
  const found = new Set<string>();
  const groups = newestFirst(backups);
  const checkOf = checkLookup(storages, storage, groups.length);
  if (!checkOf) return found;
  const driver = onlyKnown ? undefined : await storages.driver(storage);
  const checksFiles = driver?.capabilities.localPath === true;
  const newest = groups.flatMap((group) => group.slice(0, 1));
  const unchanged = checksFiles ? await findUnchanged(driver, newest, checkOf) : undefined;
  const deadlineMs = performance.now() + budgetMs;
  const slices = new TimeSlices();
  // One backup at a time, because each call blocks one of the few I/O threads if a share stops responding.
  for (const group of groups)
    for (const backup of group) {
      if (unchanged?.has(backup)) break;
      if (slices.isOver) await slices.next();
      const known = checkOf(backup);
      const isDue = checksFiles && (known !== undefined || performance.now() < deadlineMs);
      if (!isDue && known?.loss === undefined) break;
      const listed = { volid: backup.volid, version: versionOf(backup) };
      if (!(await findLack(storages, listed, 'changed-files').catch(() => undefined))) break;
      found.add(backup.volid);
    }
  return found;
}

/** Returns the volume IDs of the newest backups for which `findLack` with `changed-files` has nothing to check. May omit some. */
export async function latestUnchanged(
  storages: IndexedStorages,
  storage: string,
  backups: readonly ListedBackup[],
): Promise<Set<string>> {
  const newest = newestFirst(backups).flatMap((group) => group.slice(0, 1));
  const checkOf = checkLookup(storages, storage, newest.length);
  if (!checkOf) return new Set();
  const driver = await storages.driver(storage);
  const unchanged = driver.capabilities.localPath ? await findUnchanged(driver, newest, checkOf) : [];
  return new Set([...unchanged].map(({ volid }) => volid));
}

/** Groups the backups by VMID. */
const newestFirst = (backups: readonly ListedBackup[]): ListedBackup[][] =>
  [...Map.groupBy(backups, ({ vmid }) => vmid).values()].map((group) =>
    group.sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0)),
  );

/** Returns a function that finds the last check of a backup, for about `count` calls. */
function checkLookup(storages: IndexedStorages, storage: string, count: number) {
  const lookup = count > 0 && storages.backupIndex?.(storage).lookup<Check>('check', count);
  return lookup && ((backup: ListedBackup) => lookup(parseVolumeId(backup.volid).name, versionOf(backup)));
}

/** Returns the backups that have passed their check and are unchanged. May omit some, which the caller then checks singly. */
async function findUnchanged(
  driver: Pick<StorageDriver, 'path'>,
  backups: readonly ListedBackup[],
  checkOf: (backup: ListedBackup) => Check | undefined,
): Promise<Set<ListedBackup>> {
  const passed = backups.flatMap((backup) => {
    const check = checkOf(backup);
    if (!check || check.loss !== undefined) return [];
    const folder = check.files && driver.path(parseVolumeId(backup.volid).name);
    const files = Object.entries(check.files ?? {}).map(([file, version]) => ({
      path: `${folder}/${file}`,
      version,
    }));
    return { backup, files };
  });
  const paths = passed.flatMap(({ files }) => files.map(({ path }) => path));
  const present = paths.length > maxSingleStats ? await statFiles(paths).catch(() => []) : [];
  const versions = new Map(present.map(({ name, facts }) => [name, fileVersion(facts)]));
  const unchanged = passed.filter(({ files }) =>
    files.every(({ path, version }) => versions.get(path) === version),
  );
  return new Set(unchanged.map(({ backup }) => backup));
}

/**
 * Returns the marks of one VMID once every backup that justifies a removal has passed `check`. `markWithout` applies
 * the retention without counting the given backups. A failed check can only reduce what is removed.
 */
export async function confirmedMarks(
  markWithout: (incomplete: ReadonlySet<string>) => GuestMarks,
  check: (backup: MarkedBackup) => Promise<AnyText | undefined>,
): Promise<MarkedBackup[]> {
  const lacks = new Map<string, AnyText>();
  const checked = new Set<string>();
  let { marked, successors } = markWithout(new Set());
  for (;;) {
    const next = successors.find(({ volid }) => !checked.has(volid));
    if (!next) return marked;
    checked.add(next.volid);
    let lack: AnyText | undefined;
    try {
      lack = await check(next);
    } catch (error) {
      return revise(marked, new Set(), next, { unreadable: textOf(error) });
    }
    if (lack === undefined) continue;
    const again = markWithout(new Set(lacks.set(next.volid, lack).keys()));
    const expired = again.marked.filter(({ mark }) => mark === 'remove').map(({ volid }) => volid);
    marked = revise(marked, new Set(expired), next, { lack });
    successors = again.successors;
  }
}

/** Keeps every backup that is not in `expired`, and adds the finding to the backup that has failed its check. */
const revise = (
  marked: readonly MarkedBackup[],
  expired: ReadonlySet<string>,
  failed: MarkedBackup,
  finding: Pick<MarkedBackup, 'lack' | 'unreadable'>,
): MarkedBackup[] =>
  marked.map((backup) => ({
    ...backup,
    mark: backup.mark === 'remove' && !expired.has(backup.volid) ? 'keep' : backup.mark,
    ...(backup.volid === failed.volid && finding),
  }));
