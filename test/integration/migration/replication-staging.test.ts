/**
 * Stages and merges increments on real file systems that fill up.
 *
 * @module-tag safety
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { GuestServices } from '../../../packages/server/src/guests/core/guest-services.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testTask } from '../../../packages/server/src/node/testing/services.ts';
import { removeAbandonedSegments } from '../../../packages/server/src/replication/staging/cleanup.ts';
import { commitIncrement } from '../../../packages/server/src/replication/staging/pending.ts';
import { StagedIncrement } from '../../../packages/server/src/replication/staging/staged-increment.ts';
import {
  mergeIncrement,
  readReplica,
  writeReplica,
} from '../../../packages/server/src/replication/target/replica.ts';
import { RollbackLog } from '../../../packages/server/src/replication/target/rollback-log.ts';
import { SmallFileSystem } from '../../support/storage/small-file-system.ts';
import { servicesWithStorages } from '../../support/storage/storage-services.ts';

const mib = 1024 ** 2;
const job = '100-0';
const task = testTask();

describe.each([
  ['dir', 'ext4', 128],
  ['btrfs', 'btrfs', 256],
])('staging on a %s storage', (type, fileSystem, sizeMib) => {
  let folder: string;
  let disk: SmallFileSystem;
  let services: GuestServices;
  let volumes: [string, string];

  beforeEach(async () => {
    folder = mkdtempSync('/tmp/ryokan-staging-');
    disk = new SmallFileSystem(join(folder, 'small'), sizeMib, fileSystem);
    mkdirSync(join(folder, 'other'));
    const section = (type: string, id: string) =>
      `${type}: ${id}\n\tpath ${folder}/${id}\n\tcontent images\n\n`;
    services = await servicesWithStorages(section(type, 'small') + section('dir', 'other'), folder);
    const allocate = (id: string) =>
      services.storage.allocate(id, { vmid: 100, format: 'raw', size: 512 * mib });
    volumes = [await allocate('small'), await allocate('other')];
    await writeReplica(services.paths, job, { vmid: 100, moments: ['a'], volumes });
  });
  afterEach(() => {
    disk.remove();
    rmSync(folder, { recursive: true });
  });

  const record = (disk: number, index: number) => ({
    disk,
    offset: index * mib,
    length: mib,
    data: Buffer.alloc(mib, 7),
  });
  const stagedOn = (id: string) =>
    readdirSync(join(folder, id, 'images/100')).filter((name) => name.includes('staged'));
  const merge = () => mergeIncrement(services, job, task);
  const expectContent = async (volid: string, byte: number, lengthMib: number) =>
    run('qemu-io', [
      '-r',
      '-f',
      'raw',
      '-c',
      `read -P ${byte} 0 ${lengthMib}M`,
      await services.storage.path(volid),
    ]);

  async function stage(smallMib: number, beforeFinish = () => {}) {
    const staged = new StagedIncrement(services, { job, vmid: 100, volids: volumes }, task);
    try {
      await staged.add(record(1, 0));
      for (let index = 0; index < smallMib; index++) await staged.add(record(0, index));
      await staged.flush();
      beforeFinish();
      await staged.finish();
      await commitIncrement(services.paths, job, { moment: 'b', volumes, segments: staged.segments });
      return staged.segments.map(({ volid }) => volid);
    } finally {
      await staged.close();
    }
  }

  test('merges changes that take more than half of the free space', async () => {
    const length = Math.ceil(((await services.storage.summary('small')).available * 0.55) / mib);
    await stage(length);
    expect(stagedOn('other')).toHaveLength(1);
    await merge();
    await expectContent(volumes[0], 7, length);
    await expectContent(volumes[1], 7, 1);
    expect([...stagedOn('small'), ...stagedOn('other')]).toEqual([]);
  });

  test.each([
    ['the changes', () => stage(sizeMib)],
    ['the merge', () => stage(4, () => disk.fill())],
  ])('keeps the replica and nothing else if there is no space for %s', async (_step, attempt) => {
    await expect(attempt()).rejects.toThrow("storage 'small' on node 'test'");
    expect([...stagedOn('small'), ...stagedOn('other')]).toEqual([]);
    await merge();
    for (const volid of volumes) await expectContent(volid, 0, 4);
  });

  test('uses another storage of the replica if a thick storage has no unallocated space', async () => {
    const driver = await services.storage.driver('small');
    Object.assign(driver, { capabilities: { ...driver.capabilities, thin: false, linkedClone: [] } });
    vi.spyOn(driver, 'status').mockResolvedValue({ ...(await driver.status()), available: 0 });
    await stage(4);
    expect(stagedOn('small')).toEqual([]);
    await merge();
    await expectContent(volumes[0], 7, 4);
    await expectContent(volumes[1], 7, 1);
    expect(stagedOn('other')).toEqual([]);
  });

  test('hides and protects a committed increment until its interrupted merge is finished', async () => {
    const last = (await stage(12)).at(-1) ?? '';
    disk.fill();
    await expect(merge()).rejects.toThrow("the storage of 'small:");
    await removeAbandonedSegments(services);
    expect((await services.storage.list('small')).map(({ volid }) => volid)).toEqual([volumes[0]]);
    await expect(services.storage.remove(last, 'requested')).rejects.toThrow(job);
    expect(readFileSync(await services.storage.path(last)).includes(Buffer.alloc(64, 7))).toBe(false);
    disk.release();
    await merge();
    await expectContent(volumes[0], 7, 12);
    expect(readReplica(services.paths, job)?.moments).toEqual(['b', 'a']);
  });

  test('removes a merged segment later if its removal has failed', async () => {
    await stage(1);
    vi.spyOn(services.storage, 'remove').mockRejectedValue(new Error('busy'));
    await merge();
    vi.restoreAllMocks();
    await removeAbandonedSegments(services);
    expect([...stagedOn('small'), ...stagedOn('other')]).toEqual([]);
  });

  test.each([
    ['removed', (path: string) => rmSync(path)],
    ['cut off', (path: string) => truncateSync(path, mib)],
  ])('marks the replica as incomplete if a segment was %s', async (_kind, damage) => {
    damage(await services.storage.path((await stage(4)).at(-1) ?? ''));
    await expect(merge()).rejects.toThrow('missing or damaged');
    await merge();
    expect(readReplica(services.paths, job)).toMatchObject({ moments: [], unfinished: volumes });
  });

  test('restores every block that the rollback log has confirmed', async () => {
    const log = await RollbackLog.open(services, { job, vmid: 100, volids: volumes }, task);
    for (let index = 0; index < 12; index += 2)
      await Promise.all([log.add(record(0, index)), log.add(record(0, index + 1))]);
    await log.close();
    await merge();
    await expectContent(volumes[0], 7, 12);
    expect(readReplica(services.paths, job)?.moments).toEqual(['a']);
  });
});
