/**
 * Collects the garbage of a datastore with a million chunks, of which a tenth is unreferenced. The chunk files are
 * empty, because a collection reads none. RYOKAN_BENCH_CHUNKS sets their number. The baseline is `find`, which only
 * lists them.
 */
import { hash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { ChunkStore } from '@ryokan/server/storage/datastore/chunk-store.ts';
import { collectGarbage } from '@ryokan/server/storage/datastore/garbage-collection.ts';
import { chunkSize, FixedIndex } from '@ryokan/server/storage/datastore/index-file.ts';
import { manifestFile } from '@ryokan/server/storage/datastore/manifest.ts';
import { snapshotTime } from '@ryokan/server/storage/datastore/snapshots.ts';
import { Helper, type Role } from '../lib/children.ts';
import { longRun, numberFromEnv } from '../lib/data-path.ts';
import { asRatio, type Bench, single } from '../lib/figure.ts';

const chunksPerGuest = 10_000;
const garbagePerGuest = 1000;
const backupsPerGuest = 10;

interface Collected {
  readonly chunks: number;
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly addedBytes: number;
}

/** The collection has a process of its own, so that the peak memory is only its own. */
export const collectorRole = (): Role => async (message) => {
  const [cpuBefore, bytesBefore, startedAt] = [
    process.cpuUsage(),
    process.memoryUsage.rss(),
    performance.now(),
  ];
  const { chunks } = await collectGarbage((message as { root: string }).root, undefined, true);
  const { user, system } = process.cpuUsage(cpuBefore);
  return {
    chunks,
    seconds: (performance.now() - startedAt) / 1000,
    cpuSeconds: (user + system) / 1e6,
    addedBytes: process.resourceUsage().maxRSS * 1024 - bytesBefore,
  } satisfies Collected;
};

export const garbageCollection: Bench = async ({ note }) => {
  const guests = Math.ceil(numberFromEnv('RYOKAN_BENCH_CHUNKS', 1_000_000) / chunksPerGuest);
  const size = `${(guests * chunksPerGuest).toLocaleString('en')} chunks`;
  const root = await mkdtemp('/var/tmp/ryokan-bench-');
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(async () => void (await run('rm', ['-rf', root], longRun)));
  const helper = cleanup.adopt(new Helper('collector'), (started) => started.stop());
  note(`writing ${size}`);
  for (let guest = 0; guest < guests; guest++) writeGuest(new ChunkStore(root), 100 + guest);
  const startedAt = performance.now();
  await run('find', [root, '-name', 'none'], longRun);
  const findSeconds = (performance.now() - startedAt) / 1000;
  const { chunks, seconds, cpuSeconds, addedBytes } = await helper.ask<Collected>({ root });
  if (chunks !== guests * garbagePerGuest) throw new Error(`the collection deleted ${chunks} chunks`);
  return [
    {
      name: `garbage collection of ${size} / find`,
      ...{ unit: 's', ours: single(seconds), raw: single(findSeconds) },
      comparison: asRatio(seconds / findSeconds),
    },
    { name: '  its CPU time', unit: 's', ours: single(cpuSeconds) },
    { name: '  its additional memory', unit: 'MB', ours: single(addedBytes / 1e6) },
  ];
};

export function writeGuest(store: ChunkStore, vmid: number): void {
  const index = new FixedIndex((chunksPerGuest - garbagePerGuest) * chunkSize);
  for (let chunk = 0; chunk < chunksPerGuest; chunk++) {
    const digest = hash('sha256', `${vmid} ${chunk}`);
    mkdirSync(dirname(store.path(digest)), { recursive: true });
    writeFileSync(store.path(digest), '');
    if (chunk < index.count) index.set(chunk, Buffer.from(digest, 'hex'));
  }
  for (let day = 1; day <= backupsPerGuest; day++) {
    const backup = join(store.root, `vm/${vmid}/${snapshotTime(day * 86_400)}`);
    mkdirSync(backup, { recursive: true });
    writeFileSync(join(backup, 'drive-scsi0.img.fidx'), index.encode(0));
    writeFileSync(join(backup, manifestFile), '');
  }
}
