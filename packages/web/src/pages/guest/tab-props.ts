/** The props of every tab of a guest's page. */
import type { GuestState } from '@ryokan/api/guest-actions.ts';
import type { Guest } from '../../api/rows.ts';

export interface GuestTabProps {
  readonly guest: Guest;
  /**
   * Guest state that determines the available actions. It is more recent than the state in the resource list.
   */
  readonly state: GuestState;
}
