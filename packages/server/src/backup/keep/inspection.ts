/** Reads what retention must know about each backup before it removes any: its guest, its job, and whether it is damaged. */
import { textOf } from '@ryokan/api/errors.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { GuestIdentity } from '../../guests/core/identity.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import { unlessDamaged } from '../../storage/datastore/damage.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import type { BackupOrigin } from '../core/origin.ts';
import { withBackup } from '../core/source.ts';
import { provenanceIn } from './backup-identity.ts';
import { copyMarkIn } from './copy-mark.ts';

export type DamageCheck = (backup: StoredBackup) => Promise<boolean>;

/** The keys are volume IDs. */
export interface Inspection {
  readonly identities: Map<string, GuestIdentity | undefined>;
  readonly origins: Map<string, BackupOrigin | undefined>;
  readonly copyMarks: Map<string, string | undefined>;
  /** Why a backup has no entry in `identities`. */
  readonly problems: Map<string, AnyText>;
  /** The backups that need a damaged chunk. */
  readonly incomplete: Set<string>;
}

/**
 * Number of backups whose config is read at the same time. An archive needs a decompressor process, while a
 * deduplicated backup only needs a few round trips.
 */
const maxConcurrentReads = { archives: 4, deduplicated: 16 };

/** Nothing here is cached between runs. A backup that has become unreadable must not displace a good one. */
export async function inspectBackups(
  storages: Pick<StorageManager, 'driver' | 'path'>,
  storage: string,
  backups: readonly { readonly volid: string; readonly damaged?: boolean | undefined }[],
  isDamaged: DamageCheck | undefined,
  signal: AbortSignal,
): Promise<Inspection> {
  const found: Inspection = {
    identities: new Map(),
    origins: new Map(),
    copyMarks: new Map(),
    problems: new Map(),
    incomplete: new Set(),
  };
  const inspectAll = (part: typeof backups, concurrency: number) =>
    mapConcurrent(part.length, concurrency, async (index) => {
      const { volid, damaged } = part[index] as (typeof part)[number];
      signal.throwIfAborted();
      try {
        await withBackup(storages, volid, async (source) => {
          // The verification of one backup also proves the damage of all that share its chunks.
          if (typeof source !== 'string' && source.hasLostChunk)
            if ((await source.hasLostChunk().catch(unlessDamaged)) !== false) found.incomplete.add(volid);
          if (typeof source !== 'string' && !damaged && (await isDamaged?.(source)))
            found.incomplete.add(volid);
          if (typeof source !== 'string') found.copyMarks.set(volid, await copyMarkIn(source));
          const provenance = await provenanceIn(source, signal);
          found.identities.set(volid, provenance?.identity);
          found.origins.set(volid, provenance?.origin);
        });
      } catch (error) {
        signal.throwIfAborted();
        found.problems.set(volid, textOf(error));
      }
    });
  const deduplicated = backups.filter(({ volid }) => isDeduplicated(volid));
  const archives = backups.filter(({ volid }) => !isDeduplicated(volid));
  await inspectAll(archives, maxConcurrentReads.archives);
  const concurrency = await maxConcurrentBackups(storages, storage, deduplicated);
  await inspectAll(deduplicated, concurrency ?? maxConcurrentReads.deduplicated);
  return found;
}

/** Returns `Datastore.maxConcurrentBackups`. If the storage is unavailable, the work on each backup reports that. */
export async function maxConcurrentBackups(
  storages: Pick<StorageManager, 'driver'>,
  storage: string,
  backups: readonly { readonly volid: string }[],
): Promise<number | undefined> {
  if (!backups.some(({ volid }) => isDeduplicated(volid))) return undefined;
  const driver = await storages.driver(storage).catch(() => undefined);
  return driver?.datastore?.maxConcurrentBackups;
}
