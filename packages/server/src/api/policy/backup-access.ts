/** Permission checks for creating, reading and pruning backups. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { vmidsIn } from '../../backup/core/job-selection.ts';
import { notBackupError, parseBackupVolume } from '../../backup/core/source.ts';
import { BackupOwners, type OwnedBackup } from '../../backup/keep/backup-owner.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { authorizeVolumeRead, noVolumeAccess } from '../../storage/core/volume-access.ts';
import type { Call } from '../handler-table.ts';

type BackupAccessServices = Pick<GuestServices, 'store' | 'storage'>;

/**
 * Drops the backups of earlier guests, which permissions on a reused VMID do not cover. Storage administrators and
 * users who may back up every guest keep access to them. Volumes other than backups pass.
 */
export async function filterOwnBackups<Backup extends OwnedBackup>(
  services: BackupAccessServices,
  call: Call,
  volumes: readonly Backup[],
): Promise<Backup[]> {
  if (call.can('/vms', ['VM.Backup'])) return [...volumes];
  const owners = new BackupOwners(services, call.signal);
  const own: Backup[] = [];
  for (const volume of volumes) {
    const { storage, name } = parseVolumeId(volume.volid);
    const isExempt = !name.startsWith('backup/') || call.can(`/storage/${storage}`, ['Datastore.Allocate']);
    if (isExempt || !(await owners.isOfEarlierGuest(volume))) own.push(volume);
  }
  return own;
}

/** Throws 'forbidden' if `filterOwnBackups` hides the volume. */
export async function authorizeBackupOwner(
  services: BackupAccessServices,
  call: Call,
  volume: OwnedBackup,
): Promise<void> {
  if ((await filterOwnBackups(services, call, [volume])).length === 0)
    throw noVolumeAccess(parseVolumeId(volume.volid).storage);
}

/**
 * Allows storage administrators to prune. If a single guest is specified, also allows users who may back up
 * that guest.
 */
export function authorizePrune(call: Call, storage: string, vmid: number | undefined): void {
  if (vmid === undefined || call.can(`/storage/${storage}`, ['Datastore.Allocate']))
    return call.authorize(`/storage/${storage}`, ['Datastore.Allocate']);
  call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
  call.authorize(`/vms/${vmid}`, ['VM.Backup']);
}

/**
 * Checks the permissions that the public API requires for a backup. When all guests or a pool are selected,
 * guests that the caller may not back up are skipped instead of causing an error. `destination` is the storage
 * after the node's defaults are applied.
 */
export function authorizeBackup(
  call: Call,
  params: Omit<ParamsOf<typeof backupRun>, 'node'>,
  destination = params.storage,
): void {
  for (const key of ['tmpdir', 'dumpdir', 'script', 'job-id', 'pipe'] as const) {
    if (params[key] !== undefined && !call.isRoot)
      throw new RyokanError('forbidden', msg`[access.rootParameter] only root may use this option: ${key}`);
  }
  for (const key of ['bwlimit', 'ionice', 'performance'] as const)
    if (params[key] !== undefined) call.authorize('/', ['Sys.Modify']);
  const storage = `/storage/${destination ?? 'local'}`;
  call.authorize(storage, ['Datastore.AllocateSpace']);
  if (params['copy-to'] !== undefined)
    call.authorize(`/storage/${params['copy-to']}`, ['Datastore.Allocate']);
  if (params['prune-backups'] !== undefined) call.authorize(storage, ['Datastore.Allocate']);
  const scratch = /(?:^|,)storage=([^,]+)/.exec(params.fleecing ?? '')?.[1];
  if (scratch !== undefined) call.authorize(`/storage/${scratch}`, ['Datastore.AllocateSpace']);
  if (params.pool !== undefined) call.authorize(`/pool/${params.pool}`, ['VM.Backup']);
  else for (const vmid of vmidsIn(params.vmid)) call.authorize(`/vms/${vmid}`, ['VM.Backup']);
}

/** Throws unless the volume is an existing backup of a known guest that the caller may read. Returns that guest's VMID. */
export async function requireReadableBackup(
  services: BackupAccessServices,
  volume: string,
  call: Call,
): Promise<number> {
  const { volid, storage, vmid } = parseBackupVolume(volume);
  authorizeVolumeRead(call, { storage, content: 'backup', vmid });
  await authorizeBackupOwner(services, call, await services.storage.info(volid));
  return vmid;
}

/** Throws unless the volume exists, the caller may read it, and it is a backup. Accepts renamed backups too. */
export async function authorizeBackupRead(
  services: BackupAccessServices,
  volid: string,
  call: Call,
): Promise<void> {
  const volume = await services.storage.info(volid);
  authorizeVolumeRead(call, { ...volume, storage: parseVolumeId(volid).storage });
  if (volume.content !== 'backup') throw notBackupError(volid);
  await authorizeBackupOwner(services, call, volume);
}
