import { ParameterError } from '@ryokan/api/errors.ts';
import type { Method } from '@ryokan/api/method.ts';
import { poolUpdate } from '@ryokan/api/methods/access/pools.ts';
import { sdnDns, sdnIpams } from '@ryokan/api/methods/sdn/addresses.ts';
import { sdnLock, sdnPending, sdnRollback, sdnUnlock } from '@ryokan/api/methods/sdn/apply.ts';
import { sdnSubnets, sdnVnets, sdnZones } from '@ryokan/api/methods/sdn/networks.ts';
import {
  sdnControllers,
  sdnFabricNodes,
  sdnFabrics,
  sdnFabricsAll,
  sdnPrefixEntries,
  sdnPrefixLists,
  sdnRouteMapEntries,
} from '@ryokan/api/methods/sdn/routing.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { type RawParams, requireValid } from '@ryokan/api/validate.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readUserConfig } from '../../../access/access-documents.ts';
import { authorizePrivilegeChange } from '../../../access/delegation.ts';
import { privilegesOnPath } from '../../../access/permissions.ts';
import { parseUserConfig } from '../../../access/user-config.ts';
import { fileProblems } from '../../../config-files/validate.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import * as hostLinks from '../../../network/bridge.ts';
import { authorizeBridgeUse, seesBridge } from '../../../network/bridge-access.ts';
import {
  commitRunning,
  prepareApply,
  prepareSubmitted,
  submitApply,
} from '../../../network/sdn/config/change.ts';
import { testServices } from '../../../node/testing/services.ts';
import type { TaskRow } from '../../../tasks/tasks.ts';
import { authorize } from '../../authorize.ts';
import { createCall } from '../../call.ts';
import { HandlerTable, Reply } from '../../handler-table.ts';
import { poolHandlers } from '../access/pools.ts';
import { sdnConfigHandlers } from './config.ts';
import './objects.ts';

beforeEach(() => {
  const link = { mtu: 1500, loopback: false, up: true, carrier: true };
  vi.spyOn(hostLinks, 'interfaces').mockResolvedValue([
    { ...link, name: 'vmbr0', addresses: [] },
    {
      ...link,
      name: 'vmbr0.9',
      vlan: { parent: 'vmbr0', tag: 9, protocol: '802.1q' },
      addresses: [{ family: 'inet', address: '192.0.2.5', prefix: 24, scope: 'global' }],
    },
  ]);
});
afterEach(() => void vi.restoreAllMocks());

const users = `user:ann@pve:1:0::::::
user:bob@pve:1:0::::::
pool:web::::
acl:1:/sdn/zones/home:ann@pve:PVESDNAdmin:
acl:1:/pool/web:ann@pve:PVEPoolAdmin:
acl:1:/pool/web:bob@pve:PVESDNUser:
`;

