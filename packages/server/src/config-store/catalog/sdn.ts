/** Software-defined networks. network/sdn/config/ reads and writes these documents. */
import { Type } from '@ryokan/api/schema/types.ts';
import { defineDocument } from './define.ts';
import { setting, workingState } from './policies.ts';

const sdn = { ...setting, onJoin: 'replace' } as const;
const visible = { ...sdn, shown: { to: ['SDN.Audit'], everywhere: true } } as const;

const objects = Type.Optional(
  Type.Object({ ids: Type.Optional(Type.Record(Type.String(), Type.Object({ type: Type.String() }))) }),
);

const textOrNull = Type.Optional(Type.Union([Type.String(), Type.Null()]));
const allocation = Type.Object({
  mac: textOrNull,
  hostname: textOrNull,
  vmid: Type.Optional(Type.Unknown()),
  gateway: Type.Optional(Type.Unknown()),
  reserved: Type.Optional(Type.Boolean()),
});
const subnetAllocations = Type.Object({ ips: Type.Optional(Type.Record(Type.String(), allocation)) });
const zoneAllocations = Type.Object({
  subnets: Type.Optional(Type.Record(Type.String(), subnetAllocations)),
});

export const sdnDocuments = {
  sdnZones: defineDocument({ path: 'sdn/zones.cfg', ...visible }),
  sdnVnets: defineDocument({ path: 'sdn/vnets.cfg', ...visible }),
  sdnSubnets: defineDocument({ path: 'sdn/subnets.cfg', ...visible }),
  sdnControllers: defineDocument({ path: 'sdn/controllers.cfg', ...visible }),
  sdnFabrics: defineDocument({ path: 'sdn/fabrics.cfg', ...visible }),
  sdnPrefixLists: defineDocument({ path: 'sdn/prefix-lists.cfg', ...visible }),
  sdnRouteMaps: defineDocument({ path: 'sdn/route-maps.cfg', ...visible }),
  // As in Proxmox VE, these two contain API keys, so their content is never shown.
  sdnIpams: defineDocument({ path: 'sdn/ipams.cfg', ...sdn }),
  sdnDns: defineDocument({ path: 'sdn/dns.cfg', ...sdn }),
  vnetFirewall: defineDocument({ path: 'sdn/firewall/{word}.fw', ...visible }),
  sdnAllocations: defineDocument({
    path: 'sdn/pve-ipam-state.json',
    ...sdn,
    schema: Type.Object({ zones: Type.Optional(Type.Record(Type.String(), zoneAllocations)) }),
    onDamage: 'refuse',
  }),
  /** The records that were sent to IPAM and DNS servers. A node that leaves must not remove those of the cluster. */
  sdnPublished: defineDocument({
    path: 'sdn/.published',
    ...workingState,
    onLeave: 'drop',
    onRestore: 'drop',
    file: 'read-only',
    schema: Type.Object({
      records: Type.Array(
        Type.Object({
          server: Type.String(),
          type: Type.String(),
          name: Type.String(),
          content: Type.String(),
          version: Type.String(),
          createdOn: Type.Optional(Type.String()),
        }),
      ),
    }),
    onDamage: 'reset',
  }),
  /** The configuration as of the last apply. */
  sdnRunning: defineDocument({
    path: 'sdn/.running-config',
    inJoinPreview: true,
    ...sdn,
    file: 'read-only',
    schema: Type.Object({
      version: Type.Optional(Type.Number()),
      'applied-by': Type.Optional(Type.String()),
      zones: objects,
      vnets: objects,
      subnets: objects,
      controllers: objects,
      fabrics: objects,
      'prefix-lists': objects,
      'route-maps': objects,
    }),
    onDamage: 'refuse',
  }),
  /** Private keys by public key. */
  sdnWireguardKeys: defineDocument({
    path: 'priv/sdn-wireguard.json',
    ...sdn,
    secret: true,
    schema: Type.Record(Type.String(), Type.String()),
    onDamage: 'refuse',
  }),
  /** The configuration at the latest request to apply it, in the format of `sdnRunning`. */
  sdnSubmitted: defineDocument({
    path: 'sdn/.submitted',
    ...workingState,
    onLeave: 'drop',
    onRestore: 'drop',
  }),
  /** The addresses of each node's own interfaces, by node. */
  sdnHostAddresses: defineDocument({
    path: 'sdn/.host-addresses',
    ...workingState,
    onLeave: 'drop',
    onRestore: 'drop',
    file: 'read-only',
    schema: Type.Record(Type.String(), Type.Array(Type.String())),
    onDamage: 'reset',
  }),
  sdnLock: defineDocument({ path: 'sdn/.lock', ...workingState, onLeave: 'drop', onRestore: 'drop' }),
};
