/**
 * Checks for restores: whether the caller may create a guest from a backup, and whether an existing guest may
 * be replaced.
 */
import { stat } from 'node:fs/promises';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { readContainerConfig, readVmConfig } from '../../backup/restore/read-config.ts';
import { type BackupSource, isOfVm, withBackup } from '../../backup/restore/source.ts';
import { configFromBackup } from '../../backup/vm/disk-map.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import { type ConfigProperties, salvageConfigFile } from '../../guests/core/config/config-file.ts';
import {
  assertGuestUnlocked,
  claimGuest,
  type GuestType,
  guestOwner,
  salvageGuest,
} from '../../guests/core/guest-store.ts';
import { storagesIn } from '../../guests/core/owned-volumes.ts';
import type { Services } from '../../guests/core/services.ts';
import { lxcDriver } from '../../guests/lxc/driver.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { authorizeVolumeRead } from '../../storage/volume-access.ts';
import type { UndoRecord } from '../../tasks/node-db.ts';
import type { Call } from '../handler-table.ts';
import { authorizePoolUse } from './pool-access.ts';
import { authorizeAllocateSpace, authorizeOnGuest } from './qemu-permissions.ts';
import { authorizeVmidUse } from './vmid-access.ts';

export interface RestoreParams {
  readonly vmid: number;
  /** Volume ID of the backup. root@pam may also pass a file path. */
  readonly archive: string;
  readonly storage?: string | undefined;
  readonly pool?: string | undefined;
  readonly force?: boolean | undefined;
}

/**
 * Validates a restore, then either reserves the VMID or checks that the existing guest may be replaced.
 * `authorizeConfig` checks the permissions needed for the config in the backup.
 */
export async function checkRestore(
  services: Services,
  type: GuestType,
  params: RestoreParams,
  call: Call,
  authorizeConfig: (properties: ConfigProperties) => void,
): Promise<UndoRecord[]> {
  const { vmid, archive, storage, pool, force } = params;
  const { store, settings } = services;
  const owner = guestOwner(store, vmid);
  const replaces = owner !== undefined && force === true;
  if (!(replaces && call.can(`/vms/${vmid}`, ['VM.Backup']))) {
    const aclPaths = { path: `/vms/${vmid}`, pool: pool === undefined ? undefined : `/pool/${pool}` };
    authorizeOnGuest(call, aclPaths, ['VM.Allocate']);
  }
  authorizePoolUse(services, call, pool);
  await authorizeArchive(services, archive, call);
  const properties = await withBackup(services.storage, archive, (source) => configIn(source, type, call));
  authorizeConfig(properties);
  const driver = type === 'qemu' ? qemuDriver : lxcDriver;
  const storageIds = storage === undefined ? storagesIn(properties, driver) : [storage];
  if (storage === undefined) assertStoragesExist(services, storageIds);
  authorizeAllocateSpace(call, ...storageIds);
  for (const storageId of storageIds)
    services.storage.assertContentAllowed(storageId, driver.volumes.content);
  if (replaces) {
    assertReplaceable(services, type, vmid, owner);
    skipInDryRun(`replaces ${driver.label} ${vmid} and its disks by the backup '${archive}'`);
    return [];
  }
  await authorizeVmidUse(services, call, vmid);
  await claimGuest(store, type, settings.node, vmid, call.user);
  skipInDryRun(`restores '${archive}'`);
  return [{ name: 'guest.remove-claim', args: { vmid } }];
}

/** Throws unless the backup exists and the caller may read it. */
async function authorizeArchive(
  { storage }: Services,
  archive: string,
  call: Pick<Call, 'isRoot' | 'can' | 'authorize'>,
): Promise<void> {
  if (archive === '-') {
    throw new RyokanError(
      'unsupported',
      msg(
        'backup.noStdin',
      )`Reading a backup from standard input is not supported. Specify a file or a volume`,
    );
  }
  if (archive.startsWith('/')) {
    if (!call.isRoot)
      throw new RyokanError('forbidden', msg('backup.rootPath')`only root can restore a file by its path`);
    if (!(await stat(archive).catch(() => undefined))?.isFile())
      throw new RyokanError('not-found', msg('backup.noFile')`The backup '${archive}' does not exist`);
    return;
  }
  const volume = await storage.info(archive);
  authorizeVolumeRead(call, { ...volume, storage: parseVolumeId(archive).storage });
  if (volume.content !== 'backup')
    throw new RyokanError('parameter', msg('backup.notBackup')`'${archive}' is not a backup`);
}

async function configIn(
  source: BackupSource,
  type: GuestType,
  call: Pick<Call, 'signal'>,
): Promise<ConfigProperties> {
  const isVm = isOfVm(source);
  if (isVm !== (type === 'qemu')) {
    throw new RyokanError(
      'parameter',
      isVm
        ? msg('backup.ofVm')`This is the backup of a VM. Restore it with qmrestore`
        : msg('backup.ofContainer')`This is the backup of a container. Restore it with pct restore`,
    );
  }
  if (isVm) return configFromBackup(await readVmConfig(source, call.signal)).properties;
  const text = (await readContainerConfig(source, 'pct.conf', call.signal)) ?? '';
  return salvageConfigFile(text).file.properties;
}

/**
 * Throws if one of the original storages does not exist, which can happen with a backup from another cluster.
 */
function assertStoragesExist({ storage }: Services, storageIds: readonly string[]): void {
  const known = new Set(storage.configs().map((config) => config.storage));
  const missing = storageIds.find((storageId) => !known.has(storageId));
  if (missing === undefined) return;
  throw new ParameterError({
    storage: msg(
      'backup.originalStorageMissing',
    )`the disks in the backup were on storage '${missing}', which does not exist here. Choose a storage for them`,
  });
}

/**
 * Returns the storages that a restore writes to: the chosen storage, or else the original storages of the
 * guest's disks.
 */
export async function restoreTargetStorages(
  source: BackupSource,
  type: GuestType,
  chosen: string | undefined,
  task: Pick<Call, 'signal'>,
): Promise<string[]> {
  if (chosen !== undefined) return [chosen];
  return storagesIn(await configIn(source, type, task), type === 'qemu' ? qemuDriver : lxcDriver);
}

function assertReplaceable(
  services: Services,
  type: GuestType,
  vmid: number,
  owner: { readonly type: GuestType; readonly node: string },
): void {
  const { store, settings, paths } = services;
  const label = type === 'qemu' ? 'VM' : 'CT';
  const refuse = (text: ReturnType<ReturnType<typeof msg>>) => new RyokanError('state', text);
  if (owner.type !== type || owner.node !== settings.node) {
    throw refuse(
      msg(
        'backup.otherGuest',
      )`unable to restore ${label} ${vmid}: the ID belongs to another type of guest or to a guest of another node. Choose another ID`,
    );
  }
  const { properties } = salvageGuest(store, type, settings.node, vmid).file;
  assertGuestUnlocked(properties, type);
  const driver = type === 'qemu' ? qemuDriver : lxcDriver;
  if (driver.lifecycle.isRunning(paths, vmid))
    throw refuse(
      msg(
        'backup.replaceRunning',
      )`unable to restore ${label} ${vmid} - ${label} ${vmid} is running. Stop it first`,
    );
  if (properties.protection === '1')
    throw refuse(
      msg(
        'backup.replaceProtected',
      )`unable to restore ${label} ${vmid} - protection mode enabled. Remove the protection first`,
    );
  if (properties.template === '1')
    throw refuse(
      msg('backup.replaceTemplate')`unable to restore ${label} ${vmid} - it is a template. Choose another ID`,
    );
}
