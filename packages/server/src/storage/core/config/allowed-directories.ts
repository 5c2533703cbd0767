/**
 * Decides which host directories may be used by storages, directory mappings and mount points. Paths are
 * checked with symlinks resolved. The check runs when a path is defined and again on every use, because a
 * user with write access could plant a symlink later.
 */

import { lstat, readlink } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseContentDirs } from '@ryokan/api/schema/storage-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { approveFolders, readApprovals } from '../../../config-store/documents/approvals.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { errorCode } from '../../../host/files.ts';
import { realPathWithoutBlocking } from '../activation/network-paths.ts';
import type { StorageConfig } from '../driver.ts';
import { isWithin, readStorageConfig } from './relative-paths.ts';
import { mountPointOf, mountsItself } from './storage-config.ts';

/** Conventional locations for data, see hier(7). */
const guestRoots = ['/mnt', '/media', '/srv'] as const;
/** Storages may also use the directory of the `local` storage in Proxmox VE. */
const storageRoots = [...guestRoots, '/var/lib/vz'] as const;

export interface FolderContext {
  readonly store: ConfigStore;
  readonly paths: {
    /** Directory that holds the node's state. */
    readonly root: string;
    /** The only subdirectory of `root` that storages may use. */
    readonly storage: string;
  };
}

/**
 * `path` is the path as configured, and `real` is the same path with symlinks resolved. `isBase` means that
 * only subdirectories are read and written.
 */
export interface Folder {
  readonly path: string;
  readonly real: string;
  readonly isBase?: boolean;
}

/** Resolves all symlinks in a path, even if its last components do not exist yet. */
export async function resolveRealPath(path: string, links = 0): Promise<string> {
  try {
    return await realPathWithoutBlocking(path);
  } catch (error) {
    if (errorCode(error) !== 'ENOENT' || path === '/' || links > 40) throw error;
  }
  const parent = await resolveRealPath(dirname(path), links);
  const place = join(parent, basename(path));
  // Resolve dangling symlinks too, because creating the directory would follow them.
  const isLink = await lstat(place).then(
    (stats) => stats.isSymbolicLink(),
    () => false,
  );
  return isLink ? resolveRealPath(resolve(parent, await readlink(place)), links + 1) : place;
}

/** Purpose of a directory, which selects the list of approvals that applies. */
type FolderPurpose = 'storageFolders' | 'guestFolders';

/**
 * Checks a directory mapping or mount point just before a guest uses it, and returns its real path. Throws
 * 'forbidden' if the directory is not allowed.
 */
export async function requireAllowedGuestFolder(context: FolderContext, path: string): Promise<string> {
  const real = await resolveRealPath(path);
  await assertFoldersAllowed(context, 'guestFolders', [{ path, real }]);
  return real;
}

/**
 * Checks a guest directory when it is being defined. root@pam may choose any directory except the node's
 * state directory, and that choice is recorded as an approval.
 */
export async function grantGuestFolder(context: FolderContext, path: string, author: string): Promise<void> {
  const folder = { path, real: await resolveRealPath(path) };
  const approved = await authorizeFolders(context, 'guestFolders', [folder], author);
  if (approved.length > 0) await approveFolders(context.store, author, 'guestFolders', approved);
}

/**
 * Checks the path of a storage and its content directories, following `content-dirs` and symlinks. Throws
 * 'forbidden' if one of them is not allowed.
 */
export async function assertStorageFoldersAllowed(
  context: FolderContext,
  config: StorageConfig,
): Promise<void> {
  await assertFoldersAllowed(context, 'storageFolders', await storageFolders(config));
}

/**
 * Checks the directories of a storage when it is being defined. Returns those that root@pam approves by this
 * definition. The caller records them together with the definition.
 */
export async function authorizeStorageFolders(
  context: FolderContext,
  config: StorageConfig,
  author: string,
): Promise<string[]> {
  return authorizeFolders(context, 'storageFolders', await storageFolders(config), author);
}

/**
 * Returns the directories of a storage. Returns an empty list for a storage that mounts its own directory,
 * because resolving the path could hang on an unreachable server.
 */
export async function storageFolders(config: StorageConfig): Promise<Folder[]> {
  const { path } = config.properties;
  if (path === undefined || mountsItself(config)) return [];
  // Await this first. A content folder that failed during the wait would be an unhandled rejection.
  const base = { path, real: await resolveRealPath(path), isBase: true };
  const content = contentFolders(config).map(async (folder) => ({
    path: folder,
    real: await resolveRealPath(folder),
  }));
  return [base, ...(await Promise.all(content))];
}

function contentFolders(config: StorageConfig): string[] {
  const { path = mountsItself(config) ? mountPointOf(config) : undefined, 'content-dirs': contentDirs = '' } =
    config.properties;
  if (path === undefined) return [];
  const below = Object.values({ ...defaultContentFolders, ...parseContentDirs(contentDirs) });
  return [...new Set(below)].map((name) => join(path, name));
}

const defaultContentFolders = {
  images: 'images',
  iso: 'template/iso',
  vztmpl: 'template/cache',
  backup: 'dump',
  snippets: 'snippets',
  import: 'import',
};

/**
 * Throws if a directory is not allowed. Approvals for the directories in use are recorded when the daemon
 * first starts. Until approvals exist, every directory counts as approved.
 */