async function setUp(applyTasks: TaskRow[] = []) {
  const store = new MemoryStore();
  const privileges = (user: string, path: string) => privilegesOnPath(readUserConfig(store), user, path).set;
  const tasks = { list: () => ({ rows: applyTasks, total: applyTasks.length }) };
  const services = testServices({ store, access: { privileges }, tasks });
  const table = new HandlerTable();
  sdnConfigHandlers(table, services);
  poolHandlers(table, services);
  const caller = (user: string) =>
    createCall(services, { user, remote: 'local', source: new AbortController() });
  const write = (path: string, text: string) => store.commit([], [{ path, text }]);
  const apply = async () => commitRunning(store, prepareApply(store, undefined), { author: 'test' });
  /** Returns the result, or the warnings of a change. */
  async function call(method: Method, params: RawParams = {}, user = 'root@pam'): Promise<unknown> {
    const entry = table.get(method.id);
    if (entry?.kind !== 'call') throw new Error('no handler');
    try {
      authorize(method.permission, params, caller(user), partial({}));
      const result = await entry.handle(requireValid(method.params, params), caller(user));
      return result instanceof Reply ? (result.data ?? result.extra.warnings) : result;
    } catch (error) {
      throw error instanceof ParameterError ? new Error(Object.values(error.errors).join('\n')) : error;
    }
  }
  await write('user.cfg', users);
  await call(sdnIpams.create, { ipam: 'box', type: 'netbox', url: 'http://127.0.0.1/api', token: 'hidden' });
  await call(sdnControllers.create, { controller: 'ctl', type: 'evpn', asn: 65000, peers: '192.0.2.5' });
  await call(sdnZones.create, { zone: 'home', type: 'simple', ipam: 'pve', dhcp: 'dnsmasq' });
  await call(sdnZones.create, { zone: 'lan', type: 'vlan', bridge: 'vmbr0', ipam: 'box' });
  await call(sdnZones.create, { zone: 'ev', type: 'evpn', controller: 'ctl', 'vrf-vxlan': 500 });
  await call(sdnVnets.create, { vnet: 'net1', zone: 'home', alias: '社内' });
  await call(sdnVnets.create, { vnet: 'net2', zone: 'lan', tag: 20 });
  await call(sdnSubnets.create, {
    vnet: 'net1',
    subnet: '10.0.0.0/24',
    gateway: '10.0.0.1',
    snat: 1,
    'dhcp-range': range(10, 20),
  });
  await call(sdnFabrics.create, { id: 'fab', protocol: 'ospf', area: '0', ip_prefix: '172.20.0.0/24' });
  await call(sdnFabricNodes.create, { ...fabricNode, ip: '172.20.0.1', interfaces: 'name=eth1' });
  await call(sdnPrefixLists.create, { id: 'pl', entries: 'action=permit,prefix=10.0.0.0/8' });
  await call(sdnRouteMapEntries.create, {
    ...mapEntry,
    action: 'permit',
    match: 'key=ip-address-prefix-list,value=pl',
  });
  await apply();
  return { store, call, caller, write, apply };
}

const range = (from: number, to: number) => `start-address=10.0.0.${from},end-address=10.0.0.${to}`;
const subnet = { vnet: 'net1', subnet: 'home-10.0.0.0-24' };
const fabricNode = { fabric_id: 'fab', node_id: 'pve1', protocol: 'ospf' };
const mapEntry = { 'route-map-id': 'my_map', order: 10 };

test('stores and returns objects in the formats of Proxmox VE', async () => {
  const { store, call } = await setUp();
  expect(store.get('sdn/subnets.cfg')?.text).toBe(
    `subnet: home-10.0.0.0-24\n\tdhcp-range ${range(10, 20)}\n\tgateway 10.0.0.1\n\tsnat 1\n\tvnet net1\n`,
  );
  expect(await call(sdnSubnets.get, subnet)).toMatchObject({
    cidr: '10.0.0.0/24',
    snat: 1,
    'dhcp-range': [{ 'end-address': '10.0.0.20' }],
  });
  expect(await call(sdnZones.list, { type: 'evpn' })).toMatchObject([
    { zone: 'ev', mac: expect.stringMatching(/^BC:/) },
  ]);
  expect(await call(sdnFabricsAll)).toMatchObject({
    fabrics: [{ id: 'fab', area: '0' }],
    nodes: [{ ...fabricNode, interfaces: ['name=eth1'] }],
  });
  expect(await call(sdnPending)).toEqual({ locked: 0, changes: [], problems: [] });
  expect(store.list('sdn/').flatMap(({ path, text }) => fileProblems(path, text))).toEqual([]);
});

