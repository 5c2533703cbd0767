/**
 * The units and command links of format 2. They are not in the data folder, so `install-service` and `take-over`
 * replace them instead of a step in the server's upgrade/.
 */
import { existsSync, lstatSync, readlinkSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { execStartWords, unitFolder } from './systemd.ts';

/** Returns the data folder that a unit passes as an option. `up` has stored the other options in that folder. */
export function oldUnitDataDir(path = join(unitFolder, 'ryokan.service')): string | undefined {
  const words = execStartWords(readTextIfPresent(path) ?? '');
  return words.includes('--data') ? words[words.indexOf('--data') + 1] : undefined;
}

/** Removes the links into the bin/ folder of a checkout, including one that has been moved or removed. */
export function removeOldLinks(paths: readonly string[]): void {
  for (const path of paths) {
    if (!lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) continue;
    const target = readlinkSync(path);
    if (!target.startsWith('/') || !target.endsWith(`/bin/${basename(path)}`)) continue;
    if (!existsSync(path) || existsSync(join(target, '../../ryokan'))) rmSync(path);
  }
}
