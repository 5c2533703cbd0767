/** The fields that guest lists show. See guests/guest-index.ts. */

import type { AnyText } from '@ryokan/api/text.ts';
import type { GuestType } from './guest-store.ts';

export interface GuestSummary {
  readonly vmid: number;
  readonly type: GuestType;
  readonly node: string;
  readonly name: string;
  readonly displayName?: string | undefined;
  readonly isStack?: boolean;
  readonly cpus: number;
  /** Configured memory in bytes. */
  readonly maxmem: number;
  /** Configured swap in bytes. Containers only. */
  readonly maxswap?: number;
  /** Size of the boot disk or root file system in bytes. */
  readonly maxdisk: number;
  readonly template: boolean;
  readonly serial: boolean;
  readonly agent: boolean;
  readonly tags?: string | undefined;
  readonly lock?: string | undefined;
  /** Set if the guest cannot start at this site. See config/standby-mark.ts. */
  readonly standby?: 'copy' | 'original' | undefined;
  /** Permanent ID of the guest, and the time in ms at which it got it. See identity.ts. */
  readonly uid?: string | undefined;
  readonly rtime?: number | undefined;
  readonly protection: boolean;
  /**
   * Minimum memory in bytes under automatic ballooning. 0 disables the balloon device, and undefined excludes
   * the guest from automatic ballooning.
   */
  readonly balloon?: number;
  /** Weight of the guest in automatic ballooning. */
  readonly shares: number;
  readonly error?: AnyText;
}

/** The fields that depend on the guest type. Omitted fields keep their defaults. */
export type ConfigSummary = Pick<GuestSummary, 'name' | 'cpus' | 'maxmem' | 'maxdisk'> &
  Partial<Pick<GuestSummary, 'maxswap' | 'serial' | 'agent' | 'balloon' | 'shares'>>;
