/** Adds the commands to PATH and to their paths in Proxmox VE, unless the Debian package provides them. */
import { existsSync, lstatSync, readlinkSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { installedPath, isPackaged, ryokanCommand } from '@ryokan/server/host/install-layout.ts';
import { ownsMachine } from '@ryokan/server/host/node-settings.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { clientCommands } from './client-commands.ts';
import { note } from './terminal.ts';

export interface CommandLink {
  readonly path: string;
  readonly program: string;
}

/** On the PATH of every user, unlike /usr/sbin. */
const localFolder = '/usr/local/bin';
const searchFolders = ['/usr/local/sbin', localFolder, '/usr/sbin', '/usr/bin'];

function wantedLinks(): CommandLink[] {
  const program = installedPath('cli.cjs');
  return [
    { path: join(localFolder, 'ryokan'), program: ryokanCommand() },
    ...clientCommands.flatMap(({ name, folder }) =>
      [localFolder, folder].map((target) => ({ path: join(target, name), program })),
    ),
  ];
}

export const commandPaths = (): string[] => wantedLinks().map(({ path }) => path);

/**
 * Creates the links only if this node uses the default data folder. Without `--data`, the commands always
 * talk to that node. Tests and labs have their own data folders, so they never change the machine.
 */
export function linkCommands(paths: DataPaths): void {
  if (!ownsMachine(paths) || isPackaged()) return;
  try {
    const created = createLinks(wantedLinks(), searchFolders);
    const names = new Set(created.map((path) => basename(path)));
    if (names.size > 0) note(`installed the commands ${[...names].join(' ')}`);
  } catch (error) {
    // A read-only /usr is no reason to leave the node stopped.
    note(`warning: the commands could not be installed: ${messageOf(error)}`);
  }
}

/** Removes the links of a checkout, which would hide the commands of the Debian package. */
export function unlinkCommands(): void {
  for (const path of commandPaths()) if (exists(path) && isCheckoutLink(path)) rmSync(path);
}

/** Returns the paths of the new links. Skips a name that another program uses in one of the `search` folders. */
export function createLinks(links: readonly CommandLink[], search: readonly string[]): string[] {
  const created: string[] = [];
  for (const { path, program } of links) {
    const sameName = [path, ...search.map((folder) => join(folder, basename(path)))].filter(exists);
    if (!existsSync(dirname(path)) || !sameName.every(isCheckoutLink)) continue;
    if (exists(path) && readlinkSync(path) === program) continue;
    rmSync(path, { force: true });
    symlinkSync(program, path);
    created.push(path);
  }
  return created;
}

/** Also returns true for a dangling symlink. */
const exists = (path: string): boolean => lstatSync(path, { throwIfNoEntry: false }) !== undefined;

/**
 * Returns true for a symlink that `up` created in any checkout, including one that has been moved or removed.
 * The links of dpkg and npm are relative.
 */
function isCheckoutLink(path: string): boolean {
  const target = lstatSync(path).isSymbolicLink() ? readlinkSync(path) : '';
  const endings = ['/cli.cjs', '/ryokan'];
  if (!target.startsWith('/') || !endings.some((ending) => target.endsWith(ending))) return false;
  return !existsSync(path) || ['cli.cjs', 'ryokan'].includes(basename(realpathSync(path)));
}
