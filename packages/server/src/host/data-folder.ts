/**
 * Defines the subdirectories of a node's data directory and the owners and modes that control access to them.
 * See paths.ts for the layout.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ensureDir, type FolderOptions, type Owner } from './files.ts';
import { dataPaths } from './paths.ts';

/**
 * Maximum length of a Unix socket path in bytes, which is the size of sun_path in unix(7) minus the
 * terminating NUL.
 */
const socketPathLimit = 107;

export interface ServiceUsers {
  readonly gateway: Owner;
  readonly guest: Owner;
}

const root: Owner = { uid: 0, gid: 0 };

/** Returns all directories in creation order. */
export function dataFolders(
  dataDir: string,
  users: ServiceUsers,
): ReadonlyArray<readonly [string, FolderOptions]> {
  const paths = dataPaths(dataDir);
  return [
    // Other users may access paths that they know (images, sockets) but cannot list the directory.
    [paths.root, { mode: 0o711, owner: root }],
    [paths.pki, { mode: 0o700, owner: root }],
    [paths.storage, { mode: 0o755, owner: root }],
    [paths.spool, { mode: 0o700, owner: users.gateway }],
    [paths.log, { mode: 0o711, owner: root }],
    [paths.taskLogs, { mode: 0o700, owner: root }],
    [join(paths.log, 'qemu'), { mode: 0o700, owner: root }],
    [paths.run, { mode: 0o711, owner: root }],
    // QEMU reads the configuration and key of a Ceph storage below this directory. If a driver created it, the
    // daemon's umask would lock QEMU out.
    [join(paths.run, 'storage'), { mode: 0o711, owner: root }],
    // LXC checks from inside the container that it can traverse this directory.
    [paths.lxcRun, { mode: 0o711, owner: root }],
    [join(paths.log, 'lxc'), { mode: 0o700, owner: root }],
    // The sockets and PID files of the VMs. Migration tunnels, and any QEMU that is not confined, create sockets here.
    [paths.qemuRun, { mode: 0o700, owner: users.guest }],
  ];
}

/**
 * Creates the directories and corrects their modes and owners. Returns the newly created directories, or
 * removes them on failure.
 */
export async function makeDataFolders(dataDir: string, users: ServiceUsers): Promise<string[]> {
  const created: string[] = [];
  try {
    for (const [path, options] of dataFolders(dataDir, users)) {
      const top = await ensureDir(path, options);
      if (top) created.push(top);
    }
  } catch (error) {
    await removeFolders(created);
    throw error;
  }
  return created;
}

/** Removes the directories that `makeDataFolders` created, in reverse order. */
export async function removeFolders(created: readonly string[]): Promise<void> {
  for (const path of [...created].reverse()) await rm(path, { recursive: true, force: true });
}

/**
 * Returns an error message if a socket path in this data directory could exceed the length limit, or
 * undefined if all fit. The longest path is the serial socket of the highest possible VMID.
 */
export function socketPathProblem(dataDir: string): string | undefined {
  const longestPath = join(dataPaths(dataDir).qemuRun, '999999999.serial0');
  const excess = Buffer.byteLength(longestPath) - socketPathLimit;
  if (excess <= 0) return undefined;
  return `the data folder's path is ${excess} bytes too long: sockets below it may have ${socketPathLimit} bytes, ${longestPath} has ${socketPathLimit + excess}`;
}
