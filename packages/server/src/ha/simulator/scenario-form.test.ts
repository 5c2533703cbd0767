/**
 * Tests compatibility with the Proxmox VE scenario format, including its defaults and the meaning of its
 * commands.
 */
import { expect, it } from 'vitest';
import { formatLogLine, play } from './play.ts';
import { readScenario } from './scenario.ts';

interface Files {
  readonly cmdlist: readonly (readonly string[])[];
  readonly [name: string]: unknown;
}

async function run(files: Files): Promise<{ services: string[]; log: string[] }> {
  const scenario = readScenario((name) => {
    const content = files[name];
    return content === undefined || typeof content === 'string' ? content : JSON.stringify(content);
  });
  const log: string[] = [];
  const services = await play(scenario, { timing: 'pve', log: (line) => log.push(formatLogLine(line)) });
  return { log, services: services.map(({ sid, state, node }) => `${sid} ${state} ${node}`) };
}

const allOn = ['power node1 on', 'power node2 on', 'power node3 on'];
const timeOf = (log: readonly string[], text: string) =>
  Number(log.find((line) => line.includes(text))?.slice(6, 11));

it('defaults to three nodes and six disabled services', async () => {
  const { services } = await run({ cmdlist: [allOn, ['service vm:105 started']] });
  expect(services).toEqual([
    'vm:101 stopped node1',
    'vm:102 stopped node2',
    'vm:103 stopped node3',
    'vm:104 stopped node1',
    'vm:105 started node2',
    'vm:106 stopped node3',
  ]);
});

it("postpones the next command group by a delay, but not the commands in the delay's own group", async () => {
  const service_config = { 'vm:101': { node: 'node1', state: 'started' } };
  const cmdlist = [
    allOn,
    ['delay 100', 'service vm:101 stopped'],
    ['service vm:101 started'],
    ['power node3 off'],
  ];
  const { log } = await run({ cmdlist, service_config });
  expect(timeOf(log, 'execute service vm:101 stopped')).toBe(120);
  expect(timeOf(log, 'execute service vm:101 started')).toBe(300);
  expect(timeOf(log, 'execute power node3 off')).toBe(400);
});

it('simulates the failures encoded in the IDs of fake (fa:) services', async () => {
  const service_config = {
    'fa:110': { node: 'node1', state: 'started' },
    'fa:120001': { node: 'node1', state: 'started', max_restart: 0 },
    'fa:190': { node: 'node2', state: 'started' },
    'fa:101': { node: 'node3', state: 'started' },
  };
  const cmdlist = [allOn, ['service fa:101 migrate node2'], ['service fa:101 migrate node2']];
  const { services } = await run({ cmdlist, service_config });
  expect(services).toEqual([
    'fa:101 started node2',
    'fa:110 started node1',
    'fa:190 error node1',
    'fa:120001 started node2',
  ]);
});

it('keeps a service on its node through a temporary cfs write failure', async () => {
  const service_config = { 'vm:103': { node: 'node3', state: 'started' } };
  const { log, services } = await run({
    cmdlist: [allOn, ['cfs node3 rw fail'], ['cfs node3 rw work']],
    service_config,
  });
  expect(services).toEqual(['vm:103 started node3']);
  expect(log.filter((line) => line.startsWith('err') && line.includes('cmdlist'))).toEqual([]);
});

it('supports adding a running service, guest locks and HA groups', async () => {
  const service_config = { 'vm:101': { node: 'node1', state: 'started', group: 'last', lock: 'backup' } };
  const groups = 'group: last\n\tnodes node3:2,node1\n\trestricted 1\n';
  const cmdlist = [allOn, ['service vm:200 add node2 started 1'], ['service vm:101 unlock backup']];
  const { log, services } = await run({ cmdlist, service_config, groups });
  expect(services).toEqual(['vm:101 started node3', 'vm:200 started node2']);
  expect(log.join('\n')).not.toContain('starting service vm:200');
});

it.each(['explode node1', 'crm node1 explode', 'power node1 maybe', 'service vm:101 explode'])(
  'fails on the unknown command %s',
  (command) => expect(run({ cmdlist: [allOn, [command]] })).rejects.toThrow(/explode|maybe/),
);

it('writes its log in the format of the Proxmox VE simulator', async () => {
  const service_config = { 'vm:103': { node: 'node3', state: 'started' } };
  const { log } = await run({ cmdlist: [allOn, ['power node3 off']], service_config });
  for (const line of [
    'info     20      cmdlist: execute power node1 on',
    "info     20    node1/crm: got lock 'ha_manager_lock'",
    "info     20    node1/crm: service 'vm:103': state changed from 'request_start' to 'started'  (node = node3)",
    'info     25    node3/lrm: starting service vm:103',
    "info    180    node1/crm: service 'vm:103': state changed from 'started' to 'fence'",
    "info    240    node1/crm: recover service 'vm:103' from fenced node 'node3' to node 'node1'",
    'info    720     hardware: exit simulation - done',
  ])
    expect(log).toContain(line);
});

it('defaults to a group for each node, without failback', async () => {
  const service_config = { 'vm:101': { node: 'node3', state: 'started', group: 'prefer_node2' } };
  expect((await run({ cmdlist: [allOn], service_config })).services).toEqual(['vm:101 started node3']);
  const { services } = await run({ cmdlist: [allOn, ['power node3 off']], service_config });
  expect(services).toEqual(['vm:101 started node2']);
});

it('reads maintenance requests from the initial manager status', async () => {
  const { services } = await run({
    cmdlist: [allOn],
    service_config: { 'vm:101': { node: 'node1', state: 'started' } },
    manager_status: { node_request: { node1: { maintenance: 1 } } },
  });
  expect(services).toEqual(['vm:101 started node2']);
});

it('rebalances in the last round of the hold duration', async () => {
  const service = { node: 'node1', state: 'started' };
  const stats = (cpu: number) =>
    ['vm:101', 'vm:102'].map((sid) => `service ${sid} set-dynamic-stats cpu ${cpu}`);
  const { log } = await run({
    cmdlist: [allOn, stats(4)],
    service_config: { 'vm:101': service, 'vm:102': service },
    'datacenter.cfg': 'crs: ha=dynamic,ha-auto-rebalance=1,ha-auto-rebalance-hold-duration=3',
  });
  expect(timeOf(log, 'auto rebalance')).toBe(160);
});
