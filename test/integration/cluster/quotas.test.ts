/** Tests pool quotas on two nodes with real disks and VMs. Set RYOKAN_SEED for other random requests. */
import { mkdirSync, readFileSync } from 'node:fs';
import { readFile, rmdir, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { seededRandom } from '../../../packages/api/src/testing/random.fixture.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { type ApiSession, logIn, type Verb } from '../../support/node/api-session.ts';

type Values = Record<string, string | number>;

const nodes = clusterNodes(2);
const [first, second] = nodes as [ClusterNode, ClusterNode];
const configFolder = `${first.data}-pve`;
const sessions: ApiSession[] = [];
const patience = { timeout: 90_000, interval: 300 };

/** Guests with an even VMID are on the first node. Each request goes directly to the guest's node. */
const sessionOf = (vmid = 0) => sessions[vmid % 2] as ApiSession;
const nodePath = (vmid: number) => `/nodes/pve${(vmid % 2) + 1}`;
const get = <T = Values>(vmid: number, path: string) =>
  sessionOf(vmid).get<T>(`${nodePath(vmid)}/qemu/${vmid}${path}`);
const act = (vmid: number, path: string, params: Values = {}, verb: Verb = 'POST') =>
  sessionOf(vmid).run(verb, `${nodePath(vmid)}/qemu/${vmid}${path}`, params, 180);
const set = (vmid: number, params: Values) =>
  sessionOf(vmid).call('PUT', `${nodePath(vmid)}/qemu/${vmid}/config`, params);
const create = (vmid: number, params: Values) =>
  sessionOf(vmid).run('POST', `${nodePath(vmid)}/qemu`, { vmid, ...params }, 180);
const limit = (poolid: string, limits: Values) =>
  sessionOf().call('PUT', '/cluster/quotas', { poolid, ...limits });
const volumes = (vmid: number, content = 'images') =>
  sessionOf(vmid).get<{ volid: string; size: number }[]>(`${nodePath(vmid)}/storage/local/content`, {
    vmid,
    content,
  });
/** `freeze` keeps the firmware from using CPU time. */
const small = { memory: 32, scsi0: 'local:0.25', freeze: 1 };

beforeAll(async () => {
  mkdirSync(configFolder);
  await Promise.all([first.up('--config-folder', configFolder), second.up()]);
  await first.cli('pvecm', 'create', 'test');
  await joinCluster(second, first);
  const password = readFileSync(join(first.data, 'initial-admin-password'), 'utf8').trim();
  for (const { address } of nodes)
    sessions.push(await vi.waitFor(() => logIn(`https://${address}:8006`, 'admin@pve', password), patience));
  for (const poolid of ['random', 'fixed']) await sessionOf().call('POST', '/pools', { poolid });
}, 300_000);

afterAll(async () => {
  for (const session of sessions) session.close();
  await Promise.all(
    nodes.map(async (node) => {
      const guests = await node.get<Values[]>(`/nodes/${node.name}/qemu`).catch(() => []);
      for (const { vmid, status } of guests)
        if (status === 'running') await node.cli('qm', 'stop', String(vmid));
    }),
  ).finally(() => Promise.all(nodes.map((node) => node.stop())));
  await vi.waitFor(() => rmdir(configFolder), patience);
}, 180_000);

async function membersOf(poolid: string): Promise<number[]> {
  const { members } = await sessionOf().get<{ members: { vmid: number }[] }>(`/pools/${poolid}`);
  return members.map(({ vmid }) => vmid);
}

/** Measures the usage from the storage, the processes and the configs, without the product's accounting. */
async function measure(poolid: string): Promise<Record<string, number>> {
  const sum = {
    guests: 0,
    cpus: 0,
    memory: 0,
    disk: 0,
    snapshots: 0,
    'running-cpus': 0,
    'running-memory': 0,
  };
  for (const vmid of await membersOf(poolid)) {
    const rows = await get<Values[]>(vmid, '/pending');
    const largest = (name: string) => {
      const { value = 1, pending = 1 }: Values = rows.find(({ key }) => key === name) ?? {};
      return Math.max(Number(value), Number(pending));
    };
    sum.guests++;
    sum.cpus += largest('cores');
    sum.memory += largest('memory');
    for (const { size } of await volumes(vmid)) sum.disk += size / 1024 ** 3;
    sum.snapshots += (await get<Values[]>(vmid, '/snapshot')).length - 1;
    if ((await get(vmid, '/status/current')).status !== 'running') continue;
    sum['running-cpus'] += largest('cores');
    sum['running-memory'] += largest('memory');
  }
  return sum;
}

test('random parallel requests to two nodes never exceed a quota', async () => {
  const random = seededRandom(Number(process.env.RYOKAN_SEED ?? 1));
  const below = (count: number) => Math.floor(random() * count);
  const pool = 'random';
  const limits = {
    guests: 5,
    cpus: 7,
    memory: 224,
    disk: 2,
    snapshots: 2,
    'running-cpus': 3,
    'running-memory': 96,
  };
  await limit(pool, limits);
  await vi.waitFor(async () => expect(await sessionOf(1).get('/cluster/quotas')).toHaveLength(1), patience);
  let lastVmid = 200;
  const beside = (vmid: number) => {
    lastVmid += 2;
    return lastVmid + (vmid % 2);
  };
  await Promise.all([0, 1, 0, 1].map((side) => create(beside(side), { ...small, pool })));
  // The first node may not have received the commits of the second one yet.
  await vi.waitFor(async () => expect(await membersOf(pool)).toHaveLength(4), patience);
  const requests: ((vmid: number) => Promise<unknown>)[] = [
    // A VM with more cores than its node cannot start.
    (vmid) => set(vmid, { cores: Math.min(1 + below(3), availableParallelism()) }),
    (vmid) => set(vmid, { memory: 32 * (1 + below(3)) }),
    (vmid) => set(vmid, { scsi1: 'local:0.25' }),
    (vmid) => act(vmid, '/resize', { disk: 'scsi0', size: '+256M' }, 'PUT'),
    (vmid) => act(vmid, '/snapshot', { snapname: `s${beside(vmid)}` }),
    (vmid) => act(vmid, '/status/start'),
    (vmid) => act(vmid, '/clone', { newid: beside(vmid), pool }),
    (vmid) => create(beside(vmid), { ...small, pool }),
  ];
  const shuffled = requests.map((request) => ({ request, rank: random() })).sort((a, b) => a.rank - b.rank);
  let refusals = 0;
  for (const { request } of shuffled) {
    // One guest sends a random request, and the others compete for the same resource.
    const [outsider, other = request] = [below(4), requests[below(requests.length)]];
    const sent = (await membersOf(pool)).map((vmid, index) => (index === outsider ? other : request)(vmid));
    for (const result of await Promise.allSettled(sent)) {
      if (result.status === 'fulfilled') continue;
      if (/quota of pool/.test(String(result.reason))) refusals++;
      else expect(String(result.reason)).toMatch(/already running|hotplug|ended with 'WARNINGS/);
    }
    const measured = await measure(pool);
    for (const [name, most] of Object.entries(limits)) expect(measured[name], name).toBeLessThanOrEqual(most);
    await vi.waitFor(async () => {
      expect(await sessionOf().get('/cluster/quotas')).toMatchObject([{ used: await measure(pool) }]);
    }, patience);
  }
  // In any order, at least 6 requests compete for 1 more guest, and at least 3 for 2 snapshots.
  expect(refusals).toBeGreaterThan(5);
}, 400_000);

test('refuses an import, a reassignment, a move and a rollback without changing anything', async () => {
  await create(100, { ...small, pool: 'fixed', cores: 2, scsi0: 'local:1' });
  await create(102, { ...small, scsi0: 'local:0.25,format=raw' });
  await act(100, '/snapshot', { snapname: 'large' });
  await set(100, { cores: 1 });
  await first.cli('pveum', 'quota', 'set', 'fixed', '--cpus', '1', '--disk', '1');
  const before = await get(100, '/config');
  const source = 'local:102/vm-102-disk-0.raw';
  for (const request of [
    () => act(100, '/config', { scsi1: `local:0,import-from=${source}` }),
    () => act(102, '/move_disk', { disk: 'scsi0', 'target-vmid': 100, 'target-disk': 'unused0' }),
    () => act(100, '/move_disk', { disk: 'scsi0', storage: 'local', format: 'raw' }),
    () => act(100, '/snapshot/large/rollback'),
    () => sessionOf().call('PUT', '/pools/fixed', { vms: 102 }),
  ])
    await expect(request()).rejects.toThrow('quota of pool');
  expect(await get(100, '/config')).toEqual(before);
  expect(await volumes(100)).toHaveLength(1);
  expect(await volumes(102)).toMatchObject([{ volid: source }]);
}, 300_000);

test('refuses an edit of the config file', async () => {
  const file = join(configFolder, 'qemu-server/100.conf');
  await vi.waitFor(async () => expect(await readFile(file, 'utf8')).toContain('cores: 1'), patience);
  const text = await readFile(file, 'utf8');
  await expect(writeFile(file, text.replace('cores: 1', 'cores: 4'))).rejects.toThrow();
  await vi.waitFor(async () => expect(await get(100, '/config')).toMatchObject({ cores: 1 }), patience);
});

test('backs up and restores in a full pool, but refuses a restore as an additional guest', async () => {
  await limit('fixed', { 'running-cpus': 0 });
  await sessionOf().run('POST', '/nodes/pve1/vzdump', { vmid: 100, storage: 'local' }, 180);
  const archive = (await volumes(100, 'backup'))[0]?.volid ?? '';
  await expect(create(104, { archive, pool: 'fixed' })).rejects.toThrow('quota of pool');
  await create(100, { archive, force: 1 });
}, 300_000);

test('restarts a guest after a rollback in a pool above its running limit', async () => {
  await sessionOf().call('POST', '/pools', { poolid: 'restart' });
  await create(106, { ...small, pool: 'restart' });
  await act(106, '/snapshot', { snapname: 'first' });
  await act(106, '/status/start');
  await limit('restart', { 'running-cpus': 0 });
  await act(106, '/snapshot/first/rollback', { start: 1 });
  expect(await get(106, '/status/current')).toMatchObject({ status: 'running' });
  await act(106, '/status/stop');
  await expect(act(106, '/snapshot/first/rollback', { start: 1 })).rejects.toThrow('quota of pool');
}, 300_000);

test('stops guests at the end date, and still migrates them', async () => {
  await limit('fixed', { delete: 'running-cpus' });
  await set(100, { startup: 'down=1' });
  await act(100, '/status/start');
  await limit('fixed', { end: 1, guests: 0 });
  await vi.waitFor(async () => expect((await get(100, '/status/current')).status).toBe('stopped'), patience);
  await expect(act(100, '/status/start')).rejects.toThrow('end date');
  await act(100, '/migrate', { target: 'pve2' });
}, 300_000);
