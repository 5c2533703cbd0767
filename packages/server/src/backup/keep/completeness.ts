/** Confirms that a backup still has all of its data, before older ones are removed in its favor. Reads no guest data. */
import { stat } from 'node:fs/promises';
import { textOf } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { fileVersion } from '../../storage/backup-index/file-version.ts';
import { uniqueDigests } from '../../storage/datastore/index-file.ts';
import { findLoss } from '../../storage/datastore/integrity/lost-data.ts';
import { withStoredBackup } from '../core/source.ts';
import { isTruncated } from './archive-end.ts';
import type { IndexedStorages, ListedVersion } from './backup-facts.ts';
import type { GuestMarks, MarkedBackup } from './guest-marks.ts';

/**
 * `chunks` must precede a removal. `files` omits the chunks, for the preview of one guest. `changed-files` also skips a
 * backup that has passed before and is unchanged, for the preview of a whole storage.
 */
export type Depth = 'chunks' | 'files' | 'changed-files';

/** Returns what the backup lacks, or undefined if it is complete. Rejects if that cannot be determined. */
export async function findLack(
  storages: IndexedStorages,
  backup: ListedVersion,
  depth: Depth,
): Promise<AnyText | undefined> {
  if (depth !== 'changed-files') return examine(storages, backup.volid, depth);
  const { storage, name } = parseVolumeId(backup.volid);
  const index = storages.backupIndex?.(storage);
  // Unlike the listed version, that of a directory changes when one of its files is deleted.
  const isListed = backup.version !== undefined && !isDeduplicated(backup.volid);
  const driver = index && !isListed ? await storages.driver(storage) : undefined;
  const version = driver?.capabilities.localPath
    ? fileVersion(await stat(driver.path(name)))
    : backup.version;
  if (index?.lookup<true>('complete')(name, version)) return undefined;
  const lack = await examine(storages, backup.volid, depth);
  if (lack === undefined) index?.record('complete', name, version, true);
  return lack;
}

async function examine(storages: IndexedStorages, volid: string, depth: Depth): Promise<AnyText | undefined> {
  if (!isDeduplicated(volid)) {
    const { storage, name } = parseVolumeId(volid);
    const isCut = await isTruncated(await storages.path(volid), name, storages.backupIndex?.(storage));
    return isCut ? msg`[backup.archiveTruncated] the end of the archive is missing` : undefined;
  }
  const loss = await withStoredBackup(storages, volid, async (backup) => {
    const read = backup.storedFile?.bind(backup);
    const findGoneChunk = async (index: Buffer) =>
      depth === 'chunks' ? backup.findGoneChunk?.(uniqueDigests(index)) : undefined;
    return read && findLoss(backup.files, { read, findGoneChunk });
  });
  return loss === undefined ? undefined : msg`[backup.partLost] '${loss}' is missing or damaged`;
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
