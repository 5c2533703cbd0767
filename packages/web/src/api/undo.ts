/** Offers Undo after a change, and opens the dialog that performs it. */
import { undoList } from '@ryokan/api/methods/node/undo.ts';
import { useSyncExternalStore } from 'react';
import { dismissToast, type Toast, toast } from '../components/feedback/toasts.tsx';
import { translate } from '../i18n/index.ts';
import { api, onUndoable } from './session.ts';

/** The IDs of the actions in the dialog, newest first. */
let opened: readonly string[] | undefined;
const listeners = new Set<() => void>();

export function openUndo(ids: readonly string[] | undefined): void {
  opened = ids;
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export const useOpenUndo = (): readonly string[] | undefined => useSyncExternalStore(subscribe, () => opened);

type Offer = Pick<Toast, 'link' | 'durationMs'>;

const offerOf = (ids: readonly string[]): Offer => ({
  link: { text: translate('undo.action'), onClick: () => openUndo(ids) },
  durationMs: 8_000,
});

/** The requests of one form follow each other within this time, and get one notice. */
const sameFormMs = 1_000;
let last: { readonly ids: readonly string[]; readonly toast: number; readonly time: number } | undefined;

/** Removes the notice of the change that has just been saved, and returns the IDs of its actions. */
function takeRecentIds(): readonly string[] {
  const recent = last && performance.now() - last.time < sameFormMs ? last : undefined;
  last = undefined;
  if (recent) dismissToast(recent.toast);
  return recent?.ids ?? [];
}

/** Shows a notice with Undo whenever a reversible change is saved. Call once per login. */
export function announceUndoable(): () => void {
  const stop = onUndoable((id) => {
    const ids = [id, ...takeRecentIds()];
    const notice = toast({ variant: 'success', title: translate('undo.saved'), ...offerOf(ids) });
    last = { ids, toast: notice, time: performance.now() };
  });
  return () => {
    stop();
    openUndo(undefined);
  };
}

/** For a more specific notice about the change that has just been saved, which then replaces the general one. */
export function takeUndoOffer(): Offer {
  const ids = takeRecentIds();
  return ids.length > 0 ? offerOf(ids) : {};
}

const reversibleTask = /^(?:(?:qm|vz)(?:destroy|rollback|restore)|qmconfig|imgdel)$/;

/** Resolves to the Undo of a task that has succeeded, if it has one. */
export async function undoOfferOfTask({ upid, type }: { upid: string; type: string }): Promise<Offer> {
  if (!reversibleTask.test(type)) return {};
  const [action] = await api.call(undoList, { id: upid }).catch(() => []);
  return action && action.blocked === undefined ? offerOf([action.id]) : {};
}
