import { appendFileSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createLogger } from '../../host/log.ts';
import { AccessLog, type AccessRecord } from './access-log.ts';
import { accessLogPage, accessLogStats } from './access-query.ts';

const { signal } = new AbortController();
let folder: string;
let log: AccessLog;

const open = () => new AccessLog(folder, createLogger('test', 'silent'), 200);
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-access-'));
  log = open();
});
afterEach(() => rmSync(folder, { recursive: true }));

async function add(time: number, more: Partial<AccessRecord> = {}) {
  log.add({
    time,
    client: '::1',
    user: 'a@pve',
    method: 'GET',
    path: '/api2/json/version',
    status: 200,
    ...more,
  });
  await log.flush();
}
const page = (query: Parameters<typeof accessLogPage>[1], isRoot = false) =>
  accessLogPage(folder, query, { isRoot, signal });
const times = ({ entries }: Awaited<ReturnType<typeof page>>) => entries.map(({ time }) => time);

test('pages and follows across files', async () => {
  for (const time of [1, 2, 3, 4, 5]) await add(time);
  const first = await page({ limit: 3 });
  expect([times(first), first.complete]).toEqual([[5, 4, 3], 0]);
  for (const time of [6, 7, 8]) await add(time);
  const second = await page({ cursor: String(first['next-cursor']) });
  expect([times(second), second['next-cursor']]).toEqual([[2, 1], undefined]);
  expect(times(await page({ after: String(first['head-cursor']) }))).toEqual([8, 7, 6]);
});

test('keeps eight files', async () => {
  for (let time = 0; time < 30; time++) await add(time);
  expect(readdirSync(folder)).toHaveLength(8);
});

test('loses only the torn line after a crash', async () => {
  await add(1);
  appendFileSync(join(folder, 'access-1.jsonl'), '{"time":');
  log = open();
  await add(2);
  const result = await page({});
  expect([times(result), result['invalid-lines']]).toEqual([[2, 1], 1]);
});

test('shows query values only to root', async () => {
  await add(1, { query: { type: 'vm' } });
  expect((await page({}, true)).entries[0]?.uri).toBe('/api2/json/version?type=vm');
  expect((await page({})).entries[0]?.uri).toBe('/api2/json/version?type=***');
});

test('filters and counts requests', async () => {
  await add(10, { user: undefined, status: 401 });
  await add(20, { user: 'a@pve!token', client: '192.0.2.1', status: 500 });
  await add(30);
  expect(times(await page({ 'auth-id': 'A@PVE' }))).toEqual([30, 20]);
  expect(times(await page({ 'auth-id': '-', 'auth-id-exact': true }))).toEqual([10]);
  expect(times(await page({ client: '0:0:0:0:0:0:0:1', 'min-status': 400 }))).toEqual([10]);
  const stats = await accessLogStats(folder, { since: 0, until: 39, bucket: 20, top: 1 }, signal);
  expect(stats.total).toEqual({ requests: 3, 'client-errors': 1, 'server-errors': 1, unauthenticated: 1 });
  expect(stats.histogram.counts.map(({ requests }) => requests)).toEqual([1, 2]);
  expect(stats.clients).toMatchObject({
    rows: [{ key: '::1', requests: 2, last: 30 }],
    others: { requests: 1 },
  });
});
