/** Tests software-defined networks with packets on three nodes. The tests build on each other. */
import { appendFile, copyFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildTinyGuest } from '../support/images/tiny-guest.ts';
import { type Endpoint, SdnLab } from '../support/network/sdn-lab.ts';
import { inGuest } from '../support/vm/serial-shell.ts';

const nodes = ['pve1', 'pve2', 'pve3'];
const outside = '10.99.0.200';
const patiently = { timeout: 150_000, interval: 1000 };
const slow = { timeout: 600_000 };
let lab: SdnLab;
let first: Endpoint;

const put = (path: string, params: Record<string, string | number>) =>
  lab.admin.call('PUT', `/cluster/${path}`, params);
const subnet = (vnet: string, cidr: string, gateway: string, snat = 0) =>
  lab.create(`vnets/${vnet}/subnets`, { type: 'subnet', subnet: cidr, gateway, snat });
const hasLink = (node: string, name: string) => lab.host(node).succeeds(`ip link show ${name}`);

async function apply(status = /^OK$/): Promise<string> {
  const { exitstatus, log } = await lab.apply();
  expect(exitstatus, log.join('\n')).toMatch(status);
  return log.join('\n');
}

beforeAll(async () => {
  lab = await SdnLab.start(3);
  await lab.create('zones', { zone: 'overlay', type: 'vxlan', peers: lab.peers });
  await lab.create('vnets', { vnet: 'blue', zone: 'overlay', tag: 100 });
  await lab.create('vnets', { vnet: 'red', zone: 'overlay', tag: 200 });
  await lab.create('zones', { zone: 'routed', type: 'simple', ipam: 'pve', dhcp: 'dnsmasq' });
  await lab.create('private-network', { vnet: 'private', subnet: '10.4.0.0/24', snat: 1 });
  await lab.create('vnets', { vnet: 'nat', zone: 'routed' });
  await lab.create('vnets', { vnet: 'plain', zone: 'routed' });
  await subnet('nat', '10.1.0.0/24', '10.1.0.1', 1);
  await subnet('nat', 'fd00:1::/64', 'fd00:1::1');
  expect(await apply()).toContain('full-size frames pass');
  first = await lab.plug('pve1', 'blue', '10.0.0.1/24');
  await lab.plug('pve3', 'blue', '10.0.0.3/24');
  await lab.host('switch').shell(`ip address add ${outside}/24 dev switch`);
}, slow.timeout);

afterAll(() => lab?.remove(), slow.timeout);

