/** The commands in code blocks of docs/guide, as a reader would type them. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const folder = join(import.meta.dirname, '../../../docs/guide');
const program = /^(sudo |\.\/ryokan |(ryokan|qm|qmrestore|pct|vzdump|pve[a-z]+) )/;

/** Commands of a page by its name without ending, those of both languages, each once. */
export function manualCommands(): ReadonlyMap<string, readonly string[]> {
  const pages = new Map<string, string[]>();
  for (const name of readdirSync(folder).sort()) {
    const page = name.replace(/(\.ja)?\.md$/, '');
    const known = pages.get(page) ?? [];
    for (const command of commandsIn(readFileSync(join(folder, name), 'utf8')))
      if (!known.includes(command)) known.push(command);
    pages.set(page, known);
  }
  return pages;
}

/** Lines that end in a backslash go on in the next one; comments behind a command are left out. */
export function commandsIn(markdown: string): string[] {
  const blocks = [...markdown.matchAll(/^( *)```\w*\n([\s\S]*?)^\1```/gm)].map(([, , block = '']) => block);
  return blocks
    .flatMap((block) => block.replaceAll(/ *\\\n */g, ' ').split('\n'))
    .map((line) => line.replace(/\s+#\s.*$/, '').trim())
    .filter((line) => program.test(line));
}
