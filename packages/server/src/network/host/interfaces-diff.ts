/** Shows the changes to /etc/network/interfaces together with the interfaces that they belong to. */
import { diffLines } from '../../util/line-diff.ts';

/**
 * Returns one list of lines for each changed interface. Each line starts with `+`, `-` or, if it is unchanged, a
 * space. Unchanged lines can hold secrets, so they pass through `redact`, and their comments are left out.
 */
export function changedStanzas(before: string, after: string, redact: (line: string) => string): string[][] {
  const stanzas: string[][] = [[]];
  let name: string | undefined;
  let continues = false;
  for (const line of diffLines(before, after)) {
    const [sign, text] = [line[0], line.slice(1)];
    const named = /^\s*(?:auto|allow-\S+|iface|source\S*)\s+(\S+)/.exec(text)?.[1] ?? name;
    if (named !== name) stanzas.push([]);
    name = named;
    const isOmitted = text.trim() === '' || (sign === ' ' && (continues || text.trim().startsWith('#')));
    if (!isOmitted) stanzas.at(-1)?.push(sign === ' ' ? ` ${redact(text)}` : line);
    // A removed and an added line can both be continued by the same unchanged line.
    continues = /\\\s*$/.test(text) || (continues && sign !== ' ');
  }
  return stanzas.filter((lines) => lines.some((line) => !line.startsWith(' ')));
}
