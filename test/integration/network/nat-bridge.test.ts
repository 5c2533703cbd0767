/**
 * Tests the NAT bridge in a network of namespaces:
 *
 * guest --veth--> node (vmbr0, NAT) --uplink--> outside
 *
 * `other` is a second network that the node can reach.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NatBridge, NatBridgeResult } from '@ryokan/server/network/nat-bridge.ts';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Lab, openLab } from '../../support/network/network-lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await openLab();
  for (const name of ['node', 'outside', 'other', 'guest']) await lab.addNamespace(name);
  await lab.connect('node', 'uplink', 'outside', 'eth0');
  await lab.inside('node', 'ip', 'address', 'add', '198.51.100.2/24', 'dev', 'uplink');
  await lab.inside('node', 'ip', 'route', 'add', 'default', 'via', '198.51.100.1');
  await lab.inside('outside', 'ip', 'address', 'add', '198.51.100.1/24', 'dev', 'eth0');
  await lab.connect('node', 'side', 'other', 'eth0');
  await lab.inside('node', 'ip', 'address', 'add', '203.0.113.1/24', 'dev', 'side');
  await lab.inside('other', 'ip', 'address', 'add', '203.0.113.2/24', 'dev', 'eth0');
  await lab.inside('other', 'ip', 'route', 'add', 'default', 'via', '203.0.113.1');
  // Enable forwarding for replies from `other`, so that only the firewall rules separate `other` from the
  // outside.
  await lab.inside('node', 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/conf/side/forwarding');
  await lab.connect('node', 'guestport', 'guest', 'eth0');
});

afterAll(async () => {
  await lab.call('node', 'removeNatBridge').catch(() => {});
  await lab.close();
});

/**
 * Returns all node state that the bridge could change: addresses, routes, rules and forwarding. Omits IPv6,
 * whose state changes on its own.
 */
async function hostState(): Promise<string> {
  const links = await lab.inside('node', 'ip', '-4', '-o', 'address');
  const routes = await lab.inside('node', 'ip', '-4', 'route', 'show', 'table', 'all');
  const rules = await lab.inside('node', 'nft', 'list', 'ruleset');
  const forwarding = await lab.inside('node', 'sh', '-c', 'grep . /proc/sys/net/ipv4/conf/*/forwarding');
  // Strip address lifetimes and states, which change on their own.
  return [links.replace(/ (tentative|valid_lft.*)/g, ''), routes, rules, forwarding].join('\n---\n');
}

/** Returns the PIDs of processes whose arguments contain the data directory. */
function dnsmasqProcesses(): number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0)
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(lab.dataDir);
      } catch {
        return false;
      }
    });
}

const ping = (from: string, to: string) => lab.exitCode(from, 'busybox', 'ping', '-c', '1', '-W', '1', to);

