/** Chooses the size and format of the volume that holds the state of a TPM. */
import { existsSync } from 'node:fs';
import { everyNodeHas } from '../../cluster/features.ts';
import { readMembers } from '../../cluster/members-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { StorageCapabilities } from '../../storage/core/driver.ts';

export const tpmStateBytes = 4 * 1024 ** 2;

/** swtpm reaches every format other than raw through FUSE. See resources/tpm-export.ts. */
export const hasFuse = (): boolean => existsSync('/dev/fuse');

/** Returns true if every node can start a VM with such a state. */
export function supportsQcow2Tpm(store: ConfigStore): boolean {
  const members = readMembers(store);
  return hasFuse() && (members === undefined || everyNodeHas(members, 'tpm-qcow2'));
}

/** Returns qcow2 if the storage needs it for snapshots, and if all nodes can start the VM. */
export function defaultTpmFormat(
  store: ConfigStore,
  { imageFormats, snapshot }: Pick<StorageCapabilities, 'imageFormats' | 'snapshot'>,
): 'raw' | 'qcow2' {
  const isNeeded = imageFormats.includes('qcow2') && snapshot.includes('qcow2') && !snapshot.includes('raw');
  return isNeeded && supportsQcow2Tpm(store) ? 'qcow2' : 'raw';
}
