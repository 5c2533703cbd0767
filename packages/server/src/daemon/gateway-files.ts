/**
 * Copies the gateway's files to a location that the gateway user can read. That user cannot access a checkout
 * inside a home directory (mode 0700 on Debian) or one built with a strict umask.
 */
import { chmod, copyFile, mkdir, readdir, rm } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { installedPath } from '../host/install-layout.ts';

export interface GatewayFiles {
  /** Path of the script that Node.js runs. */
  readonly program: string;
  /** Directory of the built Web UI. It is empty if the UI was not built. */
  readonly webRoot: string;
}

/**
 * Copies `dist/gateway.js` and `dist/web/` to `folder`, replacing any earlier copies. The copies are
 * world-readable and writable only by root, regardless of the umask. Rebuilding the checkout while the node
 * is running does not affect them, so a restarted gateway stays compatible with its daemon.
 */
export async function installGatewayFiles(folder: string): Promise<GatewayFiles> {
  // The .mjs extension marks the file as an ES module. In dist/, a package.json does that, but it is not
  // copied.
  const placed = { program: join(folder, 'gateway.mjs'), webRoot: join(folder, 'web') };
  await rm(folder, { recursive: true, force: true });
  await makeFolder(folder);
  await copy(installedPath('gateway.js'), placed.program);
  await makeFolder(placed.webRoot);
  const source = installedPath('web');
  for (const path of await listFilesRecursively(source)) {
    const target = join(placed.webRoot, relative(source, path));
    await makeFolder(dirname(target));
    await copy(path, target);
  }
  return placed;
}

async function copy(from: string, to: string): Promise<void> {
  await copyFile(from, to);
  await chmod(to, 0o644);
}

async function makeFolder(path: string): Promise<void> {
  await mkdir(path, { recursive: true });
  await chmod(path, 0o755);
}

async function listFilesRecursively(folder: string): Promise<string[]> {
  const entries = await readdir(folder, { withFileTypes: true, recursive: true }).catch(() => []);
  return entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath ?? entry.path, entry.name));
}
