/** Tests backup notifications by inspecting the messages in the outbox. */

import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { createLogger } from '../../host/log.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import type { NotificationEvent } from '../../notifications/match.ts';
import { JobScheduler } from '../../tasks/jobs/job-scheduler.ts';
import { claimRun, jobs } from '../../tasks/jobs/jobs.ts';
import { backupState, updateBackupState } from '../core/guest-state.ts';
import type { BackupServices } from '../core/services.ts';
import { backupJobType } from './jobs.ts';
import { reportMissed, reportRun } from './report.ts';
import { runBackup } from './run.ts';
import { reportSelection, selectedGuests } from './selection.ts';

let root: string;
let services: BackupServices;
beforeEach(async () => {
  root = await mkdtemp('/tmp/ryokan-report-');
  services = testServices({ paths: { root } });
});
afterEach(() => rm(root, { recursive: true }));

/** Returns the messages in the outbox and empties it. */
async function sent(): Promise<{ readonly target: unknown; readonly event: NotificationEvent }[]> {
  const folder = join(root, 'outbox');
  const names = await readdir(folder).catch(() => []);
  const texts = await Promise.all(names.map((name) => readFile(join(folder, name), 'utf8')));
  await rm(folder, { recursive: true, force: true });
  return texts.map((text) => JSON.parse(text));
}

const good = { vmid: 100, name: 'web', duration: 61.4, size: 3 * 1024 ** 3, volid: 'store:backup/a' };

test('summarizes a run with the result or error of each guest', async () => {
  const results = [
    { ...good, test: 'ok' },
    { vmid: 101, duration: 2, problem: 'the storage is full' },
    { vmid: 102, duration: 0, node: 'pve2' },
  ];
  await reportRun(services, { 'job-id': 'nightly' }, { results, warnings: [] });
  const [{ target, event } = { target: undefined, event: undefined }, ...others] = await sent();
  expect([target, others]).toEqual(['mail-to-root', []]);
  expect(event).toMatchObject({ severity: 'error', subject: 'Backup on pve1 failed' });
  expect(event?.fields).toEqual({ type: 'vzdump', hostname: 'pve1', 'job-id': 'nightly' });
  expect(event?.text.split('\n').slice(2, 6)).toEqual([
    '100 (web): ok, 61 s, 3.00 GiB, boots',
    '    store:backup/a',
    '101: FAILED: the storage is full',
    "102: migrated to node 'pve2', which backs it up",
  ]);
});

test('names a guest whose backup has failed', async () => {
  await registerGuest(services.store, 'qemu', 'pve1', 777, 'name: mail\n', 'root@pam');
  await reportRun(services, {}, { results: [{ vmid: 777, duration: 0, problem: 'full' }], warnings: [] });
  expect((await sent())[0]?.event.text).toContain('777 (mail): FAILED: full');
});

test("emails a job's recipients only on failure when mailnotification is set to failure", async () => {
  const options = { mailto: 'a@example.com, b@example.com', mailnotification: 'failure' } as const;
  await reportRun(services, options, { results: [good], warnings: [] });
  expect(await sent()).toEqual([]);
  await reportRun(services, options, { results: [good], warnings: [], problem: 'interrupted' });
  const [message] = await sent();
  expect(JSON.stringify(message?.target)).toContain('b@example.com');
  expect(message?.event.text).toContain('The run failed: interrupted');
});

test('reports a missed run with its scheduled time', async () => {
  const job = { type: 'vzdump', id: 'nightly', lines: [['comment', 'Every night']] as const };
  await reportMissed(services, job, new Date(2026, 0, 31, 22).getTime());
  const [message] = await sent();
  expect(message?.event).toMatchObject({ severity: 'error', subject: 'Backup on pve1 missed' });
  expect(message?.event.text).toMatch(/'Every night' was due at 2026-01-31 22:00:00/);
});

test("sends a missed run to the job's recipients", async () => {
  await reportMissed(services, { type: 'vzdump', id: 'nightly', lines: [['mailto', 'a@example.com']] }, 0);
  expect(JSON.stringify((await sent()).map(({ target }) => target))).toContain('a@example.com');
});

