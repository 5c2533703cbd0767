/** Extracts the commands from the code blocks in docs/guide, as a reader would type them. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const folder = join(import.meta.dirname, '../../../docs/guide');
const program = /^(sudo |\.\/ryokan |(ryokan|qm|qmrestore|pct|vzdump|pve[a-z]+) )/;

/**
 * Returns the distinct commands of each guide page across both languages, keyed by page name without the
 * extension.
 */
export function manualCommands(): ReadonlyMap<string, readonly string[]> {
  const pages = new Map<string, string[]>();
  for (const name of readdirSync(folder).sort()) {
    if (!name.endsWith('.md')) continue;
    const page = name.replace(/(\.ja)?\.md$/, '');
    const known = pages.get(page) ?? [];
    for (const command of commandsIn(readFileSync(join(folder, name), 'utf8')))
      if (!known.includes(command)) known.push(command);
    pages.set(page, known);
  }
  return pages;
}

/**
 * Returns the commands in the code blocks of `markdown`. Joins backslash continuations and strips trailing
 * comments.
 */
export function commandsIn(markdown: string): string[] {
  const blocks = [...markdown.matchAll(/^( *)```\w*\n([\s\S]*?)^\1```/gm)].map(([, , block = '']) => block);
  return blocks
    .flatMap((block) => block.replaceAll(/ *\\\n */g, ' ').split('\n'))
    .map((line) => line.replace(/\s+#\s.*$/, '').trim())
    .filter((line) => program.test(line));
}
