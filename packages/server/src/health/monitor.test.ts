import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { MemberHealth } from '../cluster/etcd/health.ts';
import { etcdMemberCheck } from '../cluster/etcd/member-check.ts';
import { membersPath } from '../cluster/members-document.ts';
import { type Finding, finding } from '../host/health-check.ts';
import { reportOf, statusOf } from './merge.ts';
import { addMute } from './mutes.ts';
import { nowSeconds } from './results.ts';
import { setSummarySchedule } from './summary.ts';
import { cluster } from './testing/health-monitors.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date', 'performance'], now: new Date(2027, 0, 1, 12) }));
afterEach(() => void vi.useRealTimers());

const warning = (id: string, isShared = false) => finding(id, 'warning', id, { isShared });
const danger = (id: string) => finding(id, 'danger', id);

test('lists the same findings on every node, and a shared one once', async () => {
  const { state, list } = await cluster();
  state.found = {
    a: [warning('disk')],
    b: [warning('nas', true)],
    c: [warning('nas', true)],
    cluster: [danger('x')],
  };
  for (const node of ['a', 'b', 'c'])
    expect(await list(node)).toEqual(['danger x', 'warning a:disk', 'warning nas']);
});

test.each([[['a']], [['a', 'b', 'c']]])(
  'notifies once per change on %j, also across restarts',
  async (names) => {
    const { state, minutes, restart, on } = await cluster(names);
    state.found = { a: [warning('disk')], cluster: [warning('backup'), finding('tip', 'info', 'tip')] };
    expect(await minutes(10)).toEqual(['Health: a: disk', 'Health: backup']);
    const since = on('a').findings()[0]?.since;
    restart();
    expect(await minutes(10)).toEqual([]);
    expect(on('a').findings()[0]?.since).toBe(since);
    state.found = {};
    restart();
    expect(await minutes(10)).toEqual(['Resolved: a: disk', 'Resolved: backup']);
    const history = await on(names.at(-1) ?? '').history();
    expect(history.map(({ change }) => change)).toEqual(['resolved', 'resolved', 'new', 'new']);
  },
);

test('notifies once if all nodes refresh at the same time', async () => {
  const { state, sent, on } = await cluster();
  state.found = { b: [warning('disk')], cluster: [warning('backup')] };
  await Promise.all(['a', 'b', 'c'].map((node) => on(node).refresh()));
  expect(sent.sort()).toEqual(['Health: b: disk', 'Health: backup']);
});

test('does not repeat or resolve findings when their node or the coordinator goes down', async () => {
  const { state, minutes, list } = await cluster();
  state.found = { a: [warning('disk'), warning('nas', true)], cluster: [warning('backup')] };
  await minutes(5);
  state.offline.add('a');
  expect(await minutes(15)).toEqual(["Health: The health of node 'a' is unknown."]);
  expect(await list('c')).toEqual(['warning backup', 'unknown node-a']);
  state.offline.clear();
  expect(await minutes(15)).toEqual(["Resolved: The health of node 'a' is unknown."]);
});

test('reports a slow new coordinator as unknown if its last report lacks the checks of the cluster', async () => {
  const { store, state, list } = await cluster();
  state.found = { cluster: [danger('backup')] };
  expect(await list('c')).toEqual(['danger backup']);
  const nodes = { b: { id: 1 }, c: { id: 2 } };
  await store.commit([], [{ path: membersPath, text: JSON.stringify({ nodes }) }]);
  state.slow.add('b');
  expect(await list('c')).toEqual(['unknown node-b', 'unknown cluster-unchecked']);
  state.slow.clear();
  expect(await list('c')).toEqual(['danger backup']);
  state.slow.add('b');
  expect(await list('c')).toEqual(['danger backup']);
});

test('does not report a healthy cluster while a muted node fails to return the checks of the cluster', async () => {
  const { store, state, on } = await cluster();
  await addMute(store, 'node-a', { until: nowSeconds() + 600, severity: 'unknown', user: 'root@pam' });
  state.found = { cluster: [danger('backup')] };
  state.slow.add('a');
  expect(statusOf((await on('b').collect('quick')).findings)).toBe('unknown');
});

