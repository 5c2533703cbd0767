/**
 * Checks for restores: whether the caller may create a guest from a backup, and whether an existing guest may
 * be replaced.
 */

import { stat } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { BackupGuest } from '../../backup/core/job-selection.ts';
import { guestTypeOf, withBackup } from '../../backup/core/source.ts';
import {
  assertReplaceable,
  assertStoragesExist,
  configToRestore,
  targetStorages,
} from '../../backup/restore/preflight.ts';
import { type PlannedConsequence, reportConsequences, skipInDryRun } from '../../config-store/dry-run.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { claimGuest, type GuestType, guestOwner, salvageGuest } from '../../guests/core/guest-store.ts';
import { currentIdentity, identityOf, isSameGuest } from '../../guests/core/identity.ts';
import { authorizeAllocateSpace, authorizeOnGuest } from '../../guests/core/permissions.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import type { Services } from '../../node/services.ts';
import type { UndoRecord } from '../../tasks/undo.ts';
import type { Call } from '../handler-table.ts';
import { authorizeBackupRead } from './backup-access.ts';
import { authorizePoolUse } from './pool-access.ts';
import { authorizeVmidUse } from './vmid-access.ts';

export interface RestoreParams {
  readonly vmid: number;
  /** Volume ID of the backup. root@pam may also pass a file path. */
  readonly archive: string;
  readonly storage?: string | undefined;
  readonly pool?: string | undefined;
  readonly force?: boolean | undefined;
  /** Config options that override the values in the backup. */
  readonly changes?: ConfigProperties | undefined;
}

/** Authorizes and validates a restore, then either reserves the VMID or checks that the existing guest may be replaced. */
export async function checkRestore(
  services: Services,
  type: GuestType,
  params: RestoreParams,
  call: Call,
): Promise<UndoRecord[]> {
  const { vmid, archive, pool, force } = params;
  const { store, settings } = services;
  const owner = guestOwner(store, vmid);
  const replaces = owner !== undefined && force === true;
  if (!(replaces && call.can(`/vms/${vmid}`, ['VM.Backup']))) {
    const aclPaths = { vmid, path: `/vms/${vmid}`, pool: pool === undefined ? undefined : `/pool/${pool}` };
    authorizeOnGuest(call, aclPaths, ['VM.Allocate']);
  }
  authorizePoolUse(services, call, pool);
  await authorizeArchive(services, archive, call);
  const properties = await withBackup(services.storage, archive, (source) =>
    configToRestore(source, type, call.signal),
  );
  authorizeRestoredConfig(services, type, properties, params, call);
  const driver = guestDrivers[type];
  if (replaces) {
    assertReplaceable(services, type, vmid, owner);
    skipInDryRun(`replaces ${driver.label} ${vmid} and its disks by the backup '${archive}'`);
    reportConsequences([overwrittenGuest(services, vmid, properties)]);
    return [];
  }
  await authorizeVmidUse(services, call, vmid);
  await claimGuest(store, type, settings.node, vmid, call.user, 'create', pool);
  skipInDryRun(`restores '${archive}'`);
  return [{ name: 'guest.remove-claim', args: { vmid } }];
}

function overwrittenGuest({ store }: Services, vmid: number, backup: ConfigProperties): PlannedConsequence {
  const present = currentIdentity(store, vmid);
  const name = backup.name ?? backup.hostname ?? '?';
  const detail =
    present && !isSameGuest(present, identityOf(backup))
      ? msg`[consequence.otherGuestsBackup] the backup is of another guest (${name})`
      : undefined;
  return { action: 'overwrite', kind: 'guest', id: String(vmid), vmid, detail };
}

/** A boot test restores a temporary guest, so it needs the permissions of a restore. */
export async function authorizeBootTest(
  services: Services,
  volume: string,
  storage: string | undefined,
  call: Call,
): Promise<void> {
  const type = guestTypeOf(volume);
  const properties = await withBackup(services.storage, volume, (source) =>
    configToRestore(source, type, call.signal),
  );
  authorizeRestoredConfig(services, type, properties, { storage }, call);
}

/** Like `authorizeBootTest`, for a backup run. The current configs stand in for backups that do not exist yet. */
export function authorizeBootTestsOfRun(
  services: Services,
  guests: readonly BackupGuest[],
  call: Call,
): void {
  if (call.isRoot) return;
  for (const { type, vmid } of guests) {
    // The run skips guests that the caller may not back up.
    if (!call.can(`/vms/${vmid}`, ['VM.Backup'])) continue;
    const { properties } = salvageGuest(services.store, type, services.settings.node, vmid).file;
    authorizeRestoredConfig(services, type, properties, {}, call);
  }
}

/** Throws unless the caller may create a guest with this config, and its volumes can be allocated. */
function authorizeRestoredConfig(
  services: Services,
  type: GuestType,
  backup: ConfigProperties,
  target: Pick<RestoreParams, 'storage' | 'changes'>,
  call: Call,
): void {
  const driver = guestDrivers[type];
  const properties = { ...backup, ...target.changes };
  driver.permissions.authorizeDevices(services, call, properties);
  driver.permissions.authorizeRestore?.(call, properties);
  const storageIds = targetStorages(type, backup, target);
  if (target.storage === undefined) assertStoragesExist(services, storageIds);
  authorizeAllocateSpace(call, ...storageIds);
  for (const storageId of storageIds)
    services.storage.assertContentAllowed(storageId, driver.volumes.content);
}

/** Throws unless the backup exists and the caller may read it. */
async function authorizeArchive(services: Services, archive: string, call: Call): Promise<void> {
  if (archive === '-') {
    throw new RyokanError(
      'unsupported',
      msg`[backup.noStdin] only qmrestore and pct restore can read a backup from standard input. Specify a file or a volume`,
    );
  }
  if (archive.startsWith('/')) {
    if (!call.isRoot)
      throw new RyokanError('forbidden', msg`[backup.rootPath] only root can restore a file by its path`);
    if (!(await stat(archive).catch(() => undefined))?.isFile())
      throw new RyokanError('not-found', msg`[backup.noFile] the backup '${archive}' does not exist`);
    return;
  }
  await authorizeBackupRead(services, archive, call);
}
