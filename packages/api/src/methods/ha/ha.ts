/** API methods for HA resources, rules and legacy groups. */
import { defineMethod } from '../../method.ts';
import '../../schema/ha.ts';
import { Bit, Digest, Enum, Format, Null, Texts, Type } from '../../schema/types.ts';
import { SingleLink } from './ha-status.ts';

const Optional = Type.Optional;
const audits = { perm: '/', privs: ['Sys.Audit'] } as const;
const changes = { perm: '/', privs: ['Sys.Console'] } as const;

const sid = () =>
  Format('pve-ha-resource-or-vm-id', {
    description: 'HA resource ID: vm:100, ct:101. The VMID alone is enough.',
  });
const kind = Enum(['ct', 'vm'], { description: 'Type of the resource.' });
const RequestedState = Enum(['started', 'stopped', 'enabled', 'disabled', 'ignored'], {
  default: 'started',
  description:
    'Requested state. started: running, and recovered if its node fails; stopped: stopped, and moved if its node fails; disabled: stopped, and not moved; ignored: not managed.',
});
const comment = Optional(Type.String({ maxLength: 4096, description: 'Description.' }));
const deleteParam = Optional(
  Format('pve-configid-list', { maxLength: 4096, description: 'Options to reset to their defaults.' }),
);

const resourceOptions = {
  state: Optional(RequestedState),
  max_restart: Optional(
    Type.Integer({ minimum: 0, default: 1, description: 'Attempts to start again on the same node.' }),
  ),
  max_relocate: Optional(
    Type.Integer({
      minimum: 0,
      default: 1,
      description: 'Number of other nodes to try if it does not start.',
    }),
  ),
  failback: Optional(
    Type.Boolean({ default: true, description: 'Return to a preferred node when it is available again.' }),
  ),
  'auto-rebalance': Optional(
    Type.Boolean({ default: true, description: 'Allow migrations for load balancing.' }),
  ),
  group: Optional(Format('pve-configid', { description: 'Deprecated: use rules instead.' })),
  comment,
};

const Resource = Type.Object({
  sid: Type.String(),
  type: Enum(['vm', 'ct']),
  state: Enum(['started', 'stopped', 'disabled', 'ignored']),
  max_restart: Optional(Type.Integer()),
  max_relocate: Optional(Type.Integer()),
  failback: Optional(Bit()),
  'auto-rebalance': Optional(Bit()),
  group: Optional(Type.String()),
  comment: Optional(Type.String()),
  digest: Type.String(),
});

export const haIndex = defineMethod({
  id: 'ha.index',
  verb: 'GET',
  path: '/cluster/ha',
  description: 'Directory of high availability.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ id: Type.String() })),
  permission: audits,
});

export const haResources = defineMethod({
  id: 'ha.resources',
  verb: 'GET',
  path: '/cluster/ha/resources',
  description: 'Guests that high availability manages.',
  params: Type.Object({ type: Optional(kind) }),
  returns: Type.Array(Resource),
  permission: audits,
  cli: { command: 'ha-manager config' },
});

export const haResourceCreate = defineMethod({
  id: 'ha.resourceCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/cluster/ha/resources',
  description: 'Adds a guest to high availability.',
  params: Type.Object({ sid: sid(), type: Optional(kind), ...resourceOptions, ...SingleLink }),
  returns: Null(),
  permission: changes,
  cli: { command: 'ha-manager add', args: ['sid'] },
});

export const haAdvice = defineMethod({
  id: 'ha.advice',
  verb: 'GET',
  path: '/cluster/ha/advice',
  description:
    'Lists what to consider before you add a guest to high availability, for example that its node is reset if it loses contact with the cluster.',
  params: Type.Object({ sid: sid() }),
  returns: Type.Array(Type.Object({ advice: Type.String(), texts: Texts() })),
  permission: audits,
  extension: true,
  cli: { command: 'ha-manager advice', args: ['sid'] },
});

export const haResource = defineMethod({
  id: 'ha.resource',
  verb: 'GET',
  path: '/cluster/ha/resources/{sid}',
  description: 'Configuration of an HA resource.',
  params: Type.Object({ sid: sid() }),
  returns: Resource,
  permission: audits,
});

export const haResourceUpdate = defineMethod({
  id: 'ha.resourceUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/ha/resources/{sid}',
  description: 'Changes an HA resource.',
  params: Type.Object({ sid: sid(), ...resourceOptions, delete: deleteParam, digest: Optional(Digest()) }),
  returns: Null(),
  permission: changes,
  cli: { command: 'ha-manager set', args: ['sid'] },
});

