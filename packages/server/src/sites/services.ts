/** The services that this module depends on. */
import type { ConfigStore } from '../config-store/store.ts';

export interface FollowedGuest {
  readonly uid: string;
  /** `failing-over` while a failover has yet to reach the guest, and `active` once it has failed over to this site. */
  readonly state: 'standby' | 'failing-over' | 'active';
  /** The VMID at the other site. */
  readonly sourceVmid?: number;
  /** The storage with its recovery points. */
  readonly points?: string | undefined;
  /** Differs between two failovers of the guest. */
  readonly takeover?: number | undefined;
}

export interface SiteServices {
  readonly store: ConfigStore;
  /** Returns the guests of another site that standby jobs keep here. Throws if that cannot be determined. */
  followedGuests?(site: string): readonly FollowedGuest[];
}
