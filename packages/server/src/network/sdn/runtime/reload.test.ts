import { expect, test } from 'vitest';
import { InterfacesFile } from '../../interfaces-file.ts';
import { compileNode } from '../compiler/compile.ts';
import type { HostLink, NodePlan } from '../compiler/plan.ts';
import { formatStanzas } from '../compiler/stanzas.ts';
import { emptySdnConfig, type SdnConfig, type Zone } from '../model.ts';
import { evpnConfig, factsOf, withFabric } from '../routing/testing/samples.ts';
import { linkChanges, type ReloadInput, reloadSteps } from './reload.ts';

const vmbr0: HostLink = {
  name: 'vmbr0',
  kind: 'vlan-aware-bridge',
  mtu: 1500,
  addresses: [],
  uplinks: ['eno1'],
};
const hostText = 'iface vmbr0\n\taddress 192.0.2.9/24\n\tbridge-ports eno1\n';
const vlan: Zone = { id: 'zone', type: 'vlan', bridge: 'vmbr0' };
const qinq: Zone = { ...vlan, type: 'qinq', tag: 5 };

function planOf(zone: Zone, tags: Record<string, number>): NodePlan {
  const vnets = Object.entries(tags).map(([id, tag]) => ({ id, type: 'vnet' as const, zone: 'zone', tag }));
  return compileNode({ ...emptySdnConfig, zones: [zone], vnets }, { node: 'n1', links: [vmbr0], routes: {} });
}
const nothing = planOf(vlan, {});
const routingPlan = (config: SdnConfig) => compileNode(config, factsOf(1));

function steps(from: NodePlan, to: NodePlan, input: Partial<ReloadInput> = {}, host = hostText) {
  const all = {
    from: formatStanzas(from.interfaces),
    to: formatStanzas(to.interfaces),
    plans: [from, to],
    broken: [],
    excluded: [],
    hostFiles: [InterfacesFile.parse(host)],
    membersOf: () => [],
    ...input,
  };
  const changes = linkChanges(all);
  const found = reloadSteps({ adjusted: changes.map(({ name }) => name), ...all });
  return {
    changes,
    commands: found.map(({ program, devices }) => [program, ...devices].join(' ')),
    text: found.map(({ text }) => text).join(''),
  };
}

test("gives ifupdown2 only an empty stanza for the host's bridge", () => {
  const { commands, text } = steps(nothing, planOf(vlan, { a: 10 }));
  expect(commands).toEqual(['ifup vmbr0.10 a']);
  expect(text).toContain('iface vmbr0\n\n');
  expect(text).not.toMatch(/192\.0\.2\.9|eno1/);
});

test('replaces the port of a VNet whose tag changes, and leaves the other VNets alone', () => {
  const { commands } = steps(planOf(vlan, { a: 10, b: 20 }), planOf(vlan, { a: 11, b: 20 }));
  expect(commands).toEqual(['ifdown vmbr0.10', 'ifup vmbr0.11 a']);
});

const vxlanPlan = (mtu: number, tag = 10) =>
  planOf({ id: 'zone', type: 'vxlan', peers: '192.0.2.1', mtu }, { a: tag });

test('changes an MTU without ifupdown2, from the bottom', () => {
  const { changes, commands } = steps(vxlanPlan(1450), vxlanPlan(1400));
  expect(changes.map(({ name, mtu }) => `${name} ${mtu}`)).toEqual(['vxlan_a 1400', 'a 1400']);
  expect(commands).toEqual([]);
});

test.each([
  ['the kernel has refused it', vxlanPlan(1450), vxlanPlan(1400), { adjusted: ['a'] }, 'vxlan_a a'],
  ['IPv6 was off', vxlanPlan(1200), vxlanPlan(1400), {}, 'vxlan_a a'],
  ['the tunnel changes too', vxlanPlan(1450), vxlanPlan(1400, 11), {}, 'vxlan_a a'],
  [
    'a port has no MTU of its own',
    planOf({ ...vlan, mtu: 1500 }, { a: 10 }),
    planOf({ ...vlan, mtu: 1400 }, { a: 10 }),
    {},
    'a',
  ],
])('leaves a new MTU to ifupdown2 if %s', (_, from, to, input, devices) => {
  expect(steps(from, to, input).commands).toEqual([`ifup ${devices}`]);
});

test('brings up a broken device and those above it, from the bottom', () => {
  const plan = planOf(qinq, { a: 10 });
  expect(steps(plan, plan).commands).toEqual([]);
  expect(steps(plan, plan, { broken: ['vmbr0.5'] }).commands).toEqual(['ifup vmbr0.5 z_zone z_zone.10 a']);
});

test("keeps a VLAN port that the node's own configuration has", () => {
  const { commands } = steps(planOf(vlan, { a: 10 }), nothing, {}, 'iface vmbr0.10 inet manual\n');
  expect(commands).toEqual(['ifdown a']);
});

test('includes the address that the node has in a VNet', () => {
  const { text } = steps(
    nothing,
    planOf(vlan, { a: 10 }),
    {},
    'iface a inet static\n\taddress 10.0.0.9/24\n',
  );
  expect(text).toContain('iface a inet static\n\taddress 10.0.0.9/24\n');
});

test("reverts to a file of Proxmox VE without its settings for the host's bridge", () => {
  const to = 'iface a\n\tbridge_ports vmbr0.10\n\niface vmbr0\n\tbridge-vlan-protocol 802.1ad\n';
  const { commands, text } = steps(planOf(vlan, { a: 10 }), nothing, { to });
  expect(commands).toEqual(['ifup a']);
  expect(text).not.toContain('802.1ad');
});

test("brings up a VRF before its members, and keeps the host's interfaces in it", () => {
  const { commands, text } = steps(nothing, routingPlan(evpnConfig()), { membersOf: () => ['eno2'] });
  expect(commands.join()).toMatch(/^ifup (?:vxlan_\w+ )?vrf_/);
  expect(text).toMatch(/iface eno2\n\tvrf vrf_/);
});

test('does not bring up the host interfaces of a fabric', () => {
  const plan = routingPlan(withFabric(emptySdnConfig, 'ospf'));
  expect(plan.interfaces.some(({ extendsHost }) => extendsHost)).toBe(true);
  expect(steps(nothing, plan).commands).toEqual(['ifup dummy_fab']);
});