test('moves the checks of the cluster to another node while the first node has no quorum', async () => {
  const { state, minutes } = await cluster();
  state.cutOff.add('a');
  state.found = { a: [danger('no-quorum')], cluster: [danger('backup')] };
  expect(await minutes(5)).toEqual(['Health: a: no-quorum', 'Health: backup']);
  state.cutOff.clear();
  state.found.a = [];
  expect(await minutes(10)).toEqual(['Resolved: a: no-quorum']);
});

test.each([
  ['warning', ['Health: a: disk']],
  ['unknown', []],
] as const)('when a finding is critical again after two hours as %s, sends %j', async (severity, sent) => {
  const { state, minutes } = await cluster(['a']);
  state.found = { a: [danger('disk')] };
  await minutes(2);
  state.found = { a: [finding('disk', severity, 'disk')] };
  expect(await minutes(120)).toEqual([]);
  state.found = { a: [danger('disk')] };
  expect(await minutes(5)).toEqual(sent);
});

test('reports a failed check as unknown and keeps its findings open', async () => {
  const { state, minutes, list, on } = await cluster(['a']);
  state.found = { a: [warning('disk')] };
  await minutes(5);
  state.found = { a: new Error('unreadable') };
  expect(await list('a')).toEqual(['warning a:disk', 'unknown a:unchecked-own']);
  expect(on('a').findings()[1]?.evidence).toBe('unreadable');
  expect(await minutes(15)).toEqual(["Health: a: The check 'own' has no result."]);
});

test('stays quiet about a short warning and a flapping one, but notifies again of a higher severity', async () => {
  const { state, minutes } = await cluster(['a']);
  const during = (count: number, ...found: Finding[]) => {
    state.found = { a: found };
    return minutes(count);
  };
  expect([...(await during(1, warning('x'))), ...(await during(10))]).toEqual([]);
  expect(await during(3, warning('x'))).toHaveLength(1);
  expect([...(await during(2)), ...(await during(3, warning('x')))]).toEqual([]);
  expect(await during(1, danger('x'))).toHaveLength(1);
  expect([...(await during(3, warning('x'))), ...(await during(3, danger('x')))]).toEqual([]);
});

test('a mute holds back the notification until it expires, and does not cover a higher severity', async () => {
  const { state, store, minutes, on } = await cluster();
  const mute = { until: nowSeconds() + 600, severity: 'warning', user: 'root@pam' } as const;
  for (const id of ['b:disk', 'backup']) await addMute(store, id, mute);
  state.found = { b: [warning('disk')], cluster: [warning('backup')] };
  expect(await minutes(5)).toEqual([]);
  expect(statusOf(on('c').findings())).toBe('ok');
  state.found.cluster = [danger('backup')];
  expect(await minutes(2)).toEqual(['Health: backup']);
  expect(await minutes(5)).toEqual(['Health: b: disk']);
});

test('a node without quorum notifies only of its own findings', async () => {
  const { state, minutes } = await cluster();
  Object.assign(state, { hasQuorum: false, found: { a: [danger('no-quorum')], cluster: [danger('x')] } });
  expect(await minutes(3)).toEqual(['Health: a: no-quorum']);
});

test('sends a notification later if the outbox refuses it, and survives damaged files', async () => {
  const { root, state, store, minutes, on } = await cluster(['a']);
  Object.assign(state, { isOutboxFull: true, found: { a: [danger('full')] } });
  expect(await minutes(2)).toEqual([]);
  state.isOutboxFull = false;
  expect(await minutes(2)).toEqual(['Health: a: full']);
  for (const name of ['node.json', 'history.jsonl']) writeFileSync(join(root, 'a', name), '{"cut');
  await store.commit(
    [],
    ['mutes', 'summary'].map((name) => ({ path: `health/${name}.json`, text: 'null' })),
  );
  expect(await minutes(2)).toEqual(['Health: a: full']);
  expect(await on('a').history()).toHaveLength(1);
});

test('compares clocks, and reports a running node of an unsupported release as a danger', async () => {
  const { state, list, on } = await cluster(['old', 'a', 'b', 'c'], ['old']);
  state.found = { cluster: [warning('backup')] };
  state.clocksAheadMs = { c: 12_000 };
  expect(await list('b')).toEqual(['danger node-old', 'danger clocks', 'warning backup']);
  expect(on('b').findings()[1]?.evidence).toBe('a: +0.0 s, b: +0.0 s, c: +12.0 s');
});

