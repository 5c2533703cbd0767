import { expect, test } from 'vitest';
import { natNetwork } from '../../nat-state.ts';
import { emptySdnConfig, type Subnet, type Zone } from '../model.ts';
import { compileNode, hostConflicts } from './compile.ts';
import { compileDnsmasq } from './dnsmasq.ts';
import type { HostLink, NodePlan } from './plan.ts';
import { compileRuleset } from './ruleset.ts';
import { formatStanzas, portsOf } from './stanzas.ts';

const vmbr0: HostLink = {
  name: 'vmbr0',
  kind: 'bridge',
  mtu: 1500,
  addresses: ['192.0.2.1/24'],
  uplinks: ['eno1'],
};
const aware: HostLink = { ...vmbr0, kind: 'vlan-aware-bridge' };
const vxlan: Zone = { id: 'zone', type: 'vxlan', peers: '192.0.2.1,192.0.2.2' };
const vlan: Zone = { id: 'zone', type: 'vlan', bridge: 'vmbr0' };
const qinq: Zone = { ...vlan, type: 'qinq', tag: 5 };

function compile(zone: Zone, links = [vmbr0], subnets: Subnet[] = []) {
  const facts = { node: 'pve1', links, routes: { '192.0.2.2': { device: 'vmbr0', source: '192.0.2.1' } } };
  const vnets = [{ id: 'net', type: 'vnet' as const, zone: 'zone', tag: 10 }];
  const plan = compileNode({ ...emptySdnConfig, zones: [zone], vnets, subnets }, facts);
  return { plan, conflicts: hostConflicts(plan, facts).join(' ') };
}

const host = { leaseFile: '/leases', upstream: ['192.0.2.53'] };

const rulesOf = (plan: NodePlan) =>
  compileRuleset({ plan, nodeAddresses: [], joined: [], guarded: { ipv4: [], ipv6: [] } })
    .flatMap(([, , rules]) => rules)
    .join('\n');

test.each<[string, Zone, HostLink, string[]]>([
  ['VLAN on a plain bridge', vlan, vmbr0, ['vmbr0v10: eno1.10', 'vmbr0v10: pr_net', 'net: ln_net']],
  ['VLAN on a VLAN-aware bridge', vlan, aware, ['net: vmbr0.10']],
  ['VLAN on Open vSwitch', vlan, { ...vmbr0, kind: 'ovs-bridge' }, ['net: ln_net']],
  ['QinQ', qinq, vmbr0, ['z_zone: sv_zone', 'z_zone: ln_zone', 'net: z_zone.10']],
  ['VXLAN', vxlan, vmbr0, ['net: vxlan_net']],
  ['a zone of other nodes', { ...vxlan, nodes: 'pve2' }, vmbr0, []],
])('connects the bridges for %s', (_name, zone, link, ports) => {
  const { plan, conflicts } = compile(zone, [link]);
  expect(
    plan.interfaces.flatMap((stanza) => portsOf(stanza).map((port) => `${stanza.name}: ${port}`)),
  ).toEqual(ports);
  expect(conflicts).toBe('');
});

test('derives the MTU from the underlay, and warns about one that does not fit', () => {
  expect(compile(vxlan, [{ ...vmbr0, mtu: 1400 }]).plan.vnets).toMatchObject([{ mtu: 1350 }]);
  expect(compile({ ...vxlan, mtu: 1500 }).plan.problems).toMatchObject([{ kind: 'warning' }]);
});

test('takes the peers from the cluster only if the zone asks for it', () => {
  const clusterPeers = { pve1: '192.0.2.1', pve2: '192.0.2.2', pve3: '192.0.2.3' };
  const vnets = [{ id: 'net', type: 'vnet' as const, zone: 'zone', tag: 10 }];
  const peers = (zone: Zone) =>
    compileNode(
      { ...emptySdnConfig, zones: [zone], vnets },
      { node: 'pve1', links: [vmbr0], routes: {}, clusterPeers },
    ).peerTraffic[0]?.peers;
  expect(peers(vxlan)).toEqual(['192.0.2.2']);
  expect(peers({ ...vxlan, 'cluster-peers': true })).toEqual(['192.0.2.2', '192.0.2.3']);
});

test('tunnels over IPv6 with a smaller MTU, however the peers are spelled', () => {
  const link = { ...vmbr0, addresses: ['2001:db8::1/64'] };
  const { plan } = compile({ ...vxlan, peers: '2001:DB8:0::1,2001:db8::2' }, [link]);
  expect(plan).toMatchObject({ vnets: [{ mtu: 1430 }], peerTraffic: [{ peers: ['2001:db8::2'] }] });
  expect(formatStanzas(plan.interfaces)).toContain('type vxlan id 10 local 2001:db8::1 dstport 4789');
});

