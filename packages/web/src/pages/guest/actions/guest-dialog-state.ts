/** Lets any component open a guest action dialog. The app frame renders the dialogs (guest-dialogs.tsx). */
import { useSyncExternalStore } from 'react';
import type { PowerAction } from '../../../api/guest-kinds.ts';
import type { Guest } from '../../../api/rows.ts';
import type { BulkProgress } from '../bulk/bulk-progress.ts';
import { confirmText, runAction } from './guest-run.ts';

/** Actions that have their own form. */
export type FormAction =
  'clone' | 'migrate' | 'template' | 'saveImage' | 'hibernate' | 'rename' | 'snapshot' | 'backup' | 'remove';

export type BulkAction =
  PowerAction | 'snapshot' | 'backup' | 'tags' | 'pool' | 'rollback' | 'migrate' | 'remove';

export type GuestDialogRequest =
  | { readonly action: PowerAction | FormAction; readonly guest: Guest }
  /** Bulk action on several guests. */
  | { readonly action: BulkAction; readonly guests: readonly Guest[] }
  /** Progress and results of a bulk action. */
  | { readonly run: BulkProgress };

let current: GuestDialogRequest | undefined;
/** Path of the page on which the dialog was opened. */
let openedOnPath = '';
const listeners = new Set<() => void>();

export function setGuestDialog(request: GuestDialogRequest | undefined): void {
  current = request;
  openedOnPath = location.pathname;
  for (const listener of listeners) listener();
}

/** Closes the dialog if the user has navigated to a different page. */
export function closeGuestDialogOnNavigation(path: string): void {
  if (current && openedOnPath !== path) setGuestDialog(undefined);
}

export function useGuestDialogRequest(): GuestDialogRequest | undefined {
  return useSyncExternalStore(
    (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    () => current,
  );
}

/** Runs a non-disruptive action immediately. Asks for confirmation before any other action. */
export function requestAction(guest: Guest, action: PowerAction): void {
  if (confirmText(guest, action)) setGuestDialog({ guest, action });
  else void runAction(guest, action);
}