export const haResourceDelete = defineMethod({
  id: 'ha.resourceDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/ha/resources/{sid}',
  description: 'Removes a guest from high availability. Its state does not change.',
  params: Type.Object({
    sid: sid(),
    purge: Optional(Type.Boolean({ default: true, description: 'Also remove it from rules.' })),
  }),
  returns: Null(),
  permission: changes,
  cli: { command: 'ha-manager remove', args: ['sid'] },
});

const Moved = Type.Object({
  sid: Type.String(),
  'requested-node': Type.String(),
  'comigrated-resources': Optional(
    Type.Array(Type.String(), { description: 'Resources that are also migrated because of a rule.' }),
  ),
  'blocking-resources': Optional(
    Type.Array(Type.Object({ sid: Type.String(), cause: Enum(['node-affinity', 'resource-affinity']) }), {
      description: 'Rules that prevent the migration.',
    }),
  ),
});

const move = <const K extends 'migrate' | 'relocate'>(verb: K, description: string) =>
  defineMethod({
    id: `ha.${verb}`,
    verb: 'POST',
    dryRun: 'documents',
    path: `/cluster/ha/resources/{sid}/${verb}`,
    description,
    params: Type.Object({
      sid: sid(),
      node: Format('pve-node', { description: 'Target node.' }),
      'resource-type': Optional(
        Enum(['vm', 'ct'], { description: 'Accepted for compatibility; has no effect.' }),
      ),
      'skip-config-check': Optional(
        Type.Boolean({ description: 'Accepted for compatibility; has no effect.' }),
      ),
      'with-conntrack-state': Optional(
        Type.Boolean({ description: 'Accepted for compatibility; has no effect.' }),
      ),
    }),
    returns: Moved,
    permission: changes,
    cli: {
      command: `ha-manager ${verb}`,
      args: ['sid', 'node'],
      aliases: [`ha-manager crm-command ${verb}`],
    },
  });

export const haMigrate = move(
  'migrate',
  'Requests the migration of a resource to another node. A running VM keeps running.',
);
export const haRelocate = move(
  'relocate',
  'Requests the relocation of a resource: it is stopped, moved to another node and started there.',
);

export const haStop = defineMethod({
  id: 'ha.stop',
  verb: 'POST',
  dryRun: 'documents',
  path: '/cluster/ha/resources/{sid}/stop',
  description: 'Shuts down a resource and sets its requested state to stopped.',
  params: Type.Object({
    sid: sid(),
    timeout: Type.Integer({
      minimum: 0,
      description: 'Seconds until the resource is stopped forcibly. 0: immediately.',
    }),
  }),
  returns: Null(),
  permission: changes,
  extension: true,
  cli: { command: 'ha-manager crm-command stop', args: ['sid', 'timeout'] },
});

export const haRetry = defineMethod({
  id: 'ha.retry',
  verb: 'POST',
  path: '/cluster/ha/resources/{sid}/retry',
  description: 'Clears the error state of a resource, so that HA tries again to reach its requested state.',
  params: Type.Object({ sid: sid() }),
  returns: Null(),
  permission: changes,
  extension: true,
  cli: { command: 'ha-manager retry', args: ['sid'] },
});

const RuleType = Enum(['node-affinity', 'resource-affinity'], {
  description:
    'node-affinity: preferred nodes for resources; resource-affinity: resources that run on the same or on different nodes.',
});
const ruleOptions = {
  nodes: Optional(
    Format('pve-ha-node-list', {
      description: 'Nodes with optional priorities, such as pve1:2,pve2:1. The highest one is preferred.',
    }),
  ),
  strict: Optional(
    Type.Boolean({ default: false, description: 'Never run on other nodes, even if these are down.' }),
  ),
  affinity: Optional(
    Enum(['positive', 'negative'], {
      description:
        'For resources: on the same node, or on different nodes. For nodes: on these nodes, or on all others.',
    }),
  ),
  disable: Optional(Type.Boolean({ description: 'Whether the rule is disabled.' })),
  comment,
};
const ruleId = () => Format('pve-configid', { description: 'ID of the rule.' });
const members = { description: 'HA resource IDs, comma-separated: vm:100,ct:101.' };

const Rule = Type.Object({
  rule: Type.String(),
  type: RuleType,
  resources: Type.String(),
  nodes: Optional(Type.String()),
  strict: Optional(Bit()),
  affinity: Optional(Enum(['positive', 'negative'])),
  disable: Optional(Bit()),
  comment: Optional(Type.String()),
  order: Optional(Type.Integer({ description: 'Position in the list of all rules, from 1.' })),
  problem: Optional(Type.String({ description: 'Why the rule has no effect (extension).' })),
  texts: Texts(),
  digest: Type.String(),
});