test('skips a zone whose peers mix IP versions', () => {
  const { plan } = compile({ ...vxlan, peers: '192.0.2.1,2001:db8::2' });
  expect(plan).toMatchObject({ interfaces: [], problems: [{ zone: 'zone' }] });
});

test('skips a zone whose bridge is missing', () => {
  expect(compile(vlan, []).plan).toMatchObject({ interfaces: [], problems: [{ zone: 'zone' }] });
});

test("refuses the node's own names and VLANs", () => {
  expect(compile(vxlan, [{ ...vmbr0, name: 'net' }]).conflicts).toContain("named 'net'");
  expect(compile(vlan, [aware, { ...vmbr0, name: 'vmbr0.10' }]).conflicts).toContain("uses 'vmbr0.10'");
});

test("serves guest names in the zone's domain", () => {
  const subnet: Subnet = {
    id: '',
    type: 'subnet',
    vnet: 'net',
    zone: 'zone',
    cidr: '192.0.2.128/25',
    gateway: '192.0.2.129',
  };
  const { plan } = compile({ id: 'zone', type: 'simple', dnszone: 'lab.test' }, [], [subnet]);
  const reservation = { mac: '02:00:00:00:00:01', ip4: '192.0.2.130', hostname: 'web' };
  expect(compileDnsmasq(plan.vnets, [reservation], host)).toContain(
    'host-record=web.lab.test,web,192.0.2.130',
  );
});

test('publishes only the short name of a guest whose full name exists upstream', () => {
  const { plan } = compile(
    { id: 'zone', type: 'simple', dnszone: 'lab.test' },
    [],
    [
      {
        id: '',
        type: 'subnet',
        vnet: 'net',
        zone: 'zone',
        cidr: '10.0.0.0/24',
        gateway: '10.0.0.1',
        snat: true,
      },
    ],
  );
  const reservation = { mac: '02:00:00:00:00:01', ip4: '10.0.0.2', hostname: 'www' };
  const isTakenUpstream = (name: string) => name === 'www.lab.test';
  expect(compileDnsmasq(plan.vnets, [reservation], { ...host, isTakenUpstream })).toContain(
    'host-record=www,10.0.0.2',
  );
});

test('tracks no connections for zones without a gateway', () => {
  const { plan } = compile(vxlan);
  expect(rulesOf(plan)).not.toMatch(/\bct |nat/);
});

test('keeps aliases and guest names from adding to the generated files', () => {
  expect(formatStanzas([{ name: 'net', options: ['alias <% a\nup b'] }])).not.toMatch(/<%|\nup/);
  const reservation = { mac: '02:00:00:00:00:01', ip4: '10.0.0.2', hostname: 'www.example.com' };
  expect(compileDnsmasq([], [reservation], host)).not.toContain('example');
});

test("leaves the host's bridge and the VLAN bridges of guests out of the interfaces file", () => {
  for (const { plan } of [compile({ ...qinq, 'vlan-protocol': '802.1ad' }, [aware]), compile(vlan)])
    expect(formatStanzas(plan.interfaces)).not.toContain('vmbr0');
});

test('adds the VLANs that ifupdown2 skips on the uplink of a QinQ zone', () => {
  expect(formatStanzas(compile(qinq).plan.interfaces)).toContain('up bridge vlan add dev sv_zone vid 2-4094');
});

test('forwards tunnel packets to a peer only if they come from a peer', () => {
  expect(rulesOf(compile(vxlan).plan)).toContain(
    'ip daddr { 192.0.2.2 } ip saddr != { 192.0.2.2 } udp dport 4789 @th,96,24 { 10 } drop',
  );
});

test.each([true, false])('limits DNS and forwarding only without outside access (snat: %s)', (snat) => {
  const { plan } = compile(
    { ...vxlan, 'anycast-gateway': true },
    [vmbr0],
    [{ id: '', type: 'subnet', vnet: 'net', zone: 'zone', cidr: '10.0.0.0/24', gateway: '10.0.0.1', snat }],
  );
  const text = compileDnsmasq(
    plan.vnets,
    [{ mac: '02:00:00:00:00:01', ip4: '10.0.0.2', isMultihomed: true }],
    host,
  );
  expect(text).toContain('set:multihomed,10.0.0.2');
  expect(text.includes('tag:multihomed,option:dns-server\n')).toBe(!snat);
  expect(text.includes('server=192.0.2.53')).toBe(snat);
  expect(rulesOf(plan).includes('ip saddr { 10.0.0.0/24 } return')).toBe(snat);
});

