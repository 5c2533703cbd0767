/** A minimal line diff for showing changes to config documents. */
import { diffArrays } from 'diff';

/** Inputs that differ in more lines than this are compared as sets of lines. */
const maxEditLength = 500;

/** Returns the removed lines prefixed with `-` and the added lines prefixed with `+`, in document order. */
export const changedLines = (before: string, after: string): string[] =>
  diffLines(before, after).filter((line) => !line.startsWith(' '));

/** Like `changedLines`, with the unchanged lines prefixed with a space. They are omitted if too much has changed. */
export function diffLines(before: string, after: string): string[] {
  const [old, now] = [linesOf(before), linesOf(after)];
  const parts = diffArrays(old, now, { maxEditLength });
  if (!parts) return asSets(old, now);
  return parts.flatMap(({ added, removed, value }) =>
    value.map((line) => `${added ? '+' : removed ? '-' : ' '}${line}`),
  );
}

const linesOf = (text: string): string[] => (text === '' ? [] : text.replace(/\n$/, '').split('\n'));

function asSets(old: readonly string[], now: readonly string[]): string[] {
  const [had, has] = [new Set(old), new Set(now)];
  return [
    ...old.filter((line) => !has.has(line)).map((line) => `-${line}`),
    ...now.filter((line) => !had.has(line)).map((line) => `+${line}`),
  ];
}