test.each([
  ['moved away after the run was due', 'pve1', [], 1],
  ['was on another node', 'pve2', [], 0],
  ['was on another node, although the job is restricted to this one', 'pve2', [['node', 'pve1']], 1],
] as const)('reports a missed run as needed if its guest %s', async (_title, nodeWhenDue, lines, count) => {
  const { store } = services;
  for (const node of [nodeWhenDue, 'pve3'])
    await store.commit([], [{ path: 'vmlist/100', text: `qemu ${node}\n` }]);
  const history = store.history.bind(store);
  store.history = async (...args) =>
    (await history(...args)).map((change, i) => ({ ...change, time: i === 0 ? 3000 : 1000 }));
  const job = { type: 'vzdump', id: 'nightly', lines: [['vmid', '100'] as const, ...lines] };
  await backupJobType(services).missed?.(job, 2000);
  expect(await sent()).toHaveLength(count);
});

test('reports the guests that moved away before a missed run is repeated', async () => {
  const { store } = services;
  const place = (vmid: number, node: string) =>
    store.commit([], [{ path: `vmlist/${vmid}`, text: `qemu ${node}\n` }]);
  await place(100, 'pve1');
  await place(100, 'pve2');
  await place(101, 'pve2');
  const history = store.history.bind(store);
  store.history = async (...args) =>
    (await history(...args)).map((change, i, all) => ({
      ...change,
      time: i === all.length - 1 ? 0 : Infinity,
    }));
  const text = 'vzdump: nightly\n\tschedule 12:00\n\tall 1\n';
  await store.commit([], [{ path: 'jobs.cfg', text }]);
  const dayMs = 86_400_000;
  for (const job of jobs(store)) await claimRun(store, job, dayMs, 'pve1');
  const type = backupJobType(services);
  const repeated = vi.fn<NonNullable<typeof type.repeated>>();
  const types = [{ ...type, recover: async () => {}, start: async () => {}, repeated }];
  const scheduler = new JobScheduler(store, types, createLogger('test', 'silent'), () => 3 * dayMs);
  await new Promise((resolve) => {
    repeated.mockImplementation(async (job, due) => resolve(type.repeated?.(job, due)));
    scheduler.open();
  }).finally(() => scheduler.close());
  expect(await sent()).toMatchObject([
    { event: { text: expect.stringContaining('other nodes now: 100. Run') } },
  ]);
});

const task = testTask({ user: 'root@pam' });

test('reports a run whose storage does not exist', async () => {
  const assertContentAllowed = () => {
    throw new Error("storage 'gone' does not exist");
  };
  Object.assign(services, { storage: { assertContentAllowed } });
  await expect(runBackup(services, { all: true, storage: 'gone' }, task)).rejects.toThrow('gone');
  expect(await sent()).toMatchObject([
    { event: { severity: 'error', text: expect.stringContaining('gone') } },
  ]);
});

test('reports a selection that matches no guest as a warning', async () => {
  const storage = { assertContentAllowed() {}, config: () => ({ properties: {} }), list: async () => [] };
  Object.assign(services, { storage });
  await runBackup(services, { tags: 'typo', 'test-only': true }, task);
  const text = expect.stringContaining('WARNING: the selection matches no guest');
  expect(await sent()).toMatchObject([{ event: { severity: 'warning', text } }]);
});

/** Tests the backups of an empty storage, with guest 100 on `node`. Returns the text of the notification. */
async function reportWithGuestOn(
  node: string,
  options: object,
  user = task.user,
): Promise<string | undefined> {
  const storage = { assertContentAllowed() {}, config: () => ({ properties: {} }), list: async () => [] };
  Object.assign(services, { storage, access: { privileges: () => new Set() } });
  const jobsCfg = { path: 'jobs.cfg', text: 'vzdump: pinned\n\tnode pve1\n\tvmid 100\n' };
  await services.store.commit([], [{ path: 'vmlist/100', text: `qemu ${node}\n` }, jobsCfg]);
  await runBackup(services, { ...options, 'test-only': true }, { ...task, user });
  return (await sent())[0]?.event.text;
}