describe('traffic', slow, () => {
  test('carries full-size packets between nodes, and separates the VNets', async () => {
    expect(await first.pings('10.0.0.3', 1450)).toBe(true);
    expect(await (await lab.plug('pve3', 'red', '10.0.0.4/24')).pings('10.0.0.1')).toBe(false);
    expect(await lab.admin.get('/nodes/pve3/sdn/zones/overlay/content')).toEqual(
      ['blue', 'red'].map((vnet) => ({ vnet, status: 'available' })),
    );
    expect(await lab.admin.get('/cluster/sdn/dry-run', { node: 'pve2' })).toEqual({
      'frr-diff': null,
      'interfaces-diff': null,
    });
  });

  test('loses no packet in one VNet while others are added and changed', async () => {
    await lab.create('zones', { zone: 'other', type: 'simple' });
    await lab.create('vnets', { vnet: 'green', zone: 'other' });
    await subnet('green', '10.2.0.0/24', '10.2.0.1');
    await put('sdn/vnets/red', { tag: 201, 'isolate-ports': 1 });
    const neighbor = await lab.plug('pve3', 'red', '10.0.0.5/24');
    expect(await neighbor.pings('10.0.0.4')).toBe(true);
    const pings = first.shell('echo $$ > /run/network/ping; exec busybox ping -i 0.02 10.0.0.3');
    await apply().finally(() => first.shell('kill -INT $(cat /run/network/ping)'));
    const replies = [...(await pings).matchAll(/seq=(\d+)/g)].map(([, number]) => Number(number));
    expect(replies.length).toBe(Math.max(...replies) + 1);
    expect(await lab.host('pve2').shell('ip -details link show vxlan_red')).toContain('id 201');
    expect(await neighbor.pings('10.0.0.4')).toBe(false);
  });

  test('lets guests reach the outside, but other zones and the nodes only with a firewall rule', async () => {
    const guest = await lab.plug('pve1', 'nat', '10.1.0.200/24', '10.1.0.1');
    await lab.plug('pve1', 'green', '10.2.0.200/24', '10.2.0.1');
    const reach = () =>
      Promise.all([
        guest.pings(outside),
        guest.pings('10.2.0.200'),
        guest.reachesApi('10.1.0.1'),
        guest.reachesApi('10.99.0.2'),
      ]);
    expect(await reach()).toEqual([true, false, false, false]);
    const rule = { action: 'ACCEPT', enable: 1, source: '10.1.0.200' };
    await lab.admin.call('POST', '/cluster/firewall/rules', { ...rule, type: 'in' });
    await lab.admin.call('POST', '/cluster/firewall/rules', { ...rule, type: 'forward', dest: '10.2.0.200' });
    await put('firewall/options', { enable: 1 });
    await expect.poll(reach, { ...patiently, timeout: 40_000 }).toEqual([true, true, true, false]);
    expect(await first.pings('10.0.0.3')).toBe(true);
  });

  test('names the nodes between which full-size frames are lost', async () => {
    // TCP between the nodes must keep working, so only the tunnel's large packets are dropped.
    await lab
      .host('pve3')
      .shell(`nft 'add table ip narrow; add chain ip narrow large { type filter hook input priority -5; };
      add rule ip narrow large ip saddr 10.99.0.2 udp dport 4789 udp length > 1400 drop'`);
    const log = await apply(/^WARNINGS: 2/).finally(() =>
      lab.host('pve3').shell('nft delete table ip narrow'),
    );
    expect(log).toContain(
      'between pve2 and pve3, but frames of 1450 bytes do not. Affected VNets: blue, red.',
    );
  });

  test('changes the MTU and alias of VNets that have guests', async () => {
    const settings = () => lab.host('pve2').shell('cd /sys/class/net; cat vxlan_red/mtu red/mtu red/ifalias');
    await put('sdn/vnets/red', { alias: '営業部 2F' });
    await put('sdn/zones/overlay', { mtu: 1400 });
    expect(await apply(/^WARNINGS/)).toMatch(/pve1: These guests keep their MTU, and VNet 'blue'/);
    expect(await settings()).toBe('1400\n1400\n2F\n');
    const late = await lab.plug('pve2', 'blue', '10.0.0.20/24');
    await put('sdn/vnets/red', { delete: 'alias' });
    await put('sdn/zones/overlay', { delete: 'mtu' });
    await apply();
    expect(await settings()).toBe('1450\n1450\n');
    await late.shell('ip link set eth0 mtu 1450');
    expect(await late.pings('10.0.0.1', 1450)).toBe(true);
    await late.shell('ip link delete eth0');
  });

  test('keeps an IPv6 gateway despite a small MTU of a guest, and refuses such an MTU for the zone', async () => {
    const output = await lab.host('pve2').shell(`ip link add small mtu 1200 master nat type veth
      ip -brief address show nat; ip link set small master plain; cat /sys/class/net/plain/mtu; ip link delete small`);
    expect(output).toMatch(/fd00:1::1\/64.*\n1500\n$/);
    await expect(put('sdn/zones/routed', { mtu: 1200 })).rejects.toThrow('an MTU of at least 1280');
  });

  test('restores a gateway address and an MTU that were changed by hand', async () => {
    const node = lab.host('pve2');
    await node.shell('ip address delete 10.1.0.1/24 dev nat; ip link set blue mtu 1300');
    await apply();
    expect(await node.shell('cat /sys/class/net/blue/mtu; ip -brief address show nat')).toMatch(
      /^1450\n.* 10\.1\.0\.1\/24/,
    );
  });

  test("keeps the VNets through a change of the node's own network", async () => {
    await lab.admin.call('POST', '/nodes/pve1/network', { iface: 'vmbr5', type: 'bridge', autostart: 1 });
    expect(await lab.admin.get('/nodes/pve1/network/pending-change')).toMatchObject({ problems: [] });
    await lab.admin.run('PUT', '/nodes/pve1/network', {}, 120);
    expect(await first.pings('10.0.0.3')).toBe(true);
  });

  test("does not load a manual edit of the node's interfaces", async () => {
    const file = join(lab.cluster.folder, 'pve1.etc/network/interfaces');
    const text = await readFile(file, 'utf8');
    await writeFile(
      file,
      text.replace(
        'bridge-ports eth0',
        'bridge-ports eth0\n\tmtu 1300\n\tpost-up ip link add edited type bridge',
      ),
    );
    // An SDN file that differs from the applied plan is what Proxmox VE leaves behind.
    await appendFile(join(lab.cluster.folder, 'pve1.etc/network/interfaces.d/sdn'), '\tmtu 1400\n');
    await put('sdn/vnets/red', { alias: 'changed' });
    await apply().finally(() => writeFile(file, text));
    expect(await hasLink('pve1', 'edited')).toBe(false);
    expect(await first.pings('10.0.0.3', 1450)).toBe(true);
  });

  test('tunnels over IPv6, and follows a change of the peers', async () => {
    const peers = nodes.map((_node, index) => `fd99::${index + 1}`);
    for (const [index, node] of nodes.entries())
      await lab.host(node).shell(`ip address add ${peers[index]}/64 dev vmbr0 nodad`);
    await lab.create('zones', { zone: 'six', type: 'vxlan', peers: [...peers, 'fd99::9'].join(',') });
    await lab.create('vnets', { vnet: 'six', zone: 'six', tag: 600 });
    await apply();
    const guest = await lab.plug('pve1', 'six', '10.6.0.1/24');
    await lab.plug('pve3', 'six', '10.6.0.3/24');
    await put('sdn/zones/six', { peers: peers.join(',') });
    await apply();
    await lab.node('pve1').ownNetwork.run('ifup', ['--with-depends', 'six'], 60_000);
    expect(await guest.pings('10.6.0.3', 1430)).toBe(true);
    expect(await lab.host('pve1').shell('bridge fdb show dev vxlan_six')).not.toContain('fd99::9');
    // The nodes would lose these addresses when they restart.
    await put('sdn/zones/six', { peers: lab.peers });
    await apply();
    expect(await guest.pings('10.6.0.3', 1430)).toBe(true);
  });

  test('refuses a name that another node uses, before anything changes', async () => {
    await lab.host('pve2').shell('ip link add taken type bridge');
    await lab.create('vnets', { vnet: 'taken', zone: 'overlay', tag: 300 });
    await apply(/pve2.*already has an interface/).finally(() => lab.create('rollback', {}));
    expect(await hasLink('pve1', 'taken')).toBe(false);
  });

  test('refuses a subnet that would cut another node off from its DNS server', async () => {
    const resolver = join(lab.cluster.folder, 'pve3.etc/resolv.conf');
    await rm(resolver, { force: true });
    await writeFile(resolver, `nameserver ${outside}\n`);
    await subnet('green', `${outside}/32`, '10.3.0.1');
    await apply(/pve3.*would cut the node off/).finally(() => lab.create('rollback', {}));
  });
});

