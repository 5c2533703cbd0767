/**
 * Each log and history limits its own size, but their number grows with every guest and task that ever existed.
 * This service limits that number.
 */
import { lstat, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { guestLogFolder } from '../backup/take/guest-log.ts';
import { usedVmids } from '../guests/core/guest-store.ts';
import { every } from '../host/every.ts';
import { readDirOrEmpty } from '../host/files.ts';
import { MetricsArchive } from '../metrics/archive.ts';
import type { Services } from '../node/services.ts';
import { storagesWithUnpackedImages, trimUnpackedImages } from '../storage/sources/oci/unpacked-images.ts';
import type { NodeDb } from '../tasks/node-db.ts';
import { trimTaskLogs } from '../tasks/task-retention.ts';

type Parts = Pick<Services, 'paths' | 'store' | 'log'>;

const retentionMs = 365 * 86_400_000;
const intervalMs = 3 * 3600_000;

export const startHousekeeping = (parts: Parts, db: NodeDb): (() => Promise<void>) =>
  every('the removal of old logs', intervalMs, () => removeExpired(parts, db), {
    log: parts.log,
    level: 'warn',
  }).stop;

/** Guests can fill a storage without asking the node for room. */
const cacheIntervalMs = 10_000;

export function startCacheTrimming({ paths, log }: Parts): () => Promise<void> {
  const trim = () =>
    Promise.all(storagesWithUnpackedImages(paths).map((id) => trimUnpackedImages(paths, id)));
  return every('the check of the unpacked images', cacheIntervalMs, trim, { log, level: 'warn' }).stop;
}

export async function removeExpired(parts: Parts, db: NodeDb): Promise<void> {
  const beforeMs = Date.now() - retentionMs;
  await trimTaskLogs(db, parts.paths.taskLogs);
  await removeLogsOfDeletedGuests(parts, beforeMs);
  const metrics = new MetricsArchive(parts.paths.metricsDb);
  try {
    metrics.forgetIdle(beforeMs / 1000);
  } finally {
    metrics.close();
  }
  // Last, because it fails without quorum.
  await parts.store.forgetDeleted?.(beforeMs);
}

async function removeLogsOfDeletedGuests({ paths, store }: Parts, beforeMs: number): Promise<void> {
  const used = usedVmids(store);
  for (const folder of [join(paths.log, 'qemu'), join(paths.log, 'lxc'), guestLogFolder(paths)])
    for (const name of readDirOrEmpty(folder)) {
      const vmid = /^(?:qemu-|lxc-)?(\d+)\.log(?:\.1)?$/.exec(name)?.[1];
      if (vmid === undefined || used.has(Number(vmid))) continue;
      const path = join(folder, name);
      if ((await lstat(path)).mtimeMs < beforeMs) await rm(path, { force: true });
    }
}
