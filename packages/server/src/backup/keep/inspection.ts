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
import {
  type BackupFacts,
  BackupFactsReader,
  type IndexedStorages,
  type ListedVersion,
} from './backup-facts.ts';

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

export interface InspectionOptions {
  readonly isDamaged?: DamageCheck | undefined;
  /** Set this before a removal: a backup that has become unreadable must not displace a good one. */
  readonly rereads?: boolean;
  /** Leaves `incomplete` empty, for a caller that needs to know it of only a few backups. */
  readonly skipsChunks?: boolean;
  readonly signal: AbortSignal;
}

export async function inspectBackups(
  storages: IndexedStorages,
  storage: string,
  backups: readonly (ListedVersion & { readonly damaged?: boolean | undefined })[],
  { isDamaged, rereads = false, skipsChunks = false, signal }: InspectionOptions,
): Promise<Inspection> {
  const found: Inspection = {
    identities: new Map(),
    origins: new Map(),
    copyMarks: new Map(),
    problems: new Map(),
    incomplete: new Set(),
  };
  const reader = new BackupFactsReader(storages, storage, signal, backups.length);
  const note = (volid: string, { identity, origin, copyMark }: BackupFacts) => {
    found.identities.set(volid, identity);
    found.origins.set(volid, origin);
    found.copyMarks.set(volid, copyMark);
  };
  const mustOpen =
    rereads || isDamaged !== undefined || (!skipsChunks && (await mayLackChunks(storages, storage, backups)));
  const unread = backups.filter((backup) => {
    const facts = (isDeduplicated(backup.volid) ? mustOpen : rereads) ? undefined : reader.known(backup);
    if (facts) note(backup.volid, facts);
    return !facts;
  });
  const inspectAll = (part: typeof backups, concurrency: number) =>
    mapConcurrent(part.length, concurrency, async (index) => {
      const backup = part[index] as (typeof part)[number];
      const { volid, damaged } = backup;
      signal.throwIfAborted();
      try {
        const facts = await reader.read(backup, async (source) => {
          if (typeof source === 'string' || skipsChunks) return;
          // The verification of one backup also proves the damage of all that share its chunks.
          if (source.hasLostChunk && (await source.hasLostChunk().catch(unlessDamaged)) !== false)
            found.incomplete.add(volid);
          if (!damaged && (await isDamaged?.(source))) found.incomplete.add(volid);
        });
        note(volid, facts);
      } catch (error) {
        signal.throwIfAborted();
        found.problems.set(volid, textOf(error));
      }
    });
  const deduplicated = unread.filter(({ volid }) => isDeduplicated(volid));
  const archives = unread.filter(({ volid }) => !isDeduplicated(volid));
  await inspectAll(archives, maxConcurrentReads.archives);
  const concurrency = await maxConcurrentBackups(storages, storage, deduplicated);
  await inspectAll(deduplicated, concurrency ?? maxConcurrentReads.deduplicated);
  return found;
}

/** If the storage is unavailable, the work on each backup reports that. */
async function mayLackChunks(storages: IndexedStorages, storage: string, backups: readonly ListedVersion[]) {
  if (!backups.some(({ volid }) => isDeduplicated(volid))) return false;
  const check = async () => (await (await storages.driver(storage)).datastore?.mayLackChunks?.()) ?? false;
  return check().catch(() => true);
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
