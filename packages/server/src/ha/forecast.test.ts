import { expect, it } from 'vitest';
import { type Documents, readConfiguration } from './configuration.ts';
import { FailoverOutlook, type HaClusterState } from './failover-outlook.ts';
import { forecast, outageLimitSeconds } from './forecast.ts';
import { balancePlan } from './placement/balance-plan.ts';

const GiB = 2 ** 30;
const guestNodes: Readonly<Record<string, string>> = {
  'vm:100': 'n1',
  'vm:101': 'n1',
  'vm:102': 'n1',
  'vm:103': 'n2',
};

function clusterState(
  documents: Documents,
  blockingReason: HaClusterState['blockingReason'] = () => undefined,
): HaClusterState {
  const names = ['n1', 'n2', 'n3'];
  return {
    configuration: readConfiguration(documents, (sid) => guestNodes[sid]),
    load: {
      nodes: new Map(names.map((name) => [name, { size: { cpu: 8, memory: 16 * GiB } }])),
      guests: new Map(
        Object.entries(guestNodes).map(([sid, node]) => [
          sid,
          { node, running: true, size: { cpu: 2, memory: 6 * GiB } },
        ]),
      ),
    },
    nodes: names.map((name) => ({ name, online: true })),
    managerStatus: undefined,
    agents: {},
    blockingReason,
    unguardedReason: () => undefined,
    isQuorum: (nodes) => nodes.length >= 2,
  };
}

const resources = 'vm: 100\n\nvm: 101\n\nvm: 103\n';

it('predicts where and when the guests of a failed node restart, or why they cannot', async () => {
  const rules = 'node-affinity: only\n\tresources vm:101\n\tnodes n1\n\tstrict 1\n';
  const { guests, quorate } = await forecast(clusterState({ resources, rules }), 'n1');
  expect(quorate).toBe(true);
  const found = new Map(guests.map((guest) => [guest.sid, guest]));
  expect(found.get('vm:100')).toMatchObject({ outcome: 'recovered', target: 'n3' });
  expect(found.get('vm:100')?.seconds).toBeLessThanOrEqual(20);
  expect(found.get('vm:101')?.outcome).toBe('waiting');
  expect(String(found.get('vm:101')?.reason)).toBe('n2: a rule forbids it; n3: a rule forbids it');
  expect(found.get('vm:102')?.outcome).toBe('lost');
  expect(found.has('vm:103')).toBe(false);
});

it('reports why each remaining node cannot run the guest', async () => {
  const { guests } = await forecast(
    clusterState({ resources }, (_sid, node) => (node === 'n1' ? undefined : 'no storage')),
    'n1',
  );
  const [first] = guests;
  expect(String(first?.reason)).toBe('n2: no storage; n3: no storage');
});

it('plans migrations across all guests until the load is balanced', () => {
  const { imbalance, moves } = balancePlan(clusterState({ resources }));
  expect(imbalance).toBeGreaterThan(0.5);
  expect(moves).toMatchObject([{ from: 'n1', to: 'n3' }]);
});

it.each(['bruteforce', 'topsis'] as const)(
  'plans for 3,000 guests with %s without a preflight for each',
  (method) => {
    let preflights = 0;
    const state = clusterState({ resources }, (sid) => {
      preflights++;
      return sid === 'vm:1' ? 'no storage' : undefined;
    });
    const names = Array.from({ length: 15 }, (_, index) => `n${index}`);
    // The two large guests are on the same node.
    const guestOf = (index: number) => ({
      node: `n${index < 2 ? 0 : index % 15}`,
      running: true,
      size: { cpu: 0, memory: (index < 2 ? 100 + index : 1) * GiB },
    });
    const { moves } = balancePlan({
      ...state,
      configuration: {
        ...state.configuration,
        scheduling: { ...state.configuration.scheduling, method, threshold: 0.1 },
      },
      nodes: names.map((name) => ({ name, online: true })),
      load: {
        nodes: new Map(names.map((name) => [name, { size: { cpu: 8, memory: 512 * GiB } }])),
        guests: new Map(Array.from({ length: 3000 }, (_, index) => [`vm:${index}`, guestOf(index)])),
      },
    });
    expect(moves).toMatchObject([{ sid: 'vm:0', from: 'n0' }]);
    expect(preflights).toBeLessThan(100);
  },
);

it('prefers the newest replica, as a real failover does', async () => {
  const replicaAge = (_sid: string, node: string) => (node === 'n2' ? 10 : 600);
  const { guests } = await forecast({ ...clusterState({ resources }), replicaAge }, 'n1');
  expect(guests.find(({ sid }) => sid === 'vm:100')?.target).toBe('n2');
});

it('reports that the node of a guest is no longer in the cluster', () => {
  const state = clusterState({ resources });
  const outlook = new FailoverOutlook({ ...state, nodes: state.nodes.slice(1) });
  expect(String(outlook.unprotectedReason('vm:100'))).toContain("'n1' is no longer in the cluster");
});

it('adds the announced deadline and the measured watchdog time to the failover', async () => {
  const normal = clusterState({ resources });
  const slow = { ...normal, beatOf: () => ({ deadline: 600, watchdog: 9 }) };
  const seconds = async (state: HaClusterState) => (await forecast(state, 'n1')).guests[0]?.seconds ?? 0;
  expect((await seconds(slow)) - (await seconds(normal))).toBe(595);
});

it.each([
  ['freeze', {}, [undefined, undefined]],
  ['kill', { 100: 'kill' }, [60, undefined]],
  ['reset', { 100: 'reset' }, [60, 60]],
] as const)(
  'limits the outage for a guest with the method %s and its neighbor',
  (_method, unfreezable, limits) => {
    const readiness = { memory: 0, bridges: [], unavailable: [], unfreezable };
    const state: HaClusterState = {
      ...clusterState({ resources }),
      agents: { n1: { state: 'active', mode: 'active', timestamp: 0, results: {}, readiness } },
      beatOf: () => ({ deadline: 60, watchdog: 5 }),
    };
    expect(['vm:100', 'vm:102'].map((sid) => outageLimitSeconds(state, sid))).toEqual(limits);
  },
);

it('adds the wait for multiple-mount protection to the failover of the affected guest', async () => {
  const seconds = async (recoveryDelays: Record<string, number>) => {
    const readiness = { memory: 0, bridges: [], unavailable: [], recoveryDelays };
    const state: HaClusterState = {
      ...clusterState({ resources }),
      agents: { n1: { state: 'active', mode: 'active', timestamp: 0, results: {}, readiness } },
      beatOf: () => ({ deadline: 60, watchdog: 5 }),
    };
    return (await forecast(state, 'n1')).guests[0]?.seconds ?? 0;
  };
  expect((await seconds({ 100: 22 })) - (await seconds({ 102: 22 }))).toBe(22);
});
