/** Checks that run before a restore changes anything. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { withoutUnfinishedRestore } from '../../guests/core/config/unfinished-restore.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { assertGuestUnlocked, type GuestType, salvageGuest } from '../../guests/core/guest-store.ts';
import { storagesIn } from '../../guests/core/owned-volumes.ts';
import type { BackupServices } from '../core/services.ts';
import { type BackupSource, guestTypeOf, noConfig } from '../core/source.ts';
import { backupStrategies } from '../strategies.ts';

/** Error messages, by backup type, for restoring a VM backup as a container or vice versa. */
const wrongTypeTexts: Readonly<Record<GuestType, Text>> = {
  qemu: msg`[backup.ofVm] this is the backup of a VM. Restore it with qmrestore`,
  lxc: msg`[backup.ofContainer] this is the backup of a container. Restore it with pct restore`,
};

/** Returns the config in a backup. Throws if there is none, or if the backup is of another type of guest. */
export async function configToRestore(
  source: BackupSource,
  type: GuestType,
  signal: AbortSignal,
): Promise<ConfigProperties> {
  const found = guestTypeOf(source);
  if (found !== type) throw new RyokanError('parameter', wrongTypeTexts[found]);
  const { restorer } = backupStrategies[type];
  const text = await restorer.readConfig(source, signal);
  if (text === undefined) throw noConfig();
  return restorer.parseConfig(text);
}

/** Returns the storages that a restore writes to. A volume in `changes` takes the place of the one in the backup. */
export function targetStorages(
  type: GuestType,
  backup: ConfigProperties,
  {
    storage,
    changes = {},
  }: { readonly storage?: string | undefined; readonly changes?: ConfigProperties | undefined },
): string[] {
  const { driver } = backupStrategies[type];
  if (storage === undefined) return storagesIn({ ...backup, ...changes }, driver);
  return [...new Set([storage, ...storagesIn(changes, driver)])];
}

/**
 * Throws if one of the original storages does not exist, which can happen with a backup from another cluster.
 */
export function assertStoragesExist({ storage }: BackupServices, storageIds: readonly string[]): void {
  const known = new Set(storage.configs().map((config) => config.storage));
  const missing = storageIds.find((storageId) => !known.has(storageId));
  if (missing === undefined) return;
  throw new ParameterError({
    storage: msg`[backup.originalStorageMissing] the disks in the backup were on storage '${missing}', which does not exist here. Choose a storage for them`,
  });
}

/**
 * Throws unless a restore may replace the guest that has this VMID. The task must check again once it holds the guest
 * lock, because the task that held it before may have started the guest.
 */
export function assertReplaceable(
  services: GuestServices,
  type: GuestType,
  vmid: number,
  owner: { readonly type: GuestType; readonly node: string },
  { ignoresProtection = false } = {},
): void {
  const { store, settings, paths } = services;
  const { label, lifecycle } = backupStrategies[type].driver;
  const refuse = (text: Text) => new RyokanError('state', text);
  if (owner.type !== type || owner.node !== settings.node) {
    throw refuse(
      msg`[backup.otherGuest] unable to restore ${label} ${vmid}: the ID belongs to another type of guest or to a guest of another node. Choose another ID`,
    );
  }
  const { properties } = salvageGuest(store, type, settings.node, vmid).file;
  assertGuestUnlocked(withoutUnfinishedRestore(properties), type);
  if (lifecycle.isRunning(paths, vmid))
    throw refuse(
      msg`[backup.replaceRunning] unable to restore ${label} ${vmid} - ${label} ${vmid} is running. Stop it first`,
    );
  if (properties.protection === '1' && !ignoresProtection)
    throw refuse(
      msg`[backup.replaceProtected] unable to restore ${label} ${vmid} - protection mode enabled. Remove the protection first`,
    );
  if (properties.template === '1')
    throw refuse(
      msg`[backup.replaceTemplate] unable to restore ${label} ${vmid} - it is a template. Choose another ID`,
    );
}
