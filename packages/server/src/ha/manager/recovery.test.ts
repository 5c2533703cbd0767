/** Tests recoveries whose first target does not start the guest, and the cold start of a cluster. */
import { expect, it } from 'vitest';
import { keys } from '../../cluster/fencing/keys.ts';
import { decode } from '../../config-store/etcd/wire.ts';
import { execute } from '../simulator/commands.ts';
import { outcomes } from '../simulator/play.ts';
import { readScenario } from '../simulator/scenario.ts';
import { Simulation } from '../simulator/simulation.ts';
import { timings } from '../simulator/timing.ts';
import { moveGuest } from '../simulator/world.ts';

/** Starts a cluster of three nodes in which vm:100 runs on node3. */
async function cluster(rules = '', realFencing = false, replicaAge?: number) {
  const files: Record<string, string> = {
    service_config: '{"vm:100": {"node": "node3", "state": "started"}}',
    cmdlist: '[]',
    rules_config: rules,
  };
  const { documents, nodes } = readScenario((name) => files[name]);
  const simulation = new Simulation({
    documents,
    nodes,
    timing: timings.ryokan,
    realFencing,
    replicaAge: () => replicaAge,
    log: () => {},
  });
  const run = async (seconds: number, ...commands: string[]) => {
    for (const command of commands) execute(simulation, command);
    await simulation.runUntil(simulation.world.time + seconds);
    const [{ state, node, runs } = { state: '', node: '', runs: [] }] = outcomes(simulation);
    return `${state} ${node} [${runs.join()}]`;
  };
  await run(30, ...nodes.map((node) => `power ${node} on`));
  return { simulation, nodes, run };
}

it('tries the next node if the first does not begin the start, and the first cannot start it later', async () => {
  const { run } = await cluster();
  expect(await run(20, 'skip-round node1 lrm 60', 'power node3 off')).toBe('started node1 []');
  expect(await run(15)).toBe('started node2 [node2]');
  expect(await run(60)).toBe('started node2 [node2]');
});

it('ends a recovery without a target when the service is disabled', async () => {
  const { run } = await cluster('node-affinity: pinned\n\tresources vm:100\n\tnodes node3\n\tstrict 1\n');
  expect(await run(30, 'power node3 off')).toBe('recovery node3 []');
  expect(await run(5, 'service vm:100 disabled')).toBe('stopped node3 []');
});

async function shutDownCluster(realFencing = false) {
  const { simulation, nodes, run } = await cluster('', realFencing);
  simulation.end('node3', 'cluster');
  expect(await run(5)).toBe('freeze node3 [node3]');
  simulation.world.running.get('vm:100')?.clear();
  await run(5);
  await run(100, ...nodes.map((node) => `power ${node} off`));
  return { simulation, run };
}

it('restarts a guest on its own node after a cluster shutdown, even if that node boots last', async () => {
  const { run } = await shutDownCluster();
  expect(await run(50, 'power node1 on', 'power node2 on')).toBe('freeze node3 []');
  expect(await run(40, 'power node3 on')).toBe('started node3 [node3]');
});

it('recovers the guest of a node that does not return after a cluster shutdown', async () => {
  const { run } = await shutDownCluster();
  expect(await run(160, 'power node1 on', 'power node2 on')).toBe('started node1 [node1]');
});

/** Cuts the power of all nodes, and boots all but node3. */
async function powerFailure(replicaAge?: number) {
  const { simulation, nodes, run } = await cluster('', true, replicaAge);
  await run(60, ...nodes.map((node) => `power ${node} off`));
  await run(0, 'power node1 on', 'power node2 on');
  return { simulation, run };
}

it('waits two minutes for a missing node after a power failure', async () => {
  const { run } = await powerFailure();
  expect(await run(115)).toBe('started node3 []');
  expect(await run(40)).toBe('started node1 [node1]');
});

it('waits five minutes before it starts a guest from its replica after a power failure', async () => {
  const { run } = await powerFailure(600);
  expect(await run(295)).toBe('started node3 []');
  expect(await run(40)).toBe('started node1 [node1]');
});

it('starts the guest on its late node, and waits only the usual time if that node fails after the grace', async () => {
  const { run } = await powerFailure(600);
  await run(60);
  expect(await run(90, 'power node3 on')).toBe('started node3 [node3]');
  expect(await run(72, 'power node3 off')).toBe('started node1 [node1]');
});

it('continues the wait for a replica when the managers restart', async () => {
  const { run } = await powerFailure(600);
  await run(200);
  const restarts = ['node1', 'node2'].flatMap((node) => [`crm ${node} stop`, `crm ${node} start`]);
  expect(await run(95, ...restarts)).toBe('started node3 []');
  expect(await run(50)).toBe('started node1 [node1]');
});

