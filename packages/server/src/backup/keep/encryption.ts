/**
 * Keeps encrypted data encrypted on a storage that has no key. A copy keeps the key of its source. The backup of a
 * guest with an encrypted disk gets an automatic key. The user has never seen that key, and after the loss of the node
 * it exists only in the copy of the node's configuration, so a run warns until the user has the node recovery key.
 */
import { statSync } from 'node:fs';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, guestPath, salvageGuest } from '../../guests/core/guest-store.ts';
import { isWithin } from '../../storage/core/config/relative-paths.ts';
import { driverHost, prepareBackupKeys, retainKey } from '../../storage/core/driver-host.ts';
import { type DataKey, keysOf } from '../../storage/datastore/data-key.ts';
import { automaticBackupKey } from '../../storage/images/disk-keys.ts';
import { isEncrypted } from '../../storage/images/volume-ids.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { backupState, lastGoodTime, updateBackupState } from '../core/guest-state.ts';
import type { BackupSettings } from '../core/options.ts';
import { backupStrategies } from '../strategies.ts';
import { requireInheritedKey } from './failback-key.ts';
import { writeNodeCopy } from './node-config/node-copy.ts';
import { isRecoveryKeyClaimed } from './node-config/recovery-key.ts';

type Services = Pick<GuestServices, 'store' | 'storage' | 'settings' | 'paths'>;
type Wish = Pick<BackupSettings, 'destination' | 'decrypts'>;

/** Returns true if a backup of the guest, which may be on any node, includes an encrypted disk. */
export function backsUpEncryptedDisk(store: ConfigStore, vmid: number): boolean {
  const owner = guestOwner(store, vmid);
  if (!owner || !store.get(guestPath(owner.type, owner.node, vmid))?.text.includes('.luks')) return false;
  const { properties } = salvageGuest(store, owner.type, owner.node, vmid).file;
  return backupStrategies[owner.type].writer
    .coverage(properties)
    .included.some(({ volid }) => isEncrypted(volid));
}

const hasOwnKey = (store: ConfigStore, storage: string): boolean =>
  store.get(catalog.storageEncryptionKey.path(storage)) !== undefined;

/**
 * Keeps the backups of a guest encrypted after a failover or a failback, as at a site that has been reinstalled. A site
 * that has backed up the guest before, or has an encrypted storage besides the `source`, has made its own choice.
 */
export async function inheritKey(
  { store, storage: storages }: Pick<Services, 'store' | 'storage'>,
  vmid: number,
  { source, sourceKey: fingerprint }: { readonly source?: string; readonly sourceKey?: string | undefined },
): Promise<void> {
  if (fingerprint === undefined || backsUpEncryptedDisk(store, vmid)) return;
  if (lastGoodTime(backupState(store, vmid)) !== undefined) return;
  const own = storages.configs().filter(({ storage, type }) => type !== 'site' && storage !== source);
  if (own.some(({ storage }) => hasOwnKey(store, storage))) return;
  await updateBackupState(store, vmid, { inheritedKey: fingerprint });
}

/** Backups in the data folder cannot outlive the configuration that has their key. */
function isLostWithNode({ storage, paths }: Services, id: string): boolean {
  const config = storage.configs().find((candidate) => candidate.storage === id);
  const path = config?.type === 'dir' ? config.properties.path : undefined;
  if (path === undefined || !isWithin(path, paths.root)) return false;
  return statSync(path, { throwIfNoEntry: false })?.dev === statSync(paths.root).dev;
}

const canRecoverAutomaticKey = (services: Services, storage: string): boolean =>
  isRecoveryKeyClaimed(services.store) || isLostWithNode(services, storage);

const unclaimedKeyText = (vmid: number, storage: string): Text =>
  msg`[backup.needsRecoveryKey] VM ${vmid} has an encrypted disk. After the loss of this node, only the node recovery key can decrypt its backups on storage '${storage}', and that key is still on the node. Run 'vzdump recovery-key' as root, and store the key elsewhere`;

const unclaimedInheritedKeyText = (vmid: number, storage: string): Text =>
  msg`[backup.inheritedNeedsRecoveryKey] the backups of guest ${vmid} on storage '${storage}' are encrypted with the key that it arrived with. The node recovery key recovers that key, but is still on the node. Run 'vzdump recovery-key' as root, and store the key elsewhere`;

