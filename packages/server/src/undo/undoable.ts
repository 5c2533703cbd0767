/** Finds the actions that a caller can undo: config changes from the history, and removals from the trash. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { UndoableAction } from '@ryokan/api/methods/node/undo.ts';
import type { trashList } from '@ryokan/api/methods/storage/trash.ts';
import { type AnyText, joinTexts, msg, textIn, withTexts } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestLabel, parseGuestPath } from '../guests/core/guest-store.ts';
import { guestOfDocument, maySeeDocument, type Reader } from '../node/logs/shown-config.ts';
import { shownChanges } from '../node/logs/timeline-config.ts';
import { guestVisibility } from '../node/logs/timeline-query.ts';
import { type ActionWithTrash, actionsWithTrash, guestRevisions, isSpent, revisionsWith } from './actions.ts';
import { type ConfigUndo, planConfigUndo } from './config-undo.ts';
import { describeIrreversible, type Irreversible, ownIrreversibles, type TaskRow } from './irreversible.ts';
import type { UndoRequest } from './objects.ts';
import { revisionOfEntry } from './timeline.ts';

export type TrashRow = ResultOf<typeof trashList>[number];

export interface UndoContext {
  readonly store: ConfigStore;
  readonly caller: Reader;
  /** The entries that the caller may restore. */
  readonly trash: readonly TrashRow[];
  readonly node: string;
}

type Candidate = ActionWithTrash<TrashRow>;

export interface Undoable extends Candidate {
  readonly config: ConfigUndo | undefined;
  /** The action replaced the state of a guest, and a later one has changed that guest. */
  readonly isSuperseded: boolean;
}

const firstSearchedWrites = 256;

const isState = ({ kind }: TrashRow): boolean => kind === 'rollback' || kind === 'restore';

/** Includes the actions that may have superseded a state in the trash. */
function candidates({ store, trash }: UndoContext, revisions: readonly number[]): Candidate[] {
  const vmids = trash.filter(isState).map(({ vmid }) => vmid);
  return actionsWithTrash(store, trash, [...revisions, ...guestRevisions(store, vmids)]);
}

/** `all` has the newest action first. */
function withPlan(store: ConfigStore, candidate: Candidate, all: readonly Candidate[]): Undoable | undefined {
  const config = planConfigUndo(store, candidate);
  if (!config && candidate.trash.length === 0) return undefined;
  const vmid = candidate.trash.find(isState)?.vmid;
  const changesGuest = (later: Candidate) =>
    later.reverts === undefined &&
    !isSpent(later) &&
    (later.trash.some((entry) => isState(entry) && entry.vmid === vmid) ||
      later.configWrites.some(({ path }) => parseGuestPath(path)?.vmid === vmid));
  const isSuperseded = vmid !== undefined && all.slice(0, all.indexOf(candidate)).some(changesGuest);
  return { ...candidate, config, isSuperseded };
}

/** Returns the caller's newest actions. Undos and what they have reverted are left out, so each undo goes further back. */
export async function ownActions(
  context: UndoContext,
  limit: number,
  tasks: readonly TaskRow[],
): Promise<UndoableAction[]> {
  const { store, node, caller } = context;
  const { all, undoables, revisions } = await searchOwn(context, limit);
  const trashed = new Set(all.filter(({ trash }) => trash.length > 0).map(({ id }) => id));
  const irreversibles = ownIrreversibles(store, caller.user, trashed, tasks, revisions).filter(
    ({ id }) => !undoables.some((undoable) => undoable.id === id),
  );
  // Undoable actions keep the order of the history, which does not depend on the clocks of the nodes.
  const merged: (Undoable | Irreversible)[] = [...undoables];
  for (const action of irreversibles.slice(0, limit))
    merged.splice(merged.findLastIndex(({ time }) => time > action.time) + 1, 0, action);
  return merged
    .slice(0, limit)
    .map((action) =>
      'trash' in action
        ? describeUndoable(context, action)
        : describeIrreversible(action, { user: caller.user, node }),
    );
}

/** Reads more and more of the caller's newest writes, until they contain `limit` undoable actions or are complete. */
async function searchOwn(context: UndoContext, limit: number) {
  for (let count = firstSearchedWrites; ; count *= 8) {
    const filter = { author: context.caller.user, limit: count };
    const revisions = context.store.historyIndex?.actionRevisions(filter) ?? [];
    const all = candidates(context, revisions);
    const undoables = await ownUndoables(context, all, limit);
    // An action with an entry in the trash can be older than these writes, and others can be missing in between.
    const last = undoables[limit - 1]?.writes[0]?.revision ?? 0;
    if (last >= (revisions[count - 1] ?? 0)) return { all, undoables, revisions };
  }
}

async function ownUndoables(
  context: UndoContext,
  all: readonly Candidate[],
  limit: number,
): Promise<Undoable[]> {
  const found: Undoable[] = [];
  for (const candidate of all) {
    if (found.length >= limit) break;
    if (candidate.user !== context.caller.user || candidate.reverts !== undefined) continue;
    const undoable = isSpent(candidate) ? undefined : withPlan(context.store, candidate, all);
    if (undoable && !isBackToFormerState(undoable)) found.push(undoable);
    await nextTurn();
  }
  return found;
}

function isBackToFormerState({ trash, config }: Undoable): boolean {
  try {
    return trash.length === 0 && config?.requests().length === 0;
  } catch {
    return false;
  }
}

function decodedUpid(text: string): string {
  try {
    return decodeURI(text);
  } catch {
    return text;
  }
}