it('waits the full time again after a second power failure', async () => {
  const { run } = await powerFailure(600);
  await run(200);
  await run(60, 'power node1 off', 'power node2 off');
  expect(await run(295, 'power node1 on', 'power node2 on')).toBe('started node3 []');
});

it('publishes the wait and ends it on recover-now', async () => {
  const { simulation, run } = await powerFailure(600);
  const waiting = () => Object.keys(simulation.world.documents.managerStatus?.value.waiting_until ?? {});
  await run(60);
  expect(waiting()).toEqual(['vm:100']);
  expect(await run(10, 'crm node1 recover-now')).toBe('started node1 [node1]');
  expect(waiting()).toEqual([]);
});

it('supports manual-migrate only while HA ignores the guest', async () => {
  const { run } = await cluster();
  await expect(run(1, 'service vm:100 manual-migrate node1')).rejects.toThrow('only while HA ignores it');
  await run(5, 'crm node1 disarm-ha ignore');
  await run(5, 'service vm:100 manual-migrate node1');
  expect(await run(10, 'crm node1 arm-ha')).toBe('started node1 [node1]');
});

it('recovers the guest of a node that failed just before a disarm, once HA is armed again', async () => {
  const { run } = await cluster('', true);
  await run(1, 'power node3 off');
  expect(await run(30, 'crm node1 disarm-ha freeze')).toBe('freeze node3 []');
  expect(await run(30, 'crm node1 arm-ha')).toBe('started node1 [node1]');
});

it('does not recover the guest of a node that was cut off while HA was disarmed', async () => {
  const { run } = await cluster('', true);
  await run(10, 'crm node1 disarm-ha freeze');
  await run(10, 'network node3 off');
  expect(await run(60, 'crm node1 arm-ha')).toBe('freeze node3 [node3]');
});

it('keeps a service in the error state across a disarm', async () => {
  const { run } = await cluster();
  await run(10, 'service vm:100 stopped');
  const failed = await run(60, 'service vm:100 fail start 4', 'service vm:100 started');
  expect(failed).toMatch(/^error /);
  await run(10, 'crm node1 disarm-ha freeze');
  expect(await run(20, 'crm node1 arm-ha')).toBe(failed);
});

it('recovers a guest that was handed to a node just after that node was fenced', async () => {
  const { simulation, run } = await cluster('', true);
  const { world } = simulation;
  await run(30, 'power node2 off');
  world.stop('vm:100', 'node3');
  const moved = moveGuest(world.documents, 'vm:100', 'node3', 'node2');
  if (!moved?.managerStatus) throw new Error('the guest did not move');
  const { value, revision } = moved.managerStatus;
  const unstarted_epoch = moved.epochs['vm:100'] ?? 0;
  const service_status = {
    'vm:100': { state: 'started' as const, node: 'node2', uid: 'x', unstarted_epoch },
  };
  world.documents = {
    ...moved,
    managerStatus: { value: { ...value, service_status }, revision: revision + 1 },
  };
  expect(await run(10)).toBe('started node1 [node1]');
});

it.each([
  ['recovers a guest whose migration finished after its target was fenced', false, 'started node1 [node1]'],
  ['does not trust that fence once the guest has begun another epoch', true, 'recovery node2 []'],
])('%s', async (_title, hasNewEpoch, expected) => {
  const { simulation, run } = await cluster('', true);
  const { world } = simulation;
  await run(30, 'power node2 off');
  world.stop('vm:100', 'node3');
  const moved = moveGuest(world.documents, 'vm:100', 'node3', 'node2');
  if (!moved?.managerStatus) throw new Error('the guest did not move');
  const { value, revision } = moved.managerStatus;
  const status = hasNewEpoch
    ? { state: 'started' as const, node: 'node2', arrival_epoch: (moved.epochs['vm:100'] ?? 0) - 1 }
    : { state: 'migrate' as const, node: 'node3', target: 'node2' };
  const service_status = { 'vm:100': { ...status, uid: 'x' } };
  world.documents = {
    ...moved,
    managerStatus: { value: { ...value, service_status }, revision: revision + 1 },
  };
  expect(await run(10)).toBe(expected);
});

it('never runs a guest twice that left HA just before a partition and was added again', async () => {
  const { simulation, run } = await cluster('', true);
  await run(10, 'service vm:101 add node1 started');
  await run(1, 'service vm:100 ignored');
  expect(decode(simulation.etcd?.keys.data.get(keys.guarded('node3'))?.value)).toContain('100');
  await run(30, 'network node3 off');
  expect(await run(20, 'service vm:100 started')).toBe('started node2 [node2]');
});

