/**
 * Determines which volumes a container migration must copy, and checks that the container can be migrated.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcUnusedKeys, lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { parseVolumeId, parseVolumeName, withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest } from '../../guests/core/guest-store.ts';
import { lxcDriver } from '../../guests/lxc/driver.ts';
import { isRunning } from '../../guests/lxc/lifecycle/process.ts';
import { parseVolume, volumeKind } from '../../guests/lxc/volumes/volume-value.ts';
import type { VolumeFormat } from '../../storage/driver.ts';
import { isShared } from '../../storage/storage-config.ts';
import { assertStoragesOnTarget, isOnNode } from '../qemu/local-volumes.ts';

export interface ContainerMigrationRequest {
  readonly vmid: number;
  readonly target: string;
  /** Allow shutting down a running container and restarting it on the target node. */
  readonly restart: boolean;
  readonly online: boolean;
  /**
   * Maps source storages to target storages. `*` matches all others. Without an entry, the target storage has
   * the same name.
   */
  readonly storages: ReadonlyMap<string, string>;
  /**
   * Volumes that are replicated to the target node, including their snapshots. The IDs omit the base volume
   * of a linked clone.
   */
  readonly replicas?: readonly string[];
}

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

export interface ContainerMigrationPlan {
  readonly running: boolean;
  readonly volumes: readonly MovingTree[];
  /**
   * Volumes that the target node already has. Their names there are the same, except that they omit the base
   * volume of a linked clone.
   */
  readonly replicas: readonly string[];
}

interface UsedVolume {
  readonly key: string;
  readonly volid: string;
}

/** Returns the migration plan. Throws if the container cannot be migrated. */
export async function planContainerMigration(
  services: GuestServices,
  request: ContainerMigrationRequest,
): Promise<ContainerMigrationPlan> {
  const { vmid, target } = request;
  const { file } = readGuest(services.store, 'lxc', services.settings.node, vmid);
  const running = isRunning(services.paths, vmid);
  if (running && !request.restart) throwRestartRequired(request.online);
  const bound = boundMounts(file)[0];
  if (bound)
    throw stateError(
      msg(
        'migration.boundMount',
      )`cannot migrate local ${bound.kind} mount point '${bound.key}'. Remove it, or set shared=1 if all nodes have the same content there`,
    );
  assertStoragesOnTarget(services, vmid, target, (node) => missingStoragesOf(services, file, node));
  const local = localTrees(services, file);
  const placed = await Promise.all(
    local.map((tree) => planVolume(services, request, tree, lxcDriver.config.inSnapshot(file, tree.volid))),
  );
  const isReplica = ({ volid, storage }: MovingTree) =>
    storage === parseVolumeId(volid).storage && (request.replicas ?? []).includes(withoutBase(volid));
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
      ? msg(
          'migration.containerOnline',
        )`lxc live migration is currently not implemented. Use restart mode (--restart)`
      : msg(
          'migration.containerRunning',
        )`can't migrate running container without --online or --restart. Use --restart, or shut it down first`,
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

/** Returns the shared storages that the container uses and that are not available on `target`. */
export function missingStoragesOf(
  services: Pick<GuestServices, 'storage'>,
  file: GuestConfigFile,
  target: string,
): string[] {
  const shared = usedVolumes(file).filter(({ volid }) => isOnShared(services, volid));
  const names = new Set(shared.map(({ volid }) => parseVolumeId(volid).storage));
  return [...names].filter((name) => !isOnNode(services, name, target));
}

/** Returns the container's volumes that are on local storage. */
export const localTrees = (services: Pick<GuestServices, 'storage'>, file: GuestConfigFile): UsedVolume[] =>
  usedVolumes(file).filter(({ volid }) => !isOnShared(services, volid));

const isOnShared = ({ storage }: Pick<GuestServices, 'storage'>, volid: string): boolean =>
  isShared(storage.config(parseVolumeId(volid).storage));

export function usedVolumes(file: GuestConfigFile): UsedVolume[] {
  const found = new Map<string, UsedVolume>();
  for (const properties of [file.properties, file.pending.properties]) {
    for (const key of [...lxcVolumeKeys, ...lxcUnusedKeys]) {
      const text = properties[key];
      const volid = text === undefined ? undefined : lxcDriver.config.volumeOf(key, text);
      if (volid !== undefined && !found.has(volid)) found.set(volid, { key, volid });
    }
  }
  return [...found.values()];
}

/**
 * Throws if a local volume cannot be migrated. `isReplica` means that the target node also has the volume's
 * snapshots.
 */
function assertMovable(file: GuestConfigFile, { volid }: UsedVolume, isReplica: boolean): void {
  if (!isReplica && lxcDriver.config.inSnapshot(file, volid))
    throw stateError(
      msg(
        'migration.localSnapshots',
      )`Disk '${volid}' has snapshots and is excluded from replication. Remove its option replicate=0, or the replication job to the target node`,
    );
  const name = parseVolumeName(parseVolumeId(volid).name);
  if (name.kind === 'image' && name.isBase)
    throw stateError(
      msg(
        'migration.localBase',
      )`'${volid}' belongs to a template and is on a local storage. Clone the template and migrate the clone`,
    );
}

async function planVolume(
  services: GuestServices,
  { target, storages }: ContainerMigrationRequest,
  { key, volid }: UsedVolume,
  /** True if a snapshot references the volume. */
  inSnapshot: boolean,
): Promise<MovingTree> {
  const from = parseVolumeId(volid).storage;
  const storage = inSnapshot ? from : (storages.get(from) ?? storages.get('*') ?? from);
  services.storage.assertContentAllowed(storage, lxcDriver.volumes.content);
  if (!isOnNode(services, storage, target))
    throw stateError(
      msg(
        'migration.noStorage',
      )`Storage '${storage}' is not available on node '${target}'. Choose a target storage for '${volid}'`,
    );
  const { format, size } = await services.storage.info(volid);
  return {
    key,
    volid,
    format,
    size,
    room: size || (await lxcDriver.volumes.requiredImageSize(services, volid)),
    storage,
  };
}

const stateError = (problem: Text): RyokanError => new RyokanError('state', problem);
