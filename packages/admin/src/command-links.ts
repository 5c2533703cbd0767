/** Adds the CLI to PATH under the familiar command names, such as qm, pct and pvesm. */
import { existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { checkoutCommandsFolder } from '@ryokan/server/host/install-layout.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { defaultDataDir } from './node-settings.ts';
import { note } from './terminal.ts';

export interface Folders {
  /** Directory in which the links are created. */
  readonly target: string;
  /** Directories to search for an existing program with the same name. */
  readonly search: readonly string[];
}

const system: Folders = {
  target: '/usr/local/bin',
  search: ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'],
};

/**
 * Creates the links only if this node uses the default data directory. Without `--data`, the commands always
 * talk to that node.
 */
export function linkCommands(paths: DataPaths): void {
  const commands = checkoutCommandsFolder();
  if (paths.root !== defaultDataDir || commands === undefined) return;
  const linked = linkInto(system, commands);
  if (linked.length > 0) note(`put commands into ${system.target}: ${linked.join(' ')}`);
}

/**
 * Links every program in the directory `programs` and returns the names of the new links. Skips a name that
 * an unrelated program already uses.
 */
export function linkInto({ target, search }: Folders, programs: string): string[] {
  if (!existsSync(target)) return [];
  return readdirSync(programs).filter((name) => {
    const [link, program] = [join(target, name), join(programs, name)];
    const others = search.map((folder) => join(folder, name)).filter((path) => exists(path) && !isOurs(path));
    if (others.length > 0 || (exists(link) && readlinkSync(link) === program)) return false;
    rmSync(link, { force: true });
    symlinkSync(program, link);
    return true;
  });
}

/** Also returns true for a dangling symlink. */
const exists = (path: string): boolean => lstatSync(path, { throwIfNoEntry: false }) !== undefined;

/** Returns true for a symlink into any Ryokan checkout, including one that has been moved or removed. */
function isOurs(path: string): boolean {
  if (!lstatSync(path).isSymbolicLink() || !readlinkSync(path).endsWith(`/bin/${basename(path)}`))
    return false;
  return !existsSync(path) || ['cli.cjs', 'ryokan'].includes(basename(realpathSync(path)));
}
