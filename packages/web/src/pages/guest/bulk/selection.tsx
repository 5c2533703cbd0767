/** The checkboxes and bulk action buttons of guest tables. */

import { Button } from '@patternfly/react-core';
import { useIsSingleNode } from '../../../api/hooks.ts';
import { canOnGuest, isHeldAnywhere, useCan, usePermissionTable } from '../../../api/privileges.ts';
import { type Guest, isGuest, labelOf, type Resource } from '../../../api/rows.ts';
import { DropdownMenu } from '../../../components/dropdown-menu.tsx';
import type { Selection } from '../../../components/tables/data-table.tsx';
import { MenuEntries } from '../../../components/tables/row-menu.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import { type BulkAction, setGuestDialog } from '../actions/guest-dialog-state.ts';
import { actionLabels } from '../actions/guest-run.ts';

interface Offer {
  readonly action: BulkAction;
  readonly label: PlainKey;
  /** One of these is enough. */
  readonly privileges: readonly string[];
  readonly forTemplates?: true;
}

const allOffers: readonly Offer[] = [
  ...(['start', 'shutdown', 'reboot', 'stop'] as const).map((action) => ({
    action,
    label: actionLabels[action],
    privileges: ['VM.PowerMgmt'],
  })),
  { action: 'snapshot', label: 'bulk.snapshot', privileges: ['VM.Snapshot'] },
  { action: 'rollback', label: 'guest.rollback', privileges: ['VM.Snapshot', 'VM.Snapshot.Rollback'] },
  { action: 'backup', label: 'bulk.backup', privileges: ['VM.Backup'], forTemplates: true },
  { action: 'migrate', label: 'guest.migrate', privileges: ['VM.Migrate'], forTemplates: true },
  { action: 'tags', label: 'guest.tags', privileges: ['VM.Config.Options'], forTemplates: true },
  {
    action: 'pool',
    label: 'word.pool',
    privileges: ['VM.Allocate', 'Permissions.Modify'],
    forTemplates: true,
  },
  { action: 'remove', label: 'guest.remove', privileges: ['VM.Allocate'], forTemplates: true },
];

/** More buttons would wrap, and move the rows while the user is selecting them. */
const inMenu: readonly BulkAction[] = ['rollback', 'migrate', 'remove'];

export function useBulkSelection(only?: readonly BulkAction[]): Selection<Resource> {
  const t = useT();
  const can = useCan();
  const table = usePermissionTable();
  const isSingleNode = useIsSingleNode();
  const offers = allOffers
    .filter(({ action }) => only?.includes(action) ?? !(isSingleNode && action === 'migrate'))
    .filter(({ privileges }) => isHeldAnywhere(table, privileges));
  const applies = (offer: Offer, guest: Guest) => offer.forTemplates || !guest.template;
  const isPossible = (offer: Offer, guest: Guest) =>
    applies(offer, guest) && offer.privileges.some((privilege) => canOnGuest(can, guest, privilege));
  return {
    labelOf,
    isSelectable: (row) => isGuest(row) && offers.some((offer) => isPossible(offer, row)),
    actions(rows) {
      const entries = offers.map((offer) => {
        // A guest for which the user lacks the privilege stays in the list, so that the dialog says so.
        const guests = rows
          .filter(isGuest)
          .filter((guest) => applies(offer, guest))
          .sort((a, b) => a.vmid - b.vmid);
        const refusal = t(guests.length > 0 ? 'reason.noPermission' : 'reason.template');
        return {
          key: offer.action,
          label: t(offer.label),
          danger: offer.action === 'remove',
          reason: guests.some((guest) => isPossible(offer, guest)) ? undefined : refusal,
          onClick: () => setGuestDialog({ action: offer.action, guests }),
        };
      });
      const more = entries.filter(({ key }) => inMenu.includes(key));
      return (
        <>
          {entries
            .filter((entry) => !more.includes(entry))
            .map(({ key, label, reason, onClick }) => (
              <Button key={key} variant="secondary" isDisabled={reason !== undefined} onClick={onClick}>
                {label}
              </Button>
            ))}
          {more.length > 0 ? (
            <DropdownMenu
              popperProps={{ preventOverflow: true }}
              toggle={{ children: t('bulk.moreActions') }}
            >
              {(close) => <MenuEntries entries={more} onChosen={close} />}
            </DropdownMenu>
          ) : null}
        </>
      );
    },
  };
}
