import { setImmediate } from 'node:timers/promises';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { ConfigStore } from '../../config-store/store.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { withoutTakenAddresses } from '../../guests/network/clone-addresses.ts';
import { withGuestHooks } from '../../guests/transaction-hooks.ts';
import { listAddresses, releaseAddress, reserveAddress } from '../../network/sdn/ipam/reservations.ts';
import { allocationsPath, dhcpReservations } from '../../network/sdn/ipam/state.ts';
import { testTask } from '../../node/testing/services.ts';
import { addressTestbed, author, macOf, subnet4, subnet6, vmText } from './testing/address-testbed.ts';

const path = 'nodes/pve1/qemu-server/100.conf';

test('allocates with the config, keeps the address in a migration and releases it with the guest', async () => {
  const bed = await addressTestbed();
  expect(await bed.put(100)).toBe(bed.store.get(allocationsPath)?.revision);
  await bed.put(101);
  await bed.remove(100);
  await bed.write({
    'nodes/pve1/qemu-server/101.conf': null,
    'nodes/pve2/qemu-server/101.conf': vmText(101),
    'vmlist/101': 'qemu pve2\n',
  });
  await bed.apply({ 'sdn/subnets.cfg': subnet4(24) + subnet6 });
  expect(dhcpReservations(bed.store).get('home')).toEqual([
    { mac: macOf(101), hostname: 'vm101', ip4: '10.0.0.3', ip6: 'fd00::10' },
  ]);
});

test('gives different addresses to guests that are created at the same time', async () => {
  const { engine, addresses } = await addressTestbed();
  const slow = withGuestHooks(
    partial<ConfigStore>({
      get: (name: string) => engine.get(name),
      list: (prefix: string) => engine.list(prefix),
      commit: (...args: Parameters<ConfigStore['commit']>) =>
        setImmediate().then(() => engine.commit(...args)),
    }),
  );
  const vmids = [100, 101, 102, 103, 104];
  await Promise.all(vmids.map((vmid) => registerGuest(slow, 'qemu', 'pve1', vmid, vmText(vmid), author)));
  expect(new Set(vmids.flatMap(addresses)).size).toBe(5);
});

test.each([
  ['a pending MAC address', `${vmText(100)}[PENDING]\n${vmText(101)}`, ['10.0.0.2', '10.0.0.3']],
  ['a static address', `${vmText(100)}ipconfig0: ip=10.0.0.5/29\n`, ['10.0.0.5']],
  ['a restore in progress', 'lock: create\n', ['10.0.0.2']],
  ['a truncated file', '', ['10.0.0.2']],
  ['another bridge', vmText(100).replace('net1', 'vmbr0'), []],
  ['a device only in a snapshot', `name: a\n[old]\n${vmText(100)}`, []],
  ['a template', `${vmText(100)}template: 1\n`, []],
])('follows a change to %s', async (_title, text, expected) => {
  const bed = await addressTestbed();
  await bed.put(100);
  await bed.put(100, text);
  expect(bed.addresses(100)).toEqual(expected);
});

test('keeps and reports the address of a config that an editor has deleted', async () => {
  const bed = await addressTestbed();
  await bed.put(100);
  await bed.write({ [path]: null, 'vmlist/100': null });
  await bed.sync();
  expect(bed.findings()).toBe('sdn-orphaned-addresses 10.0.0.2 (home)');
});

test('passes an address to a restored copy only when the original is removed', async () => {
  const bed = await addressTestbed();
  await bed.put(101);
  await bed.put(100, vmText(101));
  expect(bed.addresses(100)).toEqual([]);
  await bed.remove(101);
  expect(bed.addresses(100)).toEqual(['10.0.0.2']);
});

test.each(['clone', 'create', 'rollback'])(
  'leaves a static address with its owner at the end of a %s',
  async (lock) => {
    const bed = await addressTestbed();
    const withAddress = (vmid: number) => `${vmText(vmid)}ipconfig0: ip=10.0.0.5/29\n`;
    await bed.put(101, withAddress(101));
    await bed.put(100, `name: a\nlock: ${lock}\n`);
    await bed.put(100, withAddress(100));
    expect([100, 101].map(bed.addresses)).toEqual([[], ['10.0.0.5']]);
    expect(bed.findings()).toContain('sdn-address-100');
  },
);

test('refuses a new device in a full subnet, but completes a restore and serves it later', async () => {
  const bed = await addressTestbed(undefined, { 'sdn/subnets.cfg': subnet4(30) });
  await bed.put(100);
  await bed.put(101, 'name: a\n');
  await expect(bed.put(101)).rejects.toThrow('no free address');
  await bed.put(101, 'name: a\nlock: create\n');
  await bed.put(101);
  expect(bed.findings()).toContain('sdn-address-101');
  await bed.remove(100);
  expect(bed.addresses(101)).toEqual(['10.0.0.2']);
});

test('refuses subnet changes that take an address from a guest', async () => {
  const bed = await addressTestbed();
  await bed.put(100);
  await expect(bed.apply({ 'sdn/subnets.cfg': null })).rejects.toThrow('10.0.0.2 (100)');
  await expect(bed.apply({ 'sdn/subnets.cfg': subnet4().replace('0.1', '0.2') })).rejects.toThrow(
    'already exists',
  );
});

