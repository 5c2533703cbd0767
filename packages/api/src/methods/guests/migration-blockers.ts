/** Schemas for the reasons why a guest cannot migrate to a node. */
import { Enum, Texts, Type } from '../../schema/types.ts';

/** HA rules that block the migration. */
export const MigrationBlockingRules = {
  'blocking-ha-resources': Type.Optional(
    Type.Array(Type.Object({ sid: Type.String(), cause: Enum(['node-affinity', 'resource-affinity']) })),
  ),
};

const Names = Type.Optional(Type.Array(Type.String()));

export const MigrationBlockingReasons = {
  ...MigrationBlockingRules,
  'ha-reason': Type.Optional(
    Type.String({ description: 'Reason why HA would not move the guest to the node.' }),
  ),
  texts: Texts(),
  unavailable_storages: Names,
  unavailable_bridges: Names,
  'unavailable-resources': Type.Optional(
    Type.Array(
      Type.String({ description: 'Device whose mapping the node does not have, such as hostpci0.' }),
    ),
  ),
  missing_cpu_flags: Type.Optional(
    Type.Array(
      Type.String({ description: 'CPU feature that the running guest uses and the node does not have.' }),
    ),
  ),
};
