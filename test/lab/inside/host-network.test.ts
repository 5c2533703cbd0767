/**
 * Tests trial changes to a host network with VLANs, a bond and Open vSwitch. After any faulty change, the
 * node and its guests must become reachable again. Runs in the lab guest (see test/lab).
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { readPidFile } from '../../../packages/server/src/host/process/pidfile.ts';
import { pinNames } from '../../../packages/server/src/network/host/pinned-names.ts';
import { isTrialFinished, readTrial } from '../../../packages/server/src/network/host/trial/state.ts';
import { type Layout, settingsOf } from '../../../packages/web/src/pages/node/network/setup-plan.ts';
import {
  confirmNetworkChange,
  NetworkMachine,
  type NetworkPlan,
} from '../../support/network/network-machine.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { waitFor } from '../../support/node/wait.ts';

/** A VLAN-aware bridge on an LACP bond of two ports. The node is in VLAN 10 and the guest is in VLAN 20. */
const plan: NetworkPlan = {
  interfaces: `auto lo
iface lo inet loopback

auto bond0
iface bond0 inet manual
	bond-slaves eno1 eno2
	bond-mode 802.3ad
	bond-miimon 100
	bond-lacp-rate 1

auto vmbr0
iface vmbr0 inet manual
	bridge-ports bond0
	bridge-stp off
	bridge-fd 0
	bridge-vlan-aware yes
	bridge-vids 10 20

# Management
auto vmbr0.10
iface vmbr0.10 inet static
	address 198.51.100.10/24
	gateway 198.51.100.1
`,
  ports: ['eno1', 'eno2', 'eno3'],
  externalSetup: [
    'link add up0 type bond mode 802.3ad miimon 100 lacp_rate fast',
    ...['out0', 'out1'].flatMap((port) => [`link set ${port} down`, `link set ${port} master up0`]),
    'link set up0 up',
    ...[
      [10, '198.51.100.1/24'],
      [20, '203.0.113.1/24'],
    ].flatMap(([id, address]) => [
      `link add link up0 name up0.${id} type vlan id ${id}`,
      `address add ${address} dev up0.${id}`,
      `link set up0.${id} up`,
    ]),
    'address add 192.0.2.1/24 dev out2',
  ],
  connectGuest: `ip link set veth900i0 master vmbr0 up
bridge vlan del dev veth900i0 vid 1
bridge vlan add dev veth900i0 vid 20 pvid untagged`,
  guest: '203.0.113.20/24',
};

/** The program is bundled alongside this file. */
const guestPortProgram = `${process.env.RYOKAN_TEST_CHECKOUT}/test-output/guest-port.mjs`;
const path = '/nodes/machine/network';
const code = 'a-code-of-the-browser';
const [node, guest] = ['198.51.100.10', '203.0.113.20'];
/** The default. It includes the time that ifupdown2 needs to apply the change. */
const confirmTimeoutSeconds = 45;
/** Time within which Ryokan guarantees that the node and its guests are reachable again. */
const maxOutageSeconds = 60;

let machine: NetworkMachine;
let admin: ApiSession;
let original: string;

async function start(): Promise<void> {
  admin = await machine.startNode();
  original = await readFile(machine.interfaces, 'utf8');
}
async function end(): Promise<void> {
  admin?.close();
  await machine?.remove();
}

const pings = (address: string) =>
  machine.outside.run('busybox', 'ping', '-c', '1', '-W', '1', address).then(
    () => true,
    () => undefined,
  );
const waitForPing = (address: string, timeout = 120) =>
  waitFor(() => pings(address), { timeout, every: 200, what: `an answer of ${address}` });
const trial = () => readTrial(`${machine.dataDir}/network-trial`);
const waitForPhase = (wanted: string) =>
  waitFor(() => trial()?.phase === wanted, {
    timeout: 240,
    what: () => `the trial to be ${wanted}: ${JSON.stringify(trial()?.log)}`,
  });
const set = (iface: string, type: string, fields: Record<string, string | number>) =>
  admin.call('PUT', `${path}/${iface}`, { type, ...fields });
const apply = (seconds = confirmTimeoutSeconds) =>
  admin.call<string>('PUT', path, { 'confirmation-code': code, 'revert-after': seconds });

/**
 * Applies the pending changes, and asserts that they cut off the node and are reverted within the time limit.
 */
async function expectRevertAfterOutage(duringOutage: () => void = () => {}): Promise<void> {
  await apply();
  await waitFor(async () => !(await pings(node)), {
    timeout: 120,
    what: () => `the node to be cut off: ${JSON.stringify(trial())}`,
  });
  const begin = performance.now();
  duringOutage();
  await Promise.all([waitForPing(node), waitForPing(guest)]);
  const seconds = (performance.now() - begin) / 1000;
  console.log(`     reachable again after ${seconds.toFixed(1)} s`);
  expect(seconds).toBeLessThan(maxOutageSeconds);
  await waitForPhase('reverted');
  expect(await readFile(machine.interfaces, 'utf8')).toBe(original);
}

