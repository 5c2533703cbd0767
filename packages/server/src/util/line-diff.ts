/** What differs between two texts, by lines: enough to show a change of a configuration document. */
import { diffArrays } from 'diff';

/** Texts that differ in more lines than this are compared as sets. */
const maxEditLength = 500;

/** Lines that only `before` has, each after `-`, and lines that only `after` has, each after `+`, in order of place. */
export function changedLines(before: string, after: string): string[] {
  const [old, now] = [linesOf(before), linesOf(after)];
  const parts = diffArrays(old, now, { maxEditLength });
  if (!parts) return asSets(old, now);
  return parts.flatMap(({ added, removed, value }) =>
    added || removed ? value.map((line) => `${added ? '+' : '-'}${line}`) : [],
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
