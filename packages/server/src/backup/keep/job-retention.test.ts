/**
 * Tests that a backup stays while the job that has made it would keep it.
 *
 * @module-tag safety
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest, removeGuest } from '../../guests/core/guest-store.ts';
import { testTask } from '../../node/testing/services.ts';
import { requireJob } from '../../tasks/jobs/jobs.ts';
import { containerConfigText, revealMeta } from '../container/portable-config.ts';
import { guestJobOptions } from '../core/guest-job.ts';
import type { RunOptions } from '../core/node-defaults.ts';
import { originIn, withOrigin, withoutOrigin } from '../core/origin.ts';
import { withStoredBackup } from '../core/source.ts';
import { backupStrategies } from '../strategies.ts';
import { expiredOnFirstStorage, pruneFirstStorage } from '../take/destination/first-storage.ts';
import { optionsOf } from '../take/jobs.ts';
import { runBackup } from '../take/run.ts';

// Each run starts several programs, which is slow on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

const config = 'memory: 64\nmeta: rtime=1,uid=a\n';
let bed: Testbed;

beforeEach(async () => {
  bed = await Testbed.make();
  vi.stubEnv('RYOKAN_ETC', bed.root);
  await registerGuest(bed.services.store, 'qemu', 'pve1', 100, config, 'test');
  await bed.call('PUT', '/storage/local', { deduplicate: 1 });
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await bed.cleanup();
});

/** Sets the jobs. Each is given by its options, with a semicolon between them. */
function setJobs(jobs: Record<string, string>) {
  const sections = Object.entries(jobs).map(([id, options]) =>
    [`vzdump: ${id}`, 'schedule daily', 'storage local', ...options.split(';')].join('\n\t'),
  );
  return bed.services.store.commit([], [{ path: 'jobs.cfg', text: `${sections.join('\n\n')}\n` }]);
}
const keeping = (count: number) => `vmid 100;prune-backups keep-last=${count}`;

const list = async (storage = 'local') =>
  (await bed.services.storage.list(storage, { content: 'backup' })).map(({ volid }) => volid).sort();

/** Returns the volume IDs of the new backups, including those that a later one of these runs has removed. */
async function backUp(options: RunOptions, times = 1): Promise<string[]> {
  const task = testTask({
    ...{ log() {}, warn() {}, progress() {}, undo() {}, keep() {}, async rollBack() {} },
    user: 'root@pam',
    signal: new AbortController().signal,
  });
  const created: string[] = [];
  for (let run = 0; run < times; run++) {
    await runBackup(bed.services, { vmid: '100', ...options }, task);
    created.push((await list()).at(-1) ?? '');
  }
  return created;
}

const runJob = (id: string, times = 1) =>
  backUp({ ...optionsOf(requireJob(bed.services.store, 'vzdump', id)), node: 'pve1', 'job-id': id }, times);

/** Adds backups as an earlier release or another cluster writes them. */
async function addUnmarked(count: number, text = config, vmid = 100): Promise<string[]> {
  const { datastore } = await bed.services.storage.driver('local');
  const volids: string[] = [];
  for (let index = 0; index < count; index++) {
    const backup = await datastore?.begin({ type: 'vm', vmid, time: 1_700_000_000 + index, keepsTime: true });
    await backup?.addBlob('qemu-server.conf', Buffer.from(text));
    await backup?.finish();
    volids.push(`local:backup/${backup?.name}`);
  }
  return volids;
}

async function previewRemoved(params: Record<string, string | number>): Promise<string[]> {
  const { data } = await bed.call('GET', '/nodes/pve1/storage/local/prunebackups', params);
  const rows = data as { volid: string; mark: string }[];
  return rows.flatMap(({ volid, mark }) => (mark === 'remove' ? volid : [])).sort();
}

