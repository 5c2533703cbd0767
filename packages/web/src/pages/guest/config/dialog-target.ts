/** The guest whose config a dialog edits. */
import type { GuestRef } from '../../../api/guest-kinds.ts';

export interface DialogTarget extends GuestRef {
  /**
   * Digest of the config that the dialog displays. The update is rejected if someone else changed the config
   * in the meantime.
   */
  readonly digest: string | undefined;
  /**
   * If true, the user is notified whether the change took effect immediately or is pending until the next
   * start.
   */
  readonly running?: boolean;
}
