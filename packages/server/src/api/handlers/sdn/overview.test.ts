import type { Method } from '@ryokan/api/method.ts';
import {
  sdnPrivateCreate,
  sdnPrivateDelete,
  sdnPrivateGet,
  sdnPrivateUpdate,
  sdnTopology,
} from '@ryokan/api/methods/sdn/overview.ts';
import { type RawParams, requireValid } from '@ryokan/api/validate.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readUserConfig } from '../../../access/access-documents.ts';
import { privilegesOnPath } from '../../../access/permissions.ts';
import { membersPath } from '../../../cluster/members-document.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { guestPath } from '../../../guests/core/guest-store.ts';
import * as bridge from '../../../network/bridge.ts';
import { commitRunning, prepareApply, prepareZones } from '../../../network/sdn/config/change.ts';
import { pendingChanges } from '../../../network/sdn/config/pending.ts';
import { sdnWarnings } from '../../../network/sdn/config/validate.ts';
import { testServices } from '../../../node/testing/services.ts';
import { createCall } from '../../call.ts';
import { HandlerTable, Reply } from '../../handler-table.ts';
import { sdnOverviewHandlers } from './overview.ts';
import '../../../procedures/sdn/topology.ts';
import './private-network.ts';

beforeEach(() => {
  vi.spyOn(bridge, 'interfaces').mockResolvedValue([
    {
      name: 'vmbr0',
      kind: 'bridge',
      mtu: 1400,
      loopback: false,
      up: true,
      carrier: true,
      addresses: [{ family: 'inet', address: '192.0.2.1', prefix: 24, scope: 'global' }],
    },
  ]);
  vi.spyOn(bridge, 'routes').mockResolvedValue(
    ['default', '0.0.0.0/1', '10.78.0.0/23'].map((destination) => ({ destination, device: 'vmbr0' })),
  );
});
afterEach(() => void vi.restoreAllMocks());

function setUp() {
  const store = new MemoryStore();
  const privileges = (user: string, path: string) => privilegesOnPath(readUserConfig(store), user, path).set;
  const services = testServices({ store, access: { privileges } });
  const table = new HandlerTable();
  sdnOverviewHandlers(table, services);
  async function call(method: Method, params: RawParams, user = 'root@pam'): Promise<unknown> {
    const entry = table.get(method.id);
    if (entry?.kind !== 'call') throw new Error('no handler');
    const caller = createCall(services, { user, remote: 'local', source: new AbortController() });
    const result = await entry.handle(requireValid(method.params, params), caller);
    return result instanceof Reply ? result.data : result;
  }
  const write = (path: string, text: string) => store.commit([], [{ path, text }]);
  return { store, call, write, node: services.settings.node };
}

test('creates a network with DHCP on a single node, in a subnet without a route', async () => {
  const { store, call } = setUp();
  expect(await call(sdnPrivateCreate, { vnet: 'lab', snat: '1' })).toEqual({
    vnet: 'lab',
    type: 'vxlan',
    tag: 10000,
    subnet: '10.78.2.0/24',
    mtu: 1450,
    dhcp: 1,
  });
  expect(sdnWarnings(prepareApply(store, undefined))).toEqual([]);
});

test('gives concurrently created networks of a cluster their own subnets and VNIs', async () => {
  const { store, call, write, node } = setUp();
  const nodes = { [node]: { id: 1, address: '192.0.2.1' }, other: { id: 2, address: '192.0.2.2' } };
  await write(membersPath, JSON.stringify({ name: 'test', version: 1, nodes }));
  await Promise.all(
    ['1', '1', '0'].map((snat, index) => call(sdnPrivateCreate, { vnet: `net${index}`, snat })),
  );
  const config = prepareApply(store, undefined);
  const zone = { type: 'vxlan', mtu: 1350, dhcp: 'dnsmasq', 'cluster-peers': true };
  expect(config.zones).toMatchObject([zone, zone, zone]);
  expect(new Set(config.subnets.map(({ cidr }) => cidr)).size).toBe(3);
  expect(sdnWarnings(config)).toEqual([]);
});

