/** Determines which volumes a VM migration must copy, and checks that the VM can be migrated. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { assertRestoreComplete } from '../../guests/core/copy/incomplete-disk.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { Guest } from '../../guests/guest.ts';
import { imageBytes } from '../../guests/qemu/cloud-init/drive.ts';
import { isMissingCloudInit, type LocalVolume, localVolumes } from '../../placement/qemu/local-volumes.ts';
import { liveMigrationBlockers, localHostDisks, nodeDevices } from '../../placement/qemu/node-devices.ts';
import type { StreamFormat } from '../../storage/copy/streams/format.ts';
import { sendFormats } from '../../storage/copy/streams/volume-streams.ts';
import { hasUsableReplica } from '../replica.ts';
import { assertOwnsLocalVolumes, requireTargetStorage, withoutLeftBehind } from '../storages.ts';
import type { ProposedMigration } from '../strategy.ts';
import type { MovingVolume } from './offer.ts';

export interface VmMigrationPlan {
  readonly running: boolean;
  readonly volumes: readonly MovingVolume[];
}

/**
 * Returns the migration plan. Throws if the VM cannot be migrated, reporting problems in the order in which
 * the user can fix them.
 */
export async function planVmMigration(migration: ProposedMigration): Promise<VmMigrationPlan> {
  const { services, guest, request, replica } = migration;
  const { vmid, config } = guest;
  const running = guest.isRunning();
  if (running && !request.online)
    throw stateError(
      msg`[migration.running] VM ${vmid} is running. Use online migration (--online), or shut it down first`,
    );
  const hostDisks = localHostDisks(config);
  if (hostDisks.length > 0 && (running || !request.force))
    throw stateError(
      msg`[migration.hostDisks] can't migrate VM which uses a local file/device: ${hostDisks.join(', ')}. The same path may be a different disk on the target node. If all nodes see this disk, use its /dev/disk/by-id/wwn-* path or set shared=1. Otherwise detach it, or shut the VM down and use --force`,
    );
  const bound = liveMigrationBlockers(services.store, config.properties);
  if (running && bound.length > 0)
    throw stateError(
      msg`[migration.boundResources] can't migrate VM which uses local devices: ${bound.join(', ')}. Shut it down first, or detach them`,
    );
  const unmapped = nodeDevices(config.properties).filter(({ mapping }) => !mapping);
  if (unmapped.length > 0 && !request.force)
    throw stateError(
      msg`[migration.unmappedDevices] can't migrate VM which uses local devices: ${unmapped.map(({ key }) => key).join(', ')}. Detach them, or use resource mappings with devices of both nodes`,
    );
  const local = await withoutLeftBehind(services, guest, localVolumes(services, config));
  assertOwnsLocalVolumes(vmid, local);
  for (const { volid } of local) await assertRestoreComplete(services, vmid, volid);
  for (const volume of local) assertMovable(volume, running && !hasUsableReplica(migration, volume));
  const moving = local.filter(
    (volume) => volume.kind !== 'cloudinit' && (replica?.isSeed || !hasUsableReplica(migration, volume)),
  );
  if (running && moving.length > 0 && !request.withLocalDisks)
    throw stateError(
      msg`[migration.localDisks] can't live migrate attached local disks without with-local-disks option: ${moving.map(({ volid }) => volid).join(', ')}`,
    );
  return {
    running,
    volumes: await Promise.all(local.map((volume) => planVolume(migration, volume, running))),
  };
}

function assertMovable({ key, volid, kind, inSnapshot }: LocalVolume, running: boolean): void {
  if (kind === 'cdrom')
    throw stateError(
      msg`[migration.localDisc] the disc '${volid}' in drive '${key}' exists only on this node. Eject it first`,
    );
  if (running && inSnapshot && kind !== 'memory')
    throw stateError(
      msg`[migration.snapshotsRunning] disk '${volid}' has snapshots and is excluded from replication. Remove its option replicate=0 or the replication job to the target node, or shut the VM down`,
    );
}

async function planVolume(
  migration: ProposedMigration,
  volume: LocalVolume,
  running: boolean,
): Promise<MovingVolume> {
  const { services } = migration;
  const { key, volid, kind } = volume;
  if (await isMissingCloudInit(services, volume)) {
    const format = volid.endsWith('.qcow2') ? 'qcow2' : 'raw';
    const storage = requireTargetStorage(migration, volid, false);
    return { key, volid, format, size: imageBytes, storage, generated: true, isReplica: false };
  }
  const isReplica = hasUsableReplica(migration, volume);
  const stream = isReplica ? undefined : await streamOf(services, volume, running);
  // Streamed and replicated volumes keep their storage, because snapshots reference them by ID.
  const storage = requireTargetStorage(migration, volid, stream !== undefined || isReplica);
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
    msg`[migration.snapshotsStay] storage '${parseVolumeId(volid).storage}' cannot send '${volid}' with its snapshots. Delete the snapshots, or move the disk to a shared storage first`,
  );
}

/**
 * Returns whether a disk has snapshots that cannot be streamed, either because the VM is running or because
 * the storage has no format for them.
 */
export async function needsReplicationSeed(services: GuestServices, guest: Guest): Promise<boolean> {
  const disks = localVolumes(services, guest.config).filter(
    ({ kind, inSnapshot }) => inSnapshot && (kind === 'disk' || kind === 'unused'),
  );
  if (guest.isRunning()) return disks.length > 0;
  for (const { volid } of disks) {
    const formats = await sendFormats(services, await services.storage.info(volid), { withSnapshots: true });
    if (formats.length === 0) return true;
  }
  return false;
}

const stateError = (problem: Text): RyokanError => new RyokanError('state', problem);
