/** Renders dist/ryokan, the shell script that selects the program for a command. */
import { readFileSync } from 'node:fs';
import { usageLines } from '@ryokan/admin/command.ts';
import { commandTable } from '@ryokan/admin/command-table.ts';
import { inProject } from '../checkout.ts';

export function programScript(): string {
  const names = commandTable.flat().map(({ name }) => name);
  return readFileSync(inProject('packages/admin/src/bin/ryokan.sh'), 'utf8')
    .replace('@COMMANDS@', names.join(' | '))
    .replace('@USAGES@', () => usageLines(commandTable).replaceAll("'", "'\\''"));
}
