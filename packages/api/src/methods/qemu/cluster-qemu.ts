/** API methods for the custom CPU models and CPU flags available to the cluster's guests. */
import { defineMethod } from '../../method.ts';
import { cpuFields } from '../../schema/qemu-options.ts';
import { Bit, Digest, Format, Null, Type } from '../../schema/types.ts';
import { flagParams, flagRows } from '../node/node-capabilities.ts';

const Optional = Type.Optional;
const models = '/cluster/qemu/custom-cpu-models';
const { cputype: _cputype, 'reported-model': reported, ...options } = cpuFields.properties;
const cputype = Format('pve-configid', {
  maxLength: 40,
  description: "Name of the model. The prefix 'custom-', with which guests refer to it, is optional here.",
});

const model = Type.Object({
  cputype: Type.String(),
  'reported-model': Optional(Type.String()),
  flags: Optional(Type.String()),
  hidden: Optional(Bit()),
  'hv-vendor-id': Optional(Type.String()),
  'phys-bits': Optional(Type.String()),
  'guest-phys-bits': Optional(Type.Integer()),
  level: Optional(Type.Integer()),
  digest: Optional(Type.String()),
});

export const clusterQemuIndex = defineMethod({
  id: 'cluster.qemu.index',
  verb: 'GET',
  path: '/cluster/qemu',
  description: 'Lists the paths below /cluster/qemu.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
});

export const clusterCpuFlags = defineMethod({
  id: 'cluster.qemu.cpu-flags',
  verb: 'GET',
  path: '/cluster/qemu/cpu-flags',
  description: 'CPU flags with the nodes that support them.',
  params: Type.Object(flagParams),
  returns: flagRows,
  permission: {
    or: [
      { perm: '/nodes', privs: ['Sys.Audit'] },
      { perm: '/mapping/cpu', privs: ['Mapping.Audit', 'Mapping.Use', 'Mapping.Modify'], any: true },
    ],
  },
});

export const cpuModelsList = defineMethod({
  id: 'cluster.qemu.cpu-models.list',
  verb: 'GET',
  path: models,
  description: 'Lists the custom CPU models that the caller may view or use.',
  params: Type.Object({}),
  returns: Type.Array(model),
  permission: { user: 'all' },
});

export const cpuModelsCreate = defineMethod({
  id: 'cluster.qemu.cpu-models.create',
  verb: 'POST',
  dryRun: 'documents',
  path: models,
  description: 'Creates a custom CPU model.',
  params: Type.Object({
    cputype,
    ...options,
    'reported-model': Type.String({
      ...reported,
      description: 'CPU model that the custom model is based on and that the guest sees.',
    }),
  }),
  returns: Null(),
  permission: { perm: '/mapping/cpu', privs: ['Mapping.Modify'] },
});

const modelName = Type.String({ description: "Name of the model, with or without the prefix 'custom-'." });

export const cpuModelsGet = defineMethod({
  id: 'cluster.qemu.cpu-models.get',
  verb: 'GET',
  path: `${models}/{cputype}`,
  description: 'Configuration of a custom CPU model.',
  params: Type.Object({ cputype: modelName }),
  returns: model,
  permission: {
    perm: '/mapping/cpu/{cputype}',
    privs: ['Mapping.Audit', 'Mapping.Use', 'Mapping.Modify'],
    any: true,
  },
});

export const cpuModelsUpdate = defineMethod({
  id: 'cluster.qemu.cpu-models.update',
  verb: 'PUT',
  dryRun: 'documents',
  path: `${models}/{cputype}`,
  description: 'Changes a custom CPU model. Guests use the change from their next start.',
  params: Type.Object({
    cputype,
    ...options,
    'reported-model': reported,
    delete: Optional(Format('pve-configid-list', { description: 'Options to reset to their defaults.' })),
    digest: Optional(Digest()),
  }),
  returns: Null(),
  permission: { perm: '/mapping/cpu/{cputype}', privs: ['Mapping.Modify'] },
});

export const cpuModelsDelete = defineMethod({
  id: 'cluster.qemu.cpu-models.delete',
  verb: 'DELETE',
  dryRun: 'documents',
  path: `${models}/{cputype}`,
  description: 'Removes a custom CPU model. Guests that use it can no longer start.',
  params: Type.Object({ cputype: modelName }),
  returns: Null(),
  permission: { perm: '/mapping/cpu/{cputype}', privs: ['Mapping.Modify'] },
});
