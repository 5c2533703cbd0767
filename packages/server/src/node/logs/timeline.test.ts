import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TimelineEntry } from '@ryokan/api/methods/node/timeline.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Caller } from '../../access/caller.ts';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import type { FindingEvent } from '../../host/health-reader.ts';
import { NodeDb } from '../../tasks/node-db.ts';
import { withUndoIds } from '../../undo/timeline.ts';
import { eventOf } from './event-recorder.ts';
import { clusterEntries, type TimelineServices } from './timeline.ts';
import type { TimelineQuery } from './timeline-query.ts';

let folder: string;
let db: NodeDb;
let services: TimelineServices;
let findings: FindingEvent[];

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['Date'], now: 1_000_000 });
  folder = mkdtempSync(join(tmpdir(), 'ryokan-timeline-'));
  db = new NodeDb(join(folder, 'node.db'));
  findings = [];
  services = {
    store: openSqliteStore(join(folder, 'config.db')),
    tasks: { list: (filter = {}) => db.list(filter) },
    eventLog: db.events,
    health: { localHistory: async () => findings },
    settings: { node: 'a' },
  };
});
afterEach(async () => {
  vi.useRealTimers();
  db.close();
  await services.store.close();
  rmSync(folder, { recursive: true });
});

const caller = (user: string, paths?: readonly string[]) =>
  partial<Caller>({
    user,
    can: (path) => paths?.includes(path) ?? true,
    canEverywhere: () => !paths,
  });
const admin = caller('admin@pve');
const owner = caller('owner@pve', ['/vms/100']);

const tick = () => vi.setSystemTime(Date.now() + 1000);
async function write(documents: Record<string, string | null>) {
  tick();
  const writes = Object.entries(documents).map(([path, text]) => ({ path, text }));
  await services.store.commit([], writes, { author: 'admin@pve' });
}
const conf = (node = 'a') => `nodes/${node}/qemu-server/100.conf`;
const create = (text: string) => write({ [conf()]: text, 'vmlist/100': 'qemu a\n' });
function addTask(upid: string, user = 'admin@pve') {
  const starttime = Date.now() / 1000;
  db.insertTask(
    { upid, node: 'a', pid: 1, pstart: 1, starttime, type: 'qmstart', id: '100', user },
    'qemu.start',
  );
  db.endTask(upid, 'OK', starttime);
}
function addDecision(msg: string) {
  tick();
  const event = eventOf({ part: 'ha', level: 30, msg });
  if (event) db.events.add(event);
}
const read = (by: Caller, query: Partial<TimelineQuery> = {}, peers = new Map()) =>
  clusterEntries(services, by, { limit: 100, ...query }, peers);
const texts = async (by: Caller, query?: Partial<TimelineQuery>) =>
  (await read(by, query)).entries.map(({ text }) => text).reverse();

test('joins changes, tasks, HA decisions and findings in the order of time', async () => {
  await create('memory: 512\n');
  await write({ [conf()]: 'lock: backup\nmemory: 512\n' });
  await write({ [conf()]: 'memory: 64\n' });
  tick();
  addTask('UPID:1');
  addDecision("recover service 'vm:100' from fenced node 'a' to node 'b'");
  addDecision("recover service 'vm:1000' from fenced node 'a' to node 'b'");
  await write({ [conf()]: null, [conf('b')]: 'memory: 64\n' });
  const found = { id: 'x', check: 'x', severity: 'danger', subject: 'guest/100', text: 'No backup' } as const;
  findings = [{ ...found, time: Date.now() / 1000 + 1, change: 'resolved' }];
  expect(await texts(admin, { vmid: 100 })).toEqual([
    'VM 100 was created',
    'VM 100 was changed',
    'qmstart 100: OK',
    "recover service 'vm:100' from fenced node 'a' to node 'b'",
    "VM 100 moved from node 'a' to node 'b'",
    'Resolved: No backup',
  ]);
});

test('shows a limited user neither other objects, nor other users, nor an earlier guest with the VMID', async () => {
  await create('name: earlier\n');
  addDecision("adding new service 'vm:100' on node 'a'");
  await write({ [conf()]: null, 'vmlist/100': null });
  await create('name: mine\n');
  await write({ 'storage.cfg': 'dir: a\n', 'firewall/101.fw': '[RULES]\n' });
  addDecision("service 'vm:100' makes room for 'vm:101'");
  addDecision("node 'b': state changed from 'online' => 'unknown'");
  findings = [
    { id: 'x', check: 'x', severity: 'danger', text: 'No quorum', time: Date.now() / 1000, change: 'new' },
  ];
  addTask('UPID:1');
  addTask('UPID:2', 'owner@pve');
  const { entries } = await read(owner);
  expect(entries.map(({ text, user, changes }) => [text, user, changes])).toEqual([
    ['qmstart 100: OK', 'owner@pve', undefined],
    ['VM 100 was created', undefined, ['+name: mine']],
  ]);
  expect(await texts(admin)).toHaveLength(11);
});

test('returns every entry once when pages end among entries of the same second', async () => {
  await create('memory: 0\n');
  for (let round = 1; round <= 3; round++) {
    await write({ [conf()]: `memory: ${round}\n` });
    for (const name of ['c', 'a', 'd', 'b']) addTask(`UPID:${round}${name}`);
    for (const text of ['x', 'y', 'z']) db.events.add({ kind: 'ha', severity: 'info', text, guests: [] });
  }
  const paged: TimelineEntry[] = [];
  for (let query: Partial<TimelineQuery> | undefined = {}; query;) {
    const { entries, next } = await read(admin, { ...query, limit: 2 });
    paged.push(...entries);
    query = next === undefined ? undefined : { before: next };
  }
  expect(paged).toHaveLength(25);
  expect(paged).toEqual((await read(admin)).entries);
});

