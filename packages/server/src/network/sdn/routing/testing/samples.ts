/** Routing configurations for the nodes n1 to n3, which have the addresses 192.0.2.1 to 192.0.2.3. */
import type { FabricProtocol } from '@ryokan/api/schema/sdn/routing.ts';
import type { HostFacts } from '../../compiler/plan.ts';
import {
  type Controller,
  emptySdnConfig,
  type Fabric,
  type FabricNode,
  type SdnConfig,
  type Zone,
} from '../../model.ts';

export const factsOf = (number: number): HostFacts => ({
  node: `n${number}`,
  routes: {},
  links: ['lan', 'left', 'right'].map((name) => ({
    name,
    kind: 'other',
    mtu: 1500,
    addresses: name === 'lan' ? [`192.0.2.${number}/24`] : [],
    uplinks: [],
  })),
});

export const evpnConfig = (zone: Partial<Zone> = {}, controller: Partial<Controller> = {}): SdnConfig => ({
  ...emptySdnConfig,
  controllers: [
    { id: 'ctl', type: 'evpn', asn: 65000, peers: '192.0.2.1,192.0.2.2,192.0.2.3', ...controller },
  ],
  zones: [{ id: 'ev', type: 'evpn', controller: 'ctl', 'vrf-vxlan': 1000, ...zone }],
  vnets: [{ id: 'web', type: 'vnet', zone: 'ev', tag: 100 }],
  subnets: [
    {
      id: 'ev-10.1.0.0-24',
      type: 'subnet',
      zone: 'ev',
      vnet: 'web',
      cidr: '10.1.0.0/24',
      gateway: '10.1.0.1',
      snat: true,
    },
    { id: 'ev-fd01::-64', type: 'subnet', zone: 'ev', vnet: 'web', cidr: 'fd01::/64', gateway: 'fd01::1' },
    { id: 'far-10.2.0.0-24', type: 'subnet', zone: 'far', vnet: 'db', cidr: '10.2.0.0/24' },
  ],
});

export const withFabric = (
  config: SdnConfig,
  protocol: FabricProtocol,
  fabric: Partial<Fabric> = {},
  node: (number: number) => Partial<FabricNode> = () => ({}),
): SdnConfig => ({
  ...config,
  fabrics: [
    { id: 'fab', type: `${protocol}_fabric`, protocol, ip_prefix: '172.20.0.0/24', area: '0', ...fabric },
  ],
  fabricNodes: [1, 2, 3].map(
    (number): FabricNode => ({
      id: `fab_n${number}`,
      type: `${protocol}_node`,
      protocol,
      fabric_id: 'fab',
      node_id: `n${number}`,
      ip: `172.20.0.${number}`,
      ...(protocol === 'bgp' ? { asn: 65100 + number } : {}),
      interfaces: ['name=left', 'name=right'],
      ...node(number),
    }),
  ),
});

const clauses = (...texts: string[]) => texts.map((text) => `key=${text.replace(' ', ',value=')}`);

/** Uses all kinds of controllers, and every clause of route maps. */
export const everyOption: SdnConfig = {
  ...evpnConfig({
    exitnodes: 'n1,n2',
    'exitnodes-primary': 'n2',
    'advertise-subnets': true,
    'rt-import': '1:2',
  }),
  controllers: [
    ...evpnConfig({}, { 'route-map-out': 'own' }).controllers,
    {
      id: 'up',
      type: 'bgp',
      node: 'n1',
      asn: 65001,
      peers: '192.0.2.3,192.0.2.9',
      ebgp: true,
      'ebgp-multihop': 3,
      loopback: 'lan',
      'bgp-multipath-as-path-relax': true,
    },
    {
      id: 'is',
      type: 'isis',
      node: 'n1',
      'isis-domain': 'core',
      'isis-ifaces': 'lan',
      'isis-net': '49.0002.0000.0000.0001.00',
    },
  ],
  prefixLists: [
    {
      id: 'nets',
      type: 'prefix-list',
      entries: ['action=permit,prefix=10.1.2.3/8,ge=16,le=24', 'action=deny,prefix=::/0,ge=0'],
    },
  ],
  routeMaps: [
    {
      id: 'own_0',
      type: 'route-map-entry',
      'route-map-id': 'own',
      order: 0,
      action: 'permit',
      match: clauses(
        'route-type prefix',
        'vni 5',
        'ip-address-prefix-list nets',
        'ip6-address-prefix-list nets',
        'ip-next-hop-prefix-list nets',
        'ip6-next-hop-prefix-list nets',
        'ip-next-hop-address 192.0.2.7',
        'ip6-next-hop-address fd00::7',
        'metric 1',
        'local-preference 2',
        'peer 192.0.2.2',
        'tag 3',
      ),
      set: clauses(
        'ip-next-hop-peer-address',
        'ip-next-hop-unchanged',
        'ip-next-hop 192.0.2.7',
        'ip6-next-hop-peer-address',
        'ip6-next-hop-prefer-global',
        'ip6-next-hop fd00::7',
        'local-preference 5',
        'tag 6',
        'weight 7',
        'metric +8',
        'src 192.0.2.1',
      ),
      'exit-action': 'key=continue,value=5',
    },
    { id: 'own_5', type: 'route-map-entry', 'route-map-id': 'own', order: 5, action: 'permit' },
  ],
};
