/** Puts the command line client on PATH under the names that people know: qm, pct, pvesm and so on. */
import { existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { defaultDataDir } from './node-settings.ts';
import { inProject, note } from './terminal.ts';

export interface Folders {
  /** Where the links go. */
  readonly target: string;
  /** All folders where a program of the same name would be found. */
  readonly search: readonly string[];
}

const system: Folders = {
  target: '/usr/local/bin',
  search: ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'],
};

/** For the machine's main node, whose folder the commands use without `--data`; nothing for others. */
export function linkCommands(paths: DataPaths): void {
  const linked = paths.root === defaultDataDir ? linkInto(system, inProject('bin')) : [];
  if (linked.length > 0) note(`put commands into ${system.target}: ${linked.join(' ')}`);
}

/** Links `programs` and returns the names that are new. Other programs of these names stay as they are. */
export function linkInto({ target, search }: Folders, programs: string): string[] {
  if (!existsSync(target)) return [];
  return readdirSync(programs).filter((name) => {
    const [link, program] = [join(target, name), join(programs, name)];
    const others = search
      .map((folder) => join(folder, name))
      .filter((path) => isThere(path) && !isOurs(path));
    if (others.length > 0 || (isThere(link) && readlinkSync(link) === program)) return false;
    rmSync(link, { force: true });
    symlinkSync(program, link);
    return true;
  });
}

/** Also true for a link whose target is gone. */
const isThere = (path: string): boolean => lstatSync(path, { throwIfNoEntry: false }) !== undefined;

/** A link to this or another checkout of Ryokan, which may have been moved or removed. */
function isOurs(path: string): boolean {
  if (!lstatSync(path).isSymbolicLink() || !readlinkSync(path).endsWith(`/bin/${basename(path)}`))
    return false;
  return !existsSync(path) || ['cli.cjs', 'ryokan'].includes(basename(realpathSync(path)));
}