test.each<[string, Method, RawParams]>([
  ['already defined', sdnZones.create, { zone: 'lan', type: 'simple' }],
  ["'bridge' is required", sdnZones.update, { zone: 'lan', delete: 'bridge' }],
  ["does not have the option 'tag'", sdnZones.update, { zone: 'lan', tag: 5 }],
  ['exactly one of', sdnZones.create, { zone: 'vx', type: 'vxlan' }],
  ["dns 'none' does not exist", sdnZones.update, { zone: 'lan', dns: 'none' }],
  ['modified configuration', sdnZones.update, { zone: 'lan', digest: 'old' }],
  ['is used by vnet net2', sdnZones.remove, { zone: 'lan' }],
  ['is used by subnet', sdnVnets.remove, { vnet: 'net1' }],
  ["also used by vnet 'net2'", sdnVnets.create, { vnet: 'aa', zone: 'lan', tag: 20 }],
  ["also used by zone 'ev'", sdnVnets.create, { vnet: 'aa', zone: 'ev', tag: 500 }],
  ['between 1 and 4094', sdnVnets.update, { vnet: 'net2', tag: 4095 }],
  ['has its own interface vmbr0.9', sdnVnets.update, { vnet: 'net2', tag: 9 }],
  ['already has an interface', sdnVnets.create, { vnet: 'vmbr0', zone: 'home' }],
  ["can't change zone", sdnVnets.update, { vnet: 'net1', zone: 'lan', tag: 3 }],
  ['regex pattern', sdnVnets.update, { vnet: 'net1', alias: 'two\nlines' }],
  ['overlaps 10.0.0.0/24', sdnSubnets.create, { vnet: 'net1', subnet: '10.0.0.0/16' }],
  [
    'overlaps 192.0.2.5/24',
    sdnSubnets.create,
    { vnet: 'net1', subnet: '192.0.2.0/25', gateway: '192.0.2.1' },
  ],
  ['such as 10.1.0.0/24', sdnSubnets.create, { vnet: 'net1', subnet: '10.1.0.5/24' }],
  ['is not in subnet', sdnSubnets.update, { ...subnet, gateway: '10.1.0.1' }],
  ['overlaps 10.0.0.5-', sdnSubnets.update, { ...subnet, 'dhcp-range': [range(5, 9), range(9, 12)] }],
  ['does not exist', sdnSubnets.remove, { ...subnet, vnet: 'net2' }],
  ['cannot delete', sdnIpams.update, { ipam: 'box', delete: 'url-reach' }],
  ['also used by fabric node', sdnFabricNodes.create, { ...fabricNode, node_id: 'pve2', ip: '172.20.0.1' }],
  ['area 0', sdnFabrics.create, { id: 'two', protocol: 'ospf', area: '0.0.0.0', ip_prefix: '172.21.0.0/24' }],
  ['is used by route map', sdnPrefixLists.remove, { id: 'pl' }],
  ['lengths must satisfy', sdnPrefixEntries.update, { id: 'pl', url_seq: 5, le: 33 }],
  ['call itself', sdnRouteMapEntries.update, { ...mapEntry, call: 'my_map' }],
])('refuses a change and writes nothing: %s', async (reason, method, params) => {
  const { store, call } = await setUp();
  const before = store.list('');
  await expect(call(method, params)).rejects.toThrow(reason);
  expect(store.list('')).toEqual(before);
});

test('warns about a setting without effect', async () => {
  const { call } = await setUp();
  expect(await call(sdnSubnets.create, { vnet: 'net2', subnet: '10.0.0.0/24', snat: 1 })).toEqual([
    expect.stringContaining("'snat' configures nothing"),
  ]);
});

test('lists pending changes, and restores every file on rollback', async () => {
  const { store, call } = await setUp();
  const texts = () => store.list('sdn/').map(({ text }) => text);
  const before = texts();
  await call(sdnVnets.update, { vnet: 'net1', delete: 'alias', 'isolate-ports': 1 });
  await call(sdnVnets.remove, { vnet: 'net2' });
  await call(sdnVnets.create, { vnet: 'net3', zone: 'home' });
  await call(sdnFabrics.remove, { id: 'fab' });
  expect(await call(sdnVnets.list, { pending: 1 })).toMatchObject([
    { vnet: 'net1', alias: '社内', state: 'changed', pending: { alias: 'deleted', 'isolate-ports': 1 } },
    { vnet: 'net3', state: 'new', pending: { zone: 'home' } },
    { vnet: 'net2', state: 'deleted' },
  ]);
  await call(sdnRollback);
  expect(texts()).toEqual(before);
});

test('requires the token while the configuration is locked', async () => {
  const { call, apply } = await setUp();
  const token = await call(sdnLock);
  for (const method of [sdnLock, sdnUnlock, sdnRollback])
    await expect(call(method)).rejects.toThrow('lock token');
  await expect(apply()).rejects.toThrow('lock token');
  await expect(call(sdnZones.remove, { zone: 'ev' })).rejects.toThrow('lock token');
  await call(sdnZones.remove, { zone: 'ev', 'lock-token': token });
  await call(sdnUnlock, { force: 1 });
  await expect(call(sdnLock)).rejects.toThrow('pending changes');
  await call(sdnRollback, { 'lock-token': await call(sdnLock, { 'allow-pending': 1 }) });
  expect(await call(sdnPending)).toMatchObject({ locked: 0, changes: [] });
});

