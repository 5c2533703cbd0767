/**
 * Copies the gateway's files to a location that the gateway user can read. That user cannot access a checkout
 * inside a home directory (mode 0700 on Debian) or one built with a strict umask.
 */
import {
  chmodSync,
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs';
import { join } from 'node:path';
import { installedPath } from '../host/install-layout.ts';

export interface GatewayFiles {
  /** Path of the script that Node.js runs. */
  readonly program: string;
  /** Directory of the built Web UI. It is empty if the UI was not built. */
  readonly webRoot: string;
}

/**
 * Makes `folder` hold copies of `dist/gateway.js` and `dist/web/`, and copies only what differs. The copies are
 * world-readable and writable only by root, regardless of the umask. Rebuilding the checkout while the node
 * is running does not affect them, so a restarted gateway stays compatible with its daemon.
 *
 * The calls are synchronous. On a saturated CPU, each of a thousand files would otherwise wait for several turns of the
 * event loop, behind the services that are already running.
 */
export function installGatewayFiles(
  folder: string,
  built: GatewayFiles = { program: installedPath('gateway.js'), webRoot: installedPath('web') },
): GatewayFiles {
  const placed = { program: installGatewayProgram(folder, built.program), webRoot: join(folder, 'web') };
  updateFolder(built.webRoot, placed.webRoot);
  return placed;
}

/** Copies only the program, and returns the path of the copy. */
export function installGatewayProgram(folder: string, built = installedPath('gateway.js')): string {
  // The .mjs extension marks the file as an ES module. In dist/, a package.json does that, but it is not
  // copied.
  const program = join(folder, 'gateway.mjs');
  makeFolder(folder);
  updateFile(built, program);
  return program;
}

function updateFolder(source: string, target: string): void {
  makeFolder(target);
  const entries = existsSync(source) ? readdirSync(source, { withFileTypes: true }) : [];
  const names = new Set(entries.map(({ name }) => name));
  for (const name of readdirSync(target))
    if (!names.has(name)) rmSync(join(target, name), { recursive: true });
  for (const entry of entries) {
    const paths = [join(source, entry.name), join(target, entry.name)] as const;
    if (entry.isDirectory()) updateFolder(...paths);
    else if (entry.isFile()) updateFile(...paths);
  }
}

/** The modification time is set last, so an interrupted copy is repeated. */
function updateFile(source: string, target: string): void {
  const { size, mtime } = statSync(source);
  const copy = lstatSync(target, { throwIfNoEntry: false });
  if (copy?.size === size && copy.mtime.getTime() === mtime.getTime() && (copy.mode & 0o7777) === 0o644)
    return;
  if (copy) rmSync(target, { recursive: true });
  copyFileSync(source, target);
  chmodSync(target, 0o644);
  utimesSync(target, mtime, mtime);
}

function makeFolder(path: string): void {
  if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === false) rmSync(path);
  mkdirSync(path, { recursive: true });
  chmodSync(path, 0o755);
}