/** `id` is that of an action, a timeline entry, a task or an entry in the trash. */
export async function findUndoable(context: UndoContext, id: string): Promise<Undoable | undefined> {
  const revision = revisionOfEntry(id);
  const task = id.replace(/^\d{15}-a/, '');
  const isTask = (upid: string | undefined) => upid !== undefined && [upid, encodeURI(upid)].includes(task);
  const named = new Set([id, task, decodedUpid(task)]);
  const all = candidates(
    context,
    Number.isInteger(revision)
      ? [revision]
      : [...named].flatMap((name) => revisionsWith(context.store, name)),
  );
  const candidate = all.find(
    (action) =>
      action.id === id ||
      isTask(action.upid) ||
      action.trash.some((entry) => entry.id === id || isTask(entry.upid)) ||
      action.writes.some((write) => write.revision === revision),
  );
  const undoable = candidate && withPlan(context.store, candidate, all);
  return undoable && (await maySee(context, undoable)) ? undoable : undefined;
}

const isOwn = (caller: Reader, { user }: Candidate): boolean =>
  user === caller.user || user.startsWith(`${caller.user}!`);

/** The action of another user must be one that the timeline shows to the caller. */
async function maySee({ store, caller }: UndoContext, undoable: Undoable): Promise<boolean> {
  if (isOwn(caller, undoable)) return true;
  const maySeeGuest = guestVisibility(store, caller);
  for (const { path } of undoable.config?.documents ?? []) {
    const vmid = guestOfDocument(path);
    if (!maySeeDocument(caller, path)) return false;
    if (vmid !== undefined && !(await maySeeGuest(vmid, undoable.time))) return false;
  }
  return true;
}

const changesOf = (caller: Reader, { config }: Undoable): string[] =>
  (config?.documents ?? [])
    .filter(({ path }) => maySeeDocument(caller, path))
    .flatMap(({ path, before, after }) => shownChanges(path, before ?? '', after ?? ''));

/** Returns the requests that revert the config changes. Throws if the caller cannot undo the action. */
export function requireRequests(caller: Reader, undoable: Undoable): UndoRequest[] {
  const alreadyUndone = () =>
    new RyokanError('state', msg`[undo.alreadyUndone] this action has already been undone`);
  if (isSpent(undoable)) throw alreadyUndone();
  if (undoable.isSuperseded)
    throw new RyokanError(
      'conflict',
      msg`[undo.superseded] nothing was undone, because the guest has been changed, rolled back or restored since. Undo that first, or restore the entry from the trash`,
    );
  // The caller could read such a value afterwards, although its owner has removed it.
  const restoresHiddenValue = () => changesOf(caller, undoable).some((line) => /^-.*\*{3}|^…/.test(line));
  const isAdministrator = caller.canEverywhere(['Sys.Modify', 'Permissions.Modify']);
  if (!isOwn(caller, undoable) && !isAdministrator && restoresHiddenValue())
    throw new RyokanError(
      'forbidden',
      msg`[undo.hiddenValue] the undo would bring back a value that the timeline hides. Only the author of the change or an administrator can undo it`,
    );
  const requests = undoable.config?.requests() ?? [];
  if (requests.length + undoable.trash.length === 0) throw alreadyUndone();
  return requests;
}

/** Returns the node that has to perform the undo, or undefined if any node can. */
export function nodeOfUndo({ trash }: Undoable, requests: readonly UndoRequest[]): string | undefined {
  const node = trash[0]?.node ?? requests.find(({ method }) => method.proxyTo === 'node')?.params.node;
  return typeof node === 'string' ? node : undefined;
}

function trashNote({ kind, vmid, 'restore-vmid': free }: TrashRow): AnyText | undefined {
  if (kind === 'rollback' || kind === 'restore')
    return msg`[undo.stateToTrash] The present state of the guest goes to the trash. A running guest is shut down and started again.`;
  if (kind !== 'guest' || free === undefined || free === vmid) return undefined;
  return msg`[undo.otherVmid] VMID ${String(vmid)} is taken, so the guest gets VMID ${free}.`;
}

function trashText(entry: TrashRow): AnyText {
  const { kind, type, vmid, name } = entry;
  const guest = type && `${guestLabel(type)} ${vmid}${name === undefined ? '' : ` (${name})`}`;
  const subject = (kind !== 'disk' && guest) || (textIn(entry, 'text') ?? '');
  if (kind === 'rollback') return msg`[undo.rollback] rollback of ${subject}`;
  return kind === 'restore'
    ? msg`[undo.restore] restore of ${subject}`
    : msg`[undo.removed] removal of ${subject}`;
}

export function describeUndoable(context: UndoContext, undoable: Undoable): UndoableAction {
  const { caller } = context;
  const { id, time, user, trash, config } = undoable;
  let requests: UndoRequest[] = [];
  let blocked: AnyText | undefined;
  try {
    requests = requireRequests(caller, undoable);
  } catch (error) {
    if (!(error instanceof RyokanError)) throw error;
    blocked = textOf(error);
  }
  const notes = [...trash.map(trashNote), config?.note].filter((note) => note !== undefined);
  return {
    id,
    time: Math.floor(time / 1000),
    ...(isOwn(caller, undoable) || caller.can('/', ['Sys.Audit']) ? { user } : {}),
    node: nodeOfUndo(undoable, requests) ?? context.node,
    changes: changesOf(caller, undoable),
    ...withTexts({
      text: joinTexts([...trash.map(trashText), ...(config ? [config.text] : [])], '; '),
      note: notes.length > 0 ? joinTexts(notes, ' ') : undefined,
      blocked,
    }),
  };
}