test('gives a tag to only one of several parallel requests', async () => {
  const { call } = await setUp();
  const results = await Promise.allSettled(
    ['aa', 'bb', 'cc'].map((vnet) => call(sdnVnets.create, { vnet, zone: 'lan', tag: 7 })),
  );
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
});

test('keeps a VNet that a guest uses, even if the guest was connected after the edit', async () => {
  const { call, write, apply } = await setUp();
  await write('nodes/pve1/qemu-server/100.conf', 'name: a\n\n[old]\nnet0: virtio,bridge=net2\n');
  await call(sdnVnets.remove, { vnet: 'net2' });
  await write('nodes/pve2/lxc/101.conf', 'arch: amd64\n\n[pve:pending]\nnet0: name=eth0,bridge=net2\n');
  await expect(apply()).rejects.toThrow('guests 101 would');
  await call(sdnRollback);
  await expect(call(sdnVnets.remove, { vnet: 'net2' })).rejects.toThrow('guests 101 would');
  await expect(call(sdnZones.update, { zone: 'lan', nodes: 'pve1' })).rejects.toThrow('guests 101 would');
});

test('does not apply a damaged file, and keeps unknown options when it is repaired', async () => {
  const { store, call, write, apply } = await setUp();
  await write('sdn/vnets.cfg', 'vnet: net1\n\tzone home\n\nvnet net2\n\tzone lan\n');
  await expect(apply()).rejects.toThrow('line 4 of');
  await write('sdn/vnets.cfg', 'vnet: net1\n\tzone home\n\ttag x\n\tlater 1\n');
  await expect(apply()).rejects.toThrow("invalid value of 'tag'");
  await call(sdnVnets.update, { vnet: 'net1', delete: 'tag' });
  await apply();
  expect(store.get('sdn/vnets.cfg')?.text).toContain('later 1');
});

test('hides API keys, and keeps an IPAM that an applied zone needs', async () => {
  const { call } = await setUp();
  await call(sdnDns.create, { dns: 'pd', type: 'powerdns', url: 'http://127.0.0.1/', key: 'hidden' });
  expect(JSON.stringify([await call(sdnIpams.list), await call(sdnDns.get, { dns: 'pd' })])).not.toContain(
    'hidden',
  );
  await call(sdnZones.update, { zone: 'lan', delete: 'ipam' });
  await expect(call(sdnIpams.remove, { ipam: 'box' })).rejects.toThrow('used by zone lan');
});

test('numbers, changes and removes the entries of a prefix list', async () => {
  const { call } = await setUp();
  await call(sdnPrefixEntries.create, { id: 'pl', action: 'deny', prefix: '0.0.0.0/0', le: 32 });
  await call(sdnPrefixEntries.update, { id: 'pl', url_seq: 10, ge: 8, delete: ['le'] });
  await call(sdnPrefixEntries.remove, { id: 'pl', url_seq: 5 });
  expect(await call(sdnPrefixEntries.list, { id: 'pl' })).toEqual([
    { action: 'deny', prefix: '0.0.0.0/0', ge: 8, seq: 10 },
  ]);
});

test('confines the administrator of a zone to that zone', async () => {
  const { store, call, caller } = await setUp();
  const denies = (method: Method, params: RawParams) =>
    expect(call(method, params, 'ann@pve')).rejects.toThrow('Permission check');
  expect(await call(sdnVnets.list, {}, 'ann@pve')).toMatchObject([{ vnet: 'net1' }]);
  await call(sdnVnets.create, { vnet: 'own', zone: 'home' }, 'ann@pve');
  await denies(sdnVnets.update, { vnet: 'own', zone: 'lan', tag: 4 });
  await denies(sdnVnets.remove, { vnet: 'net2' });
  await denies(sdnSubnets.list, { vnet: 'net2' });
  await denies(sdnSubnets.create, { vnet: 'net2', subnet: '10.5.0.0/24' });
  await denies(poolUpdate, { poolid: 'web', network: 'vnet/lan/net2' });
  await call(sdnVnets.remove, { vnet: 'net2' });
  await denies(sdnVnets.create, { vnet: 'net2', zone: 'home' });
  expect(await call(sdnPending, {}, 'ann@pve')).toMatchObject({ changes: [{ id: 'own' }] });
  authorizeBridgeUse(store, caller('ann@pve'), { bridge: 'net1' });
  expect(() => authorizeBridgeUse(store, caller('ann@pve'), { bridge: 'net2' })).toThrow(
    '/sdn/zones/lan/net2',
  );
});

