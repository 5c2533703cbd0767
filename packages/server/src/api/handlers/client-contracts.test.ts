/** Tests responses and error messages that the Terraform providers, the CSI driver, go-proxmox, Pulse and ProxLB depend on. */
import type { Method } from '@ryokan/api/method.ts';
import { groupRead, roleRead } from '@ryokan/api/methods/access/access-rules.ts';
import { poolDeleteByPath, poolRead } from '@ryokan/api/methods/access/pools.ts';
import { clusterFirewall, containerFirewall, guestFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { replicationDelete } from '@ryokan/api/methods/migration/replication.ts';
import { qemuRrddata } from '@ryokan/api/methods/node/metrics.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { toInterface } from '../../guests/lxc/interfaces.ts';
import { assertAgentConfigured } from '../../guests/qemu/agent/agent.ts';
import { parseVmConfigChange } from '../../guests/qemu/config-change.ts';
import { networkRows } from '../../network/host/interface-rows.ts';
import { testServices } from '../../node/testing/services.ts';
import { type Call, HandlerTable } from '../handler-table.ts';
import { accessHandlers } from './access/access.ts';
import { accessUserHandlers } from './access/access-users.ts';
import { poolHandlers } from './access/pools.ts';
import { firewallHandlers } from './firewall/firewall.ts';
import { replicationHandlers } from './migration/replication.ts';
import { metricsHandlers } from './node/metrics.ts';
import { Testbed } from './storage/testing/storage-testbed.ts';

let bed: Testbed;

beforeEach(async () => {
  bed = await Testbed.make();
  await registerGuest(bed.services.store, 'qemu', 'pve1', 100, 'agent: 1\n', 'test');
  await bed.services.store.commit([], [{ path: 'user.cfg', text: 'pool:full::100:local:\n' }]);
});
afterEach(() => bed.cleanup());

async function call(method: Method, params: Record<string, unknown>): Promise<unknown> {
  const rows = ['pve2', 'pve1'].map((node) => ({ type: 'storage' as const, storage: 'local', node }));
  const sampler = { series: () => ({ read: () => [{ time: 60, cpu: 0.5 }] }) };
  const daemon = { resources: { list: () => rows }, sampler, guests: new Map(), membership: {} };
  const services = testServices({ ...bed.services, ...daemon });
  const table = new HandlerTable();
  const areas = [accessHandlers, accessUserHandlers, poolHandlers, replicationHandlers, firewallHandlers];
  for (const register of [...areas, metricsHandlers]) register(table, services);
  const entry = table.get(method.id);
  if (entry?.kind !== 'call') throw new Error(`${method.id} has no handler`);
  const root = { user: 'root@pam', isRoot: true, can: () => true, authorize: () => {} };
  return entry.handle(params, partial<Call>(root));
}

it.each([
  [/^delete pool failed: pool 'full' is not empty/, poolDeleteByPath, { poolid: 'full' }],
  [/^delete pool failed: pool 'none' does not exist/, poolDeleteByPath, { poolid: 'none' }],
  [/^pool 'none' does not exist/, poolRead, { poolid: 'none' }],
  [/no such job/, replicationDelete, { id: '100-0' }],
  [/does not exist/, groupRead, { groupid: 'none' }],
  [/does not exist/, roleRead, { roleid: 'none' }],
  [/no such security group/, clusterFirewall.groups.rules.list, { group: 'none' }],
] as const)('fails with %s', async (text, method, params) => {
  await expect(call(method, params)).rejects.toThrow(text);
});

it.each([
  ['VM', guestFirewall],
  ['container', containerFirewall],
] as const)('reads the firewall of a removed %s as empty, but refuses to change it', async (_, methods) => {
  const removed = { node: 'pve1', vmid: 101 };
  expect(await call(methods.rules.list, removed)).toEqual([]);
  expect(await call(methods.aliases.list, removed)).toEqual([]);
  expect(await call(methods.options.get, removed)).toEqual({ digest: expect.any(String) });
  await expect(call(methods.ipset.members, { ...removed, name: 'a' })).rejects.toThrow(/^no such IPSet/);
  await expect(call(methods.options.set, { ...removed, enable: true })).rejects.toThrow(/does not exist/);
});

it('reports a stopped VM to a guest agent request as "is not running"', () => {
  expect(() => assertAgentConfigured(bed.services, 100)).toThrow(/^VM 100 is not running/);
});

it('lists a storage once as a pool member, with the values of this node', async () => {
  expect(await call(poolRead, { poolid: 'full' })).toMatchObject({ members: [{ node: 'pve1' }] });
});

it('returns the numbers of a network interface as strings', () => {
  const vlan = {
    iface: 'v',
    type: 'vlan',
    families: [],
    mtu: 9000,
    'vlan-id': 5,
    cidr6: 'fd00::1/64',
  } as const;
  expect(networkRows([], [partial(vlan)], undefined)).toMatchObject([
    { mtu: '9000', 'vlan-id': '5', netmask6: '64', priority: 1 },
  ]);
});

it('returns the prefix length of a container address as a string', () => {
  const link = { ifname: 'eth0', addr_info: [{ family: 'inet', local: '192.0.2.1', prefixlen: 24 }] };
  expect(toInterface(link)).toMatchObject({ inet: '192.0.2.1/24', 'ip-addresses': [{ prefix: '24' }] });
});

it('returns the metrics of a container at the path of VMs', async () => {
  await registerGuest(bed.services.store, 'lxc', 'pve1', 200, 'memory: 64\n', 'test');
  expect(await call(qemuRrddata, { vmid: 200, timeframe: 'hour' })).toMatchObject([{ cpu: 0.5 }]);
  await expect(call(qemuRrddata, { vmid: 201, timeframe: 'hour' })).rejects.toThrow('does not exist');
});

it.each(['none', 'cdrom'])('takes the drive %s for a CD-ROM drive', (file) => {
  expect(parseVmConfigChange({ ide2: file }).set).toEqual({ ide2: `${file},media=cdrom` });
});

it('copies a volume to a target name without a storage', async () => {
  await bed.services.storage.allocate('local', { vmid: 9999, format: 'raw', size: 1024 ** 2 });
  const source = '/nodes/pve1/storage/local/content/9999/vm-9999-disk-0.raw';
  expect((await bed.task('POST', source, { target: '9999/vm-9999-pvc-2.raw' })).status).toBe('OK');
  expect(await bed.services.storage.info('local:9999/vm-9999-pvc-2.raw')).toMatchObject({ vmid: 9999 });
});
