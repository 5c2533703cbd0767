/** The request to restore a guest. */
import type { GuestType } from '../../guests/core/guest-store.ts';
import type { RestoreOptions } from '../core/strategy.ts';

export interface RestoreRequest
  extends Omit<
    RestoreOptions,
    'source' | 'limit' | 'isolated' | 'identity' | 'beforeAllocate' | 'unique' | 'disconnected'
  > {
  /** If undefined, the guest gets a new identity if its original still exists. */
  readonly unique: boolean | undefined;
  readonly type: GuestType;
  readonly vmid: number;
  /** Volume ID of the backup, or the path of an archive. */
  readonly archive: string;
  /** Removes the replaced disks before the new ones are created. See remove-first.ts. */
  readonly removesFirst?: boolean | undefined;
  /** Returns the bandwidth limit in bytes per second for the storages that the restore writes to. */
  readonly limitFor: (storages: readonly string[]) => number | undefined;
}