describe('a run', () => {
  test.each([0, 1])('prunes only its own backups, with deduplicate=%i', async (deduplicate) => {
    await bed.call('PUT', '/storage/local', { deduplicate, 'prune-backups': 'keep-last=1' });
    await setJobs({ weekly: keeping(8), nightly: keeping(1) });
    const weekly = await runJob('weekly', 2);
    const manual = await backUp({}, 2);
    const nightly = await runJob('nightly', 2);
    expect(await list()).toEqual([...weekly, manual[1], nightly[1]]);
  });

  test.each([
    ['is disabled', `${keeping(2)};enabled 0`],
    ['no longer includes the guest', 'vmid 101;prune-backups keep-last=2'],
    ['is restricted to another node', `${keeping(2)};node pve2`],
  ])('keeps the backups of a job that %s', async (_title, changed) => {
    await setJobs({ weekly: keeping(2) });
    const weekly = await runJob('weekly', 2);
    await setJobs({ weekly: changed, nightly: keeping(1) });
    const nightly = await runJob('nightly', 2);
    expect(await list()).toEqual([...weekly, nightly[1]]);
  });

  test('keeps the earlier backups while a restored config has reverted the retention', async () => {
    await setJobs({ nightly: keeping(3) });
    const earlier = await runJob('nightly', 3);
    const listed = await bed.services.storage.list('local', { content: 'backup' });
    const restoredAt = Math.max(...listed.map(({ ctime = 0 }) => ctime));
    await bed.services.store.commit([], [{ path: 'restore-time', text: `${restoredAt}\n` }]);
    await setJobs({ nightly: keeping(1) });
    const later = await runJob('nightly', 2);
    expect(await list()).toEqual([...earlier, later[1]]);
    expect(await previewRemoved({ job: 'nightly', 'prune-backups': 'keep-last=1' })).toEqual(earlier);
    await setJobs({ nightly: keeping(3) });
    const last = await runJob('nightly');
    expect(await list()).toEqual([earlier[2], later[1], ...last]);
  });

  test('keeps the backups of a deleted job until a request names other rules', async () => {
    await setJobs({ old: keeping(2) });
    const old = await runJob('old', 2);
    await setJobs({ nightly: keeping(2) });
    const nightly = await runJob('nightly', 3);
    expect(await list()).toEqual([...old, ...nightly.slice(1)]);
    await setJobs({});
    expect(await previewRemoved({ 'prune-backups': 'keep-last=2' })).toEqual(old);
  });

  test('keeps unmarked backups until every job has replaced them', async () => {
    const unmarked = await addUnmarked(4);
    await setJobs({ weekly: keeping(3), nightly: keeping(1) });
    const nightly = await runJob('nightly', 2);
    expect(await list()).toEqual([...unmarked.slice(1), nightly[1]]);
    const weekly = await runJob('weekly', 3);
    expect(await list()).toEqual([nightly[1], ...weekly]);
  });

  test('with remove=0 is not refused because of the backups of a job', async () => {
    await bed.call('PUT', '/storage/local', { 'prune-backups': 'keep-last=1' });
    await setJobs({ weekly: keeping(8) });
    await runJob('weekly');
    await backUp({ remove: false });
    await expect(backUp({ remove: false })).rejects.toThrow('max backup limit');
  });

  test('prunes its copies, and none of the backups that a job has written to their storage', async () => {
    const path = await mkdtemp(join(tmpdir(), 'ryokan-second-'));
    onTestFinished(() => rm(path, { recursive: true }));
    const second = { type: 'dir', path, content: 'backup', deduplicate: 1, 'prune-backups': 'keep-last=1' };
    expect(await bed.call('POST', '/storage', { storage: 'second', ...second })).toMatchObject({
      status: 200,
    });
    await setJobs({ nightly: `${keeping(8)};copy-to second` });
    await backUp({ storage: 'second', 'job-id': 'direct', 'prune-backups': 'keep-last=8' }, 2);
    const direct = await list('second');
    // A copy is made only of a backup that is newer than all on the target.
    vi.useFakeTimers({ now: Date.now() + 3600_000, toFake: ['Date'], shouldAdvanceTime: true });
    const nightly = await runJob('nightly', 2).finally(() => vi.useRealTimers());
    expect(await list('second')).toEqual([...direct, nightly[1]?.replace('local', 'second')]);
  });
});