export const haRules = defineMethod({
  id: 'ha.rules',
  verb: 'GET',
  path: '/cluster/ha/rules',
  description: 'Rules for nodes and resources.',
  params: Type.Object({
    type: Optional(RuleType),
    resource: Optional(
      Type.String({ maxLength: 64, pattern: '\\S+', description: 'Only rules of this resource.' }),
    ),
  }),
  returns: Type.Array(Rule),
  permission: audits,
  cli: {
    command: 'ha-manager rules config',
    aliases: ['ha-manager rules list'],
    columns: ['rule', 'type', 'resources', 'nodes', 'strict', 'affinity', 'disable', 'problem'],
  },
});

export const haRuleCreate = defineMethod({
  id: 'ha.ruleCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/cluster/ha/rules',
  description: 'Creates a rule.',
  params: Type.Object({
    rule: ruleId(),
    type: RuleType,
    resources: Format('pve-ha-resource-id-list', members),
    ...ruleOptions,
  }),
  returns: Null(),
  permission: changes,
  cli: { command: 'ha-manager rules add', args: ['type', 'rule'] },
});

export const haRule = defineMethod({
  id: 'ha.rule',
  verb: 'GET',
  path: '/cluster/ha/rules/{rule}',
  description: 'Configuration of a rule.',
  params: Type.Object({ rule: ruleId() }),
  returns: Rule,
  permission: audits,
});

export const haRuleUpdate = defineMethod({
  id: 'ha.ruleUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/ha/rules/{rule}',
  description: 'Changes a rule.',
  params: Type.Object({
    rule: ruleId(),
    type: RuleType,
    resources: Optional(Format('pve-ha-resource-id-list', members)),
    ...ruleOptions,
    delete: deleteParam,
    digest: Optional(Digest()),
  }),
  returns: Null(),
  permission: changes,
  cli: { command: 'ha-manager rules set', args: ['type', 'rule'] },
});

export const haRuleDelete = defineMethod({
  id: 'ha.ruleDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/ha/rules/{rule}',
  description: 'Removes a rule.',
  params: Type.Object({ rule: ruleId() }),
  returns: Null(),
  permission: changes,
  cli: { command: 'ha-manager rules remove', args: ['rule'] },
});

const groupId = () => Format('pve-configid', { description: 'ID of the group.' });
const groupOptions = {
  nofailback: Optional(Type.Boolean({ default: false, description: 'Do not return to preferred nodes.' })),
  restricted: Optional(Type.Boolean({ default: false, description: 'Never run on other nodes.' })),
  comment,
};
const nodesOfGroup = Format('pve-ha-node-list', { description: 'Nodes with optional priorities.' });
const Group = Type.Object({
  group: Type.String(),
  type: Enum(['group']),
  nodes: Type.String(),
  restricted: Optional(Bit()),
  nofailback: Optional(Bit()),
  comment: Optional(Type.String()),
  digest: Type.String(),
});

export const haGroups = defineMethod({
  id: 'ha.groups',
  verb: 'GET',
  path: '/cluster/ha/groups',
  description: 'HA groups of Proxmox VE 8. They act as node affinity rules.',
  params: Type.Object({}),
  returns: Type.Array(Group),
  permission: audits,
  cli: { command: 'ha-manager groupconfig' },
});

export const haGroupCreate = defineMethod({
  id: 'ha.groupCreate',
  verb: 'POST',
  dryRun: 'documents',
  path: '/cluster/ha/groups',
  description: 'Not supported: rules have replaced groups.',
  params: Type.Object({
    group: groupId(),
    nodes: nodesOfGroup,
    type: Optional(Enum(['group'])),
    ...groupOptions,
  }),
  returns: Null(),
  permission: changes,
  cli: { command: 'ha-manager groupadd', args: ['group'] },
});

export const haGroup = defineMethod({
  id: 'ha.group',
  verb: 'GET',
  path: '/cluster/ha/groups/{group}',
  description: 'Configuration of a group.',
  params: Type.Object({ group: groupId() }),
  returns: Group,
  permission: audits,
});

export const haGroupUpdate = defineMethod({
  id: 'ha.groupUpdate',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/ha/groups/{group}',
  description: 'Not supported: rules have replaced groups.',
  params: Type.Object({
    group: groupId(),
    nodes: Optional(nodesOfGroup),
    ...groupOptions,
    delete: deleteParam,
    digest: Optional(Digest()),
  }),
  returns: Null(),
  permission: changes,
  cli: { command: 'ha-manager groupset', args: ['group'] },
});

export const haGroupDelete = defineMethod({
  id: 'ha.groupDelete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/ha/groups/{group}',
  description: 'Removes a group that no resource uses.',
  params: Type.Object({ group: groupId() }),
  returns: Null(),
  permission: changes,
  cli: { command: 'ha-manager groupremove', args: ['group'] },
});