test('leaves a damaged file alone, and continues with one from Proxmox VE', async () => {
  const bed = await addressTestbed();
  await bed.write({ [allocationsPath]: '{' });
  await bed.put(100);
  await expect(bed.sync()).rejects.toThrow('damaged');
  const ips = { '10.0.0.1': { gateway: 1 }, '10.0.0.2': { vmid: 200, hostname: null, mac: macOf(200) } };
  await bed.write({
    [allocationsPath]: JSON.stringify({ zones: { home: { subnets: { '10.0.0.0/29': { ips } } } } }),
  });
  await bed.sync();
  expect(bed.addresses(100)).toEqual(['10.0.0.3']);
});

test('gives a reserved address to a container and keeps it after the removal', async () => {
  const { store, ...bed } = await addressTestbed();
  const mapping = { zone: 'home', vnet: 'net1', ip: '10.0.0.6', mac: macOf(100) };
  await reserveAddress(store, author, mapping, 'create');
  for (const wrong of [{ zone: 'other' }, { ip: '10.0.0.1' }, { ip: '10.0.0.7' }, { mac: macOf(101) }]) {
    await expect(reserveAddress(store, author, { ...mapping, ...wrong }, 'update')).rejects.toThrow();
    await expect(releaseAddress(store, author, { ...mapping, ...wrong })).rejects.toThrow();
  }
  await registerGuest(
    store,
    'lxc',
    'pve1',
    100,
    `hostname: ct\nnet0: name=eth0,bridge=net1,hwaddr=${mapping.mac},ip=dhcp\n`,
    author,
  );
  expect(listAddresses(store, { can: () => true }, 'pve')).toMatchObject([
    { gateway: 1 },
    { ...mapping, vmid: '100', hostname: 'ct' },
  ]);
  expect(listAddresses(store, { can: () => false }, 'pve')).toEqual([]);
  await bed.remove(100);
  expect(bed.addresses()).toEqual(['10.0.0.6']);
  await releaseAddress(store, author, mapping);
  expect(store.get(allocationsPath)).toBeUndefined();
});

test('keeps the address in a rollback to another MAC address', async () => {
  const bed = await addressTestbed();
  await bed.put(100);
  await bed.put(101);
  await bed.remove(100);
  await bed.put(101, vmText(150));
  expect(dhcpReservations(bed.store).get('home')).toMatchObject([{ mac: macOf(150), ip4: '10.0.0.3' }]);
});

test('registers the static address of a restored copy, and leaves DHCP to the original', async () => {
  const bed = await addressTestbed();
  await bed.put(101);
  await bed.put(102, `${vmText(101)}ipconfig0: ip=10.0.0.5/29\n`);
  expect(dhcpReservations(bed.store).get('home')).toMatchObject([{ ip4: '10.0.0.2' }]);
  await bed.put(100);
  await expect(bed.put(100, `${vmText(100)}ipconfig0: ip=10.0.0.5/29\n`)).rejects.toThrow('already exists');
  await bed.remove(101);
  expect(bed.addresses(102)).toEqual(['10.0.0.5']);
  expect(bed.findings()).toBe('');
});

test("switches a clone to DHCP only where its static address is another guest's", async () => {
  const bed = await addressTestbed();
  await bed.put(100);
  const taken = 'gw=10.0.0.1,ip=10.0.0.2/29';
  const kept = { net0: 'bridge=net1', net2: `bridge=vmbr0,${taken}`, net3: 'bridge=net1,ip=10.0.0.5/29' };
  const original = { ...kept, ipconfig0: `${taken},ip6=auto`, net1: `bridge=net1,${taken}` };
  expect(withoutTakenAddresses(bed.store, original, testTask())).toEqual({
    ...kept,
    ipconfig0: 'ip=dhcp,ip6=auto',
    net1: 'bridge=net1,ip=dhcp',
  });
});

test('switches a clone to DHCP if a guest has its address on the same bridge and VLAN', async () => {
  const bed = await addressTestbed();
  const [used, ofTemplate] = ['ip=192.0.2.5/24', 'ip=192.0.2.6/24'];
  await bed.put(100, `net0: virtio=BC:24:11:00:00:01,bridge=vmbr0\nipconfig0: ${used}\n`);
  await bed.put(101, `net0: virtio=BC:24:11:00:00:02,bridge=vmbr0\nipconfig0: ${ofTemplate}\ntemplate: 1\n`);
  const kept = { net1: `bridge=vmbr0,tag=2,${used}`, net2: `bridge=vmbr0,${ofTemplate}` };
  const original = { ...kept, net0: `bridge=vmbr0,gw=192.0.2.1,${used}` };
  expect(withoutTakenAddresses(bed.store, original, testTask())).toEqual({
    ...kept,
    net0: 'bridge=vmbr0,ip=dhcp',
  });
});

test('keeps the first claim to a name when an older guest takes the same name', async () => {
  const bed = await addressTestbed();
  await bed.put(100);
  await bed.put(101);
  await bed.put(100, vmText(100).replace('vm100', 'vm101'));
  await bed.sync();
  expect(dhcpReservations(bed.store).get('home')).toMatchObject([{ mac: macOf(101) }, { mac: macOf(100) }]);
});