export const plainArchiveText = (vmid: number): Text =>
  msg`[backup.archiveNotEncrypted] VM ${vmid} has an encrypted disk, but this destination takes only archives, which are not encrypted. Back up to a storage, or set 'decrypt' to write a readable archive`;

/** Returns why the guest cannot be backed up safely. Reads only the configuration, so the storage may be offline. */
export function encryptionProblem(services: Services, vmid: number, wish: Wish): Text | undefined {
  if (!mayStoreUnencrypted(wish)) return undefined;
  return backsUpEncryptedDisk(services.store, vmid) ? plainArchiveText(vmid) : undefined;
}

/** A storage encrypts the backup of an encrypted disk by itself, but a folder or a stream cannot. */
export const mayStoreUnencrypted = ({ destination, decrypts }: Wish): boolean =>
  !decrypts && destination.kind !== 'storage';

export function assertEncryptable(services: Services, vmid: number, wish: Wish): void {
  const problem = encryptionProblem(services, vmid, wish);
  if (problem) throw new RyokanError('state', problem);
}

export function requireAutomaticKey(store: ConfigStore, storage: string): DataKey {
  const key = automaticBackupKey(store, storage);
  if (key) return key;
  throw new RyokanError(
    'failed',
    msg`[backup.diskKeysMissing] the keys of the encrypted disks are missing. Restore the configuration from a copy`,
  );
}

/** Provides the `fallbackKey` for the new backups of one run on one storage. */
export class FallbackKeys {
  private readonly saved = new Set<string>();
  private readonly warnedVmids = new Set<number>();

  constructor(
    private readonly services: Services,
    private readonly storage: string,
  ) {}

  /** Returns the key for the backup of an encrypted disk. */
  async forDisks(vmid: number, task: TaskContext): Promise<DataKey | undefined> {
    const { services, storage } = this;
    if (hasOwnKey(services.store, storage)) return undefined;
    return this.saveAutomatic(requireAutomaticKey(services.store, storage), vmid, task);
  }

  /** Returns the key for the backup of a guest that has inherited one. See `inheritKey`. */
  async forArrival(vmid: number, task: TaskContext): Promise<DataKey | undefined> {
    const { store } = this.services;
    if (hasOwnKey(store, this.storage)) return undefined;
    return this.saveAutomatic(requireInheritedKey(store, vmid), vmid, task, unclaimedInheritedKeyText);
  }

  /** Returns the key of the storage that the backup was meant for. Throws if its key file is missing. */
  async forOffline(offline: string): Promise<DataKey | undefined> {
    const { store, storage: storages, paths, settings } = this.services;
    if (hasOwnKey(store, this.storage)) return undefined;
    await prepareBackupKeys(store, storages.config(offline));
    return keysOf(driverHost({ store, paths, node: settings.node }, offline)).key;
  }

  /** Returns the key for the copy of a backup on storage `from` that is encrypted with `key`. */
  async forCopy(key: DataKey, from: string, vmid: number, task: TaskContext): Promise<DataKey | undefined> {
    const { store } = this.services;
    if (hasOwnKey(store, this.storage)) return undefined;
    if (key.fingerprint === automaticBackupKey(store, from)?.fingerprint)
      return this.saveAutomatic(key, vmid, task);
    await retainKey(store, key, 'backup');
    return key;
  }

  /** Stores the key next to the backups before the first one depends on it, because the run may never end. */
  private async saveAutomatic(
    key: DataKey,
    vmid: number,
    task: TaskContext,
    warningOf = unclaimedKeyText,
  ): Promise<DataKey> {
    const { services, storage } = this;
    if (!this.warnedVmids.has(vmid) && !canRecoverAutomaticKey(services, storage))
      task.warn(warningOf(vmid, storage));
    this.warnedVmids.add(vmid);
    if (this.saved.has(key.fingerprint)) return key;
    await retainKey(services.store, key, 'backup');
    try {
      if (!(await writeNodeCopy(services, storage, task))) throw new Error('it holds no files');
    } catch (cause) {
      task.signal.throwIfAborted();
      throw new RyokanError(
        'failed',
        msg`[backup.keyNotSaved] the key of the backup could not be saved on storage '${storage}': ${textOf(cause)}. Repair the storage, or set 'encryption-key' on it`,
        { cause },
      );
    }
    this.saved.add(key.fingerprint);
    return key;
  }
}
