import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { writeSystemFile } from '../../host/system-files.ts';
import { bridgeAclPath } from '../../network/bridge-access.ts';
import { compileNode } from '../../network/sdn/compiler/compile.ts';
import { mergeParts } from '../../network/sdn/compiler/plan.ts';
import { changeSdn, rollBackSdn } from '../../network/sdn/config/change.ts';
import { subnetOfClient } from '../../network/sdn/config/cluster-rules.ts';
import { formatRunningConfig, readRunningConfig } from '../../network/sdn/config/documents.ts';
import { appliedFile, nothingApplied, sdnInterfacesPath } from '../../network/sdn/runtime/applied.ts';
import { vnetsWithoutGateway } from '../../network/sdn/runtime/devices.ts';
import { waitForVnet } from '../../network/sdn/runtime/guest-port.ts';
import { foreignInterfaces } from '../../network/sdn/runtime/host-facts.ts';
import { recordNameConflicts } from '../../network/sdn/runtime/name-conflicts.ts';
import { failedDevices } from '../../network/sdn/runtime/reload.ts';
import { addressTestbed, author, vmText } from './testing/address-testbed.ts';

test('takes a configuration from Proxmox VE into use only with an apply', async () => {
  const bed = await addressTestbed();
  await bed.write({
    'sdn/.running-config': JSON.stringify({
      version: 7,
      zones: { ids: { home: { type: 'simple' } } },
      vnets: { ids: { net1: { type: 'vnet', zone: 'home' } } },
    }),
  });
  expect(readRunningConfig(bed.store).version).toBe(0);
  expect(bridgeAclPath(bed.store, 'net1')).toBe('/sdn/zones/localnetwork/net1');
  await bed.apply({});
  expect(bridgeAclPath(bed.store, 'net1')).toBe('/sdn/zones/home/net1');
});

test('checks permissions while the running configuration is damaged, and repairs it with an apply', async () => {
  const bed = await addressTestbed();
  await bed.put(100);
  await bed.write({ 'sdn/.running-config': '{' });
  expect(() => readRunningConfig(bed.store)).toThrow('ryokan sdn apply');
  expect(bridgeAclPath(bed.store, 'net1')).toBe('/sdn/zones/home/net1');
  await bed.apply({});
  expect(readRunningConfig(bed.store).vnets).toHaveLength(1);
  expect(bed.addresses(100)).toEqual(['10.0.0.2']);
});

test('holds a guest until the node has caught up with its VNet', async () => {
  const { store } = await addressTestbed();
  const root = mkdtempSync(join(tmpdir(), 'ryokan-sdn-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const waiting = waitForVnet({ store, settings: { node: 'pve1' }, paths: { root } }, 'net1', 100);
  expect(await Promise.race([waiting, setImmediate('waits')])).toBe('waits');
  await appliedFile.write(root, { ...nothingApplied, version: 1 });
  await waiting;
});

test.each(['pve1', 'pve2'])(
  'admits only earlier guests to an interface named like a VNet of %s',
  async (node) => {
    const bed = await addressTestbed();
    const root = mkdtempSync(join(tmpdir(), 'ryokan-sdn-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const host = { store: bed.store, settings: { node: 'pve1' }, paths: { root } };
    // The loopback device is the only interface that every host has.
    const connect = (vmid: number) => bed.put(vmid, vmText(vmid).replace('net1', 'lo'));
    await connect(100);
    const running = readRunningConfig(bed.store);
    await bed.write({
      'sdn/.running-config': formatRunningConfig({
        ...running,
        zones: running.zones.map((zone) => ({ ...zone, nodes: node })),
        vnets: running.vnets.flatMap((vnet) => [vnet, { ...vnet, id: 'lo' }]),
      }),
    });
    await recordNameConflicts(host);
    await connect(101);
    await waitForVnet(host, 'lo', 100);
    await expect(waitForVnet(host, 'lo', 101)).rejects.toThrow('its own interface');
  },
);

test('counts only the errors of ifupdown2 that concern SDN interfaces', () => {
  const plan = mergeParts([{ interfaces: ['net1', 'net2'].map((name) => ({ name, options: [] })) }]);
  const output = 'error: eno2: no such device\nerror: netlink: net1: cannot set mtu\nwarning: net2: slow';
  expect(failedDevices(plan, output)).toEqual(['net1']);
});

test('finds the interfaces in the SDN file that belong to neither plan', async () => {
  const etc = mkdtempSync(join(tmpdir(), 'ryokan-etc-'));
  vi.stubEnv('RYOKAN_ETC', etc);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(etc, { recursive: true });
  });
  const plan = (name: string) => mergeParts([{ interfaces: [{ name, options: [] }] }]);
  await writeSystemFile(sdnInterfacesPath(), 'iface removed\n\niface adopted\n\niface own\n');
  expect(foreignInterfaces(plan('removed'), plan('adopted'))).toEqual(['own']);
});

test('notices a bridge that came up without its gateway address', async () => {
  const { store } = await addressTestbed();
  const plan = compileNode(readRunningConfig(store), { node: 'pve1', links: [], routes: {} });
  expect(vnetsWithoutGateway(plan, [{ name: 'net1', addresses: [] }])).toEqual(['net1']);
  expect(vnetsWithoutGateway(plan, [{ name: 'net1', addresses: [{ address: '10.0.0.1' }] }])).toEqual([]);
});

test.each([
  ['::ffff:10.0.0.5', '10.0.0.0/29'],
  ['10.0.0.9', undefined],
  ['local', undefined],
])('finds the subnet that would cut off the client %s', async (remote, cidr) => {
  const { store } = await addressTestbed();
  expect(subnetOfClient(readRunningConfig(store), 'pve1', remote)?.cidr).toBe(cidr);
});

test('removes ACL rules and pool members once their network is neither applied nor pending', async () => {
  const bed = await addressTestbed();
  const paths = ['home', 'home/net1', 'home/net1/5', 'home/net10', 'localnetwork/net1'];
  const rules = paths.map((path) => `acl:1:/sdn/zones/${path}:ann@pve:PVESDNUser:\n`).join('');
  const text = `user:ann@pve:1:0::::::\npool:web::::vnet/home/net1/*,vnet/localnetwork/net1:\n${rules}`;
  await bed.write({ 'user.cfg': text });
  const users = () => bed.store.get('user.cfg')?.text;
  await changeSdn(bed.store, { author }, (config) => ({ ...config, vnets: [], subnets: [] }));
  expect(users()).toBe(text);
  await bed.apply({});
  expect(users()).not.toMatch(/home\/net1\b/);
  expect(users()).toContain('home/net10');
  await bed.write({ 'sdn/vnets.cfg': 'vnet: net10\n\tzone home\n' });
  await rollBackSdn(bed.store, { author }, false);
  expect(users()?.match(/home/g)).toHaveLength(1);
  await bed.apply({ 'sdn/zones.cfg': null });
  expect(users()).not.toContain('home');
  expect(users()?.match(/localnetwork/g)).toHaveLength(2);
});
