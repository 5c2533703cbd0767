/** Interprets the migration precondition of either guest type, for the dialogs and for cluster updates. */
import type { ResultOf } from '../../method.ts';
import type { lxcMigratePrecondition } from './lxc-migration.ts';
import type { qemuMigratePrecondition } from './qemu-migration.ts';

export type MigrationOutlook = ReturnType<typeof migrationOutlook>;

export function migrationOutlook(
  found: ResultOf<typeof qemuMigratePrecondition | typeof lxcMigratePrecondition>,
) {
  const isContainer = 'allowed-nodes' in found;
  const { refusals = {} } = found;
  const nodes = isContainer ? found['allowed-nodes'] : found.allowed_nodes;
  const volumes: readonly { volid: string; size: number; cdrom?: boolean }[] = found.local_disks;
  const localResources = found.local_resources.filter(
    (key) => isContainer || (found.running && !found['mapped-resource-info'][key]?.['live-migration']),
  );
  // A cloud-init drive is a CD-ROM too, but the target node generates it again.
  const discs = volumes
    .filter(({ cdrom, volid }) => cdrom && !/[:/]vm-\d+-cloudinit(\.\w+)?$/.test(volid))
    .map(({ volid }) => volid);
  return {
    /** Nodes that lack nothing, as far as is known. */
    nodes,
    /** Nodes to which the guest can migrate as it is. */
    targets:
      localResources.length + discs.length > 0 ? [] : nodes.filter((node) => !Object.hasOwn(refusals, node)),
    excluded: isContainer ? found['not-allowed-nodes'] : found.not_allowed_nodes,
    unchecked: found['unchecked-nodes'] ?? [],
    refusals,
    /** HA resources that migrate together with this guest. */
    dependentHaResources: found['dependent-ha-resources'] ?? [],
    /** Host devices or directories that block the migration. */
    localResources,
    discs,
    disks: volumes.filter(({ cdrom }) => !cdrom),
  };
}