describe('NAT bridge', () => {
  let before = '';
  let bridge: NatBridge;

  test('is created on a subnet that the host does not use', async () => {
    await lab.inside('node', 'ip', 'route', 'add', '10.77.0.0/23', 'via', '198.51.100.1');
    before = await hostState();
    const result = await lab.call<NatBridgeResult>('node', 'createNatBridge', {});
    bridge = result.bridge;
    expect(result.created).toBe(true);
    expect(result.warnings).toEqual([]);
    expect(bridge).toMatchObject({
      name: 'vmbr0',
      address: '10.77.2.1',
      prefix: 24,
      dhcpStart: '10.77.2.50',
    });
    // The bridge has no IPv6 address, because router advertisements from a guest must not reach the node.
    const addresses = await lab.inside('node', 'ip', '-br', 'address', 'show', 'vmbr0');
    expect(addresses.trim().split(/\s+/).slice(2)).toEqual(['10.77.2.1/24']);
  });

  test('is unchanged by a second create call', async () => {
    const state = await hostState();
    const pids = dnsmasqProcesses();
    expect(pids).toHaveLength(1);
    const result = await lab.call<NatBridgeResult>('node', 'createNatBridge', {});
    expect(result).toMatchObject({ created: false, bridge });
    expect(await hostState()).toBe(state);
    expect(dnsmasqProcesses()).toEqual(pids);
  });

  test('runs dnsmasq unprivileged and listening only on the bridge', async () => {
    const [pid] = dnsmasqProcesses();
    const uid = /^Uid:\t(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
    expect(Number(uid)).toBeGreaterThan(0);
    const sockets = await lab.inside('node', 'ss', '-Hlnptu');
    const addresses = sockets
      .trim()
      .split('\n')
      .map((line) => line.trim().split(/\s+/)[4]);
    expect([...new Set(addresses)].sort()).toEqual(['0.0.0.0%vmbr0:67', '10.77.2.1:53']);
  });

  test('gives a guest an address, router and DNS server by DHCP and lists the lease', async () => {
    await lab.inside('node', 'ip', 'link', 'set', 'guestport', 'master', 'vmbr0');
    const script = join(lab.dataDir, '..', 'udhcpc.sh');
    const lines = [
      '#!/bin/sh',
      '[ "$1" = bound ] || exit 0',
      'ip address add "$ip/$mask" dev "$interface"',
      'ip route add default via "$router"',
      'echo "dns $dns domain $domain hostname [$hostname]"',
    ];
    await lab.inside(
      'guest',
      'sh',
      '-c',
      `printf '%s\\n' "$@" > ${script}; chmod +x ${script}`,
      'sh',
      ...lines,
    );
    const begin = performance.now();
    const out = await lab.inside(
      'guest',
      'busybox',
      'udhcpc',
      '-i',
      'eth0',
      '-n',
      '-q',
      '-s',
      script,
      '-x',
      'hostname:tester',
    );
    expect(out).toContain('dns 10.77.2.1 domain vmbr0.internal hostname []');
    // Probing for an address conflict alone would take 3 s. This time limit therefore verifies that probing
    // is disabled.
    expect(performance.now() - begin).toBeLessThan(2500);
    const leases = await lab.call<Array<{ mac: string; address: string; hostname?: string }>>(
      'node',
      'natLeases',
    );
    const mac = (await lab.inside('guest', 'cat', '/sys/class/net/eth0/address')).trim().toUpperCase();
    expect(leases).toHaveLength(1);
    expect(leases[0]).toMatchObject({ mac, hostname: 'tester' });
    expect(leases[0]?.address).toMatch(/^10\.77\.2\./);
    expect(await lab.inside('guest', 'ip', '-br', 'address')).toContain(leases[0]?.address);
    expect(
      await lab.inside('guest', 'busybox', 'nslookup', '-type=a', 'tester.vmbr0.internal', '10.77.2.1'),
    ).toContain(leases[0]?.address);
  });

  test('keeps its MTU when a guest lowers its own', async () => {
    await lab.inside('node', 'ip', 'link', 'set', 'guestport', 'mtu', '576');
    expect(await lab.inside('node', 'ip', 'link', 'show', 'vmbr0')).toContain('mtu 1500');
    await lab.inside('node', 'ip', 'link', 'set', 'guestport', 'mtu', '1500');
  });

  test('lets the guest reach the node and, through NAT, the outside', async () => {
    expect(await ping('guest', '10.77.2.1')).toBe(0);
    // The outside has no route to the guest's subnet, so a reply proves that NAT works.
    expect(await lab.inside('outside', 'ip', 'route')).not.toContain('10.77.2');
    expect(await ping('guest', '198.51.100.1')).toBe(0);
  });

  test('blocks connections from outside to the guest and does not route other traffic', async () => {
    const [lease] = await lab.call<Array<{ address: string }>>('node', 'natLeases');
    const guest = lease?.address ?? '';
    expect(await ping('node', guest)).toBe(0);
    await lab.inside('outside', 'ip', 'route', 'add', '10.77.2.0/24', 'via', '198.51.100.2');
    await lab.inside('outside', 'ip', 'route', 'add', '203.0.113.0/24', 'via', '198.51.100.2');
    expect(await ping('outside', '198.51.100.2')).toBe(0);
    expect(await ping('outside', guest)).not.toBe(0);
    expect(await ping('outside', '203.0.113.2')).not.toBe(0);
  });

  test('is restored with the same addresses after a reboot', async () => {
    const state = await hostState();
    const [pid = 0] = dnsmasqProcesses();
    process.kill(pid, 'SIGKILL');
    await lab.inside('node', 'ip', 'link', 'set', 'guestport', 'nomaster');
    await lab.inside('node', 'ip', 'link', 'delete', 'vmbr0');
    await lab.inside('node', 'nft', 'flush', 'ruleset');
    await lab.inside('node', 'sh', '-c', 'echo 0 > /proc/sys/net/ipv4/conf/uplink/forwarding');
    const result = await lab.call<NatBridgeResult>('node', 'restoreNatBridge');
    expect(result).toMatchObject({ created: true, bridge });
    await lab.inside('node', 'ip', 'link', 'set', 'guestport', 'master', 'vmbr0');
    const unnumbered = (text: string) =>
      text
        .replace(/^\d+: /gm, '')
        .split('\n')
        .sort()
        .join('\n');
    expect(unnumbered(await hostState())).toBe(unnumbered(state));
    expect(await ping('guest', '198.51.100.1')).toBe(0);
    const leases = await lab.call<unknown[]>('node', 'natLeases');
    expect(leases).toHaveLength(1);
  });

  test('restarts dnsmasq when only dnsmasq is missing', async () => {
    const [pid = 0] = dnsmasqProcesses();
    process.kill(pid, 'SIGKILL');
    expect(await lab.call<NatBridgeResult>('node', 'restoreNatBridge')).toMatchObject({ created: false });
    const [started] = dnsmasqProcesses();
    expect(started).toBeGreaterThan(0);
    expect(started).not.toBe(pid);
  });

  test('gives clones with one client ID different addresses, and keeps the leases of an older server', async () => {
    const [pid = 0] = dnsmasqProcesses();
    const [program = '', ...args] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0').filter(Boolean);
    process.kill(pid, 'SIGKILL');
    await expect.poll(dnsmasqProcesses).toEqual([]);
    await lab.inside('node', 'rm', `${lab.dataDir}/run/dnsmasq-vmbr0.conf`);
    await lab.inside(
      'node',
      program,
      ...args.filter((word) => !word.startsWith('--conf-file=')),
      '--conf-file=/dev/null',
      '--interface=vmbr0',
      '--bind-interfaces',
      '--dhcp-range=10.77.2.50,10.77.2.254,255.255.255.0,12h',
      `--dhcp-leasefile=${lab.dataDir}/run/dnsmasq-vmbr0.leases`,
    );
    const lease = async (number: number, clientId: string) => {
      const mac = `BC:24:11:00:00:0${number}`;
      await lab.inside(
        'guest',
        'ip',
        'link',
        'add',
        'clone',
        'link',
        'eth0',
        'address',
        mac,
        'up',
        'type',
        'macvlan',
      );
      const options = `-i clone -f -q -n -t 10 -T 1 -C -x 0x3d:${clientId} -s /bin/true`;
      const output = await lab.inside('guest', 'sh', '-c', `busybox udhcpc ${options} 2>&1`);
      await lab.inside('guest', 'ip', 'link', 'delete', 'clone');
      return /lease of ([\d.]+)/.exec(output)?.[1];
    };
    const [firmwareId, machineId] = ['ff0001', 'ff0002'];
    const ofFirmware = await lease(1, firmwareId);
    // Leases are recorded to the second.
    await sleep(1100);
    const shared = await lease(1, machineId);
    expect(shared).not.toBe(ofFirmware);
    const other = await lease(3, 'ff0003');

    expect(await lab.call('node', 'natBridgeNeedsRepair')).toBe(true);
    await lab.call('node', 'restoreNatBridge');
    expect(await lease(2, machineId)).not.toBe(shared);
    expect([await lease(1, machineId), await lease(3, 'ff0003')]).toEqual([shared, other]);
  }, 60_000);

  test.each([
    ['flushed rules', 'nft flush ruleset'],
    ['a flushed chain', 'nft flush chain ip ryokan_nat_vmbr0 forward'],
    ['disabled forwarding', 'echo 0 > /proc/sys/net/ipv4/conf/uplink/forwarding'],
  ])('detects and repairs %s', async (_what, damage) => {
    expect(await lab.call('node', 'natBridgeNeedsRepair')).toBe(false);
    await lab.inside('node', 'sh', '-c', damage);
    expect(await lab.call('node', 'natBridgeNeedsRepair')).toBe(true);
    await lab.call('node', 'restoreNatBridge');
    expect(await ping('guest', '198.51.100.1')).toBe(0);
  });

  test('enables forwarding on an uplink whose default route appears late', async () => {
    // This is the state after a boot on which DHCP has not answered yet.
    await lab.inside('node', 'ip', 'route', 'delete', 'default');
    await lab.inside('node', 'sh', '-c', 'echo 0 > /proc/sys/net/ipv4/conf/uplink/forwarding');
    await lab.inside('node', 'nft', 'flush', 'ruleset');
    await lab.call('node', 'restoreNatBridge');
    expect(await lab.call('node', 'natBridgeNeedsRepair')).toBe(false);
    await lab.inside('node', 'ip', 'route', 'add', 'default', 'via', '198.51.100.1');
    expect(await lab.call('node', 'natBridgeNeedsRepair')).toBe(true);
    await lab.call('node', 'restoreNatBridge');
    expect(await lab.call('node', 'natBridgeNeedsRepair')).toBe(false);
    expect(await ping('guest', '198.51.100.1')).toBe(0);
  });

  test.each(['iptables-nft', 'iptables-legacy'])(
    "works beside Docker's policy in %s, and names any other rule",
    async (iptables) => {
      const shell = (script: string) =>
        lab.inside('node', 'sh', '-ec', script.replaceAll('iptables', iptables));
      const warnings = async () =>
        JSON.stringify((await lab.call<NatBridgeResult>('node', 'createNatBridge', {})).warnings);
      await shell('iptables -P FORWARD DROP');
      expect(await warnings()).toContain('FORWARD');
      expect(await ping('guest', '198.51.100.1')).not.toBe(0);

      await shell('iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER');
      expect(await warnings()).toBe('[]');
      expect(await ping('guest', '198.51.100.1')).toBe(0);

      await shell('iptables -A DOCKER-USER -i vmbr0 -p tcp -j DROP');
      expect(await warnings()).toContain('FORWARD');
      await shell('iptables -P FORWARD ACCEPT; iptables -F; iptables -X; nft delete table ip filter || true');
    },
    60_000,
  );

  test.each(['iptables-nft', 'iptables-legacy'])(
    "keeps the bridges of the host and of boot tests working beside Docker's policy in %s",
    async (iptables) => {
      const shell = (script: string) =>
        lab.inside('node', 'sh', '-ec', script.replaceAll('iptables', iptables));
      const [first, second] = [`${iptables}1`, `${iptables}2`];
      for (const [index, name] of [first, second].entries()) {
        await lab.addNamespace(name);
        await lab.connect('node', `veth${index}`, name, 'eth0');
        await lab.inside(name, 'ip', 'address', 'add', `192.0.2.${index + 1}/24`, 'dev', 'eth0');
      }
      const reachesOver = async (name: string) => {
        await shell(`ip link set veth0 master ${name}; ip link set veth1 master ${name}`);
        return (await ping(first, '192.0.2.2')) === 0;
      };
      const addBridge = (name: string) => shell(`ip link add ${name} up type bridge`);
      await addBridge('lan');
      await addBridge('containers');
      await shell('ip link add eno9 master lan type veth peer name eno9peer');
      expect(await reachesOver('containers')).toBe(true);
      await lab.inside('node', 'sh', '-c', 'echo 1 > /proc/sys/net/bridge/bridge-nf-call-iptables');
      await shell('iptables -P FORWARD DROP; iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER');
      await lab.call('node', 'syncFilters');
      const rules = await shell('iptables -S');
      await lab.call('node', 'syncFilters');
      expect(await shell('iptables -S')).toBe(rules);

      const later = ['lanv20', 'rytest0123abcd'];
      for (const name of later) await addBridge(name);
      for (const name of ['lan', ...later]) expect(await reachesOver(name), name).toBe(true);
      expect(await reachesOver('containers')).toBe(false);

      await shell('iptables -P FORWARD ACCEPT');
      await lab.call('node', 'syncFilters');
      expect(await shell('iptables -S')).not.toContain('-j ACCEPT');
      await shell('iptables -F; iptables -X; nft delete table ip filter || true');
      for (const name of ['lan', 'containers', ...later, 'eno9', 'veth0', 'veth1'])
        await shell(`ip link delete ${name}`);
    },
    60_000,
  );

  test('leaves nothing behind when it is removed', async () => {
    await lab.inside('node', 'ip', 'link', 'set', 'guestport', 'nomaster');
    await lab.call('node', 'removeNatBridge', 'vmbr0');
    const unnumbered = (text: string) => text.replace(/^\d+: /gm, '');
    expect(unnumbered(await hostState())).toBe(unnumbered(before));
    expect(dnsmasqProcesses()).toEqual([]);
    expect(readdirSync(lab.dataDir, { recursive: true }).sort()).toEqual(['log', 'run']);
    await lab.call('node', 'removeNatBridge');
    await expect(lab.call('node', 'removeNatBridge', 'vmbr0')).rejects.toMatchObject({ code: 'not-found' });
  });
});

describe('NAT bridge with invalid input and failures', () => {
  test('leaves an existing interface of the same name unchanged', async () => {
    await lab.inside('node', 'ip', 'link', 'add', 'vmbr0', 'type', 'bridge');
    const state = await hostState();
    await expect(lab.call('node', 'createNatBridge', {})).rejects.toMatchObject({ code: 'exists' });
    await lab.call('node', 'removeNatBridge');
    expect(await hostState()).toBe(state);
    await lab.inside('node', 'ip', 'link', 'delete', 'vmbr0');
  });

  test.each([
    ['198.51.100.9/24', 'overlaps with 198.51.100.0/24'],
    ['10.200.0.1/30', 'is not a valid subnet'],
    ['10.200.0.0/24', 'is the network or broadcast address'],
    ['10.200.0.255/24', 'is the network or broadcast address'],
    ['fd00::1/64', 'is not a valid subnet'],
    ['10.200.0.1', 'is not a valid subnet'],
  ])('rejects the subnet %s', async (cidr, text) => {
    const state = await hostState();
    const call = lab.call('node', 'createNatBridge', { cidr });
    await expect(call).rejects.toMatchObject({ code: 'parameter', message: expect.stringContaining(text) });
    expect(await hostState()).toBe(state);
  });

  test.each(['a b', 'x"; drop', '../x', '', 'name-of-17-chars-x'])('rejects the name %j', async (name) => {
    await expect(lab.call('node', 'createNatBridge', { name })).rejects.toMatchObject({ code: 'parameter' });
  });

  test('rolls back all changes when dnsmasq cannot start', async () => {
    // Simulate an unrelated DNS server that listens on all addresses.
    const blocker = lab.inside(
      'node',
      'timeout',
      '20',
      'dnsmasq',
      '--no-daemon',
      '--conf-file=/dev/null',
      '--pid-file=',
    );
    await expect.poll(() => lab.inside('node', 'ss', '-Hlnu'), { timeout: 5000 }).toContain(':53');
    const state = await hostState();
    const call = lab.call('node', 'createNatBridge', { cidr: '10.200.0.1/24' });
    await expect(call).rejects.toMatchObject({ code: 'failed', message: expect.stringContaining('in use') });
    expect(await hostState()).toBe(state);
    expect(existsSync(join(lab.dataDir, 'nat-bridge.json'))).toBe(false);
    const pid = /pid=(\d+)/.exec(await lab.inside('node', 'ss', '-Hlnup'))?.[1];
    process.kill(Number(pid), 'SIGTERM');
    await blocker.catch(() => {});
  });

  test('warns when another firewall drops forwarded traffic', async () => {
    const rules =
      'table inet strict { chain forward { type filter hook forward priority 0; policy drop; }; }';
    await lab.inside('node', 'nft', rules);
    const { warnings } = await lab.call<NatBridgeResult>('node', 'createNatBridge', { name: 'guests' });
    expect(warnings).toHaveLength(1);
    expect(warnings[0]).toMatchObject({ text: expect.stringContaining("'inet strict forward'") });
    await lab.call('node', 'removeNatBridge');
    await lab.inside('node', 'nft', 'delete', 'table', 'inet', 'strict');
  });
});