it.each(['freeze', 'ignore'])(
  'disarms (%s) while a recovery has no target, and resumes it later',
  async (mode) => {
    const rule = 'node-affinity: pinned\n\tresources vm:100\n\tnodes node3\n\tstrict 1\n';
    const { simulation, run } = await cluster(rule, true);
    expect(await run(60, 'power node3 off')).toBe('recovery node3 []');
    await run(5, `crm node1 disarm-ha ${mode}`);
    expect(simulation.world.documents.managerStatus?.value.disarm?.state).toBe('disarmed');
    expect(await run(30, 'crm node1 arm-ha')).toBe('recovery node3 []');
    expect(await run(40, 'power node3 on')).toBe('started node3 [node3]');
  },
);

it('leaves a guest on a node whose agent reports before its guard has removed the fence', async () => {
  const { simulation, run } = await shutDownCluster(true);
  await run(30, 'power node1 on', 'power node2 on');
  if (simulation.etcd) simulation.etcd.latency = 2;
  expect(await run(50, 'power node3 on')).toBe('started node3 [node3]');
});

it('does not start a stopped guest whose move fails while HA is being disarmed', async () => {
  const { simulation, run } = await cluster();
  await run(10, 'service vm:100 stopped');
  const starts: string[] = [];
  simulation.world.onRun = (sid) => starts.push(sid);
  await run(2, 'service vm:100 fail migrate 1', 'service vm:100 relocate node1');
  await run(20, 'crm node1 disarm-ha freeze');
  expect(starts).toEqual([]);
});

it('ends the state fence of a disabled service whose node cannot be fenced', async () => {
  const { simulation, run } = await cluster();
  await run(0, 'network node3 off', 'skip-round node3 lrm 70');
  Object.assign(simulation.world.node('node3'), { beat: undefined, unguarded: true });
  expect(await run(60)).toBe('fence node3 [node3]');
  expect(await run(5, 'service vm:100 disabled')).toBe('stopped node3 [node3]');
  expect(await run(5, 'service vm:100 started')).toBe('fence node3 [node3]');
  await run(5, 'service vm:100 disabled');
  expect(await run(20, 'network node3 on')).toBe('stopped node3 []');
});

it('finishes the recovery of a service that is disabled after its node has failed', async () => {
  const { run } = await cluster();
  await run(5, 'power node3 off');
  expect(await run(30, 'service vm:100 disabled')).toBe('stopped node1 []');
});

it('records the target of a failed migration', async () => {
  const { simulation, run } = await cluster();
  await run(20, 'service vm:100 fail migrate 1', 'crm node3 enable-node-maintenance');
  expect(simulation.world.documents.managerStatus?.value.service_status['vm:100']?.failed_target).toBe(
    'node1',
  );
});

it.each(['started', 'stopped'])(
  'carries out a move that was queued behind a failed one (%s)',
  async (state) => {
    const { simulation, run } = await cluster();
    await run(10, `service vm:100 ${state}`);
    await run(2, 'skip-round node3 lrm 10', 'service vm:100 fail migrate 1', 'service vm:100 migrate node1');
    expect(simulation.world.documents.managerStatus?.value.service_status['vm:100']?.target).toBe('node1');
    expect(await run(60, 'service vm:100 migrate node2')).toContain(`${state} node2`);
  },
);

it.each([
  ['restarted', ['crm node3 enable-node-maintenance', 'service vm:100 stopped', 'service vm:100 started']],
  ['started', ['service vm:100 stopped', 'crm node3 enable-node-maintenance', 'service vm:100 started']],
  ['migrated', ['crm node3 enable-node-maintenance', 'service vm:100 migrate node2']],
])('returns a guest that was %s during the maintenance of its node', async (_title, commands) => {
  const { run } = await cluster();
  for (const command of commands) await run(20, command);
  expect(await run(20, 'crm node3 disable-node-maintenance')).toBe('started node3 [node3]');
});

it('restarts a crashed guest that cannot leave a node in maintenance mode', async () => {
  const rule = 'node-affinity: pinned\n\tresources vm:100\n\tnodes node3\n\tstrict 1\n';
  const { simulation, run } = await cluster(rule, true);
  expect(await run(20, 'crm node3 enable-node-maintenance')).toBe('started node3 [node3]');
  simulation.world.stop('vm:100', 'node3');
  expect(await run(20)).toBe('started node3 [node3]');
});

it.each([
  ['service vm:100 migrate node1', 'service vm:100 stopped'],
  ['service vm:100 migrate node1', 'service vm:100 stop 0', 'service vm:100 stopped'],
  ['service vm:100 stop 0', 'service vm:100 stopped', 'service vm:100 migrate node1'],
])('carries out a migration and a stop from the same round: %s, %s', async (...commands) => {
  const { run } = await cluster();
  expect(await run(30, ...commands)).toBe('stopped node1 []');
});
