/** Reverts the insertion, removal, edit or move of a rule in a list that may have changed elsewhere since. */
import type { Method } from '@ryokan/api/method.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { diffArrays } from 'diff';
import { digestOf } from '../network/firewall/document.ts';
import { formatRule, parseRule } from '../network/firewall/rule.ts';
import { changedSince, fieldsOf, type UndoRequest } from './objects.ts';

export interface RuleList {
  readonly methods: Readonly<Record<'create' | 'update' | 'remove', Method>>;
  readonly params: object;
  readonly label: AnyText;
}

type Lines = readonly string[];

/**
 * Returns the position in `to` of each line of `from` that is still in its place. An edited line keeps its place. New
 * rules are inserted at the top, so the lines of a replaced block are paired from its end.
 */
function placesIn(from: Lines, to: Lines): Map<number, number> {
  const places = new Map<number, number>();
  let [source, target, removed, added] = [0, 0, 0, 0];
  const pairBlock = () => {
    for (let back = 1; back <= Math.min(removed, added); back++) {
      const isEdit = !to.includes(from[source - back] ?? '') && !from.includes(to[target - back] ?? '');
      if (isEdit) places.set(source - back, target - back);
    }
    [removed, added] = [0, 0];
  };
  for (const part of diffArrays([...from], [...to])) {
    const count = part.value.length;
    if (part.removed) [source, removed] = [source + count, removed + count];
    else if (part.added) [target, added] = [target + count, added + count];
    else {
      pairBlock();
      for (let index = 0; index < count; index++) places.set(source++, target++);
    }
  }
  pairBlock();
  return places;
}

const countOf = (lines: Lines, line: string | undefined) => lines.filter((other) => other === line).length;

/** One request changes one rule, so `before` and `after` differ in one line. */
export function revertRules(list: RuleList, before: Lines, after: Lines, current: Lines): UndoRequest[] {
  if (digestOf(before) === digestOf(current)) return [];
  const editor = new RuleEditor(list, current);
  const [undone, since] = [placesIn(after, before), placesIn(after, current)];
  const isKept = (from: number, to: number) => after[from] === before[to];
  const added = after.findIndex((_line, from) => !isKept(from, undone.get(from) ?? -1));
  const removed = before.findIndex((_line, to) => ![...undone].some(([a, b]) => b === to && isKept(a, b)));
  const [newLine, oldLine] = [after[added], before[removed]];
  /** The position in front of the first rule that followed the removed one and still exists. */
  const formerPlace = () => {
    const followers = [...undone].filter(([from, to]) => to > removed && since.has(from));
    return Math.min(current.length, ...followers.map(([from]) => since.get(from) ?? Infinity));
  };
  if (newLine === undefined) {
    if (oldLine !== undefined && countOf(current, oldLine) <= countOf(after, oldLine))
      editor.insert(oldLine, formerPlace());
    return editor.requests;
  }
  const place = since.get(added) ?? -1;
  const pos = current[place] === newLine ? place : current.indexOf(newLine);
  if (pos < 0 || countOf(current, newLine) < countOf(after, newLine)) {
    // A rule that has been removed again, or has its former content, needs no request.
    if (oldLine === undefined ? place < 0 : current[place] === oldLine) return [];
    throw changedSince(list.label);
  }
  if (oldLine === undefined) editor.remove(pos);
  else if (oldLine !== newLine) editor.replace(pos, oldLine);
  else if (pos === place) editor.move(pos, formerPlace());
  else throw changedSince(list.label);
  return editor.requests;
}

/** Collects requests, each with the digest that the list has after the previous ones. */
class RuleEditor {
  readonly requests: UndoRequest[] = [];
  private readonly lines: string[];

  constructor(
    private readonly list: RuleList,
    lines: Lines,
  ) {
    this.lines = [...lines];
  }

  /** The API inserts at the top, where the rule must not take effect on its way to `pos`. */
  insert(line: string, pos: number): void {
    const rule = parseRule(line);
    const added = { ...rule, enable: rule.enable && pos === 0 };
    this.send('create', fieldsOf(added));
    this.lines.unshift(formatRule(added));
    if (pos === 0) return;
    this.move(0, pos + 1);
    if (rule.enable) this.replace(pos, line);
  }

  /** Moves the rule in front of the one at `moveto`. */
  move(pos: number, moveto: number): void {
    if (moveto === pos || moveto === pos + 1) return;
    this.send('update', { pos, moveto });
    this.lines.splice(moveto > pos ? moveto - 1 : moveto, 0, ...this.lines.splice(pos, 1));
  }

  replace(pos: number, line: string): void {
    const rule = parseRule(line);
    const fields = fieldsOf(rule);
    const removed = Object.keys(fieldsOf(parseRule(this.lines[pos] ?? ''))).filter((key) => !(key in fields));
    this.send('update', { ...fields, ...fieldsOf({ delete: removed.join(',') }), pos });
    this.lines[pos] = formatRule(rule);
  }

  remove(pos: number): void {
    this.send('remove', { pos });
    this.lines.splice(pos, 1);
  }

  private send(verb: keyof RuleList['methods'], params: object): void {
    const { methods, params: listParams } = this.list;
    this.requests.push({
      method: methods[verb],
      params: { ...params, ...listParams, digest: digestOf(this.lines) },
    });
  }
}