async function assertFoldersAllowed(
  context: FolderContext,
  use: FolderPurpose,
  folders: readonly Folder[],
): Promise<void> {
  await assertOutsideStateDir(context, folders);
  if (readApprovals(context.store)) await assertAllowedOrApproved(context, use, folders);
}

/** Throws if the author may not choose the directories. Returns those that need a new approval. */
async function authorizeFolders(
  context: FolderContext,
  use: FolderPurpose,
  folders: readonly Folder[],
  author: string,
): Promise<string[]> {
  await assertOutsideStateDir(context, folders);
  if (author === 'root@pam') return outermostPaths(await foldersNeedingApproval(context, use, folders));
  await assertAllowedOrApproved(context, use, folders);
  return [];
}

async function assertAllowedOrApproved(
  context: FolderContext,
  use: FolderPurpose,
  folders: readonly Folder[],
): Promise<void> {
  const approved = Object.keys(readApprovals(context.store)?.[use] ?? {});
  const unapproved = folders.filter(({ real }) => !approved.some((root) => isWithin(real, root)));
  if (unapproved.length === 0) return;
  const [refused] = await foldersNeedingApproval(context, use, unapproved);
  if (!refused) return;
  throw new RyokanError(
    'forbidden',
    use === 'storageFolders'
      ? msg`[approval.storageFolderClosed] ${formatFolder(refused)} cannot be used for storages. Choose a folder below ${storageRoots.join(', ')}, or define the storage as root@pam`
      : msg`[approval.guestFolderClosed] guests cannot use ${formatFolder(refused)}. Choose a folder below ${guestRoots.join(', ')} that no storage uses, or define it as root@pam`,
    { context: { path: refused.path } },
  );
}

/** Returns the directories that may only be used with an approval. */
export async function foldersNeedingApproval(
  context: FolderContext,
  use: FolderPurpose,
  folders: readonly Folder[],
): Promise<Folder[]> {
  const forStorages = use === 'storageFolders';
  // The roots can be symlinks themselves, as /srv often is.
  const roots = forStorages ? [...storageRoots, context.paths.storage] : guestRoots;
  const open = await Promise.all(roots.map((root) => resolveRealPath(root)));
  // Mapping a storage directory into a guest would expose the disks of all guests.
  const taken = forStorages ? [] : await foldersOfStorages(context);
  return folders.filter(
    ({ real }) =>
      !open.some((root) => isWithin(real, root)) ||
      taken.some((folder) => isWithin(real, folder) || isWithin(folder, real)),
  );
}

/** Returns true if a user other than root@pam could define a storage that contains one of the paths. */
export async function isOpenToStorages(context: FolderContext, paths: readonly string[]): Promise<boolean> {
  const folders = paths.map((path) => ({ path, real: path }));
  const closed = await foldersNeedingApproval(context, 'storageFolders', folders);
  const approved = Object.keys(readApprovals(context.store)?.storageFolders ?? {});
  return closed.length < paths.length || paths.some((path) => approved.some((root) => isWithin(path, root)));
}

/** Returns the real paths of the directories that are not inside another one in the list. */
export function outermostPaths(folders: readonly Folder[]): string[] {
  const paths = new Set(folders.map(({ real }) => real));
  return [...paths].filter((path) => ![...paths].some((other) => other !== path && isWithin(path, other)));
}

/** Timeout for resolving the directories of a storage, which hangs if its server is down. */
const storageResolveTimeoutMs = 3000;

async function foldersOfStorages({ store, paths }: FolderContext): Promise<string[]> {
  const { storages } = readStorageConfig(store, paths);
  const all = await Promise.all(
    storages.map((config) => {
      const asWritten = contentFolders(config).map((path) => ({ path, real: path }));
      if (mountsItself(config)) return asWritten;
      const fallback = sleep(storageResolveTimeoutMs, asWritten, { ref: false });
      return Promise.race([storageFolders(config).catch(() => asWritten), fallback]);
    }),
  );
  return all.flat().flatMap(({ real, isBase }: Folder) => (isBase ? [] : [real]));
}

/**
 * Throws 'forbidden' if a directory would expose the node's keys, passwords or config. This also applies to
 * root@pam.
 */
async function assertOutsideStateDir({ paths }: FolderContext, folders: readonly Folder[]): Promise<void> {
  const [state, open] = await Promise.all([resolveRealPath(paths.root), resolveRealPath(paths.storage)]);
  const inside = folders.find(
    ({ real, isBase }) =>
      (isWithin(real, state) && !isWithin(real, open)) || (!isBase && isWithin(state, real)),
  );
  if (!inside) return;
  throw new RyokanError(
    'forbidden',
    msg`[approval.folderHoldsState] ${formatFolder(inside)} contains data of this node, such as its keys. Choose another folder`,
    { context: { path: inside.path } },
  );
}

/**
 * Returns true if the storage path contains the node's state directory. Each volume of such a storage must be
 * checked individually.
 */
export async function containsStateDir({ paths }: FolderContext, path: string | undefined): Promise<boolean> {
  return path !== undefined && isWithin(await resolveRealPath(paths.root), await resolveRealPath(path));
}

/** Throws 'forbidden' if the volume path resolves to a location in the node's state directory. */
export async function assertVolumeOutsideStateDir(context: FolderContext, path: string): Promise<void> {
  await assertOutsideStateDir(context, [{ path, real: await resolveRealPath(path) }]);
}

const formatFolder = ({ path, real }: Folder): string =>
  path === real ? `'${path}'` : `'${path}' ('${real}')`;
