import { type GuestAction, guestAction } from '@ryokan/api/guest-actions.ts';
import { useResources } from '../../../api/hooks.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { type Guest, guestDisplayName, guestState, isGuest } from '../../../api/rows.ts';
import type { Check } from '../../../forms/form-dialog.tsx';
import { translate } from '../../../i18n/index.ts';
import { reasonText } from '../actions/guest-run.ts';

const maxNamed = 3;

/** Returns the selected guests in their current state. Another guest may take over a VMID while a dialog is open. */
export function useCurrentGuests(selected: readonly Guest[]) {
  const identities = new Set(selected.map(({ id, uid }) => `${id} ${uid}`));
  const isSelected = ({ id, uid }: Guest) => identities.has(`${id} ${uid}`);
  const guests = useResources().rows.filter(isGuest).filter(isSelected);
  return { guests: guests.sort((a, b) => a.vmid - b.vmid), isSelected };
}

/**
 * Splits a selection by the rule of `action` and by `privileges`, of which one is enough. The server waits for the
 * end of the locks in `allowedLocks` or works despite them, so they do not block it.
 */
export function useEligible(
  selected: readonly Guest[],
  rule: { action?: GuestAction; privileges: readonly string[]; allowedLocks?: readonly string[] },
) {
  const can = useCan();
  return partition(useCurrentGuests(selected).guests, (guest) => {
    if (!rule.privileges.some((privilege) => canOnGuest(can, guest, privilege)))
      return translate('reason.noPermission');
    const state = guestState(guest);
    if (!rule.action || rule.allowedLocks?.includes(state.lock ?? '')) return undefined;
    const { reason } = guestAction(rule.action, state);
    return reason && reasonText(reason.key, state.lock, translate);
  });
}

/** Returns the guests without an obstacle, and one note for each reason why the others are skipped. */
export function partition<G extends Guest>(
  guests: readonly G[],
  obstacleOf: (guest: G) => string | undefined,
) {
  const reasons = guests.map(obstacleOf);
  const having = (reason?: string) => guests.filter((_, index) => reasons[index] === reason);
  const eligible = having(undefined);
  const skipped = [...new Set(reasons.flatMap((reason) => reason ?? []))].map((reason): Check => {
    const group = having(reason);
    const more =
      group.length > maxNamed ? ` ${translate('bulk.more', { count: group.length - maxNamed })}` : '';
    const names = group.slice(0, maxNamed).map(guestDisplayName).join(', ') + more;
    return {
      state: eligible.length > 0 ? 'warning' : 'error',
      text: translate('bulk.skipped', { names, reason }),
    };
  });
  return { eligible, skipped };
}