test('warns that a test-only run copies nothing', async () => {
  expect(await reportWithGuestOn('pve2', { vmid: '100', 'copy-to': 'far' })).toContain(
    "WARNING: nothing is copied to 'far'",
  );
});

test('warns if the caller may back up none of the selected guests', async () => {
  expect(await reportWithGuestOn('pve1', { all: true }, 'ann@pve')).toContain('matches no guest');
});

test('warns of a listed guest on another node only if the job is restricted to this one', async () => {
  expect(await reportWithGuestOn('pve2', { vmid: '100' })).not.toContain('WARNING');
  expect(await reportWithGuestOn('pve2', { vmid: '100', 'job-id': 'pinned' })).toContain('100 is skipped');
});

test.each([
  ['a manual run', {}, 'root@pam', true],
  ['a job that is restricted to this node', { 'job-id': 'pinned' }, 'root@pam', true],
  ['a job that runs on all nodes', { 'job-id': 'everywhere' }, 'root@pam', false],
  ['a run that excludes those guests', { exclude: '101' }, 'root@pam', false],
  ['a user who may not back them up', {}, 'ann@pve', false],
])(
  'logs that `all` omits the guests of other nodes for %s: %j, %s, %s',
  async (_title, options, user, isLogged) => {
    Object.assign(services, { access: { privileges: () => new Set() } });
    await services.store.commit(
      [],
      [
        { path: 'vmlist/100', text: 'qemu pve1\n' },
        { path: 'vmlist/101', text: 'qemu pve2\n' },
        { path: 'jobs.cfg', text: 'vzdump: pinned\n\tnode pve1\n\tall 1\n\nvzdump: everywhere\n\tall 1\n' },
      ],
    );
    const lines: string[] = [];
    reportSelection(
      services,
      { all: true, ...options },
      selectedGuests(services, { all: true, ...options }),
      testTask({ user, log: (line) => lines.push(String(line)) }),
    );
    expect(lines).toEqual(isLogged ? [expect.stringContaining('other nodes (1 on pve2)')] : []);
  },
);

test('starts a job without guests on this node only if no other node has any', async () => {
  const started: unknown[] = [];
  const tasks = { start: async () => started.push('run'), wait: async () => ({ status: 'OK' }) };
  Object.assign(services, { tasks });
  const job = { type: 'vzdump', id: 'nightly', lines: [['all', '1']] as const };
  await backupJobType(services).start(job);
  await services.store.commit([], [{ path: 'vmlist/100', text: 'qemu pve2\n' }]);
  await backupJobType(services).start(job);
  expect(started).toEqual(['run']);
});

test('reports a job whose worker died or whose node does not exist', async () => {
  const wait = async () => ({ status: 'the worker process ended unexpectedly' });
  Object.assign(services, { tasks: { start: async () => 'UPID', wait } });
  const type = backupJobType(services);
  for (const lines of [[], [['node', 'gone']]] as const) {
    const job = { type: 'vzdump', id: 'nightly', lines: [['all', '1'] as const, ...lines] };
    await type.start(job).catch((error: unknown) => type.failed?.(job, error));
  }
  const reasons = (await sent()).map(({ event }) => /worker process|'gone'/.exec(event.text)?.[0]);
  expect(reasons.sort()).toEqual(["'gone'", 'worker process']);
});

test.each([
  ['the worker process ended unexpectedly', [{ severity: 'error', fields: { 'job-id': 'nightly' } }]],
  ['OK', []],
])('after a restart, reports a scheduled run that ended with "%s" as %j', async (status, events) => {
  // The first daemon never sees the end of the run.
  const wait = vi.fn(() => new Promise(() => {}));
  Object.assign(services, { tasks: { start: async () => 'UPID', wait } });
  void backupJobType(services).start({ type: 'vzdump', id: 'nightly', lines: [['all', '1']] });
  await vi.waitFor(() => expect(wait).toHaveBeenCalled(), { timeout: 4000 });
  Object.assign(services, { tasks: { get: () => ({}), wait: async () => ({ status }) } });
  const type = backupJobType(services);
  const recover = vi.spyOn(type, 'recover');
  for (const expected of [events, []]) {
    const scheduler = new JobScheduler(services.store, [type], createLogger('test'));
    scheduler.open();
    await recover.mock.results.at(-1)?.value;
    scheduler.close();
    expect((await sent()).map(({ event }) => event)).toMatchObject(expected);
  }
});