test('sends one summary per cluster and week', async () => {
  const { store, minutes, restart } = await cluster();
  await setSummarySchedule(store, 'mon 08:00', 'root@pam');
  expect(await minutes(2)).toEqual([]);
  vi.advanceTimersByTime(15 * 86_400_000);
  expect(await minutes(2)).toEqual(['Health summary: no problems']);
  restart();
  expect(await minutes(2)).toEqual([]);
});

test('continues to send summaries after a clock that was ahead has been corrected', async () => {
  const { store, minutes } = await cluster();
  vi.setSystemTime(new Date(2037, 0, 1, 12));
  await setSummarySchedule(store, 'mon 08:00', 'root@pam');
  vi.setSystemTime(new Date(2027, 0, 1, 12));
  expect(await minutes(2)).toEqual(['Health summary: no problems']);
  vi.advanceTimersByTime(7 * 86_400_000);
  expect(await minutes(2)).toEqual(['Health summary: no problems']);
});

test('transfers findings between nodes only when they change', async () => {
  const { state, transferred, list } = await cluster(['a', 'b']);
  state.found = { a: [warning('disk')], cluster: [warning('backup')] };
  const first = await list('b');
  expect(await list('b')).toEqual(first);
  expect(transferred.splice(0)).toEqual(['disk', 'backup']);
  state.found.a = [danger('disk')];
  expect(await list('b')).toEqual(['danger a:disk', 'warning backup']);
  state.found.cluster = [];
  expect(await list('b')).toEqual(['danger a:disk']);
  expect(transferred).toEqual(['disk']);
});

test('omits a list of guests for a user who may not view all of them', async () => {
  const { state, on } = await cluster();
  state.found = { cluster: [finding('no-job', 'warning', 'No job', { guests: [100, 101] })] };
  const health = await on('b').collect('quick');
  expect(reportOf(health, () => true).findings).toMatchObject([{ evidence: 'Guests: 100, 101' }]);
  const { findings } = reportOf(health, ({ subject }) => subject !== 'guest/101');
  expect(findings).toMatchObject([{ id: 'no-job' }]);
  expect(JSON.stringify(findings)).not.toMatch(/\b101\b/);
});

test.each([
  [-5000, ['warning clocks']],
  [0, []],
])('measures a clock offset of %i ms on a node whose checks are slow', async (offsetMs, expected) => {
  const { state, list } = await cluster(['a', 'b']);
  state.clocksAheadMs = { b: offsetMs };
  state.checkDurationsMs = { b: 6000 };
  expect(await list('a')).toEqual(expected);
});

test('shows a shared finding in the check of every node that sees it', async () => {
  const { state, on } = await cluster();
  state.found = { a: [warning('nas', true)], b: [warning('nas', true)] };
  const { checks } = reportOf(await on('a').collect('quick'), () => true);
  const statuses = checks.filter(({ check }) => check === 'own').map(({ status }) => status);
  expect(statuses).toEqual(['warning', 'warning', 'ok']);
});

test.each([
  ['warning', ['Resolved: a: disk']],
  ['danger', []],
] as const)(
  'on the resolution of a critical finding that is muted as %s, sends %j',
  async (severity, sent) => {
    const { state, store, minutes } = await cluster(['a']);
    state.found = { a: [danger('disk')] };
    expect(await minutes(2)).toEqual(['Health: a: disk']);
    await addMute(store, 'a:disk', { until: nowSeconds() + 3600, severity, user: 'root@pam' });
    state.found = {};
    expect(await minutes(10)).toEqual(sent);
  },
);

test('counts the muted findings of each check, and names them in the subject of the summary', async () => {
  const { state, store, minutes, on } = await cluster(['a']);
  state.found = { a: [danger('disk')] };
  await addMute(store, 'a:disk', { until: nowSeconds() + 3600, severity: 'danger', user: 'root@pam' });
  const { checks } = reportOf(await on('a').collect('quick'), () => true);
  expect.soft(checks.map(({ check, muted }) => `${check} ${muted}`)).toEqual(['own 1', 'common undefined']);
  await setSummarySchedule(store, '12:01', 'root@pam');
  expect(await minutes(2)).toEqual(['Health summary: only muted findings']);
});

