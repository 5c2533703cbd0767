/** Writes systemd units from the templates in packaging/. The units run the built program directly. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileAtomic } from '@ryokan/server/host/files.ts';
import { installedPath } from '@ryokan/server/host/install-layout.ts';

export const isSystemdRunning = (): boolean => existsSync('/run/systemd/system');

/**
 * Writes the unit file `name` from its template and returns the file's path. `options` are passed to the
 * command that the unit runs.
 */
export async function writeUnit(name: `${string}.service`, options: readonly string[]): Promise<string> {
  const template = readFileSync(installedPath(`systemd/${name}`), 'utf8');
  const path = join('/etc/systemd/system', name);
  await writeFileAtomic(path, unitText(template, installedPath('ryokan'), options));
  return path;
}

/** Fills in the placeholders @RYOKAN@ and @OPTIONS@ of a unit template. */
export function unitText(template: string, program: string, options: readonly string[]): string {
  return template.replace(/@RYOKAN@|@OPTIONS@/g, (placeholder) =>
    (placeholder === '@RYOKAN@' ? [program] : options).map(quote).join(' '),
  );
}

/** Quotes a word according to systemd.syntax(7). */
const quote = (word: string): string =>
  `"${word.replace(/[\\"]/g, '\\$&').replace(/%/g, '%%').replace(/\$/g, '$$$$')}"`;
