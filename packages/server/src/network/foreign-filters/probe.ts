/**
 * Sends packets from a temporary guest through the node's real filters, and finds the foreign one that drops them. A
 * temporary table counts the packets before and after each filter, and discards them before they leave the node.
 */
import { spawn } from 'node:child_process';
import { readlinkSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { deviceAttribute, deviceMtu, interfaceExists } from '../bridge.ts';
import { type Chain, tableScript } from '../nft-tables.ts';
import type { PlannedVnet } from '../sdn/compiler/plan.ts';
import { areBridgesFiltered } from './bridged-frames.ts';
import { droppingRules, type ForeignFilter, readForeignFilters, syncDockerExemption } from './filters.ts';

export interface Blockage {
  readonly network: string;
  readonly filters: readonly ForeignFilter[];
}

const maxProbedNetworks = 4;
const maxListedRules = 5;
/** Addresses that are reserved for documentation. */
const targets = { outside: '203.0.113.254', neighbor: '203.0.113.253' } as const;
const unroutedSource = '203.0.113.252';
/** A bridge takes the lowest MAC address of its ports, so these must be high. */
const portMacs = ['fe:ff:ff:ff:ff:fd', 'fe:ff:ff:ff:ff:fe'] as const;

const translatedSubnet = ({ subnets, vrf }: PlannedVnet) =>
  subnets.find(({ snat, gateway }) => !vrf && snat && gateway && !gateway.includes(':'));

/** Probes one network of each kind, and those that a foreign rule names. */
export async function probeFilters(
  networks: readonly PlannedVnet[],
  filters: readonly ForeignFilter[],
): Promise<Blockage[]> {
  const suspects = filters.filter(
    (filter) => !filter.isIpv6 && (filter.dropsByDefault || droppingRules(filter).length > 0),
  );
  if (suspects.length === 0) return [];
  const existing = networks.filter(({ name }) => interfaceExists(name));
  const words = new Set(suspects.flatMap(({ rules }) => rules.split(/[\s",]+/)));
  const sample = new Set([
    ...existing.filter(({ isNatBridge }) => isNatBridge),
    ...existing.filter((network) => !network.isNatBridge && translatedSubnet(network)).slice(0, 1),
    ...existing.filter(({ name, subnets }) => words.has(name) || subnets.some(({ cidr }) => words.has(cidr))),
    ...existing.filter((network) => !translatedSubnet(network)).slice(0, 1),
  ]);
  const results = await Promise.all(
    [...sample].slice(0, maxProbedNetworks).map(async (network) => {
      const priorities = await withNamespace((pid) => droppingPriorities(pid, network, suspects));
      return {
        network: network.name,
        filters: suspects.filter(({ priority }) => priorities.includes(priority)),
      };
    }),
  );
  return results.filter((result) => result.filters.length > 0);
}

/** The namespace and its devices disappear with its only process, even if the caller crashes. */
async function withNamespace<T>(work: (pid: number) => Promise<T>): Promise<T> {
  const holder = spawn('unshare', ['--net', 'cat'], { stdio: ['pipe', 'ignore', 'ignore'] });
  holder.on('error', () => {});
  try {
    const { pid } = holder;
    const isReady = () => readlinkSync(`/proc/${pid}/ns/net`) !== readlinkSync('/proc/self/ns/net');
    if (pid === undefined || !(await waitUntil(isReady, { intervalMs: 10, timeoutMs: 10_000 })))
      throw new RyokanError(
        'failed',
        msg`[network.noProbeNamespace] the network namespace for the probe could not be created`,
      );
    return await work(pid);
  } finally {
    holder.kill();
  }
}

async function droppingPriorities(
  pid: number,
  network: PlannedVnet,
  suspects: readonly ForeignFilter[],
): Promise<number[]> {
  const subnet = translatedSubnet(network);
  const probed = [...(subnet ? [targets.outside] : []), ...(areBridgesFiltered() ? [targets.neighbor] : [])];
  if (probed.length === 0) return [];
  // No guest has the first address of the subnet.
  const source = subnet?.cidr.split('/')[0] ?? unroutedSource;
  const port = 20_000 + (pid % 40_000);
  const match = (target: string) => `ip daddr ${target} tcp dport ${port}`;
  const priorities = [...new Set(suspects.map(({ priority }) => priority))];
  const counting = (name: string, priority: number): Chain => [
    name,
    `filter hook forward priority ${priority}`,
    probed.map((target) => `${match(target)} counter`),
  ];
  const id = `ip ryokan_probe_${pid}`;
  const chains: Chain[] = [
    ...priorities.flatMap((priority, index) => [
      counting(`before${index}`, priority - 1),
      counting(`after${index}`, priority + 1),
    ]),
    ['discard', 'filter hook postrouting priority 0', probed.map((target) => `${match(target)} drop`)],
  ];
  const inside = ['--target', String(pid), '--net'];
  await run('nft', ['-f', '-'], { input: tableScript({ id, chains }) });
  try {
    await connectGuest(pid, network.name, source);
    await Promise.all(
      // Nothing responds, so nc exits with 1.
      probed.map((target) =>
        run('nsenter', [...inside, 'busybox', 'nc', '-w', '1', target, String(port)], { okCodes: [0, 1] }),
      ),
    );
    const { stdout } = await run('nft', ['list', 'table', ...id.split(' ')]);
    const hasSeen = (chain: string, target: string) =>
      new RegExp(`chain ${chain} \\{[^}]*${match(target)} counter packets [1-9]`).test(stdout);
    return priorities.filter((_, index) =>
      probed.some((target) => hasSeen(`before${index}`, target) && !hasSeen(`after${index}`, target)),
    );
  } finally {
    await run('nft', ['-f', '-'], { input: tableScript({ id, chains: [] }) });
    await batch(
      ['ip', '-force'],
      portMacs.map((_, index) => `link delete dev vethp${pid}x${index}`),
      [0, 1],
    );
  }
}

const batch = ([program = '', ...args]: readonly string[], lines: readonly string[], okCodes = [0]) =>
  run(program, [...args, '-batch', '-'], { input: `${lines.join('\n')}\n`, okCodes });

/**
 * The second port is the neighbor. Fixed neighbor entries keep the guest from sending anything but the probes. The ports
 * have the MTU of the bridge, which would otherwise follow them.
 */
async function connectGuest(pid: number, bridge: string, source: string): Promise<void> {
  await batch(
    ['ip'],
    portMacs.flatMap((mac, index) => [
      `link add name vethp${pid}x${index} address ${mac} mtu ${deviceMtu(bridge)} type veth peer name eth${index} netns ${pid}`,
      `link set dev vethp${pid}x${index} master ${bridge} up`,
    ]),
  );
  const neighborMac = '02:00:00:00:00:02';
  await batch(
    ['nsenter', '--target', String(pid), '--net', 'ip'],
    [
      'link set dev eth0 up',
      `link set dev eth1 address ${neighborMac} up`,
      `address add ${source}/32 dev eth0`,
      'route add default dev eth0',
      `neighbor add ${targets.outside} lladdr ${deviceAttribute(bridge, 'address')} dev eth0`,
      `neighbor add ${targets.neighbor} lladdr ${neighborMac} dev eth0`,
    ],
  );
  const isForwarding = (index: number) => deviceAttribute(`vethp${pid}x${index}`, 'brport/state') === '3';
  await waitUntil(() => isForwarding(0) && isForwarding(1), { intervalMs: 20, timeoutMs: 3000 });
}

export const blockageText = (blockages: readonly Blockage[]): Text =>
  msg`[network.foreignFilter] A firewall of another program drops the forwarded packets of guests on ${blockages.map(({ network }) => network).join(', ')}: ${filtersOf(
    blockages,
  )
    .map(({ name }) => `'${name}'`)
    .join(', ')}`;

const filtersOf = (blockages: readonly Blockage[]) => [
  ...new Set(blockages.flatMap(({ filters }) => filters)),
];

export const blockageEvidence = (blockages: readonly Blockage[]): string =>
  filtersOf(blockages)
    .flatMap((filter) => [
      ...(filter.dropsByDefault ? [`${filter.name}: policy drop`] : []),
      ...droppingRules(filter).slice(0, maxListedRules),
    ])
    .join('\n');

/** For networks that have just been set up. A failure is no reason to fail the task, and the health check reports it. */
export async function filterWarnings(networks: readonly PlannedVnet[]): Promise<AnyText[]> {
  if (networks.length === 0) return [];
  try {
    const filters = await readForeignFilters();
    await syncDockerExemption(filters, true).catch(() => false);
    const blockages = await probeFilters(networks, filters);
    return blockages.length > 0 ? [blockageText(blockages)] : [];
  } catch {
    return [];
  }
}