test('does not report the oldest retained version as a creation', async () => {
  for (let memory = 0; memory < 130; memory++) await write({ [conf()]: `memory: ${memory}\n` });
  expect(new Set(await texts(admin, { limit: 1000 }))).toEqual(new Set(['VM 100 was changed']));
});

test('names the nodes that could not be read', async () => {
  const peers = new Map([['b', () => Promise.reject(new Error('offline'))]]);
  expect((await read(admin, {}, peers)).missing).toEqual(['b']);
});

test('lists the changes of the HA settings and jobs that name the guest', async () => {
  await create('memory: 512\n');
  const resources = (own: string, other: string) => ({
    'ha/resources.cfg': `vm: 100\n\tstate ${own}\n\nvm: 1000\n\tstate ${other}\n`,
  });
  await write(resources('started', 'started'));
  await write(resources('started', 'stopped'));
  await write(resources('ignored', 'started'));
  await write({ 'ha/rules.cfg': 'node-affinity: near\n\tresources ct:101,vm:100\n' });
  await write({ 'replication.cfg': 'local: 101-100\n\trate 100\n' });
  await write({ 'replication.cfg': 'local: 100-0\n\tcomment private%0Asecond line\n' });
  await write({ 'jobs.cfg': 'vzdump: daily\n\tall 1\n' });
  await write({ 'jobs.cfg': 'vzdump: daily\n\tall 1\n\texclude 100,101\n' });
  await write({ 'replication.cfg': null });
  const { entries } = await read(admin, { vmid: 100 });
  expect(entries.map(({ changes }) => changes).reverse()).toEqual([
    ['+memory: 512'],
    ['+vm: 100', '+[vm: 100] state started'],
    ['-[vm: 100] state started', '+[vm: 100] state ignored'],
    ['+node-affinity: near', '+[node-affinity: near] resources ct:101,vm:100'],
    ['+local: 100-0', '+[local: 100-0] comment ***'],
    ['+[vzdump: daily] exclude 100,101'],
    ['-local: 100-0', '-[local: 100-0] comment ***'],
  ]);
  expect(await texts(owner, { vmid: 100 })).toEqual(['VM 100 was created']);
  expect(await texts(caller('auditor@pve', ['/']), { vmid: 100 })).toEqual([]);
});

test('lists the replication runs of the guest that failed or had warnings', async () => {
  for (const [id, status] of [
    ['100-0', 'OK'],
    ['100-0', 'no space left'],
    ['1000-0', 'no space left'],
    ['100-1', 'WARNINGS: 1'],
  ] as const) {
    tick();
    const starttime = Date.now() / 1000;
    const upid = `UPID:${starttime}`;
    db.insertTask(
      { upid, node: 'a', pid: 1, pstart: 1, starttime, type: 'replicate', id, user: 'root@pam' },
      'run',
    );
    db.endTask(upid, status, starttime);
  }
  expect(await texts(admin, { vmid: 100 })).toEqual([
    'replicate 100-0: no space left',
    'replicate 100-1: WARNINGS: 1',
  ]);
  expect(await texts(owner, { vmid: 100 })).toEqual([]);
});

test('shows the user of a guest its backup and snapshot results, and nothing else of the job', async () => {
  const addResult = (vmid: number, severity: 'info' | 'error', kind: 'backup' | 'snapshot' = 'backup') => {
    tick();
    db.events.add({ kind, severity, text: '', guests: [vmid] });
  };
  // This guest had the VMID before.
  addResult(100, 'info');
  await create('memory: 512\n');
  addResult(100, 'error');
  addResult(101, 'info');
  addResult(100, 'info');
  addResult(100, 'info', 'snapshot');
  const results = [
    'The backup of guest 100 failed',
    'Guest 100 was backed up',
    'A job took a snapshot of guest 100',
  ];
  expect(await texts(owner, { vmid: 100, kind: 'task' })).toEqual(results);
  expect(await texts(owner)).toEqual(['VM 100 was created', ...results]);
  expect(await texts(admin)).toEqual(['VM 100 was created']);
});

test('describes port forwards in words, and offers their undo only to a user who may add them', async () => {
  await create('memory: 512\n');
  const forwards = [{ node: 'a', proto: 'tcp', port: 2200, guestPort: 22, uid: 'x', follows: true }];
  await write({ 'port-forwards/100.json': JSON.stringify({ forwards }) });
  tick();
  await services.store.commit([], [{ path: 'port-forwards/100.json', text: null }], {
    author: 'admin@pve',
    action: JSON.stringify({ id: 'removal', operation: 'nodes.port-forwards.remove' }),
  });
  const { entries } = await read(owner);
  expect(entries[0]).toMatchObject({
    text: 'The port forwards of guest 100 were changed',
    changes: [expect.stringMatching(/^-\S*2200\S* → 22$/)],
  });
  const offer = (mayCall: boolean) => withUndoIds(services, owner, entries, () => mayCall)[0]?.undo;
  expect([offer(true), offer(false)]).toEqual(['removal', undefined]);
});
