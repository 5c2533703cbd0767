/** API methods for node options. */
import { defineMethod } from '../../method.ts';
import { PropertyString } from '../../schema/property-string.ts';
import { Digest, Enum, Format, Node, Null, Type } from '../../schema/types.ts';
import { acmeDomainKeys, acmeNodeOptions } from './acme-options.ts';
import { upsFields } from './sensors.ts';

const Optional = Type.Optional;

export const wakeOnLanFields = Type.Object({
  mac: Format('mac-addr', { defaultKey: true, description: 'MAC address that wakes this node.' }),
  'bind-interface': Optional(
    Format('pve-iface', { description: 'Interface on which this node sends packets to wake other nodes.' }),
  ),
  'broadcast-address': Optional(
    Format('ipv4', { default: '255.255.255.255', description: 'Address to which this node sends them.' }),
  ),
});

const fields = {
  ...acmeNodeOptions,
  wakeonlan: Optional(PropertyString(wakeOnLanFields, { description: 'Wake-on-LAN settings of the node.' })),
  'ballooning-target': Optional(
    Type.Integer({
      minimum: 0,
      maximum: 100,
      default: 80,
      description: 'Target memory usage of the node for automatic ballooning, in percent.',
    }),
  ),
  ksm: Optional(
    Enum(['off', 'auto', 'on'], {
      description:
        'Merge identical memory pages of VMs (KSM); auto does so from 75% memory usage. Default: leave the setting of the host unchanged (extension).',
    }),
  ),
  ups: Optional(
    PropertyString(upsFields, {
      description:
        'The UPS that supplies the node, and when to shut down. Requires Sys.PowerMgmt on /nodes (extension).',
    }),
  ),
  description: Optional(
    Type.String({ confidential: true, maxLength: 65536, description: 'Notes on the node.' }),
  ),
  'startall-onboot-delay': Optional(
    Type.Integer({
      minimum: 0,
      maximum: 300,
      default: 0,
      description: 'Delay between the start of the node and the start of its guests, in seconds.',
    }),
  ),
};

export const nodeConfigGet = defineMethod({
  id: 'nodes.config.get',
  verb: 'GET',
  path: '/nodes/{node}/config',
  description: 'Options of the node.',
  params: Type.Object({
    node: Node(),
    property: Optional(
      Enum(
        [
          'all',
          'acme',
          ...acmeDomainKeys,
          'ballooning-target',
          'description',
          'ksm',
          'startall-onboot-delay',
          'ups',
          'wakeonlan',
        ],
        {
          default: 'all',
          description: 'Return only this option.',
        },
      ),
    ),
  }),
  returns: Type.Object({ ...fields, digest: Optional(Type.String()) }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  proxyTo: 'node',
  cli: { command: 'pvenode config get' },
});

export const nodeConfigSet = defineMethod({
  id: 'nodes.config.set',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/nodes/{node}/config',
  description: 'Changes options of the node.',
  params: Type.Object({
    node: Node(),
    ...fields,
    delete: Optional(Format('pve-configid-list', { description: 'Options to reset to their defaults.' })),
    digest: Optional(Digest()),
  }),
  returns: Null(),
  permission: { perm: '/', privs: ['Sys.Modify'] },
  proxyTo: 'node',
  cli: { command: 'pvenode config set' },
});
