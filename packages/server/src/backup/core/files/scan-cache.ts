/** Caches what a scan of a backup has found, so that browsing it costs one scan and not one per request. */
import { stat } from 'node:fs/promises';
import { LRUCache } from 'lru-cache';
import { KeyedQueue } from '../../../util/keyed-queue.ts';
import type { BackupSource } from '../source.ts';

interface Scan {
  /** Estimated memory use. */
  readonly bytes: number;
}

const maxCachedBytes = 128 * 1024 ** 2;
const maxIdleMs = 60 * 60_000;

const results = new LRUCache<string, Scan>({
  maxSize: maxCachedBytes,
  // A larger result displaces all others, because it is the most expensive one to build again.
  sizeCalculation: ({ bytes }) => Math.min(bytes, maxCachedBytes),
  ttl: maxIdleMs,
  ttlAutopurge: true,
  updateAgeOnGet: true,
});
const scans = new KeyedQueue();

/** `part` names what is scanned within the backup, and must always come with the same type of result. */
export async function scanOnce<Result extends Scan>(
  backup: BackupSource,
  part: string,
  signal: AbortSignal,
  scan: () => Promise<Result>,
): Promise<Result> {
  const key = JSON.stringify([await identityOf(backup), part]);
  return scans.run([key], async () => {
    signal.throwIfAborted();
    const known = (results.get(key) as Result | undefined) ?? (await scan());
    results.set(key, known);
    return known;
  });
}

/** Returns a string that changes with the content of the backup, and with the key that opens it. */
async function identityOf(backup: BackupSource): Promise<string> {
  if (typeof backup !== 'string') return JSON.stringify([backup.name, backup.files, backup.key?.fingerprint]);
  const { dev, ino, size, mtimeNs, ctimeNs } = await stat(backup, { bigint: true });
  return [backup, dev, ino, size, mtimeNs, ctimeNs].join(' ');
}