describe('faults', slow, () => {
  test('reverts on all nodes if one loses contact', async () => {
    await lab.create('vnets', { vnet: 'extra', zone: 'overlay', tag: 400 });
    await lab.create('zones', { zone: 'harmful', type: 'simple', nodes: 'pve3' });
    await lab.create('vnets', { vnet: 'hole', zone: 'harmful' });
    await lab
      .withUpHook('pve3', 'hole', 'ip route replace 10.99.0.2 dev hole', () =>
        apply(/reverted and are still pending.*no longer respond/),
      )
      .finally(() => lab.create('rollback', {}));
    for (const node of nodes) expect(await hasLink(node, 'extra')).toBe(false);
    expect(await lab.host('pve3').reachesApi('10.99.0.2')).toBe(true);
    expect(await first.pings('10.0.0.3')).toBe(true);
  });

  test('boots with the applied networks without a quorum, and then catches up', async () => {
    await lab.power('kill', 'pve2');
    await expect
      .poll(() => lab.create('vnets', { vnet: 'late', zone: 'overlay', tag: 500 }), patiently)
      .toBeNull();
    expect(await apply(/^WARNINGS/)).toContain("Node 'pve2' does not have the new configuration yet");
    await lab
      .host('switch')
      .shell(`nft 'add table bridge cut; add chain bridge cut peers { type filter hook prerouting priority 0; };
      add rule bridge cut peers iifname pve2 ip protocol tcp drop'`);
    try {
      await lab.power('start', 'pve2');
      expect(await (await lab.plug('pve2', 'blue', '10.0.0.2/24')).pings('10.0.0.1')).toBe(true);
      expect(await (await lab.plug('pve2', 'nat', '10.1.0.201/24', '10.1.0.1')).pings(outside)).toBe(true);
      expect(await hasLink('pve2', 'late')).toBe(false);
    } finally {
      await lab.host('switch').shell('nft delete table bridge cut');
    }
    await expect
      .poll(() => lab.admin.get('/nodes/pve2/sdn/zones/overlay/content'), patiently)
      .toContainEqual({ vnet: 'late', status: 'available' });
  });
});

