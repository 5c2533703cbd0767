/** Builds the action menu of a guest, which is shared by the tables, the resource tree and the guest page. */

import {
  type ActionState,
  type GuestAction,
  type GuestState,
  guestActions,
} from '@ryokan/api/guest-actions.ts';
import type { PowerAction } from '../../../api/guest-kinds.ts';
import { type Can, canOnGuest } from '../../../api/privileges.ts';
import { type Guest, guestState } from '../../../api/rows.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import type { PlainKey, Translate } from '../../../i18n/index.ts';
import { actionStates } from './action-states.ts';
import { type FormAction, requestAction, setGuestDialog } from './guest-dialog-state.ts';
import { actionLabels, openConsoleWindow, reasonText, supportsPowerAction } from './guest-run.ts';

const privileges: Readonly<Partial<Record<GuestAction, string>>> = {
  remove: 'VM.Allocate',
  template: 'VM.Allocate',
  clone: 'VM.Clone',
  migrate: 'VM.Migrate',
  console: 'VM.Console',
  snapshot: 'VM.Snapshot',
  rollback: 'VM.Snapshot',
};

/**
 * Returns the reason why the user cannot run an action on a guest right now, or undefined if the action is
 * available.
 */
export function actionBlockingReason(
  actionState: ActionState | undefined,
  guest: Guest,
  state: GuestState,
  can: Can,
  t: Translate,
): string | undefined {
  if (!actionState) return undefined;
  const mayRollBack = actionState.action === 'rollback' && canOnGuest(can, guest, 'VM.Snapshot.Rollback');
  if (!mayRollBack && !canOnGuest(can, guest, privileges[actionState.action] ?? 'VM.PowerMgmt'))
    return t('reason.noPermission');
  return actionState.reason ? reasonText(actionState.reason.key, state.lock, t) : undefined;
}

export interface GuestMenuOptions {
  readonly can: Can;
  readonly t: Translate;
  /** Number of nodes in the cluster. */
  readonly nodes: number;
  /** Guest state, if the caller has a more recent one than the resource list. */
  readonly state?: GuestState;
}

const isRisky = (action: GuestAction) => action === 'stop' || action === 'reset';

/** Returns the entries for the power actions, in menu order. */
export function powerEntries(guest: Guest, options: Omit<GuestMenuOptions, 'nodes'>): MenuEntry[] {
  const { can, t, state = guestState(guest) } = options;
  if (!canOnGuest(can, guest, 'VM.PowerMgmt')) return [];
  const actions = new Map(actionStates(guest, state).map((actionState) => [actionState.action, actionState]));
  const entry = (action: PowerAction): MenuEntry => ({
    key: action,
    label: t(actionLabels[action]),
    reason: actionBlockingReason(actions.get(action), guest, state, can, t),
    danger: isRisky(action),
    onClick: () => requestAction(guest, action),
  });
  const hibernate: MenuEntry = {
    ...entry('suspend'),
    key: 'hibernate',
    label: t('guest.hibernate'),
    onClick: () => setGuestDialog({ guest, action: 'hibernate' }),
  };
  const order = ['start', 'shutdown', 'reboot', 'suspend', 'resume', 'stop', 'reset'] as const;
  return order
    .filter((action) => supportsPowerAction(guest, action))
    .flatMap((action) =>
      action === 'suspend' && guest.type === 'qemu' ? [entry(action), hibernate] : [entry(action)],
    );
}

/** Returns the other entries. Those for which the user lacks the privilege are left out. */
export function manageEntries(guest: Guest, options: GuestMenuOptions): MenuEntry[] {
  const { can, t, state = guestState(guest) } = options;
  const actions = new Map(guestActions(state).map((actionState) => [actionState.action, actionState]));
  /** `rule` is the action whose conditions on the state apply. */
  const entry = (
    rule: GuestAction,
    more: Partial<MenuEntry> & Pick<MenuEntry, 'onClick'>,
    privilege = privileges[rule] ?? '',
  ): MenuEntry[] => {
    if (!canOnGuest(can, guest, privilege)) return [];
    const obstacle = actions.get(rule)?.reason;
    const reason = obstacle && reasonText(obstacle.key, state.lock, t);
    return [{ key: rule, label: t(actionLabels[rule]), reason, ...more }];
  };
  const form = (action: FormAction, label?: PlainKey) => ({
    key: action,
    ...(label ? { label: t(label) } : {}),
    onClick: () => setGuestDialog({ guest, action }),
  });
  const unlessTemplate = (entries: MenuEntry[]) => (state.template ? [] : entries);
  const ifStorage = (entries: MenuEntry[]) =>
    hasAreaPrivilege('storage', 'Datastore.AllocateSpace') ? entries : [];
  const despiteBackup = state.lock === 'backup' ? { reason: undefined } : {};
  const editTags = () => setGuestDialog({ guests: [guest], action: 'tags' });
  return [
    ...unlessTemplate(
      entry('console', { label: t('console.popup'), divided: true, onClick: () => openConsoleWindow(guest) }),
    ),
    ...unlessTemplate(entry('snapshot', form('snapshot'))),
    // Like a clone, a backup needs an unlocked guest or template on a node that is online.
    ...ifStorage(entry('clone', form('backup', 'guest.backUp'), 'VM.Backup')),
    ...entry('edit', form('rename', 'guest.rename'), 'VM.Config.Options'),
    ...entry(
      'edit',
      { key: 'tags', label: t('guest.tags'), onClick: editTags, ...despiteBackup },
      'VM.Config.Options',
    ),
    ...(state.template ? entry('clone', form('clone')) : ifStorage(entry('clone', form('clone')))),
    ...(options.nodes > 1 ? entry('migrate', form('migrate')) : []),
    ...unlessTemplate(ifStorage(entry('clone', form('saveImage', 'guest.saveImage')))),
    ...unlessTemplate(entry('template', form('template'))),
    ...entry('remove', { ...form('remove'), divided: true, danger: true }),
  ];
}

/** Returns the full menu for a table row. To fit the screen, it omits the power actions that the state rules out. */
export function guestMenu(guest: Guest, options: GuestMenuOptions): MenuEntry[] {
  const power = guest.template ? [] : powerEntries(guest, options);
  const possible = power.filter(({ reason }) => reason === undefined);
  return [...(possible.length > 0 ? possible : power.slice(0, 1)), ...manageEntries(guest, options)];
}
