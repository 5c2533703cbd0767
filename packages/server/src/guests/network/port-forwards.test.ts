import { afterEach, expect, test, vi } from 'vitest';
import { membersPath } from '../../cluster/members-document.ts';
import * as bridge from '../../network/bridge.ts';
import * as natBridge from '../../network/nat-bridge.ts';
import * as natState from '../../network/nat-state.ts';
import { PortRelays } from '../../network/port-relays.ts';
import * as portRules from '../../network/port-rules.ts';
import { testServices } from '../../node/testing/services.ts';
import { addressTestbed, author, macOf, vmText } from '../../procedures/sdn/testing/address-testbed.ts';
import { guestDrivers } from '../drivers.ts';
import { natNames } from './nat-watch.ts';
import {
  addPortForward,
  forwardsOnNode,
  type PortForwardRequest,
  storedPortForwards,
} from './port-forwards.ts';
import { portRangeOfPool, setPortRange } from './port-ranges.ts';
import { listPortForwards, waitForPortRules } from './port-routing.ts';

afterEach(() => void vi.restoreAllMocks());

async function setUp() {
  vi.spyOn(portRules, 'listeningPorts').mockResolvedValue([{ proto: 'tcp', port: 20_000 }]);
  vi.spyOn(portRules, 'loadedPortRules').mockResolvedValue(['tcp dport 2200 redirect to :40000']);
  vi.spyOn(PortRelays.prototype, 'localPort').mockReturnValue(40_000);
  vi.spyOn(bridge, 'neighbors').mockResolvedValue([]);
  vi.spyOn(bridge, 'routes').mockResolvedValue([{ destination: 'default', device: 'vmbr0' }]);
  vi.spyOn(bridge, 'interfaceAddresses').mockResolvedValue([
    { device: 'vmbr0', address: '192.0.2.1', prefix: 24 },
  ]);
  const bed = await addressTestbed();
  await bed.put(100);
  await bed.put(101);
  const services = testServices({ store: bed.store });
  const host = { ...services, settings: { ...services.settings, node: 'pve1' } };
  const migrate = (vmid: number) =>
    bed.write({
      [`nodes/pve1/qemu-server/${vmid}.conf`]: null,
      [`nodes/pve2/qemu-server/${vmid}.conf`]: vmText(vmid),
      [`vmlist/${vmid}`]: 'qemu pve2\n',
    });
  return { ...bed, host, migrate };
}

test('keeps an owner within the delegated range and limit, and stops her forwards when it is revoked', async () => {
  const { store, host } = await setUp();
  const range = { first: 20_000, last: 20_002, limit: 1 };
  await setPortRange(store, '', range, author);
  const add = (vmid: number, guestPort: number, port?: number) =>
    addPortForward(host, { vmid, guestPort, port, range, delegated: true }, author);
  const refusal = (text: string) => ({ errors: { port: expect.stringContaining(text) } });
  expect([await add(100, 22), await add(100, 22)]).toEqual([20_001, 20_001]);
  await expect(add(100, 80)).rejects.toMatchObject(refusal('limit'));
  await expect(add(101, 22, 2300)).rejects.toMatchObject(refusal('20000-20002'));
  await expect(add(101, 22, 20_001)).rejects.toMatchObject(refusal('already forwarded;'));
  await add(101, 22);
  await expect(add(101, 80)).rejects.toMatchObject(refusal('are in use'));
  await setPortRange(store, '', undefined, author);
  expect(await listPortForwards(host, 100)).toMatchObject([{ state: 'revoked' }]);
});

test('keeps ranges apart, and counts each of their ports toward the limit', async () => {
  const { host } = await setUp();
  const add = (request: Omit<PortForwardRequest, 'vmid'>) =>
    addPortForward(host, { vmid: 100, ...request }, author);
  const refusal = (text: string) => ({ errors: { port: expect.stringContaining(text) } });
  expect([await add({ guestPort: 8100, count: 5 }), await add({ guestPort: 8100, count: 5 })]).toEqual([
    8100, 8100,
  ]);
  expect([await add({ guestPort: 8104, count: 5 }), await add({ guestPort: 22 })]).toEqual([2200, 2205]);
  await expect(add({ guestPort: 8100, count: 5, port: 8102 })).rejects.toMatchObject(
    refusal('8102 is already'),
  );
  await expect(add({ guestPort: 19_000, count: 2000 })).rejects.toMatchObject(refusal('needs port 20000'));
  await expect(add({ guestPort: 1000, count: 300, port: 30_000 })).rejects.toMatchObject(
    refusal('same port numbers'),
  );
  await expect(add({ guestPort: 80, count: 2, port: 65_535 })).rejects.toMatchObject(refusal('1-65535'));
  const owner = { guestPort: 80, range: { first: 30_000, last: 30_019 }, delegated: true };
  await expect(add({ ...owner, count: 11 })).rejects.toMatchObject(refusal('each port of a range counts'));
  await expect(add({ ...owner, count: 2, port: 30_019 })).rejects.toMatchObject(refusal('30000-30019'));
});

