/**
 * What is known of a guest's backups: the last one, and the last one that has been booted to prove that it restores.
 * `backup-state/<vmid>.json`, so that every node of a cluster can tell.
 */
import type { TextsByProperty } from '@ryokan/api/text.ts';
import { type ConfigStore, update } from '../config-store/store.ts';
import { backupStatePath } from '../guests/core/guest-store.ts';

export interface BackupFact {
  /** Seconds since the epoch. */
  readonly time: number;
  /** Volume id; absent when the backup has failed. */
  readonly volume?: string;
  /** Why it has failed. */
  readonly problem?: string;
  /** Of `problem`, for clients that translate. */
  readonly texts?: TextsByProperty;
}

export interface BootTestFact extends BackupFact {
  /** From the start of the guest until it was up. */
  readonly seconds?: number;
}

export interface BackupState {
  readonly backup?: BackupFact;
  readonly test?: BootTestFact;
  /** The backup lies on the same disk as the guest: both go together. */
  readonly sameDisk?: boolean;
  /** Disks that a restore has replaced, and when they are removed (seconds since the epoch). */
  readonly replaced?: readonly { readonly volume: string; readonly until: number }[];
}

export function backupState(store: ConfigStore, vmid: number): BackupState {
  try {
    return JSON.parse(store.get(backupStatePath(vmid))?.text ?? '{}') as BackupState;
  } catch {
    return {};
  }
}

export async function noteState(store: ConfigStore, vmid: number, change: BackupState): Promise<void> {
  await update(
    store,
    backupStatePath(vmid),
    (text) => {
      const present = text === undefined ? {} : (JSON.parse(text) as BackupState);
      return `${JSON.stringify({ ...present, ...change })}\n`;
    },
    { author: 'backup' },
  );
}
