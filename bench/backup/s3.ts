/**
 * Benchmarks the backup and restore of a stopped VM and container over S3 with 30 ms of latency. rclone copies the same
 * data as one file over the same link, with its default settings, so it does not compress. RYOKAN_BENCH_MIB sets the
 * amounts of data, and RYOKAN_BENCH_ROUNDS the repetitions.
 */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import type { Bucket } from '@ryokan/server/storage/datastore/s3/client.ts';
import {
  assertSameImage,
  backupsOf,
  Comparison,
  containerChecksum,
  createContainer,
  createVm,
  type DataBench,
  imageOf,
  longRun,
  numbersFromEnv,
  roundCount,
  timed,
  tryPeer,
  withContainerRoot,
  withDataBench,
  writeSampleData,
} from '../lib/data-path.ts';
import { addBucketStorage, withDelayedBucket } from '../lib/delayed-bucket.ts';
import { asSize, type BenchContext, type Measured } from '../lib/figure.ts';
import type { RowId } from '../page/rows.ts';

const restoredVmid = 200;

interface Guest {
  readonly type: 'qemu' | 'lxc';
  readonly vmid: number;
  readonly backup: Comparison;
  readonly restore: Comparison;
  verifyRestored(): Promise<void>;
}

interface RcloneTimes {
  readonly uploadMs: number;
  readonly downloadMs: number;
}

export async function s3(context: BenchContext): Promise<Measured[]> {
  const figures: Measured[] = [];
  for (const mib of numbersFromEnv('RYOKAN_BENCH_MIB', [512]))
    await withDataBench(context, async (bench) => {
      const data = await writeSampleData(bench, mib);
      const guests = await createGuests(bench, data, mib);
      await withDelayedBucket(async (bucket) => {
        for (let round = 1; round <= roundCount(); round++) {
          bench.note(`round ${round}: rclone`);
          const raw = await tryPeer(() => measureRclone(bench, bucket, data, `rclone/${round}`));
          for (const guest of guests) {
            // A new prefix has no chunks to reuse.
            const storage = `${guest.type}-${round}`;
            await addBucketStorage(bench.node, storage, bucket);
            await measureGuest(bench, storage, guest, raw);
          }
        }
      });
      figures.push(...guests.flatMap(({ backup, restore }) => [backup.figure(), restore.figure()]));
    });
  return figures;
}

async function createGuests(bench: DataBench, data: string, mib: number): Promise<Guest[]> {
  const image = await createVm(bench, 100, data);
  await createContainer(bench, 101, Math.ceil(mib / 512));
  await withContainerRoot(bench, 101, async (root) => {
    await run('cp', ['--sparse=never', data, join(root, 'data')], longRun);
    await run('chown', [`--reference=${root}`, join(root, 'data')]);
  });
  const checksum = await containerChecksum(bench, 101);
  const row = (id: RowId) => ({ id, size: asSize(mib), baseline: 'rclone' });
  const nameOf = (work: string) => `${work} with ${mib} MiB / rclone`;
  return [
    {
      type: 'qemu',
      vmid: 100,
      backup: new Comparison(nameOf('backup of a VM'), 0.8, row('s3-backup')),
      restore: new Comparison(nameOf('restore of a VM'), 0.9),
      verifyRestored: () => assertSameImage(image, imageOf(bench, restoredVmid)),
    },
    {
      type: 'lxc',
      vmid: 101,
      backup: new Comparison(nameOf('backup of a container'), 0.8),
      restore: new Comparison(nameOf('restore of a container'), 0.9, row('s3-restore')),
      verifyRestored: async () => assert.equal(await containerChecksum(bench, restoredVmid), checksum),
    },
  ];
}

async function measureGuest(
  bench: DataBench,
  storage: string,
  { type, vmid, backup, restore, verifyRestored }: Guest,
  rclone: RcloneTimes | ExecError,
): Promise<void> {
  const { uploadMs, downloadMs } =
    rclone instanceof ExecError ? { uploadMs: rclone, downloadMs: rclone } : rclone;
  const { node, admin, ends, note } = bench;
  note(`${type}: backup`);
  backup.add(await timed(() => ends.run('POST', `${node.path}/vzdump`, { vmid, storage })), uploadMs);
  note(`${type}: restore`);
  const [volid = ''] = await backupsOf(bench, storage, vmid);
  const source: Record<string, string> =
    type === 'qemu' ? { archive: volid } : { ostemplate: volid, restore: '1' };
  restore.add(
    await timed(() => ends.run('POST', `${node.path}/${type}`, { vmid: restoredVmid, ...source })),
    downloadMs,
  );
  note(`${type}: verification`);
  await verifyRestored();
  await admin.run('DELETE', `${node.path}/${type}/${restoredVmid}`);
}

async function measureRclone(
  bench: DataBench,
  { endpoint, bucket, accessKey, secretKey }: Bucket,
  data: string,
  key: string,
): Promise<RcloneTimes> {
  const env = {
    HOME: bench.folder,
    PATH: process.env.PATH ?? '',
    RCLONE_S3_PROVIDER: 'Other',
    RCLONE_S3_ENDPOINT: endpoint,
    RCLONE_S3_ACCESS_KEY_ID: accessKey,
    RCLONE_S3_SECRET_ACCESS_KEY: secretKey,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const copy = (from: string, to: string) => run('rclone', ['copyto', from, to], { ...longRun, env });
  const [object, downloaded] = [`:s3:${bucket}/${key}`, join(bench.folder, 'downloaded')];
  const uploadMs = await timed(() => copy(data, object));
  // A restore also flushes its data.
  const downloadMs = await timed(() =>
    copy(object, downloaded).then(() => run('sync', [downloaded], longRun)),
  );
  await rm(downloaded);
  return { uploadMs, downloadMs };
}
