/**
 * Chooses the key for the backups of a guest that has arrived from another site in encrypted backups. For those that
 * carry it back, that site fetches the key with the backups, so they do not depend on this node's recovery key.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { standbyMarks } from '../../guests/core/config/standby-mark.ts';
import { currentIdentity } from '../../guests/core/identity.ts';
import { retainedKeyPath } from '../../storage/core/driver-host.ts';
import { type DataKey, parseKeyFile } from '../../storage/datastore/data-key.ts';
import { backupState } from '../core/guest-state.ts';
import { lastTakeover } from '../core/standby-blobs.ts';

/** Returns true while another site may fetch the guest's backups from the storage for a failback. */
function isFailingBack(store: ConfigStore, storage: string, vmid: number): boolean {
  return catalog.sitePartner.list(store).some(({ text }) => {
    const { failback, storages } = catalog.sitePartner.inspect(text).value ?? {};
    return !!storages?.includes(storage) && !!failback?.includes(currentIdentity(store, vmid)?.uid ?? '');
  });
}

/** Returns the key of a backup that a standby job has received, which the job has retained. */
export function receivedKey(store: ConfigStore, fingerprint: string | undefined): DataKey | undefined {
  const text = fingerprint === undefined ? undefined : store.get(retainedKeyPath(fingerprint))?.text;
  return text === undefined ? undefined : parseKeyFile(text);
}

/** Returns the key that the guest arrived with, if a failback or a planned switch is taking it away again. */
export function keyForReturn(store: ConfigStore, storage: string, vmid: number): DataKey | undefined {
  const mark = standbyMarks.inspect(store.get(standbyMarks.path(vmid))?.text ?? '').value;
  if (!mark?.isReleasing && !isFailingBack(store, storage, vmid)) return undefined;
  const uid = currentIdentity(store, vmid)?.uid;
  return uid === undefined ? undefined : receivedKey(store, lastTakeover(store, uid)?.sourceKey);
}

export const inheritsKey = (store: ConfigStore, vmid: number): boolean =>
  backupState(store, vmid).inheritedKey !== undefined;

export function requireInheritedKey(store: ConfigStore, vmid: number): DataKey {
  const key = receivedKey(store, backupState(store, vmid).inheritedKey);
  if (key) return key;
  throw new RyokanError(
    'failed',
    msg`[backup.inheritedKeyMissing] the key that guest ${vmid} arrived with is missing. Set 'encryption-key' on the storage, or set 'decrypt' to write a readable backup`,
  );
}