test('the default job expires its backups on local as those on its new storage accumulate', async () => {
  const path = await mkdtemp(join(tmpdir(), 'ryokan-second-'));
  onTestFinished(() => rm(path, { recursive: true }));
  const manual = await backUp({});
  await setJobs({ 'default-backup': keeping(2) });
  const old = await runJob('default-backup', 2);
  const others = [...(await addUnmarked(1)), ...manual];
  await bed.call('POST', '/storage', { storage: 'nas', type: 'dir', path, content: 'backup' });
  const text = bed.services.store.get('jobs.cfg')?.text.replace('storage local', 'storage nas') ?? '';
  await bed.services.store.commit([], [{ path: 'jobs.cfg', text }]);
  vi.useFakeTimers({ now: Date.now() + 3600_000, toFake: ['Date'], shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  await backUp({ storage: 'nas' });
  expect(await list()).toEqual([...others, ...old]);
  const run = {
    type: 'qemu',
    vmid: 100,
    job: 'default-backup',
    storage: 'nas',
    retention: { 'keep-last': 2 },
  } as const;
  expect(await expiredOnFirstStorage(bed.services, run, testTask().signal)).toMatchObject([
    { volid: old[0] },
  ]);
  await runJob('default-backup');
  expect(await list()).toEqual([...others, old[1]]);

  const failed = (await list('nas')).find((volid) => volid.includes('backup/vm/')) ?? '';
  await withStoredBackup(bed.services.storage, failed, async (backup) =>
    backup.noteVerification?.('failed', 'UPID:test'),
  );
  await pruneFirstStorage(bed.services, { ...run, retention: { 'keep-last': 1 } }, failed, testTask());
  await runJob('default-backup');
  expect(await list()).toEqual([...others, old[1]]);
  await runJob('default-backup');
  expect(await list()).toEqual(others);
});

describe('a request to prune', () => {
  const keepOne = { 'prune-backups': 'keep-last=1' };

  test('keeps what a job keeps, unless it names the job', async () => {
    await setJobs({ weekly: keeping(8) });
    const weekly = await runJob('weekly', 2);
    const manual = await backUp({}, 2);
    expect(await previewRemoved(keepOne)).toEqual([manual[0]]);
    expect(await previewRemoved({ ...keepOne, job: 'weekly' })).toEqual([weekly[0]]);
  });

  test('applies its own retention to a job that has none', async () => {
    await setJobs({ plain: 'vmid 100' });
    const plain = await runJob('plain', 2);
    expect(await previewRemoved(keepOne)).toEqual([plain[0]]);
  });

  test('prunes a guest that was destroyed here, but not one of another cluster', async () => {
    const own = await addUnmarked(2);
    await addUnmarked(2, 'meta: rtime=1,uid=other\n', 200);
    await removeGuest(bed.services.store, 'qemu', 'pve1', 100, 'test');
    expect(await previewRemoved(keepOne)).toEqual([own[0]]);
  });
});

describe("a backup that follows the guest's job", () => {
  const likeJob = { 'like-job': true, remove: false };

  test('is deduplicated like those of the default job, while a plain run writes an archive', async () => {
    await bed.call('PUT', '/storage/local', { delete: 'deduplicate' });
    await setJobs({ 'default-backup': 'all 1' });
    await backUp(likeJob, 1);
    await backUp({ series: 'update-image', storage: 'local', remove: false }, 1);
    await backUp({}, 1);
    const deduplicated = expect.stringContaining('backup/vm/100/');
    expect(await list()).toEqual([deduplicated, deduplicated, expect.stringMatching(/\.vma\.zst$/)]);
  });

  test('uses its storage and settings, and is not refused by the retention there', async () => {
    const path = await mkdtemp(join(tmpdir(), 'ryokan-second-'));
    onTestFinished(() => rm(path, { recursive: true }));
    const nas = { storage: 'nas', type: 'dir', path, content: 'backup', 'prune-backups': 'keep-last=1' };
    await bed.call('POST', '/storage', nas);
    const text =
      'vzdump: nightly\n\tschedule daily\n\tall 1\n\tstorage nas\n\tcompress gzip\n\texclude-path /a\n';
    const setText = (added = '') => bed.services.store.commit([], [{ path: 'jobs.cfg', text: text + added }]);
    await setText();
    await backUp(likeJob, 2);
    expect([await list(), await list('nas')]).toEqual([
      [],
      Array(2).fill(expect.stringMatching(/\.vma\.gz$/)),
    ]);
    await setText('\tscript /bin/true\n');
    const request = { vmid: 100, user: 'root@pam', isRestorePoint: true };
    expect(guestJobOptions(bed.services, request)).toEqual({
      storage: 'nas',
      compress: 'gzip',
      'prune-backups': 'keep-all=1',
    });
    expect(guestJobOptions(bed.services, { ...request, user: 'limited@pve' })).toEqual({});
  });

  test('uses the default storage if the guest has no job', async () => {
    await setJobs({ other: 'vmid 101' });
    expect(await backUp(likeJob)).toEqual([expect.stringMatching(/^local:/)]);
  });
});

test('the preview of a run names the backups that the run removes', async () => {
  await setJobs({ weekly: keeping(8), nightly: keeping(8) });
  await runJob('weekly');
  const nightly = await runJob('nightly', 2);
  const before = await list();
  const params = { job: 'nightly', 'after-backup': 1, 'prune-backups': 'keep-last=2' };
  expect(await previewRemoved(params)).toEqual([nightly[0]]);
  await setJobs({ weekly: keeping(8), nightly: keeping(2) });
  const created = await runJob('nightly');
  expect(await list()).toEqual([...before.filter((volid) => volid !== nightly[0]), ...created]);
});

test.each([
  ['qemu', 'meta: uid=a\n'],
  ['lxc', containerConfigText({ meta: 'uid=a', memory: '64' })],
] as const)('the origin of a backup is not part of the restored config: %s', (type, plain) => {
  const { parseConfig } = backupStrategies[type].restorer;
  const text = revealMeta(withOrigin(plain, type, { job: 'weekly' }));
  expect(originIn(text)).toEqual({ job: 'weekly' });
  expect(parseConfig(text)).toEqual(parseConfig(revealMeta(plain)));
  expect(withoutOrigin(text)).toBe(revealMeta(plain));
});
