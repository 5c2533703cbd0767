import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { type Documents, readConfiguration } from './configuration.ts';
import type { HaClusterState } from './failover-outlook.ts';
import { capacityCheck, failedGuestsCheck, failoverCheck } from './health.ts';

const GiB = 2 ** 30;
const nameOf = (vmid: number) => `VM ${vmid}`;

/** Three nodes with 16 GiB each, and running guests with their node and memory in GiB. */
function stateOf(documents: Documents, guests: Readonly<Record<string, [string, number]>>): HaClusterState {
  const names = ['n1', 'n2', 'n3'];
  return {
    configuration: readConfiguration(documents, (sid) => guests[sid]?.[0]),
    load: {
      nodes: new Map(names.map((name) => [name, { size: { cpu: 8, memory: 16 * GiB } }])),
      guests: new Map(
        Object.entries(guests).map(([sid, [node, size]]) => [
          sid,
          { node, running: true, size: { cpu: 1, memory: size * GiB } },
        ]),
      ),
    },
    nodes: names.map((name) => ({ name, online: true })),
    managerStatus: undefined,
    agents: {},
    blockingReason: () => undefined,
    unguardedReason: () => undefined,
    isQuorum: (nodes) => nodes.length >= 2,
  };
}

test('reports the started HA guests that no other node would take', async () => {
  const resources = 'vm: 100\n\nvm: 101\n\nvm: 102\n\tstate stopped\n';
  const rules = 'node-affinity: only\n\tresources vm:101,vm:102\n\tnodes n1\n\tstrict 1\n';
  const state = stateOf(
    { resources, rules },
    { 'vm:100': ['n1', 1], 'vm:101': ['n1', 1], 'vm:102': ['n1', 1] },
  );
  expect(await failoverCheck(async () => state, nameOf).run()).toMatchObject([
    { id: 'failover-101', subject: 'guest/101', evidence: 'n2: a rule forbids it; n3: a rule forbids it' },
  ]);
});

test('warns about the HA guests of online and offline nodes while HA is disarmed', async () => {
  const base = stateOf({ resources: 'vm: 100\n\nvm: 101\n' }, { 'vm:100': ['n1', 1], 'vm:101': ['n3', 1] });
  const state: HaClusterState = {
    ...base,
    nodes: base.nodes.map((node) => ({ ...node, online: node.name !== 'n3' })),
    managerStatus: partial({ value: { service_status: {}, disarm: { mode: 'freeze', state: 'disarmed' } } }),
  };
  const warning = { severity: 'warning', evidence: 'High availability is disarmed' };
  expect(await failoverCheck(async () => state, nameOf).run()).toMatchObject([warning, warning]);
});

test('reports a guest in the state error or recovery once, as critical', async () => {
  const resources = 'vm: 100\n\nvm: 101\n\nvm: 102\n';
  const service_status = {
    'vm:100': { state: 'error', node: 'n1' },
    'vm:101': { state: 'recovery', node: 'n3' },
    'vm:102': { state: 'started', node: 'n1' },
  } as const;
  const state: HaClusterState = {
    ...stateOf({ resources }, { 'vm:100': ['n1', 1], 'vm:101': ['n3', 1], 'vm:102': ['n1', 1] }),
    managerStatus: partial({ value: { service_status } }),
    blockingReason: (sid) => (sid === 'vm:101' ? 'no disk' : undefined),
  };
  expect(await failedGuestsCheck(() => state, nameOf).run()).toMatchObject([
    {
      id: 'ha-error-100',
      text: expect.stringMatching(/^VM 100 has failed/),
      severity: 'danger',
      subject: 'guest/100',
    },
    { id: 'ha-recovery-101', severity: 'danger', evidence: 'n1: no disk; n2: no disk' },
  ]);
  expect(await failoverCheck(async () => state, nameOf).run()).toEqual([]);
  const singleNode = { ...state, nodes: state.nodes.slice(0, 1) };
  expect(await failedGuestsCheck(() => singleNode, nameOf).run()).toHaveLength(2);
});

test('reports a guest that fits on no other node, although their free memory adds up to enough', async () => {
  const findingsFor = (resources: string, size: number) =>
    capacityCheck(() =>
      stateOf({ resources }, { 'vm:100': ['n1', size], 'vm:101': ['n2', 7], 'vm:102': ['n3', 7] }),
    ).run();
  expect(await findingsFor('vm: 100\n', 9)).toEqual([]);
  expect(await findingsFor('vm: 100\n', 12)).toMatchObject([
    { severity: 'warning', text: expect.stringContaining("'n1'") },
  ]);
  expect(await findingsFor('', 12)).toMatchObject([{ severity: 'info' }]);
});

test('does not count the memory of a node in maintenance mode', async () => {
  const state = stateOf({ resources: 'vm: 100\n' }, { 'vm:100': ['n1', 12], 'vm:101': ['n2', 7] });
  const managerStatus: HaClusterState['managerStatus'] = partial({
    value: { node_request: { n3: { maintenance: 1 } } },
  });
  expect(await capacityCheck(() => state).run()).toEqual([]);
  expect(await capacityCheck(() => ({ ...state, managerStatus })).run()).toMatchObject([
    { severity: 'warning' },
  ]);
});

test('does not count the memory of nodes on which an HA guest cannot start', async () => {
  const resources = 'vm: 100\n';
  const guests: Record<string, [string, number]> = { 'vm:100': ['n1', 12], 'vm:101': ['n2', 7] };
  const rulesFor = (nodes: string) =>
    `node-affinity: only\n\tresources vm:100\n\tnodes ${nodes}\n\tstrict 1\n`;
  const findingsIn = (state: HaClusterState) => capacityCheck(() => state).run();
  const shortage = [{ severity: 'warning', evidence: expect.stringMatching(/other nodes have 9\b/) }];
  expect(await findingsIn(stateOf({ resources, rules: rulesFor('n1,n2') }, guests))).toMatchObject(shortage);
  expect(await findingsIn(stateOf({ resources, rules: rulesFor('n1,n3') }, guests))).toEqual([]);
  const blockingReason = (_sid: string, node: string) => (node === 'n3' ? 'no replica' : undefined);
  expect(await findingsIn({ ...stateOf({ resources }, guests), blockingReason })).toMatchObject(shortage);
});

test('places the guests with the fewest possible nodes first', async () => {
  const rules = 'node-affinity: only\n\tresources vm:101\n\tnodes n1,n2\n\tstrict 1\n';
  const guests: Record<string, [string, number]> = {
    'vm:100': ['n1', 8],
    'vm:101': ['n1', 7],
    'vm:102': ['n2', 7],
  };
  const state = stateOf({ resources: 'vm: 100\n\nvm: 101\n', rules }, guests);
  expect(await capacityCheck(() => state).run()).toEqual([]);
});

test('does not pass the capacity for HA guests while only one node of a cluster is online', async () => {
  const state = stateOf({ resources: 'vm: 100\n' }, { 'vm:100': ['n1', 12] });
  const nodes = state.nodes.map((node) => ({ ...node, online: node.name === 'n1' }));
  await expect(capacityCheck(() => ({ ...state, nodes })).run()).rejects.toThrow('no other node is online');
  expect(await capacityCheck(() => ({ ...state, nodes: nodes.slice(0, 1) })).run()).toEqual([]);
  expect(await capacityCheck(() => ({ ...stateOf({}, {}), nodes })).run()).toEqual([]);
});
