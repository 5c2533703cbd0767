/** Finds the backups from which the disks of a guest can be restored. */
import { textOf } from '@ryokan/api/errors.ts';
import { isVmBackup } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import type { GuestType } from '../../../guests/core/guest-store.ts';
import { identityOf, isSameGuest } from '../../../guests/core/identity.ts';
import { contentOf, isOn } from '../../../storage/core/config/storage-config.ts';
import type { Volume } from '../../../storage/core/manager.ts';
import { backupState, lastGoodTime } from '../../core/guest-state.ts';
import { ancestryOf, instanceOf, ownershipOf } from '../../core/ownership.ts';
import { withBackup } from '../../core/source.ts';
import { readBackupIdentity } from '../../keep/backup-identity.ts';
import { configToRestore } from '../preflight.ts';

export interface UsableBackup {
  readonly volid: string;
  /** Seconds since the epoch. */
  readonly time: number;
  /** The config in the backup. */
  readonly properties: ConfigProperties;
}

export interface SearchContext {
  readonly services: GuestServices;
  readonly signal: AbortSignal;
  warn(text: AnyText): void;
}

/** Returns the backups on all storages of this node, newest first. Of two copies, the one in a folder comes first. */
export async function listBackups({
  services: { storage: storages },
  warn,
}: SearchContext): Promise<Volume[]> {
  const configs = storages
    .configs()
    .filter((config) => !isOn(config.properties.disable) && contentOf(config, ['backup']).includes('backup'))
    .sort((a, b) => Number(a.properties.path === undefined) - Number(b.properties.path === undefined));
  const lists = configs.map(({ storage }) =>
    storages.list(storage, { content: 'backup' }).catch((error: unknown) => {
      warn(
        msg`[diskRecovery.storageUnreadable] Storage '${storage}' cannot be read, and may have newer backups: ${textOf(error)}`,
      );
      return [];
    }),
  );
  return (await Promise.all(lists)).flat().sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0));
}

/**
 * Yields the backups of this very guest. Another guest may have had its VMID, here or on a host that shares the storage.
 * The backups of a copy at another site, as in a drill, come last.
 */
export async function* usableBackups(
  { services, signal, warn }: SearchContext,
  backups: readonly Volume[],
  guest: { readonly type: GuestType; readonly vmid: number; readonly properties: ConfigProperties },
): AsyncGenerator<UsableBackup, undefined> {
  const ownership = await ownershipOf(services, guest.vmid);
  const sinceMs = instanceOf(identityOf(guest.properties));
  const origins = ancestryOf(services.store, guest.vmid);
  let hasOwnBackup: boolean | undefined;
  const ofCopies: UsableBackup[] = [];
  for (const { volid, vmid, ctime = 0, verified } of backups) {
    if (vmid !== guest.vmid || isVmBackup(volid) !== (guest.type === 'qemu')) continue;
    if (verified === 'failed') {
      warn(damagedBackup(volid));
      continue;
    }
    const properties = await withBackup(services.storage, volid, (source) =>
      configToRestore(source, guest.type, signal),
    ).catch((error: unknown) => {
      signal.throwIfAborted();
      warn(
        msg`[diskRecovery.backupUnreadable] The backup '${volid}' is skipped, because it cannot be read: ${textOf(error)}`,
      );
    });
    if (!properties) continue;
    const identity = identityOf(properties);
    if (!isSameGuest(identity, identityOf(guest.properties))) continue;
    const backup = { volid, time: ctime, properties };
    // The site that the guest was restored from may still run its own copy.
    let isOrigin = origins.includes(instanceOf(identity));
    if (isOrigin && instanceOf(identity) !== sinceMs && ctime * 1000 > sinceMs) {
      hasOwnBackup ??= await wasBackedUp(services, guest.vmid, sinceMs, signal);
      isOrigin = !hasOwnBackup;
    }
    if (isOrigin || ownership.isOwn(identity, ctime)) yield backup;
    else if (ofCopies.push(backup) === 1)
      warn(
        msg`[diskRecovery.otherSite] The backup '${volid}' was made at another site. It is used only if the guest has no other.`,
      );
  }
  yield* ofCopies;
}

/**
 * Returns true if the instance that began at `sinceMs` has made a backup. The time alone does not prove it, because a
 * restored node has the records of its predecessor, whose clock may have been ahead.
 */
async function wasBackedUp(
  { store, storage }: GuestServices,
  vmid: number,
  sinceMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const state = backupState(store, vmid);
  if ((lastGoodTime(state) ?? 0) * 1000 <= sinceMs) return false;
  const volid = state.backup?.volume;
  const identity = volid && (await readBackupIdentity(storage, volid, signal).catch(() => undefined));
  return !identity || instanceOf(identity) === sinceMs;
}

export const damagedBackup = (volid: string): AnyText =>
  msg`[diskRecovery.backupDamaged] The backup '${volid}' is skipped, because it is damaged.`;
