/** Receives recovery points, and removes those that the job's retention no longer keeps. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { markBackups, type Retention } from '@ryokan/api/retention.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { backupsInUse } from '../backup/core/guest-state.ts';
import { beginSnapshot } from '../backup/core/new-backup.ts';
import { withStoredBackup } from '../backup/core/source.ts';
import { receivedKey } from '../backup/keep/failback-key.ts';
import { needsDamagedChunk } from '../backup/keep/known-damage.ts';
import { isLost } from '../backup/restore/replaced-guest.ts';
import { backupStrategies } from '../backup/strategies.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { prepareBackupKeys, retainKey } from '../storage/core/driver-host.ts';
import { copyBackup } from '../storage/datastore/copy.ts';
import { type Datastore, encryptionKeyOf, type StoredBackup } from '../storage/datastore/datastore.ts';
import { chunkSize, digestsIn } from '../storage/datastore/index-file.ts';
import type { TaskContext } from '../tasks/task.ts';
import { RateLimit } from '../util/rate-limit.ts';
import { StoredDigestCache } from './digest-cache.ts';
import type { StandbyJobConfig } from './job.ts';
import {
  type FollowedGuest,
  nowSeconds,
  type StoredPoint,
  suspicionSeconds,
  updateRecord,
} from './records.ts';
import type { Offer, OfferedGuest } from './source.ts';
import { backupWith } from './trusted-view.ts';

/** A small guest changes most of its few chunks with any write. */
const minSuspiciousChunks = 16;
/** The files that a restore reads. The names become paths at this site, so no others are copied. */
const neededFile = /^(?:(?:qemu-server|pct|fw|fw-resolved|site)\.conf\.blob|\w[\w.-]{0,100}\.[fd]idx)$/;

export async function pointsDatastore(services: GuestServices, job: StandbyJobConfig): Promise<Datastore> {
  const { datastore } = await services.storage.driver(job.points);
  if (!datastore) throw notDeduplicating(job.points);
  await prepareBackupKeys(services.store, services.storage.config(job.points));
  return datastore;
}

export const notDeduplicating = (storage: string): RyokanError =>
  new RyokanError(
    'parameter',
    msg`[standby.pointsNeedDatastore] recovery points need a storage for deduplicated backups. Set 'deduplicate' on '${storage}', or choose another storage`,
  );

export const pointNotes = ({ id }: StandbyJobConfig, name: string): string => `standby ${id}: ${name}`;

/** Copies an open backup of the source, whose chunks are verified as they are read, and records it as the newest point. */
export async function receivePoint(
  services: GuestServices,
  job: StandbyJobConfig,
  guest: FollowedGuest,
  { backup, offer, identity, name }: OfferedGuest & { readonly backup: StoredBackup; readonly offer: Offer },
  task: TaskContext,
): Promise<void> {
  const { store, storage } = services;
  const limit = new RateLimit(job.rate);
  let transferred = 0;
  const source = backupWith(backup, {
    files: backup.files.filter(({ filename }) => neededFile.test(filename)),
    async chunk(digest, memory) {
      const content = await backup.chunk(digest, memory);
      transferred += content.length;
      await limit.throttle(content.length, task.signal);
      return content;
    },
  });
  const type = backupStrategies[guest.type].writer.datastoreType;
  // A reinstalled source has lost the key of its storage, which must not end the encryption at this site.
  const fallbackKey = encryptionKeyOf(backup) ?? receivedKey(store, guest.sourceKey);
  if (fallbackKey) await retainKey(store, fallbackKey, 'standby');
  const request = { type, vmid: guest.vmid, time: offer.time, keepsTime: true, fallbackKey };
  const datastore = await pointsDatastore(services, job);
  // A copy that was finished but never recorded would stay forever.
  if (guest.incoming !== undefined) await removePoint(services, guest.incoming, task);
  const copy = await beginSnapshot(services, job.points, datastore, request, task);
  const volid = formatVolumeId(job.points, `backup/${copy.name}`);
  const cache = new StoredDigestCache(services.paths, guest.key);
  let isComplete = false;
  try {
    await updateRecord(store, job, guest.key, { incoming: volid });
    await copyBackup(source, copy, {
      signal: task.signal,
      onProgress: (part) => task.progress(part, msg`[standby.receiving] receiving '${offer.name}'`),
      async digestCache(sourceKey, targetKey) {
        const local = (guest.state === 'original' && guest.mark?.kept) || guest.points[0]?.volid;
        // Chunks whose digests cannot be computed here are read from the source.
        if (!(await cache.load(sourceKey, targetKey)) && local)
          await withStoredBackup(storage, local, (own) => cache.learn(own, sourceKey, task)).catch(
            (error: unknown) => task.log(textOf(error)),
          );
        return cache;
      },
    });
    isComplete = true;
  } finally {
    copy.close();
    await cache.save(isComplete).catch((error: unknown) => task.warn(textOf(error)));
  }
  // Protection keeps the retention of backup jobs and of the storage away from the point.
  await storage.setAttributes(volid, { protected: true, notes: pointNotes(job, name ?? offer.name) });
  const point: StoredPoint = {
    ...{ volid, source: offer.name, time: offer.time, received: nowSeconds(), transferred },
    rtime: identity.rtime,
    ...(await changeSince(services, guest.points[0], volid)),
  };
  await updateRecord(store, job, guest.key, (record) => ({
    identity: { ...identity, uid: identity.uid ?? record.identity.uid },
    name,
    sourceVmid: offer.vmid,
    sourceKey: fallbackKey?.fingerprint ?? record.sourceKey,
    incoming: undefined,
    points: [point, ...record.points.filter((other) => other.volid !== volid)],
  }));
  task.keep();
  task.log(msg`[standby.received] received '${offer.name}' as '${volid}': ${readableSize(transferred)} read`);
}