test('does not announce a warning as resolved while it remains as advice', async () => {
  const { state, minutes, on } = await cluster(['a']);
  state.found = { cluster: [finding('no-job', 'warning', 'No job.')] };
  await minutes(5);
  state.found = { cluster: [finding('no-job', 'info', 'Some lack a job.')] };
  expect(await minutes(10)).toEqual(['Downgraded to advice: Some lack a job.']);
  expect((await on('a').history())[0]?.text).toBe(
    'The warning has ended, but this advice remains: Some lack a job.',
  );
  state.found = { cluster: [finding('no-job', 'warning', 'No job.')] };
  expect(await minutes(5)).toEqual(['Health: No job.']);
});

test.each([
  ['cluster', 'failover-100', 'ha-recovery-100'],
  ['cluster', 'failover-100', 'ha-error-100'],
  ['a', 'certificate-expiry', 'certificate-damaged'],
  ['a', 'security-updates', 'security-repository'],
  ['a', 'security-updates', 'package-lists'],
  ['a', 'security-repository', 'package-lists'],
  ['a', 'smart-S1', 'smart-S1-missing'],
  ['a', 'disk-nearly-full', 'disk-full'],
  ['a', 'storage-tank', 'storage-tank-unavailable'],
  ['a', 'storage-tank-read-only', 'storage-tank-unavailable'],
  ['a', 'storage-tank-metadata', 'storage-tank-unavailable'],
  ['a', 'storage-tank-inodes', 'storage-tank-read-only'],
  ['a', 'notification-undelivered-chat', 'notification-target-chat'],
  ['a', 'notification-users-mail', 'notification-target-mail'],
  ['cluster', 'ha-recovery-100', 'ha-error-100'],
  ['cluster', 'backups-storage-restricted-nas', 'backups-storage-disabled-nas'],
  ['cluster', 'backups-storage-disabled-nas', 'backups-storage-unusable-nas'],
])('keeps a finding of %s open: %s while %s hides it', async (source, hidden, hiding) => {
  const { state, minutes } = await cluster(['a']);
  const prefix = source === 'a' ? 'a: ' : '';
  state.found = { [source]: [warning(hidden)] };
  await minutes(5);
  state.found = { [source]: [danger(hiding)] };
  expect(await minutes(15)).toEqual([`Health: ${prefix}${hiding}`]);
  state.found = { [source]: [warning(hidden)] };
  expect(await minutes(15)).toEqual([`Resolved: ${prefix}${hiding}`]);
});

test.each([
  ['storage-nas', 'storage-nas-unavailable'],
  ['firewall-1', 'firewall-2'],
])('keeps the shared finding %s open while %s hides it on its node', async (hidden, hiding) => {
  const { state, minutes } = await cluster(['a']);
  state.found = { a: [warning(hidden, true)] };
  await minutes(5);
  state.found = { a: [danger(hiding)] };
  expect(await minutes(15)).toEqual([`Health: a: ${hiding}`]);
});

test.each(['backups-no-job', 'backups-no-job-on-node', 'backups-untracked', 'backups-unlisted-nas'])(
  'resolves the backup finding only of guests that %s does not list',
  async (hiding) => {
    const { state, minutes } = await cluster(['a']);
    state.found = { cluster: [warning('backup-100'), warning('backup-200')] };
    await minutes(5);
    // The evidence names only the first 30 guests.
    const guests = Array.from({ length: 100 }, (_, index) => index + 101);
    state.found = { cluster: [finding(hiding, 'danger', hiding, { guests })] };
    expect(await minutes(15)).toEqual([`Health: ${hiding}`, 'Resolved: backup-100']);
  },
);

test('resolves the failover finding of a guest while another guest has failed', async () => {
  const { state, minutes } = await cluster(['a']);
  state.found = { cluster: [warning('failover-100'), danger('ha-error-1000')] };
  await minutes(5);
  state.found = { cluster: [danger('ha-error-1000')] };
  expect(await minutes(10)).toEqual(['Resolved: failover-100']);
});

