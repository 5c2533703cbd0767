/** Questions about guests that any part of the page may put: the frame has the dialogs (guest-dialogs.tsx). */
import { useSyncExternalStore } from 'react';
import type { PowerAction } from '../../../api/guest-kinds.ts';
import type { Guest } from '../../../api/rows.ts';
import { confirmText, runAction } from './guest-run.ts';

/** Actions with a form of their own. */
export type FormAction = 'clone' | 'migrate' | 'template' | 'hibernate' | 'remove';

export type Question =
  | { readonly action: PowerAction | FormAction; readonly guest: Guest }
  /** The same for many guests at once. */
  | { readonly action: PowerAction; readonly guests: readonly Guest[] };

let current: Question | undefined;
/** The page on which it was put. */
let askedOn = '';
const listeners = new Set<() => void>();

export function ask(question: Question | undefined): void {
  current = question;
  askedOn = location.pathname;
  for (const listener of listeners) listener();
}

/** A question does not go along to another page. */
export function dropQuestionOfOtherPage(path: string): void {
  if (current && askedOn !== path) ask(undefined);
}

export function useQuestion(): Question | undefined {
  return useSyncExternalStore(
    (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    () => current,
  );
}

/** Does what interrupts nothing at once, and asks before the rest. */
export function requestAction(guest: Guest, action: PowerAction): void {
  if (confirmText(guest, action)) ask({ guest, action });
  else void runAction(guest, action);
}
