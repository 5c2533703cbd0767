/** Derives the requests that revert an action from three states of the objects that it touched. */
import { isDeepStrictEqual } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { Method } from '@ryokan/api/method.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';

export interface UndoRequest {
  readonly method: Method;
  readonly params: Readonly<Record<string, unknown>>;
}

export const request = (method: Method, params: UndoRequest['params']): UndoRequest[] => [{ method, params }];

export type Fields = Readonly<Record<string, string>>;

export interface FieldChange {
  readonly set: Fields;
  readonly removed: readonly string[];
  /** All fields as they will be. */
  readonly target: Fields;
}

/** Something that the API creates, changes and removes as a unit. A missing function means that no request is needed. */
export interface ConfigObject {
  readonly label: AnyText;
  readonly fields: Fields;
  /** Keys of the objects that this one cannot exist without. They precede it in `ConfigObjects`. */
  readonly parents?: readonly string[];
  /** The guest that the object refers to by its VMID. */
  readonly vmid?: number | undefined;
  /** What `create` cannot bring back. */
  readonly note?: AnyText | undefined;
  create?(): UndoRequest[];
  update?(change: FieldChange): UndoRequest[];
  remove?(): UndoRequest[];
  /** Replaces the comparison by field, for an ordered list. */
  revert?(before: Fields, after: Fields): UndoRequest[];
}

export type ConfigObjects = ReadonlyMap<string, ConfigObject>;

export interface States {
  readonly before: ConfigObjects;
  readonly after: ConfigObjects;
  readonly current: ConfigObjects;
}

/** Returns the parameters of an update method that takes the removed options in `delete`. */
export const setAndDelete = ({ set, removed }: FieldChange): UndoRequest['params'] => ({
  ...set,
  ...(removed.length > 0 ? { delete: removed.join(',') } : {}),
});

/** Returns the given values as fields. Omits undefined and empty ones. */
export const fieldsOf = (values: object): Fields =>
  Object.fromEntries(
    Object.entries(values)
      .filter(([, value]) => value !== undefined && value !== '')
      .map(([key, value]) => [key, String(typeof value === 'boolean' ? Number(value) : value)]),
  );

export const changedSince = (label: AnyText): RyokanError =>
  new RyokanError(
    'conflict',
    msg`[undo.changedSince] nothing was undone, because ${label} has changed since. Undo the later change first, or make the change directly`,
  );

/** Returns the keys of the objects that the action has created, changed or removed, parents first. */
export function touchedKeys({ before, after }: Omit<States, 'current'>): string[] {
  const isGone = (key: string) => !after.has(key);
  // Removed objects come first, because they can be the parents of changed ones.
  return [...[...before.keys()].filter(isGone), ...after.keys()].filter(
    (key) => !isDeepStrictEqual(before.get(key)?.fields, after.get(key)?.fields),
  );
}

export const changedFields = (before: Fields, after: Fields): string[] =>
  Object.keys({ ...before, ...after }).filter((key) => before[key] !== after[key]);

/** Returns no request for what already has its former state. Throws 'conflict' for what has a third state. */
export function revertRequests(states: States): UndoRequest[] {
  const touched = touchedKeys(states);
  const requests: UndoRequest[] = [];
  const removals: UndoRequest[] = [];
  for (const key of touched) {
    const [before, after, current] = [states.before.get(key), states.after.get(key), states.current.get(key)];
    if (before && after) {
      if (!current) throw changedSince(after.label);
      requests.push(...revertFields(before.fields, after.fields, current));
    } else if (current && !isDeepStrictEqual(current.fields, (before ?? after)?.fields)) {
      throw changedSince(current.label);
    } else if (before && !current) {
      requests.push(...(before.create?.() ?? []));
    } else if (after && current) {
      // Removing the object would take along what was added to it later.
      for (const [other, { parents }] of states.current)
        if (parents?.includes(key) && !touched.includes(other)) throw changedSince(current.label);
      removals.unshift(...(current.remove?.() ?? []));
    }
  }
  return [...requests, ...removals];
}

function revertFields(before: Fields, after: Fields, current: ConfigObject): UndoRequest[] {
  if (current.revert) return current.revert(before, after);
  const keys = changedFields(before, after).filter((key) => current.fields[key] !== before[key]);
  const conflict = keys.find((key) => current.fields[key] !== after[key]);
  if (conflict !== undefined) throw changedSince(msg`[undo.field] '${conflict}' of ${current.label}`);
  if (keys.length === 0) return [];
  const removed = keys.filter((key) => before[key] === undefined);
  const set = Object.fromEntries(Object.entries(before).filter(([key]) => keys.includes(key)));
  const kept = Object.entries(current.fields).filter(([key]) => !removed.includes(key));
  return current.update?.({ set, removed, target: { ...Object.fromEntries(kept), ...set } }) ?? [];
}