test('gives the DNS port to a guest only on a single address, which stays on its node', async () => {
  const { host, store } = await setUp();
  const request = { vmid: 100, guestPort: 53, port: 53, proto: 'udp' } as const;
  await expect(addPortForward(host, request, author)).rejects.toMatchObject({ code: 'parameter' });
  await addPortForward(host, { ...request, nodeAddress: '192.0.2.1' }, author);
  expect(storedPortForwards(store).map(({ nodeAddress, follows }) => [nodeAddress, follows])).toEqual([
    ['192.0.2.1', undefined],
  ]);
});

test('gives a pool the range of its nearest ancestor', async () => {
  const { store } = await setUp();
  await setPortRange(store, 'class', { first: 3000, last: 3099 }, author);
  expect(['class/ann', 'classroom', undefined].map((pool) => portRangeOfPool(store, pool)?.first)).toEqual([
    3000,
    undefined,
    undefined,
  ]);
});

test("relays the port of a migrated guest to its node's uplink, unless the forward is for one node", async () => {
  const { store, host, write, migrate } = await setUp();
  await addPortForward(host, { vmid: 100, guestPort: 22 }, author);
  await addPortForward(host, { vmid: 101, guestPort: 22, follows: false }, author);
  const nodes = {
    pve1: { id: 1, address: '198.51.100.1' },
    pve2: { id: 2, address: '198.51.100.2', address1: '192.0.2.2' },
  };
  await write({ [membersPath]: JSON.stringify({ name: 'test', version: 1, nodes }) });
  await migrate(100);
  await migrate(101);
  expect(await listPortForwards(host)).toMatchObject([
    { state: 'relayed', address: '192.0.2.2' },
    { state: 'disconnected' },
  ]);
  expect(forwardsOnNode(store, storedPortForwards(store), 'pve2')).toMatchObject([{ vmid: 100 }]);
});

test('waits until the kernel has the rule of a new forward', async () => {
  const { host, write, migrate } = await setUp();
  await addPortForward(host, { vmid: 100, guestPort: 22 }, author);
  const nodes = { pve1: { id: 1, address: '192.0.2.1' }, pve2: { id: 2, address: '192.0.2.2' } };
  await write({ [membersPath]: JSON.stringify({ name: 'test', version: 1, nodes }) });
  await migrate(100);
  const loaded = vi.mocked(portRules.loadedPortRules).mockResolvedValueOnce([]).mockResolvedValueOnce([]);
  expect(await waitForPortRules(host, 100, new AbortController().signal)).toBe(true);
  expect(loaded).toHaveBeenCalledTimes(3);
});

test('keeps the first claim to a name on the NAT bridge', async () => {
  const { store, put } = await setUp();
  const place = { node: 'pve1', bridge: 'net1' };
  const before = natNames(store, place, []);
  await put(100, vmText(100).replace('vm100', 'vm101'));
  expect(natNames(store, place, before).map(({ vmid }) => vmid)).toEqual([101, 100]);
});

test('keeps the second name of a guest until the guest is renamed', async () => {
  const { store, put } = await setUp();
  const place = { node: 'pve1', bridge: 'net1' };
  const upgraded = natNames(store, place, []).map((name) =>
    name.vmid === 101 ? { ...name, formerName: 'nas' } : name,
  );
  expect(natNames(store, place, upgraded)).toEqual(upgraded);
  await put(101, vmText(101).replace('vm101', 'files'));
  expect(natNames(store, place, upgraded)[1]).not.toHaveProperty('formerName');
});

test('does not forward a port to an address that another running guest uses', async () => {
  const { host, put } = await setUp();
  const addresses = { address: '10.77.0.1', prefix: 24, dhcpStart: '10.77.0.50', dhcpEnd: '10.77.0.254' };
  vi.spyOn(natState, 'natBridge').mockReturnValue({
    ...addresses,
    name: 'vmbr0',
    mac: '',
    forwardingEnabled: [],
  });
  vi.spyOn(natBridge.natNamesFile, 'read').mockReturnValue([{ vmid: 100, mac: macOf(100) }]);
  vi.spyOn(bridge, 'neighbors').mockResolvedValue([{ dev: 'vmbr0', dst: '10.77.0.5', lladdr: macOf(100) }]);
  const isRunning = vi.spyOn(guestDrivers.qemu.lifecycle, 'isRunning').mockReturnValue(true);
  await put(101, `${vmText(101).replace('net1', 'vmbr0')}ipconfig0: ip=10.77.0.5/24\n`);
  await addPortForward(host, { vmid: 101, guestPort: 22 }, author);
  expect(await listPortForwards(host)).toMatchObject([{ state: 'no-address' }]);
  isRunning.mockImplementation((_, vmid) => vmid === 101);
  expect(await listPortForwards(host)).toMatchObject([{ address: '10.77.0.5' }]);
});