test.each([
  ['', [undefined]],
  ['/5', [5]],
  ['/*', [5, 6]],
])('opens only the VLANs of the pool member vnet/lan/net2%s', async (suffix, tags) => {
  const { store, call, caller } = await setUp();
  const member = { poolid: 'web', network: `vnet/lan/net2${suffix}` };
  const bob = caller('bob@pve');
  await call(poolUpdate, member);
  expect(
    [undefined, 5, 6].filter((tag) => bob.can(`/sdn/zones/lan/net2${tag ? `/${tag}` : ''}`, ['SDN.Use'])),
  ).toEqual(tags);
  expect(seesBridge(store, bob, 'net2')).toBe(true);
  const raised = parseUserConfig(`${store.get('user.cfg')?.text}acl:1:/pool/web:bob@pve:PVESDNAdmin:\n`);
  expect(() =>
    authorizePrivilegeChange(readUserConfig(store), raised, 'ann@pve', 'bob@pve', '/pool/web'),
  ).toThrow('SDN.Allocate');
  await call(poolUpdate, { ...member, delete: 1 });
  expect(seesBridge(store, bob, 'net2')).toBe(false);
});

test('applies an existing file with host bits in a subnet, and warns about it', async () => {
  const { call, write, apply } = await setUp();
  await write('sdn/subnets.cfg', 'subnet: home-10.0.0.1-24\n\tvnet net1\n\tgateway 10.0.0.1\n');
  await apply();
  expect(await call(sdnPending)).toMatchObject({ changes: [], problems: [{ severity: 'warning' }] });
});

test('lets Ansible lock, edit and roll back while its previous apply is still running', async () => {
  const applyTasks = [partial<TaskRow>({})];
  const { call, store } = await setUp(applyTasks);
  const lockToken = String(await call(sdnLock, { 'allow-pending': 1 }));
  await call(sdnZones.create, { zone: 'first', type: 'simple', 'lock-token': lockToken });
  await submitApply(store, { author: 'test', lockToken });
  const lock = { 'lock-token': await call(sdnLock) };
  await call(sdnZones.create, { zone: 'second', type: 'simple', ...lock });
  expect(prepareSubmitted(store).zones.map(({ id }) => id)).toEqual(['ev', 'first', 'home', 'lan']);
  await call(sdnRollback, lock);
  // The apply fails.
  applyTasks.pop();
  expect(await call(sdnPending)).toMatchObject({ changes: [{ id: 'first' }] });
  await expect(call(sdnLock)).rejects.toThrow('pending changes');
});

test('returns fabrics and subnets as the bpg provider and Ansible read them', async () => {
  const { call } = await setUp();
  await call(sdnFabrics.update, { id: 'fab', protocol: 'ospf', area: '1' });
  await call(sdnFabricNodes.update, { ...fabricNode, ip: '172.20.0.9' });
  expect(await call(sdnFabrics.get, { id: 'fab', pending: 1 })).toMatchObject({ area: '1' });
  const { fabric_id, node_id } = fabricNode;
  expect(await call(sdnFabricNodes.get, { fabric_id, node_id, pending: 1 })).toMatchObject({
    ip: '172.20.0.9',
  });
  await call(sdnSubnets.update, { vnet: 'net1', subnet: 'home-10.0.0.0-24', delete: ['dhcp-range', 'snat'] });
  expect(await call(sdnSubnets.list, { vnet: 'net1' })).toMatchObject([{ 'dhcp-range': [], mask: '24' }]);
});
