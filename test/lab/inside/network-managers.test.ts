/**
 * Migrates hosts configured by NetworkManager, netplan or systemd-networkd to ifupdown2 and back. The setup
 * has an LACP bond with a VLAN on it, a static route and a DHCP address. Runs in the lab guest (see
 * test/lab).
 */
import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readTrial } from '../../../packages/server/src/network/host/trial/state.ts';
import {
  confirmNetworkChange,
  NetworkMachine,
  type NetworkPlan,
} from '../../support/network/network-machine.ts';
import { managerPackages, systemctl } from '../../support/network/network-managers.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { waitFor } from '../../support/node/wait.ts';

const plan: NetworkPlan = {
  interfaces: 'auto lo\niface lo inet loopback\n',
  ports: ['eno1', 'eno2', 'eno3'],
  externalSetup: [
    'link add up0 type bond mode 802.3ad miimon 100 lacp_rate fast',
    ...['out0', 'out1'].flatMap((port) => [`link set ${port} down`, `link set ${port} master up0`]),
    'link set up0 up',
    'link add link up0 name up0.10 type vlan id 10',
    'address add 198.51.100.1/24 dev up0.10',
    'link set up0.10 up',
    'address add 192.0.2.1/24 dev out2',
  ],
  connectGuest: 'true',
  guest: '203.0.113.20/24',
  packages: managerPackages,
};

const netplan = `network:
  version: 2
  renderer: networkd
  ethernets:
    eno1: {}
    eno2: {}
    eno3: {dhcp4: true, dhcp4-overrides: {use-routes: false}}
  bonds:
    bond0:
      interfaces: [eno1, eno2]
      parameters: {mode: 802.3ad, mii-monitor-interval: 100, lacp-rate: fast}
  vlans:
    bond0.10:
      id: 10
      link: bond0
      addresses: [198.51.100.10/24]
      nameservers: {addresses: [198.51.100.1]}
      routes:
        - {to: default, via: 198.51.100.1}
        - {to: 10.9.0.0/16, via: 198.51.100.7}
`;

const profile = (type: string, name: string, ...settings: string[]) => [
  ...['connection', 'add', 'type', type, 'con-name', name, 'ifname', name, ...settings],
];
const none = ['ipv4.method', 'disabled', 'ipv6.method', 'disabled'];
/** Arguments for nmcli, which writes the connection profiles. */
const profiles = [
  profile('bond', 'bond0', 'bond.options', 'mode=802.3ad,miimon=100,lacp_rate=fast', ...none),
  profile('ethernet', 'eno1', 'master', 'bond0'),
  profile('ethernet', 'eno2', 'master', 'bond0'),
  profile('ethernet', 'eno3', 'ipv4.method', 'auto', 'ipv4.never-default', 'yes', 'ipv6.method', 'disabled'),
  profile(
    ...(['vlan', 'bond0.10', 'dev', 'bond0', 'id', '10', 'ipv6.method', 'disabled'] as const),
    ...['ipv4.method', 'manual', 'ipv4.addresses', '198.51.100.10/24', 'ipv4.gateway', '198.51.100.1'],
    ...['ipv4.dns', '198.51.100.1', 'ipv4.routes', '10.9.0.0/16 198.51.100.7'],
  ),
];

const path = '/nodes/machine/network';
let machine: NetworkMachine;
let admin: ApiSession;

/** Creates the machine with a fake systemctl, and starts a DHCP server on its network. */
async function begin(): Promise<void> {
  machine = await NetworkMachine.create(plan);
  await writeFile(`${machine.folder}/bin/systemctl`, systemctl, { mode: 0o755 });
  const range = [
    '--interface=out2',
    '--bind-interfaces',
    '--dhcp-ignore-clid',
    '--dhcp-range=192.0.2.50,192.0.2.50,1h',
  ];
  const server = ['--conf-file', '--port=0', '--no-ping', '--leasefile-ro', '--user=root', '--pid-file'];
  await machine.outside.run('dnsmasq', ...server, ...range);
}
async function end(): Promise<void> {
  admin?.close();
  await machine?.remove();
}

const trial = () => readTrial(`${machine.dataDir}/network-trial`);
const waitForPhase = (wanted: string) =>
  waitFor(() => trial()?.phase === wanted, {
    timeout: 240,
    what: () => `the trial to be ${wanted}: ${JSON.stringify(trial()?.log)}`,
  });
const waitForPing = (address: string) =>
  waitFor(() => machine.outside.pings(address), { timeout: 120, what: `an answer of ${address}` });
const reachable = () => Promise.all([waitForPing('198.51.100.10'), waitForPing('192.0.2.50')]);
/** A new bond carries packets briefly, and then drops them until LACP has added its second port. */
async function waitForAggregation(): Promise<void> {
  let state = '';
  const isComplete = async () => {
    state = await machine.outside.run('cat', '/proc/net/bonding/up0');
    // Both ends of both links are collecting and distributing.
    return state.match(/port state: 63/g)?.length === 4;
  };
  await waitFor(isComplete, { timeout: 45, every: 500, what: () => `LACP to use both ports:\n${state}` });
}
const apply = async () => {
  await admin.call('PUT', path, { 'confirmation-code': 'a-code-of-the-browser', 'revert-after': 45 });
  await waitForPhase('waiting');
  await reachable();
  await waitForAggregation();
};
const keep = () => confirmNetworkChange(admin);
const isServiceActive = (service: string) =>
  machine.run('systemctl', 'is-active', service).then(
    () => true,
    () => false,
  );

