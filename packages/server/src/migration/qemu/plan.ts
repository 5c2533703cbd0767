/** Determines which volumes a VM migration must copy, and checks that the VM can be migrated. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId, withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest } from '../../guests/core/guest-store.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { isRunning } from '../../guests/qemu/lifecycle/process.ts';
import type { StreamFormat } from '../../storage/streams/format.ts';
import { sendFormats } from '../../storage/streams/volume-streams.ts';
import {
  assertStoragesOnTarget,
  isOnNode,
  type LocalVolume,
  localVolumes,
  missingStorages,
} from './local-volumes.ts';
import { liveMigrationBlockers, nodeDevices } from './node-devices.ts';
import type { MovingVolume } from './offer.ts';

export interface MigrationRequest {
  readonly vmid: number;
  readonly target: string;
  /** Allow live migration. */
  readonly online: boolean;
  readonly withLocalDisks: boolean;
  /** Allow migrating a stopped guest that uses devices that only this node has. */
  readonly force?: boolean;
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
  /** True if the replicas do not exist yet and are created just for this migration. */
  readonly copiesFirst?: boolean;
}

export interface MigrationPlan {
  readonly running: boolean;
  readonly volumes: readonly MovingVolume[];
}

/**
 * Returns the migration plan. Throws if the VM cannot be migrated, reporting problems in the order in which
 * the user can fix them.
 */
export async function planMigration(
  services: GuestServices,
  request: MigrationRequest,
): Promise<MigrationPlan> {
  const { vmid, target } = request;
  const guest = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const running = isRunning(services.paths, vmid);
  if (running && !request.online)
    throw stateError(
      msg('migration.running')`VM ${vmid} is running. Use online migration (--online), or shut it down first`,
    );
  const bound = liveMigrationBlockers(services.store, guest.file.properties);
  if (running && bound.length > 0)
    throw stateError(
      msg(
        'migration.boundResources',
      )`can't migrate VM which uses local devices: ${bound.join(', ')}. Shut it down first, or detach them`,
    );
  const unmapped = nodeDevices(guest.file.properties).filter(({ mapping }) => !mapping);
  if (unmapped.length > 0 && !request.force)
    throw stateError(
      msg(
        'migration.unmappedDevices',
      )`can't migrate VM which uses local devices: ${unmapped.map(({ key }) => key).join(', ')}. Detach them, or use resource mappings with devices of both nodes`,
    );
  assertStoragesOnTarget(services, vmid, target, (node) => missingStorages(services, guest.file, node));
  const local = localVolumes(services, guest.file);
  for (const volume of local) assertMovable(volume, running && !hasUsableReplica(request, volume));
  const moving = local.filter(
    (volume) => volume.kind !== 'cloudinit' && (request.copiesFirst || !hasUsableReplica(request, volume)),
  );
  if (running && moving.length > 0 && !request.withLocalDisks)
    throw stateError(
      msg(
        'migration.localDisks',
      )`can't live migrate attached local disks without with-local-disks option: ${moving.map(({ volid }) => volid).join(', ')}`,
    );
  return {
    running,
    volumes: await Promise.all(local.map((volume) => planVolume(services, request, volume, running))),
  };
}

function assertMovable({ key, volid, kind, inSnapshot }: LocalVolume, running: boolean): void {
  if (kind === 'cdrom')
    throw stateError(
      msg(
        'migration.localDisc',
      )`The disc '${volid}' in drive '${key}' exists only on this node. Eject it first`,
    );
  if (running && inSnapshot && kind !== 'memory')
    throw stateError(
      msg(
        'migration.snapshotsRunning',
      )`Disk '${volid}' has snapshots and is excluded from replication. Remove its option replicate=0 or the replication job to the target node, or shut the VM down`,
    );
}

/** Returns whether the target node has a replica that can be used as the volume. */
function hasUsableReplica(
  { replicas, storages }: MigrationRequest,
  { volid, inSnapshot }: Pick<LocalVolume, 'volid' | 'inSnapshot'>,
): boolean {
  const from = parseVolumeId(volid).storage;
  const wanted = inSnapshot ? from : (storages.get(from) ?? storages.get('*') ?? from);
  return wanted === from && replicas?.includes(withoutBase(volid)) === true;
}

async function planVolume(
  services: GuestServices,
  request: MigrationRequest,
  volume: LocalVolume,
  running: boolean,
): Promise<MovingVolume> {
  const { target, storages } = request;
  const { key, volid, kind } = volume;
  const from = parseVolumeId(volid).storage;
  const isReplica = hasUsableReplica(request, volume);
  const stream = isReplica ? undefined : await streamOf(services, volume, running);
  // Streamed and replicated volumes keep their storage, because snapshots reference them by ID.
  const storage = stream || isReplica ? from : (storages.get(from) ?? storages.get('*') ?? from);
  services.storage.assertContentAllowed(storage, qemuDriver.volumes.content);
  if (!isOnNode(services, storage, target))
    throw stateError(
      msg(
        'migration.noStorage',
      )`Storage '${storage}' is not available on node '${target}'. Choose a target storage for '${volid}'`,
    );
  const { format, size } = await services.storage.info(volid);
  const generated = kind === 'cloudinit';
  return {
    key,
    volid,
    format,
    size,
    storage,
    generated,
    isReplica,
    ...(stream ? { stream } : {}),
    ...(kind === 'memory' || kind === 'unused' ? { isIdle: true } : {}),
    ...(running && key === 'tpmstate0' ? { comesWithMemory: true } : {}),
  };
}

/**
 * Returns the stream format for sending an idle volume as is, or undefined if only its current state is
 * copied.
 */
async function streamOf(
  services: GuestServices,
  { volid, kind, inSnapshot }: LocalVolume,
  running: boolean,
): Promise<StreamFormat | undefined> {
  const isUnused = running && kind === 'unused';
  if (!inSnapshot && !isUnused) return undefined;
  const withSnapshots = kind !== 'memory' && inSnapshot;
  const volume = await services.storage.info(volid);
  const [format] = await sendFormats(services, volume, withSnapshots ? { withSnapshots } : {});
  if (format) return format;
  throw stateError(
    msg(
      'migration.snapshotsStay',
    )`Storage '${parseVolumeId(volid).storage}' cannot send '${volid}' with its snapshots. Delete the snapshots, or move the disk to a shared storage first`,
  );
}

const stateError = (problem: Text): RyokanError => new RyokanError('state', problem);
