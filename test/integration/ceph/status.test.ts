/** Tests the summary, the health checks, the report and the output of pveceph against real Ceph daemons. */
import type { CephSummary } from '@ryokan/api/methods/ceph/summary.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CephLab } from '../../support/ceph/ceph-lab.ts';
import { waitFor } from '../../support/node/wait.ts';

// This file asserts time limits, so they must not follow the load.
process.env.RYOKAN_STORAGE_PATIENCE = '1';
const lab = new CephLab(1);
beforeAll(() => lab.start('nothing'), 600_000);
afterAll(() => lab.remove(), 120_000);

const get = <T>(path: string, params = {}) => lab.api.call<T>('GET', path, params);
const summary = () => get<CephSummary>('/cluster/ceph/summary');
const pveceph = (...args: string[]) => lab.node().cli(['pveceph', ...args]);
const problemIn = ({ problems }: CephSummary, code: string) =>
  problems.find((problem) => problem.code === code);

async function waitForSummary(isExpected: (current: CephSummary) => unknown): Promise<CephSummary> {
  let current = await summary();
  await waitFor(
    async () => {
      current = await summary();
      return Boolean(isExpected(current));
    },
    { timeout: 90, every: 1000, what: () => `another summary than ${JSON.stringify(current)}` },
  );
  return current;
}

async function cephFindings(): Promise<string[]> {
  const { findings } = await get<{ findings: { id: string; check: string }[] }>('/cluster/health');
  return findings.filter(({ check }) => check.startsWith('ceph')).map(({ id }) => id);
}

const waitForFinding = (id: string) =>
  waitFor(async () => (await cephFindings()).includes(id), {
    timeout: 60,
    every: 1000,
    what: `the finding ${id}`,
  });

test('responds before Ceph is set up', async () => {
  expect(await summary()).toMatchObject({ state: 'not-configured', health: 'unknown', problems: [] });
  await expect(get('/cluster/ceph/status')).rejects.toThrow('pveceph configuration not initialized');
  expect(await get('/cluster/ceph/metadata', { scope: 'versions' })).toEqual({
    node: {
      pve1: {
        buildcommit: expect.any(String),
        version: expect.objectContaining({ str: expect.any(String) }),
      },
    },
  });
  const releases = await get<{ installed: number }[]>('/nodes/pve1/ceph/releases');
  expect(releases.filter(({ installed }) => installed)).toHaveLength(1);
  expect(await cephFindings()).toEqual([]);
});

test('reports the capacity and the daemons of a healthy cluster', { timeout: 400_000 }, async () => {
  await lab.createMonitors();
  await lab.createOsds();
  await pveceph('createpool', 'guests', '--pg_num', '8', '--pg_autoscale_mode', 'off');
  const { capacity, daemons, flags } = await waitForSummary(
    (current) =>
      current.health === 'ok' && current.capacity && current.daemons.every(({ state }) => state === 'up'),
  );
  expect(daemons.map(({ type, id }) => `${type}.${id}`)).toEqual([
    'mon.pve1',
    'mgr.pve1',
    'osd.0',
    'osd.1',
    'osd.2',
  ]);
  expect(flags).toEqual([]);
  expect(capacity?.['worst-failure']).toMatchObject({ type: 'osd', outcome: 'degraded' });
  expect((capacity?.usable ?? 0) / (capacity?.['raw-total'] ?? 0)).toBeCloseTo(0.3, 1);
});

test('returns status, metadata, CRUSH map and log in the form of Proxmox VE', async () => {
  expect(await get('/nodes/pve1/ceph/status')).toMatchObject({
    health: { status: expect.stringMatching(/^HEALTH_/) },
    monmap: { mons: [{ name: 'pve1' }] },
    mgrmap: { active_name: 'pve1' },
  });
  expect(await get('/cluster/ceph/metadata')).toMatchObject({
    mon: { 'pve1@pve1': { mem_total_kb: expect.any(Number) } },
    osd: [{ id: 0 }, { id: 1 }, { id: 2 }],
  });
  expect(await get('/nodes/pve1/ceph/crush')).toContain('host pve1 {');
  expect(await get('/nodes/pve1/ceph/log', { start: 1, limit: 2 })).toMatchObject([{ n: 2 }, { n: 3 }]);
});

