/**
 * Sends packets through the zones and fabrics that need kernel modules, with the kernel, ifupdown2 and FRR of
 * Debian 13. The tests build on each other. If `RYOKAN_KEEP_MACHINE` names a folder, the machine keeps running there.
 */
import { generateKeyPairSync } from 'node:crypto';
import { rmSync } from 'node:fs';
import {
  emptySdnConfig,
  type SdnConfig,
  type Subnet,
  type Vnet,
  type Zone,
} from '@ryokan/server/network/sdn/model.ts';
import { evpnConfig, withFabric } from '@ryokan/server/network/sdn/routing/testing/samples.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { keptFolder, machineFolder } from '../support/lab/machine-folder.ts';
import { SdnMachine } from '../support/lab/sdn/machine.ts';

const timeoutMs = 1_800_000;
let folder: string;
let machine: SdnMachine;

beforeAll(async () => {
  folder = machineFolder('sdn');
  machine = new SdnMachine(folder);
  await machine.start();
}, timeoutMs);

afterAll(() => {
  if (keptFolder) return;
  machine.stop();
  rmSync(folder, { recursive: true });
});

const keys = [1, 2, 3].map(() => {
  const { x = '', d = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' });
  return [x, d].map((key) => Buffer.from(key, 'base64url').toString('base64'));
});

/** The script prints a line for each failed check. `product NODE apply` applies the configuration. */
function scenario(title: string, config: SdnConfig, script: string): void {
  const check = async () => {
    await machine.upload('input.json', JSON.stringify({ config, wireguardKeys: Object.fromEntries(keys) }));
    const failures = await machine.sh(script);
    expect(failures, failures).toBe('');
  };
  test(title, check, timeoutMs);
}

const vnet = (id: string, zone: string, tag?: number): Vnet => ({
  id,
  type: 'vnet',
  zone,
  ...(tag ? { tag } : {}),
});

const switched = withFabric(
  {
    ...emptySdnConfig,
    zones: [
      { id: 'vl', type: 'vlan', bridge: 'vmbr0' },
      { id: 'qq', type: 'qinq', bridge: 'vmbr0', tag: 20, mtu: 1496 },
      { id: 'ad', type: 'qinq', bridge: 'vmbr0', tag: 30, mtu: 1496, 'vlan-protocol': '802.1ad' },
      { id: 'vx', type: 'vxlan', fabric: 'fab' },
    ],
    vnets: [
      vnet('ten', 'vl', 10),
      { ...vnet('trunk', 'vl', 11), vlanaware: true },
      vnet('inner', 'qq', 5),
      vnet('outer', 'qq'),
      vnet('stag', 'ad', 5),
      vnet('secret', 'vx', 40),
    ],
  },
  'wireguard',
  {},
  (number) => ({
    endpoint: `192.0.2.${number}`,
    interfaces: [`name=wg0,listen_port=51820,public_key=${keys[number - 1]?.[0]}`],
    peers: [`type=internal,node=n${number === 1 ? 2 : 1},node_iface=wg0,iface=wg0`],
  }),
);

scenario(
  "keeps the node's own VLAN device when a guest asks for its tag",
  emptySdnConfig,
  `on 1 ip link add link eno1 name eno1.9 type vlan id 9
  product 1 connect veth100i0 9 | grep -q 'VLAN 9' || echo 'the tag was not refused'
  on 1 ip link delete eno1.9
  on 1 ip link add link vmbr0 name office up type vlan id 9; on 1 ip address add 10.9.0.1/24 dev office
  product 1 connect veth100i0 9 | grep -q 'office is in VLAN 9' || echo 'the tag on the bridge was not refused'
  on 1 ip link delete office`,
);

scenario(
  "refuses a VNet in the VLAN of one of the node's devices, whatever its name",
  { ...emptySdnConfig, zones: [{ id: 'vl', type: 'vlan', bridge: 'vmbr0' }], vnets: [vnet('nine', 'vl', 9)] },
  `for device in '1 vmbr0 office' '2 vmbr0 office' '2 eno1 eno1.9'; do
    set -- $device; on $1 ip link add link $2 name $3 type vlan id 9
    product $1 check | grep -q "own interface $3" || echo "$device was not reported"
    on $1 ip link delete $3
  done
  product 2 check`,
);

scenario(
  'adds VLAN, QinQ and WireGuard networks without interrupting tagged guests',
  switched,
  `for n in 1 2; do add_guest 10$n $n vmbr0 10; product $n connect veth10$n'i0' 10; done
  reaches 101 10.10.0.102
  # These edits are never loaded, not even for the interfaces that the zones are stacked on.
  sed -i -e 's,192.0.2.[12]/,192.0.2.9/,' -e 's/bridge-ports eno1/bridge-ports none/' /lab/n[12]/network/interfaces
  for n in 1 2; do lossless 101 10.10.0.102 product $n apply; done
  for n in 1 2; do
    on $n ip -brief address show vmbr0 | grep -q " 192.0.2.$n/" || echo "n$n has loaded the edit"
    sed -i -e "s,192.0.2.9/,192.0.2.$n/," -e 's/bridge-ports none/bridge-ports eno1/' /lab/n$n/network/interfaces
  done`,
);

scenario(
  'sends the configured tags to the switch from plain and VLAN-aware bridges',
  switched,
  `vlan() { ip link add link $1 name v$2 up type vlan id $3 protocol $4; ip address add 10.$2.0.254/24 dev v$2; }
  vlan switch 10 10 802.1q; vlan switch 20 20 802.1q; vlan v20 21 5 802.1q; vlan switch 30 30 802.1ad; vlan v30 31 5 802.1q
  vlan switch 11 11 802.1q; vlan v11 12 7 802.1q
  for n in 1 2; do
    add_guest 16$n $n trunk 12; on $n bridge vlan add dev veth16$n'i0' vid 7 pvid untagged; reaches 16$n 10.12.0.254 1496
    add_guest 11$n $n ten 10; reaches 11$n 10.10.0.254; reaches 11$n 10.10.0.10$n
    add_guest 12$n $n outer 20; reaches 12$n 10.20.0.254 1496
    add_guest 13$n $n inner 21; reaches 13$n 10.21.0.254 1496
    add_guest 14$n $n stag 31; reaches 14$n 10.31.0.254 1496
  done
  reaches 111 10.10.0.112; reaches 131 10.21.0.132 1496; reaches 141 10.31.0.142 1496
  on 1 grep -vx 1496 /sys/class/net/{ln,pr}_qq/mtu
  add_guest 149 1 stag 21; blocked 149 10.21.0.131; blocked 149 10.21.0.132`,
);

scenario("leaves the node's own configuration editable", switched, 'product 2 syntax');

scenario(
  'carries VXLAN through WireGuard, also during another apply',
  switched,
  `nft 'add table ip tap; add chain ip tap plain { type filter hook prerouting priority 0; }; add rule ip tap plain udp dport 4789 counter'
  for n in 1 2; do add_guest 15$n $n secret 40 1370; done
  reaches 151 10.40.0.152 1370
  # Broadcasts are also meant for n3, to which these nodes have no tunnel.
  nft list table ip tap | grep -q 'packets 0 ' || echo 'frames left unencrypted'
  lossless 151 10.40.0.152 product 1 apply
  reaches 111 10.10.0.112; reaches 141 10.31.0.142 1496`,
);

const staysConnected = `on 2 ping -c1 -w10 198.51.100.1 >/dev/null || echo 'the node is disconnected'`;

const leftovers = `on $n ls /sys/class/net | grep -vxE 'lo|eno1|eno1.10|vmbr0|vmbr0v10|veth.*|(left|right).*|bonding_masters'
  on $n nft list tables`;

scenario(
  'removes the switched networks without interrupting tagged guests',
  emptySdnConfig,
  `for n in 1 2; do lossless 101 10.10.0.102 product $n apply; ${leftovers}; done`,
);

scenario(
  'reports a VNet in the untagged VLAN of a bridge, and stays connected even if it is loaded',
  { ...emptySdnConfig, zones: [{ id: 'vl', type: 'vlan', bridge: 'vmbr0' }], vnets: [vnet('one', 'vl', 1)] },
  `product 2 apply | grep 'untagged VLAN' >/dev/null || echo 'the tag was not reported'
  ${staysConnected}`,
);

scenario(
  'stays connected when that VNet is removed',
  emptySdnConfig,
  `n=2; product $n apply; ${leftovers}; ${staysConnected}`,
);

const subnets = (name: string, zone: string, number: number): Subnet[] =>
  [
    { cidr: `10.${number}.0.0/24`, gateway: `10.${number}.0.1` },
    { cidr: `fd${number}::/64`, gateway: `fd${number}::1` },
  ].map((subnet) => ({
    ...subnet,
    id: `${zone}-${subnet.cidr}`,
    type: 'subnet',
    zone,
    vnet: name,
    snat: true,
  }));

const evpnZone = (id: string, vni: number, options: Partial<Zone>): Zone => ({
  id,
  type: 'evpn',
  controller: 'ctl',
  'vrf-vxlan': vni,
  mac: `02:00:00:00:01:${vni}`,
  ...options,
});

const routed: SdnConfig = {
  ...evpnConfig(),
  zones: [
    evpnZone('ev', 50, { exitnodes: 'n1,n2', 'exitnodes-primary': 'n1' }),
    evpnZone('loc', 60, { exitnodes: 'n2', 'exitnodes-local-routing': true }),
  ],
  vnets: [vnet('web', 'ev', 51), vnet('db', 'ev', 52), vnet('far', 'loc', 61)],
  subnets: [...subnets('web', 'ev', 51), ...subnets('db', 'ev', 52), ...subnets('far', 'loc', 61)],
};

scenario(
  'switches and routes between the VNets of an EVPN zone',
  routed,
  `for n in 1 2 3; do
    product $n apply
    add_guest 20$n $n web 51 1450; add_guest 21$n $n db 52 1450; add_guest 22$n $n far 61 1450
  done
  # EVPN announces a guest only after it has sent something.
  for vmid in 21{1,2,3}; do reaches $vmid 10.52.0.1 1450; reaches $vmid fd52::1 1450; done
  for address in 10.51.0.1 10.51.0.201 10.52.0.21{1,2,3} fd51::201 fd52::212; do reaches 203 $address 1450; done`,
);

// The outside network has no route to the guests, so a response proves the translation.
scenario(
  'translates addresses on the exit nodes',
  routed,
  'for vmid in 20{1,2,3} 22{1,2,3}; do reaches $vmid 198.51.100.1 1450; reaches $vmid 2001:db8::fe 1450; done',
);

scenario(
  'separates EVPN zones from each other and from the nodes, except for local routing',
  routed,
  `for vmid in 201 203; do for address in 10.61.0.222 192.0.2.{1,3}; do blocked $vmid $address; done; done
  blocked 223 10.51.0.202; blocked 223 192.0.2.2
  for address in 10.61.0.22{2,3}; do on 2 ping -c1 -w10 $address >/dev/null || echo "n2 does not reach $address"; done`,
);

const extended = {
  ...routed,
  vnets: [...routed.vnets, vnet('new', 'ev', 53)],
  subnets: [...routed.subnets, ...subnets('new', 'ev', 53)],
};

scenario('adds an EVPN VNet without losing packets', extended, 'lossless 223 198.51.100.1 product 2 apply');

scenario(
  'uses the standby exit node while the primary one restarts',
  routed,
  `power_off 1; reaches 203 198.51.100.1 1450
  boot 1; product 1 activate
  add_guest 231 1 db 52 1450; reaches 231 10.51.0.203 1450; reaches 231 198.51.100.1 1450; reaches 203 198.51.100.1 1450`,
);

const fabrics = (['ospf', 'openfabric', 'bgp'] as const).map((protocol, index) =>
  withFabric(emptySdnConfig, protocol, { id: `f${index}`, ip_prefix: `172.20.${index}.0/24` }, (number) => ({
    id: `f${index}_n${number}`,
    fabric_id: `f${index}`,
    ip: `172.20.${index}.${number}`,
    interfaces: [...(number > 1 ? [`name=left${index}`] : []), ...(number < 3 ? [`name=right${index}`] : [])],
  })),
);

scenario(
  'routes through the middle node of each kind of fabric, and moves EVPN onto one',
  {
    ...routed,
    controllers: [{ id: 'ctl', type: 'evpn', asn: 65000, fabric: 'f0' }],
    fabrics: fabrics.flatMap((config) => config.fabrics),
    fabricNodes: fabrics.flatMap((config) => config.fabricNodes),
  },
  `for f in 0 1 2; do for n in 1 2; do on $n ip link add right$f type veth peer name left$f netns $(</lab/n$((n + 1))/pid); done; done
  for n in 1 2 3; do product $n apply; done
  for f in 0 1 2; do on 1 ping -c1 -w40 172.20.$f.3 >/dev/null || echo "fabric $f has no route"; done
  reaches 231 10.51.0.203 1450; reaches 203 198.51.100.1 1450`,
);

scenario(
  'removes EVPN and the fabrics without leftovers',
  emptySdnConfig,
  `n=2; product $n apply; ${leftovers}
  on $n ip -brief address | grep 172.20
  on $n ip route show table all | grep -E '^(10|172)[.]|^unreachable|^blackhole'
  pgrep --list-name --ns $(</lab/n$n/pid) --nslist net --uid frr
  ${staysConnected}`,
);
