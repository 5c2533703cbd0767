/** Tests the HA API against an in-memory store. */
import type { Method, ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import {
  haMigrate,
  haResource,
  haResourceCreate,
  haResourceDelete,
  haResources,
  haResourceUpdate,
  haRetry,
  haRule,
  haRuleCreate,
  haRules,
  haStop,
} from '@ryokan/api/methods/ha/ha.ts';
import {
  haArm,
  haDisarm,
  haMaintenance,
  haStatus,
  nodeMaintenance,
} from '@ryokan/api/methods/ha/ha-status.ts';
import { beforeEach, expect, it } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { haPaths, readConfiguration, vmidOf } from '../../../ha/configuration.ts';
import type { ManagerStatus } from '../../../ha/status.ts';
import { testServices } from '../../../node/testing/services.ts';
import { type Call, HandlerTable } from '../../handler-table.ts';
import { haHandlers } from './ha.ts';
import { haStatusHandlers } from './ha-status.ts';

const nodes = ['pve1', 'pve2', 'pve3'];
let store: MemoryStore;
let table: HandlerTable;
let manager: ManagerStatus | undefined;
let migrationBlocker: string | undefined;
let nodeWithoutAgent: string | undefined;
let hasQuorum: boolean;

beforeEach(async () => {
  store = new MemoryStore();
  table = new HandlerTable();
  manager = undefined;
  migrationBlocker = undefined;
  nodeWithoutAgent = undefined;
  hasQuorum = true;
  const text = (path: string) => store.get(path)?.text;
  const ownerOf = (sid: string) =>
    text(`vmlist/${vmidOf(sid)}`)
      ?.trim()
      .split(' ')[1];
  const env = {
    node: 'pve1',
    date: () => 1_800_000_000,
    hasQuorum: () => hasQuorum,
    nodes: () => nodes.map((name) => ({ name, online: true, isAgentDown: name === nodeWithoutAgent })),
    managerStatus: () => manager && { value: manager, revision: 1 },
    agentStatus: () => undefined,
    load: () => ({ nodes: new Map(), guests: new Map() }),
    blockingReason: () => migrationBlocker,
    recoveryBlockingReason: () => undefined,
    isGuardedOn: () => true,
    fenceBlockers: () => [],
    hasStandbyMark: (sid: string) => text(`standby-marks/${vmidOf(sid)}.json`) !== undefined,
    resignationOf: () => undefined,
    configuration: () =>
      readConfiguration({ resources: text(haPaths.resources), rules: text(haPaths.rules) }, ownerOf),
  };
  const services = testServices({
    store,
    ha: { env },
    membership: {},
    guests: new Map(),
    resources: new Map(),
  });
  haHandlers(table, services);
  haStatusHandlers(table, services);
  await store.commit(
    [],
    [
      { path: 'vmlist/100', text: 'qemu pve1\n' },
      { path: 'vmlist/101', text: 'lxc pve2\n' },
    ],
  );
});

async function call<M extends Method>(method: M, params: ParamsOf<M>): Promise<ResultOf<M>> {
  const entry = table.get(method.id);
  if (entry?.kind !== 'call') throw new Error(`${method.id} has no handler`);
  return (await entry.handle(params, { user: 'root@pam' } as Call)) as ResultOf<M>;
}

it('writes resources in the Proxmox VE format and detects the guest type', async () => {
  await call(haResourceCreate, { sid: '101', state: 'enabled', max_relocate: 2 });
  await call(haResourceCreate, { sid: 'vm:100', failback: false });
  expect(store.get(haPaths.resources)?.text).toBe(
    'ct: 101\n\tstate started\n\tmax_relocate 2\n\nvm: 100\n\tfailback 0\n',
  );
  expect((await call(haResources, {})).map(({ sid, failback }) => [sid, failback])).toEqual([
    ['vm:100', 0],
    ['ct:101', undefined],
  ]);
  await expect(call(haResourceCreate, { sid: '100' })).rejects.toThrow(
    "resource ID 'vm:100' already defined",
  );
  await expect(call(haResourceCreate, { sid: 'vm:101' })).rejects.toThrow('cannot find guest');
});

it('reports ineffective rules and removes a deleted resource from rules', async () => {
  await call(haResourceCreate, { sid: '100' });
  await call(haRuleCreate, {
    rule: 'apart',
    type: 'resource-affinity',
    resources: 'vm:100,ct:101',
    affinity: 'negative',
  });
  await call(haRuleCreate, {
    rule: 'one',
    type: 'resource-affinity',
    resources: 'vm:100',
    affinity: 'positive',
  });
  const problems = (await call(haRules, {})).map(({ rule, problem }) => [rule, problem]);
  expect(problems).toEqual([
    ['apart', undefined],
    ['one', 'it needs at least two resources'],
  ]);
  // Ansible sorts the rules by this field.
  expect((await call(haRules, {})).map(({ order }) => order)).toEqual([1, 2]);
  await call(haResourceDelete, { sid: 'vm:100' });
  expect(await call(haRules, {})).toEqual([]);
});

it('queues commands for the manager unless a rule forbids them', async () => {
  await call(haResourceCreate, { sid: '100' });
  await call(haRuleCreate, {
    rule: 'here',
    type: 'node-affinity',
    resources: 'vm:100',
    nodes: 'pve1,pve2',
    strict: true,
  });
  const blocked = await call(haMigrate, { sid: '100', node: 'pve3' });
  expect(blocked['blocking-resources']).toEqual([{ sid: 'vm:100', cause: 'node-affinity' }]);
  await call(haMigrate, { sid: '100', node: 'pve2' });
  await call(haStop, { sid: '100', timeout: 30 });
  await call(haDisarm, { 'resource-mode': 'freeze' });
  expect(store.get(haPaths.commands)?.text).toBe('migrate vm:100 pve2\nstop vm:100 30\ndisarm-ha freeze\n');
  expect(store.get(haPaths.resources)?.text).toContain('state stopped');
});

it('refuses requests that the manager would not carry out', async () => {
  await call(haResourceCreate, { sid: '100' });
  const base = { master_node: 'pve2', timestamp: 0, node_status: {}, service_status: {} };
  const migrate = (node: string) => call(haMigrate, { sid: '100', node });
  manager = { ...base, node_request: { pve3: { maintenance: 1 } } };
  await expect(migrate('pve1')).rejects.toThrow("already on node 'pve1'");
  await expect(migrate('pve3')).rejects.toThrow("node 'pve3' is in maintenance mode");
  manager = { ...base, disarm: { mode: 'freeze', state: 'disarmed' } };
  await expect(migrate('pve2')).rejects.toThrow('disarmed');
  manager = { ...base, service_status: { 'vm:100': { state: 'error', node: 'pve1', uid: 'a' } } };
  await expect(call(haStop, { sid: '100', timeout: 0 })).rejects.toThrow('--state disabled');
  await expect(call(haResourceUpdate, { sid: '100', state: 'stopped' })).rejects.toThrow('--state disabled');
  await call(haResourceUpdate, { sid: '100', state: 'disabled' });
  expect(store.get(haPaths.commands)).toBeUndefined();
});

it('reports the status in the format of ha-manager', async () => {
  await call(haResourceCreate, { sid: '100' });
  manager = {
    master_node: 'pve2',
    timestamp: 1_800_000_000,
    node_status: { pve1: 'online', pve2: 'online', pve3: 'maintenance' },
    service_status: { 'vm:100': { state: 'started', node: 'pve1', uid: 'a', running: 1 } },
  };
  const rows = await call(haStatus, {});
  expect(rows.map(({ id }) => id)).toEqual([
    ...['quorum', 'master', 'fencing', 'lrm:pve1', 'lrm:pve2', 'lrm:pve3', 'service:vm:100'],
  ]);
  expect(rows[1]?.status).toMatch(/^pve2 \(active, \w{3} \w{3} .* 2027\)$/);
  expect(rows.at(-1)?.status).toBe('vm:100 (pve1, started)');
  expect(rows.at(-1)).toMatchObject({ protected: 1 });
  manager = { ...manager, disarm: { mode: 'freeze', state: 'disarmed' } };
  expect((await call(haStatus, {})).at(-1)).toMatchObject({
    protected: 0,
    'unprotected-reason': 'High availability is disarmed',
  });
});

it('queues maintenance mode unless the node is unknown or HA is disarmed', async () => {
  const set = (node: string, mode: 'enable' | 'disable') =>
    call(nodeMaintenance, { node, 'maintenance-mode': mode });
  await set('pve2', 'enable');
  await expect(set('pve9', 'disable')).rejects.toThrow("no such node 'pve9'");
  manager = { disarm: { mode: 'freeze' } } as ManagerStatus;
  await expect(set('pve3', 'enable')).rejects.toThrow('disarmed');
  await set('pve2', 'disable');
  expect(store.get(haPaths.commands)?.text).toBe(
    'enable-node-maintenance pve2\ndisable-node-maintenance pve2\n',
  );
});

it('refuses the maintenance command of ha-manager while HA is disarmed, unless an arm is queued', async () => {
  manager = { disarm: { mode: 'freeze' } } as ManagerStatus;
  await expect(call(haMaintenance, { node: 'pve2', mode: 'enable' })).rejects.toThrow('disarmed');
  await call(haMaintenance, { node: 'pve3', mode: 'disable' });
  await call(haArm, {});
  await call(haMaintenance, { node: 'pve2', mode: 'enable' });
  expect(store.get(haPaths.commands)?.text).toBe(
    'disable-node-maintenance pve3\narm-ha\nenable-node-maintenance pve2\n',
  );
});

it('refuses requests that would be queued behind a disarm', async () => {
  await call(haResourceCreate, { sid: '100' });
  await call(haDisarm, { 'resource-mode': 'freeze' });
  await expect(call(haMaintenance, { node: 'pve2', mode: 'enable' })).rejects.toThrow('disarmed');
  await expect(call(haMigrate, { sid: '100', node: 'pve2' })).rejects.toThrow('disarmed');
  await expect(call(haStop, { sid: '100', timeout: 0 })).rejects.toThrow('disarmed');
});

async function rowOfStartedGuest(nodeState: 'online' | 'maintenance', details = {}) {
  manager = {
    master_node: 'pve2',
    timestamp: 1_800_000_000,
    node_status: { pve1: nodeState, pve2: 'online', pve3: 'online' },
    service_status: { 'vm:100': { state: 'started', node: 'pve1', uid: 'a', running: 1, ...details } },
  };
  return (await call(haStatus, {})).at(-1);
}

it('reports why a guest cannot leave a node in maintenance mode', async () => {
  await call(haResourceCreate, { sid: '100' });
  expect(await rowOfStartedGuest('maintenance')).not.toHaveProperty('maintenance-blocker');
  const failed = await rowOfStartedGuest('maintenance', { failed_target: 'pve2' });
  expect(failed?.['maintenance-blocker']).toContain("migration to node 'pve2' failed");
  migrationBlocker = 'local disc';
  expect(await rowOfStartedGuest('online')).not.toHaveProperty('maintenance-blocker');
  expect(await rowOfStartedGuest('maintenance')).toMatchObject({
    protected: 1,
    'maintenance-blocker': 'pve2: local disc; pve3: local disc',
  });
});

it('shows a guest as neither started nor protected while the agent of its node is down', async () => {
  await call(haResourceCreate, { sid: '100' });
  nodeWithoutAgent = 'pve1';
  const row = await rowOfStartedGuest('online');
  expect(row).toMatchObject({ state: 'unknown', crm_state: 'started', protected: 0 });
  expect(row?.['unprotected-reason']).toContain("agent of node 'pve1' does not respond");
});

it('claims no state for nodes, or for the guests of other nodes, without quorum', async () => {
  await call(haResourceCreate, { sid: '100' });
  hasQuorum = false;
  expect(await rowOfStartedGuest('online')).toMatchObject({ state: 'started', protected: 0 });
  expect(await rowOfStartedGuest('online', { node: 'pve2' })).toMatchObject({
    state: 'unknown',
    protected: 0,
  });
  const agents = (await call(haStatus, {})).filter(({ type }) => type === 'lrm');
  expect(agents.map(({ state }) => state)).toEqual(['unknown', 'unknown', 'unknown']);
});

it('shows a guest that another site has taken over as stopped, with the reason', async () => {
  await call(haResourceCreate, { sid: '100' });
  await store.commit([], [{ path: 'standby-marks/100.json', text: '{}' }]);
  const service_status = { 'vm:100': { state: 'started', node: 'pve1', uid: 'a' } } as const;
  manager = { master_node: 'pve1', timestamp: 0, node_status: { pve1: 'online' }, service_status };
  const row = (await call(haStatus, {})).find(({ sid }) => sid === 'vm:100');
  expect(row).toMatchObject({ state: 'stopped', request_state: 'started', protected: 0 });
  expect(row?.['unprotected-reason']).toContain('another site');
});

it('returns only the stored options of a resource', async () => {
  await call(haResourceCreate, { sid: '100', max_restart: 1 });
  expect(await call(haResources, {})).toEqual([
    { sid: 'vm:100', type: 'vm', state: 'started', max_restart: 1, digest: expect.any(String) },
  ]);
});

it('refuses to delete an unmanaged guest with the texts that both Terraform providers match', async () => {
  await expect(call(haResourceDelete, { sid: '100' })).rejects.toThrow(
    /^cannot delete service .*no such resource/,
  );
});

it("reports a removed resource or rule with the texts that make bpg's Terraform provider recreate it", async () => {
  await expect(call(haResource, { sid: 'vm:101' })).rejects.toThrow(/no such resource/);
  await expect(call(haRule, { rule: 'none' })).rejects.toThrow(/no such ha/);
});

it('retries a failed resource by disabling it until the manager has cleared the error', async () => {
  await call(haResourceCreate, { sid: '100' });
  await expect(call(haRetry, { sid: '100' })).rejects.toThrow('nothing to retry');
  const base = { master_node: 'pve2', timestamp: 0, node_status: {} };
  manager = { ...base, service_status: { 'vm:100': { state: 'error', node: 'pve1', uid: 'a' } } };
  const stopWatching = store.watch(haPaths.resources, () => {
    if (!store.get(haPaths.resources)?.text.includes('state disabled')) return;
    manager = { ...base, service_status: { 'vm:100': { state: 'stopped', node: 'pve1', uid: 'b' } } };
  });
  await call(haRetry, { sid: '100' }).finally(stopWatching);
  expect(store.get(haPaths.resources)?.text).toContain('state started');
});

it('says why no node can take over a resource from its failed node', async () => {
  await call(haResourceCreate, { sid: '100', state: 'stopped' });
  const service_status = { 'vm:100': { state: 'recovery', node: 'pve1', uid: 'a' } } as const;
  const node_request = { pve2: { maintenance: 1 }, pve3: { maintenance: 1 } } as const;
  manager = { master_node: 'pve2', timestamp: 0, node_status: {}, node_request, service_status };
  const row = (await call(haStatus, {})).find(({ type }) => type === 'service');
  expect(row?.['recovery-blocker']).toContain("node 'pve3' is in maintenance mode");
});