test('sends nothing with the notification mode none, even to mailto', async () => {
  const options = { 'notification-mode': 'none', mailto: 'ops@example.com' } as const;
  await reportRun(services, options, { results: [good], warnings: [] });
  expect(await sent()).toEqual([]);
});

/** Adds guests 100 and 101 to this node. Returns a function that returns their recorded failures. */
async function addGuests(): Promise<() => (string | undefined)[]> {
  const vmids = [100, 101];
  await services.store.commit(
    [],
    vmids.map((vmid) => ({ path: `vmlist/${vmid}`, text: 'qemu pve1\n' })),
  );
  for (const vmid of vmids)
    await updateBackupState(services.store, vmid, { backup: { time: 1, volume: 'local:backup/a' } });
  return () => vmids.map((vmid) => backupState(services.store, vmid).backup?.problem);
}

test.each([
  [{ 'job-id': 'nightly' }, 'gone'],
  [{ 'job-id': 'nightly', 'test-only': true }, undefined],
  [{}, undefined],
])('a run with %j that fails as a whole records the failure %s for its guests', async (options, problem) => {
  const problems = await addGuests();
  const assertContentAllowed = () => {
    throw new Error('gone');
  };
  Object.assign(services, { storage: { assertContentAllowed } });
  await expect(runBackup(services, { vmid: '100', storage: 'gone', ...options }, task)).rejects.toThrow();
  expect(problems()).toEqual([problem, undefined]);
});

test.each([
  [['storage', 'gone'], 'refused'],
  [['dumpdir', '/mnt/gone'], undefined],
] as const)(
  'a job with %j that cannot start records the failure %s for its guests',
  async (line, problem) => {
    const problems = await addGuests();
    Object.assign(services, { tasks: { start: () => Promise.reject(new Error('refused')) } });
    const job = { type: 'vzdump', id: 'nightly', lines: [['vmid', '100'], line] as const };
    await expect(backupJobType(services).start(job)).rejects.toThrow('refused');
    expect(problems()).toEqual([problem, undefined]);
  },
);

test('a job whose worker dies records a failure only for the guests that it has not backed up', async () => {
  const problems = await addGuests();
  const wait = async () => {
    await updateBackupState(services.store, 100, {
      backup: { time: Date.now() / 1000, volume: 'local:backup/b' },
    });
    return { status: 'the worker process ended unexpectedly' };
  };
  Object.assign(services, { tasks: { start: async () => 'UPID', wait } });
  await expect(
    backupJobType(services).start({ type: 'vzdump', id: 'nightly', lines: [['all', '1']] }),
  ).rejects.toThrow();
  expect(problems()).toEqual([undefined, expect.stringContaining('worker process')]);
});

test.each([
  [
    [
      ['dumpdir', '/mnt/usb'],
      ['protected', '0'],
    ],
    { dumpdir: '/mnt/usb', 'prune-backups': 'keep-last=1' },
  ],
  [
    [
      ['dumpdir', '/mnt/usb'],
      ['protected', '1'],
    ],
    { dumpdir: '/mnt/usb', 'prune-backups': 'keep-all=1' },
  ],
  [[['protected', '1']], { storage: 'local', protected: true, 'notes-template': 'web' }],
] as const)('starts a job with notes, no storage and %j as %j', async (lines, params) => {
  const start = vi.fn(async (..._args: unknown[]) => 'UPID');
  Object.assign(services, { tasks: { start, wait: async () => ({ status: 'OK' }) } });
  const common = [
    ['all', '1'],
    ['notes-template', 'web'],
    ['prune-backups', 'keep-last=1'],
  ] as const;
  await backupJobType(services).start({ type: 'vzdump', id: 'nightly', lines: [...common, ...lines] });
  expect(start.mock.calls[0]?.[1]).toMatchObject(params);
});
