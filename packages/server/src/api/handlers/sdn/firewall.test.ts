import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { formatRange } from '@ryokan/api/ip-address.ts';
import type { Method } from '@ryokan/api/method.ts';
import { clusterFirewall, vnetFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { type RawParams, requireValid } from '@ryokan/api/validate.ts';
import { expect, test } from 'vitest';
import { compileFirewall } from '../../../network/firewall/compile.ts';
import { addressRanges } from '../../../network/firewall/compile-rule.ts';
import { parseDocument } from '../../../network/firewall/document.ts';
import { filteredVnets } from '../../../network/sdn/firewall/documents.ts';
import { withSdnSets } from '../../../network/sdn/ipam/ip-sets.ts';
import { testServices } from '../../../node/testing/services.ts';
import { addressTestbed, author } from '../../../procedures/sdn/testing/address-testbed.ts';
import { type Call, HandlerTable } from '../../handler-table.ts';
import { firewallHandlers } from '../firewall/firewall.ts';

const vnet = 'net1';
const rule = { vnet, type: 'forward', action: 'ACCEPT', enable: 1, source: '+sdn/guest-ipam-100' };

async function setUp() {
  const bed = await addressTestbed();
  const table = new HandlerTable();
  firewallHandlers(table, testServices({ store: bed.store }));
  async function call(method: Method, params: RawParams, privilege = 'SDN.Allocate'): Promise<unknown> {
    const entry = table.get(method.id);
    if (entry?.kind !== 'call') throw new Error('no handler');
    const can: Call['can'] = (path, privileges) =>
      path === '/sdn/zones/home/net1' && privileges.some((name) => name === privilege);
    return entry.handle(requireValid(method.params, params), partial<Call>({ user: author, can }));
  }
  await bed.put(100);
  await call(vnetFirewall.options.set, { vnet, enable: 1, policy_forward: 'DROP' });
  await call(vnetFirewall.rules.create, rule);
  return { ...bed, call, cluster: withSdnSets(bed.store, parseDocument('[OPTIONS]\nenable: 1\n')) };
}

test('checks permissions and rules, and removes the rules with the VNet', async () => {
  const { call, ...bed } = await setUp();
  const { list, create } = vnetFirewall.rules;
  await expect(call(list, { vnet }, 'SDN.Use')).rejects.toMatchObject({ code: 'forbidden' });
  await expect(call(create, rule, 'SDN.Audit')).rejects.toMatchObject({ code: 'forbidden' });
  for (const wrong of [{ vnet: 'vmbr0' }, { type: 'in' }, { iface: 'eth0' }, { dest: '+sdn/none-all' }])
    await expect(call(create, { ...rule, ...wrong })).rejects.toThrow();
  expect(await call(list, { vnet }, 'SDN.Audit')).toHaveLength(1);
  expect(await call(clusterFirewall.refs, {})).toHaveLength(4);
  expect(bed.findings()).toBe('sdn-firewall-off net1');
  await bed.remove(100);
  await bed.apply({ 'sdn/vnets.cfg': null, 'sdn/subnets.cfg': null });
  expect(bed.store.list('sdn/firewall/')).toEqual([]);
});

test.each([
  ['net1-all', '10.0.0.0/29'],
  ['net1-gateway', '10.0.0.1'],
  ['net1-no-gateway', '10.0.0.0,10.0.0.2-10.0.0.7'],
  ['guest-ipam-999', ''],
])('generates the IP set %s', async (name, expected) => {
  const { cluster } = await setUp();
  expect(addressRanges({ dc: cluster }, `+sdn/${name}`, 4).map(formatRange).join()).toBe(expected);
});

// A closed port answers with a reset, which shows that packets pass in both directions.
const packetScript = `set -e
mount -t tmpfs none /run
ip link add net1 up type bridge nf_call_iptables 1
ip address add 10.0.0.1/29 dev net1
for n in 2 3; do
  ip netns add g$n
  ip link add p$n up master net1 type veth peer name eth0 netns g$n
  ip -n g$n address add 10.0.0.$n/29 dev eth0
  ip -n g$n link set eth0 up
done
echo "$1" | nft -f -
try() { LC_ALL=C ip netns exec g$1 timeout $4 bash -c ": </dev/tcp/10.0.0.$2/$3" 2>&1 | grep -q refused && echo pass || echo drop; }
echo $(try 2 3 80 20) $(try 2 1 80 20) $(try 3 1 53 20) $(try 3 2 80 0.3) $(try 3 1 80 0.3)`;

test('filters packets between guests and to the node, except for DNS', async (context) => {
  if (
    spawnSync('unshare', ['-nm', 'nft', 'list', 'tables']).status !== 0 ||
    !existsSync('/proc/sys/net/bridge')
  )
    context.skip('needs root, nft and br_netfilter');
  const { store, cluster } = await setUp();
  const vnets = filteredVnets(store).flatMap((other) => [other, { ...other, name: 'routed', isInVrf: true }]);
  const { text, problems } = compileFirewall({
    table: 'test',
    cluster,
    logGroup: 1,
    guests: [],
    vnets,
    tracking: 'marks',
    reject: false,
  });
  expect(problems).toEqual([]);
  const { stdout, stderr } = spawnSync('unshare', ['-nm', 'bash', '-c', packetScript, 'test', text], {
    encoding: 'utf8',
  });
  expect(stdout, stderr).toBe('pass pass pass drop drop\n');
}, 90_000);