test('refuses a second IPv4 gateway in a private network', async () => {
  const { store, call, write } = setUp();
  await call(sdnPrivateCreate, { vnet: 'lab' });
  const second = '\nsubnet: lab-10.5.0.0-24\n\tvnet lab\n\tgateway 10.5.0.1\n';
  await write('sdn/subnets.cfg', `${store.get('sdn/subnets.cfg')?.text}${second}`);
  expect(() => prepareApply(store, undefined)).toThrow('only one gateway');
});

test.each([
  ['vmbr0', '10.0.0.0/24'],
  ['lab', '192.0.2.0/25'],
  ['lab', '10.0.0.0/32'],
])('refuses %s with %s and leaves nothing behind', async (vnet, subnet) => {
  const { store, call } = setUp();
  await expect(call(sdnPrivateCreate, { vnet, subnet })).rejects.toMatchObject({ code: 'parameter' });
  expect(pendingChanges(store)).toEqual([]);
});

test('lists only the networks and guests that the user may see', async () => {
  const { store, call, write, node } = setUp();
  for (const vnet of ['lab', 'other']) await call(sdnPrivateCreate, { vnet });
  await commitRunning(store, prepareApply(store, undefined), { author: 'test' });
  await write(
    'user.cfg',
    'user:ann@pve:1:0::::::\nacl:1:/sdn/zones/lab:ann@pve:PVESDNUser:\nacl:1:/vms/100:ann@pve:PVEVMUser:\n',
  );
  for (const vmid of [100, 101])
    await write(guestPath('lxc', node, vmid), `net0: name=eth0,bridge=lab,ip=10.78.2.${vmid}/24\n`);
  expect(await call(sdnTopology, {}, 'ann@pve')).toMatchObject([
    { vnet: 'lab', nodes: [node], guests: [{ vmid: 100, addresses: ['10.78.2.100'] }] },
  ]);
});

test('creates, renames and removes a network by its label, together with its pool membership', async () => {
  const { store, call, write } = setUp();
  await write('user.cfg', 'user:ann@pve:1:0::::::\npool:ann::::\nacl:1:/pool/ann:ann@pve:PVEVMAdmin:\n');
  const { vnet } = (await call(sdnPrivateCreate, { vnet: '教室', pool: 'ann' })) as { vnet: string };
  expect(vnet).toMatch(/^net[a-z\d]{5}$/);
  const mayUse = () =>
    privilegesOnPath(readUserConfig(store), 'ann@pve', `/sdn/zones/${vnet}/${vnet}`).set.has('SDN.Use');
  expect(mayUse()).toBe(true);
  await expect(call(sdnPrivateCreate, { label: '教室' })).rejects.toMatchObject({ code: 'exists' });

  await call(sdnPrivateUpdate, { vnet: '教室', label: '実習室', snat: '1', subnet: '10.9.0.0/24' });
  expect(await call(sdnPrivateGet, { vnet }, 'ann@pve')).toMatchObject({
    label: '実習室',
    snat: 1,
    subnet: '10.9.0.0/24',
  });
  await expect(call(sdnPrivateDelete, { vnet }, 'ann@pve')).rejects.toMatchObject({ code: 'forbidden' });
  await call(sdnPrivateDelete, { vnet: '実習室' });
  expect(pendingChanges(store)).toEqual([]);
  expect(mayUse()).toBe(false);
});

test('applies one network and leaves the changes of another one pending', async () => {
  const { store, call } = setUp();
  for (const vnet of ['classroom', 'other']) await call(sdnPrivateCreate, { vnet });
  await commitRunning(store, prepareZones(store, ['classroo']), { author: 'test' });
  expect(pendingChanges(store).map(({ id }) => id.split('-')[0])).toEqual(['other', 'other', 'other']);
  expect(await call(sdnTopology, {})).toMatchObject([
    { vnet: 'classroo', label: 'classroom', private: 1 },
    { vnet: 'vmbr0', type: 'bridge' },
  ]);
});