/** Migrates to ifupdown2, reverts the change, then migrates again and confirms it. */
async function migrateToIfupdown2(manager: string, service: string): Promise<void> {
  await reachable();
  admin = await machine.startNode();
  await expect(admin.call('PUT', `${path}/eno3`, { type: 'eth', mtu: 1400 })).rejects.toThrow(
    `managed by ${manager}`,
  );
  await admin.call('POST', `${path}/migration`);
  const { diff, problems } = await admin.get<{ diff: string[]; problems: object[] }>(
    `${path}/pending-change`,
  );
  console.log(diff.join('\n'));
  expect(problems).toEqual([]);
  expect(diff).toEqual(
    expect.arrayContaining([
      ...['+iface eno3 inet dhcp', '+iface bond0 inet manual', '+\tbond-slaves eno1 eno2'],
      ...['+\tbond-mode 802.3ad', '+\tbond-lacp-rate 1', '+iface bond0.10 inet static'],
      ...['+\taddress 198.51.100.10/24', '+\tgateway 198.51.100.1'],
      '+\tup ip route replace 10.9.0.0/16 via 198.51.100.7 dev bond0.10',
    ]),
  );
  await apply();
  expect(await isServiceActive(service)).toBe(false);
  await admin.call('DELETE', `${path}/pending-change`);
  await waitForPhase('reverted');
  await reachable();
  expect(await isServiceActive(service)).toBe(true);

  await apply();
  await keep();
  expect(await isServiceActive(service)).toBe(false);
  expect(await readFile(machine.interfaces, 'utf8')).toContain('iface bond0.10 inet static');
}

async function migrateBack(service: string): Promise<void> {
  await admin.call('DELETE', `${path}/migration`);
  await apply();
  await keep();
  expect(await isServiceActive(service)).toBe(true);
  expect(await readFile(machine.interfaces, 'utf8')).toBe(plan.interfaces);
}

describe('netplan:', () => {
  beforeAll(begin);
  afterAll(end);
  test('migrates the config to ifupdown2', async () => {
    await mkdir(`${machine.folder}/etc/netplan`, { recursive: true });
    await writeFile(`${machine.folder}/etc/netplan/50-cloud-init.yaml`, netplan, { mode: 0o600 });
    await machine.run('/usr/libexec/netplan/generate');
    await machine.run('systemctl', 'start', 'systemd-networkd.service');
    await migrateToIfupdown2('netplan', 'systemd-networkd.service');
  });
  test('migrates back from ifupdown2', () => migrateBack('systemd-networkd.service'));
});

describe('systemd-networkd:', () => {
  beforeAll(begin);
  afterAll(end);
  test('migrates the config to ifupdown2', async () => {
    // Generate systemd-networkd files with netplan, and install them as native config of the service.
    const yaml = `${machine.folder}/etc/netplan/all.yaml`;
    await mkdir(`${machine.folder}/etc/netplan`, { recursive: true });
    await writeFile(yaml, netplan, { mode: 0o600 });
    await machine.run('/usr/libexec/netplan/generate');
    const [generated, own] = ['run', 'etc'].map((place) => `${machine.folder}/${place}/systemd/network`);
    await cp(generated ?? '', own ?? '', { recursive: true });
    for (const path of [generated ?? '', yaml]) await rm(path, { recursive: true });
    await machine.run('systemctl', 'start', 'systemd-networkd.service');
    await migrateToIfupdown2('systemd-networkd', 'systemd-networkd.service');
  });
  test('migrates back from ifupdown2', () => migrateBack('systemd-networkd.service'));
});

describe('NetworkManager:', () => {
  beforeAll(begin);
  afterAll(end);
  test('migrates the config to ifupdown2', async () => {
    // Stop NetworkManager from creating a default profile for each device before the test has added its own.
    const settings = `${machine.folder}/etc/NetworkManager/conf.d`;
    await mkdir(settings, { recursive: true });
    await writeFile(`${settings}/test.conf`, '[main]\nno-auto-default=*\n');
    await mkdir(`${machine.folder}/run/dbus`);
    await machine.run('dbus-daemon', '--system', '--fork', '--nopidfile');
    await machine.run('systemctl', 'start', 'NetworkManager.service');
    await waitFor(() => machine.run('nmcli', 'general').catch(() => undefined), {
      timeout: 60,
      what: 'NetworkManager',
    });
    for (const arguments_ of profiles) await machine.run('nmcli', ...arguments_);
    await migrateToIfupdown2('NetworkManager', 'NetworkManager.service');
  });
  test('migrates back from ifupdown2', () => migrateBack('NetworkManager.service'));
});