async function changeSince(
  { storage }: GuestServices,
  previous: StoredPoint | undefined,
  volid: string,
): Promise<Pick<StoredPoint, 'changed' | 'isSuspicious'>> {
  const chunksOf = (point: string) =>
    withStoredBackup(storage, point, async (backup) => {
      // The first 48 bits are enough for an estimate, and need a fraction of the memory.
      const chunks = new Set<number>();
      for (const { filename } of backup.files)
        if (filename.endsWith('idx'))
          for (const digest of digestsIn(await backup.index(filename))) chunks.add(digest.readUIntBE(0, 6));
      for (const zeros of backup.zeros(chunkSize)) chunks.delete(Number.parseInt(zeros.slice(0, 12), 16));
      return chunks;
    });
  const before = previous && (await chunksOf(previous.volid).catch(() => undefined));
  if (!before) return {};
  // Digests depend on the key, so the first encrypted point shares none with a plain one.
  if (!(await storage.info(previous.volid)).encrypted && (await storage.info(volid)).encrypted) return {};
  const after = await chunksOf(volid);
  let added = 0;
  for (const chunk of after) if (!before.has(chunk)) added++;
  const kept = after.size - added;
  // A wiped disk has few new chunks, but has lost the earlier ones.
  const total = Math.max(before.size, after.size, 1);
  const changed = Math.round((1000 * (total - kept)) / total) / 1000;
  return { changed, ...(changed > 0.5 && total - kept >= minSuspiciousChunks ? { isSuspicious: true } : {}) };
}

/** Returns the points to remove. The source's times play no part, so that forged ones cannot displace a point. */
export function surplusPoints(
  { points, mark }: Pick<FollowedGuest, 'points' | 'mark'>,
  retention: Retention,
  now = nowSeconds(),
): StoredPoint[] {
  // The added milliseconds keep `keep-last` from taking two points of the same second for one.
  const candidates = points.map(({ volid, received }, index) => ({
    volid,
    ctime: received + Math.max(0, 0.99 - index / 100),
  }));
  const marksBy = (rule: Retention) =>
    markBackups(
      candidates.map((point) => ({ ...point, type: 'qemu', vmid: 0 })),
      rule,
    );
  const marks = marksBy(retention);
  const suspicious = points.findLastIndex(
    ({ isSuspicious, received }) => isSuspicious && received > now - suspicionSeconds,
  );
  const guarded = suspicious < 0 ? [] : [suspicious, suspicious + 1];
  return points.filter(
    ({ volid, retention: inherited }, index) =>
      marks[index] === 'remove' &&
      index > 0 &&
      !guarded.includes(index) &&
      volid !== mark?.point &&
      (!inherited || marksBy(inherited)[index] === 'remove'),
  );
}

/** The caller must hold the guest lock, so that no failover is using one of the points. */
export async function prunePoints(
  services: GuestServices,
  job: StandbyJobConfig,
  guest: FollowedGuest,
  task: TaskContext,
): Promise<void> {
  const inUse = backupsInUse(services.store).inUse;
  const [surplus, [newest]] = [surplusPoints(guest, job.retention()), guest.points];
  if (!newest || surplus.length === 0 || !(await canReplaceOlderPoints(services, newest.volid, task))) return;
  for (const { volid } of surplus) {
    if (inUse.includes(volid) || !(await removePoint(services, volid, task))) continue;
    await updateRecord(services.store, job, guest.key, ({ points }) => ({
      points: points.filter((point) => point.volid !== volid),
    }));
  }
}

/**
 * Until a later point stores a corrupt chunk again, an older point may be the last that can be restored. A failed check
 * only warns, so that it does not hide the error of the update.
 */
async function canReplaceOlderPoints(
  services: GuestServices,
  volid: string,
  task: TaskContext,
): Promise<boolean> {
  try {
    if (!(await needsDamagedChunk(services, volid, task.signal))) return true;
    task.warn(
      msg`[standby.newestDamaged] the older recovery points are kept, because '${volid}' is damaged. They are pruned once an intact point has arrived`,
    );
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg`[standby.newestUnchecked] the older recovery points are kept, because '${volid}' could not be checked: ${textOf(error)}`,
    );
  }
  return false;
}

/** Returns false if the backup still exists. */
export async function removePoint(
  services: GuestServices,
  volid: string,
  task: Pick<TaskContext, 'log' | 'warn'>,
): Promise<boolean> {
  const { storage } = services;
  if (await isLost(services, volid)) return true;
  try {
    if (((await storage.info(volid)).immutableUntil ?? 0) > nowSeconds()) return false;
    await storage.setAttributes(volid, { protected: false });
    await storage.remove(volid, 'retention');
    task.log(msg`[standby.pointRemoved] removed the recovery point '${volid}'`);
    return true;
  } catch (error) {
    task.warn(msg`[standby.pointNotRemoved] the recovery point '${volid}' was not removed: ${textOf(error)}`);
    return false;
  }
}