test('does not resolve the capacity finding while a node is down', async () => {
  const { state, minutes } = await cluster();
  state.found = { cluster: [warning('capacity')] };
  await minutes(5);
  state.found = {};
  state.offline.add('c');
  expect(await minutes(15)).toEqual(["Health: The health of node 'c' is unknown."]);
  state.offline.clear();
  expect(await minutes(15)).toEqual(['Resolved: 2 health findings']);
});

test.each([
  ['CORRUPT', 0, 'etcd has found'],
  ['NOSPACE', 1000, 'The configuration store'],
])('notifies of the etcd alarm %s although the store refuses writes', async (alarm, used, text) => {
  const { state, store, on, sent } = await cluster(['a', 'b']);
  const member = partial<MemberHealth>({ name: 'a', state: { used, quota: 1000, alarms: [alarm] } });
  state.found = { a: [...(await etcdMemberCheck(() => member).run())] };
  store.commit = () => Promise.reject(new Error('etcd refuses changes'));
  await on('a').round(true);
  expect(sent).toEqual([expect.stringContaining(text)]);
});

const nasDown = finding('nas', 'warning', 'nas', { isCommon: true });

test('announces a common cause once, and resolves it when the last node has recovered', async () => {
  const { state, minutes, on } = await cluster();
  state.found = { a: [nasDown], b: [nasDown], c: [nasDown] };
  expect(await minutes(5)).toEqual(['Health: nas']);
  const { findings } = reportOf(await on('b').collect('quick'), ({ node }) => node !== 'c');
  expect(findings).toMatchObject([{ id: 'nas', nodes: ['a', 'b'] }]);
  state.found = { c: [nasDown] };
  expect(await minutes(8)).toEqual([]);
  state.found = {};
  expect(await minutes(8)).toEqual(['Resolved: nas']);
});

test('keeps the mute and the open state that a common finding had under the ID of its node', async () => {
  const { state, store, minutes } = await cluster(['a', 'b']);
  state.found = { b: [warning('nas')] };
  await minutes(3);
  await addMute(store, 'b:nas', { until: nowSeconds() + 600, severity: 'warning', user: 'root@pam' });
  state.found = { b: [nasDown] };
  expect(await minutes(3)).toEqual([]);
  expect(await minutes(10)).toEqual(['Health: nas']);
});

test('announces a finding again only when its magnitude is much higher', async () => {
  const { state, minutes, restart } = await cluster(['a']);
  const sent: string[] = [];
  for (const magnitude of [1, 8, 400, 900]) {
    state.found = { a: [finding('disk', 'warning', `${magnitude}`, { magnitude })] };
    restart();
    sent.push(...(await minutes(3)));
  }
  expect(sent).toEqual(['Health: a: 1', 'Health: a: 400']);
});

test('announces a new common finding without quorum, and does not repeat an earlier one', async () => {
  const { state, minutes } = await cluster(['a', 'b']);
  state.found = { b: [nasDown] };
  await minutes(4);
  state.hasQuorum = false;
  state.found = { b: [nasDown, finding('ups', 'danger', 'ups', { isCommon: true })] };
  expect(await minutes(4)).toEqual(['Health: b: ups']);
});

test('announces a storage problem again when it later spreads to more nodes', async () => {
  const { state, minutes } = await cluster();
  const down: Finding[] = [{ ...nasDown, subject: 'storage/nas' }];
  state.found = { c: down };
  expect(await minutes(12)).toEqual(['Health: nas']);
  state.found = { b: down, c: down };
  expect(await minutes(2)).toEqual(['Health: nas']);
  state.found = { a: down, b: down, c: down };
  expect(await minutes(2)).toEqual([]);
});

test('moves the checks of the cluster away from a node whose system disk has failed', async () => {
  const { state, minutes, on } = await cluster();
  state.found = { a: [danger('data-folder-read-only')] };
  await minutes(2);
  for (const node of ['a', 'b', 'c']) {
    const { results } = await on(node).collect('due');
    expect(results.filter(({ check }) => check === 'common')).toMatchObject([{ node: 'b' }]);
  }
});
