/** Determines which disks of a guest its backups lack. */
import type { ConfigStore } from '../../../config-store/store.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import type { BackupState } from '../../core/guest-state.ts';
import { coveredDisks } from '../covered-disks.ts';

export interface DiskCoverage {
  /** Config keys of the disks that backups skip, or of which the last backup has no file. */
  readonly excludedDisks: string[];
  readonly excludesAllDisks: boolean;
}

/** The EFI variables and the TPM state are backed up by default, but hold none of the guest's files. */
const firmwareKeys: readonly string[] = ['efidisk0', 'tpmstate0'];

export function diskCoverageOf(
  store: ConfigStore,
  vmid: number,
  { backup, excluded, included: covered }: BackupState,
): DiskCoverage {
  const owner = guestOwner(store, vmid);
  const disks = owner ? coveredDisks(store, owner.type, owner.node, vmid) : [];
  const dataDisks = disks.filter(({ key }) => !firmwareKeys.includes(key));
  const withoutFiles = excluded && excluded.volume === backup?.volume ? excluded.keys : [];
  const isAddedSince = (key: string) =>
    covered && covered.volume === backup?.volume && !covered.keys.includes(key);
  return {
    excludedDisks: disks
      .filter(({ key, included }) => !included || withoutFiles.includes(key) || isAddedSince(key))
      .map(({ key }) => key),
    excludesAllDisks: dataDisks.length > 0 && !dataDisks.some(({ included }) => included),
  };
}