test("warns of a VLAN that the bridge's ports drop, and of an MTU above that of the bridge", () => {
  const warnings = (zone: Zone, link: HostLink) =>
    compile(zone, [link]).plan.problems.map(({ text }) => String(text));
  expect(warnings(vlan, { ...aware, uplinkVlans: [[2, 10]] })).toEqual([]);
  expect(warnings(vlan, { ...aware, uplinkVlans: [[2, 9]] })).toEqual([
    expect.stringContaining('bridge-vids'),
  ]);
  expect(warnings({ ...vlan, mtu: 9000 }, vmbr0)).toEqual([]);
  expect(warnings({ ...vlan, mtu: 9000 }, aware)).toEqual([expect.stringContaining('exceeds the MTU 1500')]);
});

function privateNetworks(count: number): NodePlan {
  const ids = Array.from({ length: count }, (_, index) => `net${index}`);
  return compileNode(
    {
      ...emptySdnConfig,
      zones: ids.map((id) => ({ ...vxlan, id, 'anycast-gateway': true, dhcp: 'dnsmasq' })),
      vnets: ids.map((id, index) => ({ id, type: 'vnet', zone: id, tag: 10_000 + index })),
      subnets: ids.map((id, index) => ({
        id,
        type: 'subnet',
        vnet: id,
        zone: id,
        cidr: `10.0.${index}.0/24`,
        gateway: `10.0.${index}.1`,
        snat: true,
      })),
    },
    { node: 'pve1', links: [vmbr0], routes: {} },
  );
}

test('has as many rules in its hooks for 100 private networks as for two', () => {
  const hookedRules = (count: number) =>
    compileRuleset({
      plan: privateNetworks(count),
      nodeAddresses: [],
      joined: [],
      guarded: { ipv4: [], ipv6: [] },
    }).flatMap(([, hook, rules]) => (hook ? rules : []));
  expect(hookedRules(100)).toHaveLength(hookedRules(2).length);
});

test("publishes a name only within the network's domain, and only for its first guest", () => {
  const names = ['db', 'DB', 'www.example.com', 'localhost', 'wpad', '12h', '3d-printer'];
  const text = compileDnsmasq(
    privateNetworks(1).vnets,
    names.map((hostname, index) => ({ mac: `02:00:00:00:00:0${index}`, ip4: `10.0.0.1${index}`, hostname })),
    host,
  );
  expect(text.match(/^host-record=.*/gm)).toEqual([
    'host-record=db.net0.internal,db,10.0.0.10',
    'host-record=www.net0.internal,www,10.0.0.12',
    'host-record=3d-printer.net0.internal,3d-printer,10.0.0.16',
  ]);
  expect(text).toContain('option:domain-search,net0.internal');
  expect(text).toContain('local=/net0.internal/');
});

test('names the leases of the NAT bridge without renaming a guest or giving its name away', () => {
  const range = { dhcpStart: '10.77.0.50', dhcpEnd: '10.77.0.254' };
  const bridge = { ...range, name: 'nat', address: '10.77.0.1', prefix: 24, mac: '', forwardingEnabled: [] };
  const devices = [
    { mac: '02:00:00:00:00:01', hostname: 'db' },
    { mac: '02:00:00:00:00:02', hostname: 'db', formerName: 'db' },
    { mac: '02:00:00:00:00:0a', hostname: 'web-prod', formerName: 'web' },
    { mac: '02:00:00:00:00:0A', hostname: 'copy' },
    { mac: '02:00:00:00:00:04' },
  ];
  const text = compileDnsmasq([natNetwork(bridge)], devices, host);
  expect(text.match(/^(?:dhcp-host|cname)=.*/gm)).toEqual([
    'dhcp-host=02:00:00:00:00:01,set:unnamed',
    'dhcp-host=02:00:00:00:00:02,db',
    'dhcp-host=02:00:00:00:00:0A,web-prod',
    'cname=web,web.nat.internal,web-prod.nat.internal',
  ]);
  for (const pattern of ['db', 'db.*', 'web', 'wpad.*'])
    expect(text).toContain(`dhcp-name-match=set:unnamed,${pattern}\n`);
  expect(text).toContain('dhcp-option=12\n');
});

test("forwards queries for a network's default domain if the node also uses that domain", () => {
  const text = compileDnsmasq(privateNetworks(2).vnets, [], { ...host, search: ['site.net0.internal.'] });
  expect(text.match(/^local=.*/gm)).toEqual(['local=/net1.internal/']);
});

test('answers all queries for the name of a guest in a closed network with its own domain', () => {
  const localLines = (snat: boolean) =>
    compileDnsmasq(
      privateNetworks(1).vnets.map((vnet) => ({
        ...vnet,
        subnets: vnet.subnets.map((subnet) => ({ ...subnet, snat, domain: 'room.test' })),
      })),
      [{ mac: '02:00:00:00:00:01', ip4: '10.0.0.10', hostname: 'db' }],
      host,
    ).match(/^local=.*/gm);
  expect(localLines(false)).toEqual(['local=/db.room.test/']);
  expect(localLines(true)).toBeNull();
});
