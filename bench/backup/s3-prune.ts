/**
 * Benchmarks listing and pruning in a bucket with many backups and 30 ms of latency. Each guest has 50 backups, and
 * each round prunes its oldest one, as a daily job does. The node has no cache of indexes in the first round.
 * RYOKAN_BENCH_BACKUPS sets the numbers of backups, and RYOKAN_BENCH_ROUNDS the rounds after the first.
 */
import assert from 'node:assert/strict';
import { addChunk } from '@ryokan/server/storage/datastore/datastore.ts';
import { FixedIndex } from '@ryokan/server/storage/datastore/index-file.ts';
import { BucketDatastore } from '@ryokan/server/storage/datastore/s3/bucket-datastore.ts';
import type { ObjectStore } from '@ryokan/server/storage/datastore/s3/client.ts';
import { NewBucketBackup } from '@ryokan/server/storage/datastore/s3/new-backup.ts';
import { mapConcurrent } from '@ryokan/server/util/map-concurrent.ts';
import { startNode } from '../../test/support/node/node.ts';
import { numberFromEnv, numbersFromEnv, roundCount, timed } from '../lib/data-path.ts';
import { addBucketStorage, withDelayedBucket } from '../lib/delayed-bucket.ts';
import { type BenchContext, type Measured, single, spread } from '../lib/figure.ts';
import { compared, type SideBySide } from '../lib/side-by-side.ts';
import { TaskEnds } from '../lib/task-ends.ts';

const storage = 'bucket';
const backupsPerGuest = 50;
/** The duration mostly depends on the number of round trips, so it varies little. */
const laterRounds = roundCount(1);
/** The target refers to release ce00d67d. */
const maxRatio = 0.2;

interface Cost {
  readonly ms: number;
  readonly requests: number;
}

/** A node with a bucket of backups. Both methods check their result. */
interface Subject {
  list(): Promise<Cost>;
  prune(): Promise<Cost>;
}

export async function s3Prune(context: BenchContext): Promise<Measured[]> {
  const figures: Measured[] = [];
  for (const count of numbersFromEnv('RYOKAN_BENCH_BACKUPS', [500, 5000])) {
    const guests = Math.ceil(count / backupsPerGuest);
    await withSubject(context, guests, undefined, async (subject) => {
      const listing = await subject.list();
      const first = await subject.prune();
      const later: Cost[] = [];
      while (later.length < laterRounds) later.push(await subject.prune());
      const name = pruningName(guests);
      figures.push(
        { name: `${guests * backupsPerGuest} backups: listing`, unit: 'ms', ours: single(listing.ms) },
        { name, unit: 'ms', ours: spread(later.map(({ ms }) => ms)) },
        { name: '  requests', unit: '', ours: spread(later.map(({ requests }) => requests)) },
        { name: '  without a cache', unit: 'ms', ours: single(first.ms) },
        { name: '  requests', unit: '', ours: single(first.requests) },
      );
    });
  }
  return figures;
}

/** The earlier commit prunes once, between the two runs of this checkout, because it can take minutes. */
export const s3PruneSideBySide: SideBySide = (context, checkouts) => {
  const guests = Math.ceil(numberFromEnv('RYOKAN_BENCH_BACKUPS', 5000) / backupsPerGuest);
  return withSubject(context, guests, checkouts.present, async (present) => {
    const first = await present.prune();
    const earlier = await withSubject(context, guests, checkouts.earlier, (subject) => subject.prune());
    const later = await present.prune();
    const figuresOf = (name: string, cost: Cost): Measured[] => [
      compared({ name, unit: 'ms', maxRatio }, { present: [cost], earlier: [earlier] }, ({ ms }) => ms),
      { name: '  requests', unit: '', ours: single(cost.requests), raw: single(earlier.requests) },
    ];
    return [...figuresOf(pruningName(guests), later), ...figuresOf('  without a cache', first)];
  });
};

const pruningName = (guests: number): string =>
  `${guests * backupsPerGuest} backups: pruning ${guests}, with garbage collection`;

function withSubject<T>(
  { note }: BenchContext,
  guests: number,
  checkout: string | undefined,
  work: (subject: Subject) => Promise<T>,
): Promise<T> {
  return withDelayedBucket(async (delayed, direct) => {
    note(`creating ${guests * backupsPerGuest} backups`);
    await writeBackups(direct, guests);
    const node = await startNode({ name: 'bench', checkout });
    let opened: TaskEnds | undefined;
    try {
      const admin = await node.admin();
      const ends = await TaskEnds.open(admin, node.url);
      opened = ends;
      await addBucketStorage(node, storage, delayed);
      const path = `${node.path}/storage/${storage}`;
      let kept = backupsPerGuest;
      const costOf = async (action: () => Promise<unknown>): Promise<Cost> => {
        const before = direct.requests;
        return { ms: await timed(action), requests: direct.requests - before };
      };
      return await work({
        list: () =>
          costOf(async () =>
            assert.equal((await admin.get<unknown[]>(`${path}/content`)).length, guests * kept),
          ),
        async prune() {
          const params = { 'prune-backups': `keep-last=${--kept}` };
          note(`pruning with ${params['prune-backups']}`);
          const cost = await costOf(() => ends.run('DELETE', `${path}/prunebackups`, params));
          const indexes = (await direct.list(`${storage}/vm/`)).filter(({ key }) => key.endsWith('.fidx'));
          assert.equal(indexes.length, guests * kept);
          assert.equal((await direct.list(`${storage}/.chunks/`)).length, guests * kept);
          return cost;
        },
      });
    } finally {
      opened?.close();
      await node.stop();
    }
  });
}

/** Writes backups of one small chunk each. Running vzdump that many times would take an hour. */
async function writeBackups(client: ObjectStore, guests: number): Promise<void> {
  const options = { prefix: `${storage}/`, exclusive: <T>(work: () => Promise<T>) => work() };
  const store = new BucketDatastore(client, storage, options);
  await mapConcurrent(guests * backupsPerGuest, 8, async (number) => {
    const [vmid, time] = [100 + (number % guests), 1_700_000_000 + number * 60];
    // `begin` would list all backups of the guest each time.
    const backup = new NewBucketBackup(store, { type: 'vm', vmid, time }, [], options);
    await store.put(`${backup.name}/.begun`, Buffer.alloc(0));
    await backup.addBlob('qemu-server.conf', Buffer.from(`name: vm${vmid}\n`));
    const index = new FixedIndex(512);
    const disk = await backup.beginIndex('drive-scsi0.img');
    index.set(0, (await addChunk(disk, Buffer.alloc(index.size, backup.name))).digest);
    await disk.finish(index);
    await backup.finish();
    await store.writeLog(backup.name, 'done\n');
  });
}
