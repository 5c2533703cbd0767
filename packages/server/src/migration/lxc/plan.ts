/**
 * Determines which volumes a container migration must copy, and checks that the container can be migrated.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestDisk } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { Guest } from '../../guests/guest.ts';
import { lxcDriver } from '../../guests/lxc/driver.ts';
import { parseVolume, volumeKind } from '../../guests/lxc/volumes/volume-value.ts';
import { usedVolumes } from '../../placement/lxc/volumes.ts';
import { onLocalStorage } from '../../placement/storages.ts';
import type { VolumeFormat } from '../../storage/core/driver.ts';
import { hasUsableReplica } from '../replica.ts';
import { assertOwnsLocalVolumes, requireTargetStorage, withoutLeftBehind } from '../storages.ts';
import type { ProposedMigration } from '../strategy.ts';

/** A volume that is copied to the target node. */
export interface MovingTree {
  readonly key: string;
  readonly volid: string;
  readonly format: VolumeFormat;
  /** Size in bytes, or 0 for a directory without a size limit. */
  readonly size: number;
  /** Size in bytes that an image needs to hold the volume's contents. */
  readonly room: number;
  /** Storage on the target node. */
  readonly storage: string;
}

/** A plan omits `room`, because measuring a directory can take minutes. */
type PlannedTree = Omit<MovingTree, 'room'>;

export interface ContainerMigrationPlan {
  readonly running: boolean;
  readonly volumes: readonly PlannedTree[];
  /**
   * Volumes of which the target node already has a replica. A replica has the same name as its volume, but
   * without the base prefix of a linked clone.
   */
  readonly replicas: readonly string[];
}

/** Returns the migration plan. Throws if the container cannot be migrated. */
export async function planContainerMigration(migration: ProposedMigration): Promise<ContainerMigrationPlan> {
  const { services, guest, request } = migration;
  const file = guest.config;
  const running = guest.isRunning();
  if (running && !request.restart) throwRestartRequired(request.online);
  const bound = boundMounts(file)[0];
  if (bound)
    throw stateError(
      msg`[migration.boundMount] cannot migrate local ${bound.kind} mount point '${bound.key}'. Remove it, or set shared=1 if all nodes have the same content there`,
    );
  const local = await withoutLeftBehind(services, guest, localTrees(services, file));
  assertOwnsLocalVolumes(guest.vmid, local);
  const inSnapshot = (volid: string) => guest.driver.config.inSnapshot(file, volid);
  const placed = await Promise.all(local.map((tree) => planVolume(migration, tree, inSnapshot(tree.volid))));
  const isReplica = ({ volid }: PlannedTree) =>
    hasUsableReplica(migration, { volid, inSnapshot: inSnapshot(volid) });
  for (const volume of placed) assertMovable(file, volume, isReplica(volume));
  return {
    running,
    volumes: placed.filter((tree) => !isReplica(tree)),
    replicas: placed.filter(isReplica).map(({ volid }) => volid),
  };
}

function throwRestartRequired(isOnline: boolean): never {
  throw stateError(
    isOnline
      ? msg`[migration.containerOnline] lxc live migration is currently not implemented. Use restart mode (--restart)`
      : msg`[migration.containerRunning] can't migrate running container without --online or --restart. Use --restart, or shut it down first`,
  );
}

/** Returns the host directories and devices that are not marked as shared. */
export function boundMounts(file: GuestConfigFile): { key: string; kind: 'bind' | 'device' }[] {
  return lxcVolumeKeys.flatMap((key) => {
    const text = file.properties[key];
    if (text === undefined) return [];
    const value = parseVolume(key, text);
    const kind = volumeKind(value);
    return kind === 'volume' || value.shared ? [] : [{ key, kind }];
  });
}

/** Returns the container's volumes that are on local storage. */
export const localTrees = (services: Pick<GuestServices, 'storage'>, file: GuestConfigFile): GuestDisk[] =>
  onLocalStorage(services, usedVolumes(file));

/** Returns whether a local volume has snapshots, which rsync cannot transfer by itself. */
export const needsReplicationSeed = async (
  services: GuestServices,
  { config, driver }: Guest,
): Promise<boolean> =>
  (await withoutLeftBehind(services, { config, driver }, localTrees(services, config))).some(({ volid }) =>
    driver.config.inSnapshot(config, volid),
  );

/**
 * Throws if a local volume cannot be migrated. `isReplica` means that the target node also has the volume's
 * snapshots.
 */
function assertMovable(file: GuestConfigFile, { volid }: GuestDisk, isReplica: boolean): void {
  if (!isReplica && lxcDriver.config.inSnapshot(file, volid))
    throw stateError(
      msg`[migration.localSnapshots] disk '${volid}' has snapshots and is excluded from replication. Remove its option replicate=0, or the replication job to the target node`,
    );
  const name = parseVolumeName(parseVolumeId(volid).name);
  if (name.kind === 'image' && name.isBase)
    throw stateError(
      msg`[migration.localBase] '${volid}' belongs to a template and is on a local storage. Clone the template and migrate the clone`,
    );
}

async function planVolume(
  migration: ProposedMigration,
  { key, volid }: GuestDisk,
  /** True if a snapshot references the volume. */
  inSnapshot: boolean,
): Promise<PlannedTree> {
  const { services } = migration;
  const storage = requireTargetStorage(migration, volid, inSnapshot);
  const { format, size } = await services.storage.info(volid);
  return { key, volid, format, size, storage };
}

const stateError = (problem: Text): RyokanError => new RyokanError('state', problem);