test('prints the usual output in pveceph', async () => {
  expect(await pveceph('status')).toMatch(/^ {2}cluster:\n.*osd: 3 osds: 3 up/s);
  expect(await pveceph('lspools')).toMatch(/pool_name.*guests\W+3[^\w.]+2\b/s);
  expect(await pveceph('osd', 'details', '0')).toMatch(/block .*Disk: .*osd_objectstore .*bluestore/s);
  expect(await pveceph('summary')).toContain('Worst single failure: If osd.');
});

test('includes Ceph in the system report, without keys and passwords', async () => {
  await lab.ceph('config', 'set', 'client.rgw', 'rgw_keystone_admin_password', 'hunter2');
  const report = await get<string>('/nodes/pve1/report');
  expect(report).toMatch(/==== info about Ceph ====.*fsid = .*# ceph osd df tree\nID/s);
  expect(report).toContain('rgw_keystone_admin_password');
  expect(report).not.toMatch(/hunter2|AQ[\w+/]{36}==/);
});

test('turns a health check of Ceph into a finding until it is muted', async () => {
  await lab.ceph('osd', 'set', 'noscrub');
  const warned = await waitForSummary(
    (current) => problemIn(current, 'OSDMAP_FLAGS') && current.flags?.length,
  );
  expect(warned).toMatchObject({ health: 'warning', flags: ['noscrub'] });
  expect(problemIn(warned, 'OSDMAP_FLAGS')?.texts?.remedy?.id).toBe('ceph.remedyFlags');
  await waitForFinding('ceph-OSDMAP_FLAGS');

  await lab.api.call('PUT', '/cluster/ceph/health-mute/OSDMAP_FLAGS', { value: 1, ttl: '2h', sticky: 1 });
  expect(await get('/cluster/ceph/health-mute')).toMatchObject([
    { code: 'OSDMAP_FLAGS', sticky: 1, ttl: expect.any(String) },
  ]);
  expect(problemIn(await summary(), 'OSDMAP_FLAGS')?.muted).toBe(1);
  // A check that is still running returns its previous findings.
  await expect.poll(cephFindings, { timeout: 60_000, interval: 1000 }).not.toContain('ceph-OSDMAP_FLAGS');

  await pveceph('mute', 'set', 'OSDMAP_FLAGS', '0');
  expect(await get('/cluster/ceph/health-mute')).toEqual([]);
  await expect(pveceph('mute', 'set', 'OSD_FULL', '1')).rejects.toThrow('not currently raised');
});

test('reports a stopped OSD, and that another failure would block the guests', async () => {
  await pveceph('stop', '--service', 'osd.2', '--override', '1');
  const current = await waitForSummary(
    (found) => problemIn(found, 'OSD_DOWN')?.details.length && problemIn(found, 'RYOKAN_SINGLE_FAILURE'),
  );
  expect(current.daemons).toContainEqual({ type: 'osd', id: '2', host: 'pve1', state: 'down', in: 1 });
  expect(current.capacity?.['worst-failure']?.outcome).toBe('blocked');
  await waitForFinding('ceph-OSD_DOWN');
});

test('responds without quorum, and keeps the earlier findings', async () => {
  await pveceph('stop', '--service', 'mon.pve1', '--override', '1');
  await waitForSummary(({ state }) => state === 'unreachable');
  const paths = [
    '/cluster/ceph/status',
    '/cluster/ceph/metadata',
    '/cluster/ceph/health-mute',
    '/nodes/pve1/ceph/crush',
  ];
  const startedAt = performance.now();
  await Promise.all(paths.map((path) => expect(get(path)).rejects.toThrow(/got timeout|cannot connect/)));
  // The limit is 5 s. The margin is for a busy machine; Ceph's own timeout is 300 s.
  expect(performance.now() - startedAt).toBeLessThan(15_000);
  await waitForFinding('ceph-RYOKAN_UNREACHABLE');
  expect(await cephFindings()).toContain('ceph-OSD_DOWN');
});