describe('trial:', () => {
  beforeAll(async () => {
    machine = await NetworkMachine.create(plan);
    await start();
  });
  afterAll(end);
  // Start each test from a clean state, even if the previous test failed.
  beforeEach(async () => {
    const isFree = () => {
      const state = trial();
      return state === undefined || isTrialFinished(state);
    };
    await waitFor(isFree, { timeout: 120, what: 'the end of the trial' });
    // The client has not noticed if the node closed an idle connection during the outage.
    admin.close();
    await waitForPing(node);
    await admin.call('DELETE', path);
  });

  test('reaches the node and the guest through the bond, with both ports aggregated by LACP', async () => {
    await Promise.all([waitForPing(node), waitForPing(guest)]);
    const rows = await admin.get<{ iface: string; lacp?: string; guests?: number[] }[]>(path);
    const row = (name: string) => rows.find(({ iface }) => iface === name);
    expect(row('bond0')?.lacp?.split(' ').sort()).toEqual(['eno1', 'eno2']);
    expect(row('vmbr0')?.guests).toEqual([900]);
  });

  test('reverts a wrong address', async () => {
    await set('vmbr0.10', 'vlan', { cidr: '203.0.113.10/24', gateway: '203.0.113.1' });
    await expectRevertAfterOutage();
  });

  test('refuses to confirm a change with an unreachable gateway', async () => {
    await set('vmbr0.10', 'vlan', { gateway: '198.51.100.99' });
    await apply();
    await waitForPhase('waiting');
    await expect(confirmNetworkChange(admin)).rejects.toThrow(/198\.51\.100\.99/);
    await admin.call('DELETE', `${path}/pending-change`);
    await waitForPhase('reverted');
    expect(await machine.inside.run('ip', 'route')).toContain('default via 198.51.100.1 ');
    await Promise.all([waitForPing(node), waitForPing(guest)]);
  });

  test('reverts the removal of the uplink port from the bridge', async () => {
    await set('vmbr0', 'bridge', { bridge_ports: 'eno3' });
    await expectRevertAfterOutage();
  });

  test('reverts a wrong VLAN', async () => {
    await admin.call('DELETE', `${path}/vmbr0.10`);
    await admin.call('POST', path, {
      iface: 'vmbr0.11',
      type: 'vlan',
      cidr: `${node}/24`,
      gateway: '198.51.100.1',
      autostart: 1,
    });
    await expectRevertAfterOutage();
    expect(await machine.inside.run('ip', '-br', 'link')).not.toContain('vmbr0.11');
  });

  test('reverts a bond with the wrong ports', async () => {
    await set('bond0', 'bond', { slaves: 'eno3', bond_mode: 'active-backup' });
    await expectRevertAfterOutage();
  });

  test('rejects a syntax error without changing the network', async () => {
    writeFileSync(`${machine.interfaces}.new`, `${original}\niface vmbr7 inet static\n\taddress\n`);
    await expect(apply()).rejects.toThrow(/invalid syntax 'address'/);
    expect(await pings(node)).toBe(true);
  });

  test('reverts the change even if the daemon is killed during the trial', async () => {
    await set('vmbr0.10', 'vlan', { cidr: '203.0.113.10/24', gateway: '203.0.113.1' });
    await expectRevertAfterOutage(() =>
      process.kill(readPidFile(`${machine.dataDir}/run/daemon.pid`)?.pid ?? 0, 'SIGKILL'),
    );
    admin.close();
    await start();
  });

  test('separates management and storage traffic by VLAN in the guided setup', async () => {
    const interfaces = await admin.get<Parameters<typeof settingsOf>[1]>(path);
    const layout: Layout = {
      pattern: 'vlans',
      port: 'bond0',
      cidr: `${node}/24`,
      gateway: '198.51.100.1',
      management: '10',
      storage: '20',
      storageCidr: '203.0.113.10/24',
    };
    for (const { iface, type, fields } of settingsOf(layout, interfaces)) {
      const known = interfaces.some((existing) => existing.iface === iface);
      await admin.call(known ? 'PUT' : 'POST', known ? `${path}/${iface}` : path, {
        type,
        ...(known ? {} : { iface }),
        ...Object.fromEntries(
          Object.entries(fields).map(([key, value]) => [
            key,
            typeof value === 'boolean' ? Number(value) : value,
          ]),
        ),
      });
    }
    await apply();
    await waitForPhase('waiting');
    await Promise.all([waitForPing(node), waitForPing('203.0.113.10'), waitForPing(guest)]);
    await confirmNetworkChange(admin);
    original = await readFile(machine.interfaces, 'utf8');
  });

  test('creates bonds of every mode with jumbo frames', async () => {
    const modes = [
      'balance-rr',
      'active-backup',
      'balance-xor',
      'broadcast',
      '802.3ad',
      'balance-tlb',
      'balance-alb',
    ];
    const bonds = modes.map((mode, at) => ({ mode, iface: `bond${at + 1}`, port: `port${at}` }));
    for (const { iface, mode, port } of bonds) {
      await machine.inside.run('ip', 'link', 'add', port, 'type', 'veth', 'peer', 'name', `far${port}`);
      await admin.call('POST', path, {
        iface,
        type: 'bond',
        slaves: port,
        bond_mode: mode,
        mtu: 9000,
        autostart: 1,
      });
    }
    await apply();
    await waitForPhase('waiting');
    for (const { iface, mode, port } of bonds) {
      const sys = `/sys/class/net/${iface}`;
      expect(await machine.inside.run('cat', `${sys}/bonding/mode`)).toContain(`${mode} `);
      expect(await machine.inside.run('cat', `${sys}/bonding/slaves`)).toBe(`${port}\n`);
      expect(await machine.inside.run('cat', `${sys}/mtu`)).toBe('9000\n');
    }
    await admin.call('DELETE', `${path}/pending-change`);
    await waitForPhase('reverted');
    expect(await machine.inside.run('ip', '-br', 'link')).not.toMatch(/^bond[1-7] /m);
    await Promise.all([waitForPing(node), waitForPing(guest)]);
  });

  test('creates an Open vSwitch bridge and keeps its guest connected across a revert', async () => {
    await machine.run(
      '/usr/share/openvswitch/scripts/ovs-ctl',
      'start',
      '--system-id=random',
      '--no-monitor',
    );
    await admin.call('POST', path, {
      iface: 'vmbr1',
      type: 'OVSBridge',
      ovs_ports: 'eno3',
      cidr: '192.0.2.10/24',
      autostart: 1,
    });
    await apply();
    await waitForPhase('waiting');
    await waitForPing('192.0.2.10');
    await confirmNetworkChange(admin);
    expect(await machine.run('ovs-vsctl', 'list-ports', 'vmbr1')).toBe('eno3\n');
    original = await readFile(machine.interfaces, 'utf8');
    // Connect the guest both with and without a VLAN tag.
    const connect = (settings: object) =>
      machine.run(process.execPath, guestPortProgram, 'veth900i0', JSON.stringify(settings));
    const [plain, tagged] = ['192.0.2.20', '198.18.20.20'];
    for (const address of [plain, tagged])
      await machine.guest.run('ip', 'address', 'add', `${address}/24`, 'dev', 'eth0');
    for (const line of [
      'link add link out2 name out2.20 type vlan id 20',
      'address add 198.18.20.1/24 dev out2.20',
      'link set out2.20 up',
    ])
      await machine.outside.run('ip', ...line.split(' '));
    await connect({ bridge: 'vmbr1', tag: 20 });
    await waitForPing(tagged);
    expect(await pings(plain)).toBeUndefined();
    await connect({ bridge: 'vmbr1' });
    await waitForPing(plain);
    expect(await machine.run('ovs-vsctl', 'list-ports', 'vmbr1')).toBe('eno3\ntapv0vmbr1\n');

    // Set a wrong address. After the revert, the bridge must be restored with the guest still attached.
    await set('vmbr1', 'OVSBridge', { cidr: '192.0.2.99/24' });
    await apply(5);
    await waitForPhase('reverted');
    await Promise.all([waitForPing('192.0.2.10'), waitForPing(plain)]);
    // The list omits the helper bridge that connects the guest to vmbr1.
    const rows = await admin.get<{ iface: string; guests?: number[] }[]>(path);
    expect(
      rows.filter(({ iface }) => iface.startsWith('vmbr1')).map(({ iface, guests }) => [iface, guests]),
    ).toEqual([['vmbr1', [900]]]);
    await connect({ bridge: 'vmbr0', tag: 20 });
    expect(await machine.run('ovs-vsctl', 'list-ports', 'vmbr1')).toBe('eno3\n');
    await Promise.all([waitForPing(node), waitForPing(guest)]);
  });
});

describe('names:', () => {
  test('pins the names of physical interfaces', async () => {
    expect(await pinNames()).toContain('lan0');
    expect(await pinNames()).toEqual([]);
  });
});

const folderFile = '/root/network-lab-folder';

describe('before the reset:', () => {
  test('leaves a change waiting for confirmation', async () => {
    machine = await NetworkMachine.create(plan);
    await start();
    writeFileSync(folderFile, machine.folder);
    await run('sync', []);
    await set('vmbr0.10', 'vlan', { cidr: '203.0.113.10/24', gateway: '203.0.113.1' });
    await apply();
    await waitForPhase('waiting');
  });
});

describe('after the reset:', () => {
  afterAll(end);
  test('boots with the original network config and reports the reverted change', async () => {
    machine = await NetworkMachine.boot(readFileSync(folderFile, 'utf8'), plan);
    await Promise.all([waitForPing(node), waitForPing(guest)]);
    await start();
    expect(original).toBe(plan.interfaces);
    await waitForPhase('reverted');
    const { diff } = await admin.get<{ diff: string[] }>(`${path}/pending-change`);
    expect(diff).toContain('+\taddress 203.0.113.10/24');
  });
});
