/** Mock server routes for software-defined networks. */
import { ok, type Route } from './mock-reply.ts';

const place = { zone: 'lab', vnet: 'lab' };
const cidr = '10.78.0.0/24';

const results: Readonly<Record<string, unknown>> = {
  topology: [
    {
      ...place,
      type: 'evpn',
      tag: 10000,
      snat: 1,
      nodes: ['pve1', 'pve2', 'pve3'],
      subnets: [cidr],
      gateways: ['10.78.0.1'],
      guests: [100, 101, 105].map((vmid) => ({ vmid, node: 'pve1', addresses: [`10.78.0.${vmid}`] })),
    },
  ],
  pending: { locked: 0, changes: [{ kind: 'zones', id: 'office', state: 'new' }], problems: [] },
  'private-network': { type: 'vxlan', subnet: '10.78.1.0/24', tag: 10002, mtu: 1450, dhcp: 1 },
  'dry-run': { 'interfaces-diff': null, 'frr-diff': null },
  zones: [
    { zone: 'lab', type: 'evpn', controller: 'private', 'vrf-vxlan': 10001, ipam: 'pve', mtu: 1450 },
    { zone: 'office', type: 'vlan', state: 'new', pending: { bridge: 'vmbr0' } },
  ],
  vnets: [{ ...place, type: 'vnet', tag: 10000 }],
  'vnets/lab/subnets': [{ ...place, subnet: 'lab-10.78.0.0-24', cidr, gateway: '10.78.0.1', snat: 1 }],
  'vnets/lab/firewall/rules': [],
  'vnets/lab/firewall/options': { digest: '0' },
  ipams: [{ ipam: 'pve', type: 'pve' }],
  'ipams/pve/status': [{ ...place, subnet: cidr, ip: '10.78.0.1', gateway: 1 }],
  dns: [],
  controllers: [{ controller: 'private', type: 'evpn', asn: 65000, fabric: 'mesh' }],
  'fabrics/fabric': [{ id: 'mesh', protocol: 'openfabric', ip_prefix: '10.1.0.0/24' }],
  'fabrics/node/mesh': [{ fabric_id: 'mesh', node_id: 'pve1', protocol: 'openfabric', ip: '10.1.0.1' }],
  'prefix-lists': [],
  'route-maps/entries': [],
};

export const sdnRoutes: readonly Route[] = [
  ['GET /cluster/firewall/options', () => ok({ enable: 1, digest: '0' })],
  ...Object.entries(results).map(([path, result]): Route => [`GET /cluster/sdn/${path}`, () => ok(result)]),
];
