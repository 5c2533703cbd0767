/** API methods for the self-test, which tests nodes with temporary guests. */
import { defineMethod } from '../../method.ts';
import { Enum, Format, Node, Null, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const path = '/cluster/selftest';
/** The temporary guests use options and paths that only root@pam may set. */
const permission = { user: 'root' } as const;

export const selftestChecks = [
  ...(['latency', 'iommu', 'kvm', 'preset', 'cpu'] as const),
  ...(['write', 'snapshot', 'backup', 'container', 'migration', 'catalog'] as const),
] as const;
export const selftestPresets = ['l26', 'win11', 'win10', 'win8', 'win7', 'other'] as const;

const ListOf = (values: readonly string[], subject: string, byDefault = 'all') =>
  Type.String({
    pattern: `(?:${values.join('|')})(?:,(?:${values.join('|')}))*`,
    description: `${subject}, separated by commas: ${values.join(', ')}. Default: ${byDefault}.`,
  });

const selection = Type.Object({
  nodes: Optional(Format('pve-node-list', { description: 'Nodes to test. Default: all.' })),
  storages: Optional(Format('pve-storage-id-list', { description: 'Storages to use. Default: all.' })),
  checks: Optional(
    ListOf(selftestChecks, 'Checks to run', 'all but catalog, which contacts the image servers'),
  ),
  presets: Optional(ListOf(selftestPresets, 'OS types for the check of the presets')),
});

const Rows = () =>
  Type.Array(
    Type.Object({
      node: Type.String(),
      check: Enum([...selftestChecks, 'node', 'cleanup']),
      title: Type.String(),
      outcome: Enum(['planned', 'running', 'passed', 'failed', 'skipped', 'info'], {
        description: 'info: a measurement, which neither passes nor fails.',
      }),
      detail: Optional(Type.String({ description: 'The result, or why the check failed or is skipped.' })),
      values: Optional(Type.Record(Type.String(), Type.Union([Type.String(), Type.Number()]))),
      warnings: Optional(Type.Array(Type.String(), { description: 'Warnings of the tasks of the check.' })),
      seconds: Optional(Type.Number()),
      texts: Texts(),
    }),
  );

export const selftestPlan = defineMethod({
  id: 'cluster.selftest.plan',
  verb: 'GET',
  path: `${path}/plan`,
  extension: true,
  description: 'Lists the checks that a self-test would run or skip.',
  params: selection,
  returns: Rows(),
  permission,
});

export const selftestStart = defineMethod({
  id: 'cluster.selftest.start',
  verb: 'POST',
  path,
  extension: true,
  description:
    'Tests nodes with temporary guests, and removes these afterward. The task fails if a check fails or all are skipped, and ends with a warning if some are skipped.',
  params: selection,
  returns: Type.String(),
  permission,
  task: { type: 'selftest' },
});

export const selftestReport = defineMethod({
  id: 'cluster.selftest.report',
  verb: 'GET',
  path,
  extension: true,
  description:
    'Returns the report of the current or last self-test that was started on this node. It contains no secrets.',
  params: Type.Object({}),
  returns: Type.Object({
    state: Enum(['none', 'running', 'finished', 'interrupted']),
    upid: Optional(Type.String()),
    starttime: Optional(Type.Integer({ renderer: 'timestamp' })),
    nodes: Type.Array(Type.Record(Type.String(), Type.String()), { description: 'Hardware and versions.' }),
    checks: Rows(),
  }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});

const files = {
  path: '/nodes/{node}/selftest/{id}',
  extension: true,
  permission,
  proxyTo: 'node',
} as const;
const runParams = {
  node: Node(),
  id: Type.String({ pattern: '[a-z0-9]{1,32}', description: 'Identifies the self-test.' }),
};

export const selftestFileCreate = defineMethod({
  ...files,
  id: 'nodes.selftest.create',
  verb: 'POST',
  description: 'Builds the image of a temporary guest and returns its path. Called by the self-test.',
  params: Type.Object({ ...runParams, image: Enum(['bios', 'uefi', 'container']) }),
  returns: Type.String(),
});

export const selftestLatency = defineMethod({
  ...files,
  id: 'nodes.selftest.latency',
  verb: 'PUT',
  description: 'Measures flushed writes to the data folder, in milliseconds. Called by the self-test.',
  params: Type.Object(runParams),
  returns: Type.Object({ writes: Type.Integer(), 'median-ms': Type.Number(), 'max-ms': Type.Number() }),
});

export const selftestFilesRemove = defineMethod({
  ...files,
  id: 'nodes.selftest.remove',
  verb: 'DELETE',
  description: 'Removes the temporary files of a self-test. Called by the self-test.',
  params: Type.Object(runParams),
  returns: Null(),
});