describe('a VM', slow, () => {
  const serial = (node: string) => join(lab.node(node).data, 'run/qemu/100.serial0');
  const waitForLease = async (node: string) => {
    const addresses = () => inGuest(serial(node), 'ip address show eth1', 5);
    await expect.poll(addresses, { ...patiently, timeout: 300_000 }).toContain('inet 10.1.0.2/24');
    await inGuest(serial(node), 'ip address add 10.0.0.100/24 dev eth0');
  };
  const reachesOutside = (node: string) => {
    const command = `ip route replace ${outside} via 10.4.0.1; ping -c 1 -W 2 ${outside}`;
    return expect.poll(() => inGuest(serial(node), command), patiently).toContain('1 packets received');
  };
  const owner = async () =>
    (await lab.admin.get<{ node: string }[]>('/cluster/resources', { type: 'vm' }))[0]?.node;

  test('gets its reserved address, its name and the MTU', async () => {
    const folder = join(lab.cluster.folder, 'lab-shared/template/iso');
    await mkdir(folder, { recursive: true });
    await copyFile((await buildTinyGuest(testCacheDir())).iso, join(folder, 'tiny.iso'));
    const devices = {
      net0: 'virtio,bridge=blue',
      net1: 'virtio,bridge=nat',
      net2: 'virtio,bridge=private',
      ide2: 'lab-shared:iso/tiny.iso,media=cdrom',
    };
    await lab.admin.run('POST', '/nodes/pve3/qemu', {
      vmid: 100,
      name: 'web',
      memory: 128,
      serial0: 'socket',
      ...devices,
    });
    await lab.admin.run('POST', '/nodes/pve3/qemu/100/status/start');
    await waitForLease('pve3');
    await reachesOutside('pve3');
    expect(await inGuest(serial('pve3'), 'cat /sys/class/net/eth0/mtu; nslookup web 10.1.0.1')).toMatch(
      /1450.*10\.1\.0\.2/s,
    );
  });

  test('keeps a TCP connection across a live migration', async () => {
    await inGuest(serial('pve3'), '(nc -l -p 7000 -e cat &); sleep 1');
    const echoed = first.shell(`cd /run/network
      (echo before; until [ -e moved ]; do sleep 0.2; done; echo after) | timeout 300 busybox nc 10.0.0.100 7000 | tee echoed`);
    await expect.poll(() => first.succeeds('grep before /run/network/echoed'), patiently).toBe(true);
    await lab.admin
      .run('POST', '/nodes/pve3/qemu/100/migrate', { target: 'pve2', online: 1 }, 200)
      .finally(() => first.shell('touch /run/network/moved'));
    expect(await echoed).toBe('before\nafter\n');
    await reachesOutside('pve2');
  });

  test('keeps running under HA during an apply, and has its networks after a failover', async () => {
    const status = () => lab.admin.get<{ pid: number }>('/nodes/pve2/qemu/100/status/current');
    const { pid } = await status();
    await lab.admin.call('POST', '/cluster/ha/resources', { sid: 'vm:100' });
    const haStatus = async () => JSON.stringify(await lab.admin.get('/cluster/ha/status/current'));
    await expect.poll(haStatus, patiently).toContain('"protected":1');
    await put('sdn/vnets/red', { tag: 202 });
    await apply();
    expect(await status()).toMatchObject({ pid });
    // The agent is active a moment before its guard covers the VM again.
    await expect.poll(haStatus, patiently).toContain('"protected":1');
    await lab.power('kill', 'pve2');
    await expect.poll(owner, patiently).not.toBe('pve2');
    await waitForLease((await owner()) ?? '');
    await reachesOutside((await owner()) ?? '');
    expect(await first.pings('10.0.0.100')).toBe(true);
    await lab.power('start', 'pve2');
    await expect.poll(() => lab.admin.get('/nodes/pve2/sdn/zones'), patiently).not.toEqual([]);
    await lab.admin.call('DELETE', '/cluster/ha/resources/vm:100');
    await lab.admin.run('POST', `/nodes/${await owner()}/qemu/100/status/stop`);
    await lab.admin.run('DELETE', `/nodes/${await owner()}/qemu/100`);
  });
});

test('removes everything once no guest is connected', slow, async () => {
  const remove = (path: string) => lab.admin.call('DELETE', `/cluster/sdn/${path}`);
  const list = (path: string) => lab.admin.get<Record<string, string>[]>(`/cluster/sdn/${path}`);
  for (const { vnet } of await list('vnets')) {
    for (const row of await list(`vnets/${vnet}/subnets`))
      await remove(`vnets/${vnet}/subnets/${row.subnet}`);
    await remove(`vnets/${vnet}`);
  }
  for (const { zone } of await list('zones')) await remove(`zones/${zone}`);
  await apply(/guests are connected/);
  for (const node of nodes)
    await lab
      .host(node)
      .shell('for port in $(ls /sys/class/net | grep "^veth9"); do ip link delete $port; done');
  await apply();
  for (const node of nodes) {
    const state = `ls /sys/class/net ${lab.node(node).data}/run; nft list tables; ss -lunp; cat /etc/network/interfaces.d/sdn`;
    expect(await lab.host(node).shell(state)).not.toMatch(/vxlan|blue|\bnat\b|ryokan_sdn|dnsmasq|:4789/);
  }
});
