/**
 * Which folders of the node may be given to storages, directory mappings and mount points. Paths are judged as they
 * really are, without links, when they are defined and again each time that they are used: a user who may write
 * somewhere can put a link there in between.
 */
import { lstat, readlink, realpath } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseContentDirs } from '@ryokan/api/schema/storage-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { approveFolders, readApprovals } from '../config-store/documents/approvals.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { errorCode } from '../host/files.ts';
import type { StorageConfig } from './driver.ts';
import { isWithin, readStorageConfig } from './relative-paths.ts';
import { mountPointOf, mountsItself } from './storage-config.ts';

/** Where data is by custom (hier(7)). */
const guestRoots = ['/mnt', '/media', '/srv'] as const;
/** Besides, where Proxmox VE has its storage `local`. */
const openRoots = [...guestRoots, '/var/lib/vz'] as const;

export interface FolderContext {
  readonly store: ConfigStore;
  readonly paths: {
    /** The node's own state. */
    readonly root: string;
    /** The one folder in there that storages may use. */
    readonly storage: string;
  };
}

/** `path` is what people have written, `real` where it leads; `isBase`: only folders below it are read and written. */
export interface Folder {
  readonly path: string;
  readonly real: string;
  readonly isBase?: boolean;
}

/** The path without links, also when its end does not exist yet. */
export async function realFolder(path: string, links = 0): Promise<string> {
  try {
    return await realpath(path);
  } catch (error) {
    if (errorCode(error) !== 'ENOENT' || path === '/' || links > 40) throw error;
  }
  const parent = await realFolder(dirname(path), links);
  const place = join(parent, basename(path));
  // A link to something that does not exist yet: making the folder would follow it.
  const isLink = await lstat(place).then(
    (stats) => stats.isSymbolicLink(),
    () => false,
  );
  return isLink ? realFolder(resolve(parent, await readlink(place)), links + 1) : place;
}

/** The use of the folder: its kind of approval. */
type Use = 'storageFolders' | 'guestFolders';

/**
 * A folder for a guest (directory mapping, mount point) at the moment that it gets it; returns where it really is.
 * Throws 'forbidden'.
 */
export async function demandGuestFolder(context: FolderContext, path: string): Promise<string> {
  const real = await realFolder(path);
  await demandFolders(context, 'guestFolders', [{ path, real }]);
  return real;
}

/** The same while it is defined: root@pam may choose any folder but the node's state, which approves it. */
export async function grantGuestFolder(context: FolderContext, path: string, author: string): Promise<void> {
  await grantFolders(context, 'guestFolders', [{ path, real: await realFolder(path) }], author);
}

/** The folders of a storage: its path, and where `content-dirs` and links lead from there. Throws 'forbidden'. */
export async function demandStorageFolders(context: FolderContext, config: StorageConfig): Promise<void> {
  await demandFolders(context, 'storageFolders', await storageFolders(config));
}

export async function grantStorageFolders(
  context: FolderContext,
  config: StorageConfig,
  author: string,
): Promise<void> {
  await grantFolders(context, 'storageFolders', await storageFolders(config), author);
}

/** None for a storage that mounts its folder: looking up where that leads could wait for a dead server. */
export async function storageFolders(config: StorageConfig): Promise<Folder[]> {
  const { path } = config.properties;
  if (path === undefined || mountsItself(config)) return [];
  const content = contentFolders(config).map(async (folder) => ({
    path: folder,
    real: await realFolder(folder),
  }));
  return [{ path, real: await realFolder(path), isBase: true }, ...(await Promise.all(content))];
}

function contentFolders(config: StorageConfig): string[] {
  const { path = mountsItself(config) ? mountPointOf(config) : undefined, 'content-dirs': contentDirs = '' } =
    config.properties;
  if (path === undefined) return [];
  const below = Object.values({ ...usualFolders, ...parseContentDirs(contentDirs) });
  return [...new Set(below)].map((name) => join(path, name));
}

const usualFolders = {
  images: 'images',
  iso: 'template/iso',
  vztmpl: 'template/cache',
  backup: 'dump',
  snippets: 'snippets',
  import: 'import',
};

/** Before the first start with approvals has recorded them, all folders in use count as approved. */
async function demandFolders(context: FolderContext, use: Use, folders: readonly Folder[]): Promise<void> {
  await demandOutsideState(context, folders);
  if (readApprovals(context.store)) await demandOpen(context, use, folders);
}

async function grantFolders(
  context: FolderContext,
  use: Use,
  folders: readonly Folder[],
  author: string,
): Promise<void> {
  await demandOutsideState(context, folders);
  if (author !== 'root@pam') return demandOpen(context, use, folders);
  const approved = await closedFolders(context, use, folders);
  if (approved.length > 0) await approveFolders(context.store, author, use, topmost(approved));
}

async function demandOpen(context: FolderContext, use: Use, folders: readonly Folder[]): Promise<void> {
  const approved = Object.keys(readApprovals(context.store)?.[use] ?? {});
  const closed = await closedFolders(context, use, folders);
  const refused = closed.find(({ real }) => !approved.some((root) => isWithin(real, root)));
  if (!refused) return;
  throw new RyokanError(
    'forbidden',
    use === 'storageFolders'
      ? msg(
          'approval.storageFolderClosed',
        )`${shown(refused)} cannot be used for storages. Choose a folder below ${openRoots.join(', ')}, or define the storage as root@pam.`
      : msg(
          'approval.guestFolderClosed',
        )`Guests cannot use ${shown(refused)}. Choose a folder below ${guestRoots.join(', ')} that no storage uses, or define it as root@pam.`,
    { context: { path: refused.path } },
  );
}

/** Those that only an approval opens. */
export async function closedFolders(
  context: FolderContext,
  use: Use,
  folders: readonly Folder[],
): Promise<Folder[]> {
  const forStorages = use === 'storageFolders';
  // The roots themselves may be links, as /srv often is.
  const roots = forStorages ? [...openRoots, context.paths.storage] : guestRoots;
  const open = await Promise.all(roots.map((root) => realFolder(root)));
  // A mapping of a storage's folder gives access to the disks of all guests.
  const taken = forStorages ? [] : await foldersOfStorages(context);
  return folders.filter(
    ({ real }) =>
      !open.some((root) => isWithin(real, root)) ||
      taken.some((folder) => isWithin(real, folder) || isWithin(folder, real)),
  );
}

/** Real paths of those that lie in none of the others. */
export function topmost(folders: readonly Folder[]): string[] {
  const paths = new Set(folders.map(({ real }) => real));
  return [...paths].filter((path) => ![...paths].some((other) => other !== path && isWithin(path, other)));
}

/** How long (ms) a storage may keep a folder from being judged: one whose server is gone never answers. */
const storagePatience = 3000;

async function foldersOfStorages({ store, paths }: FolderContext): Promise<string[]> {
  const { storages } = readStorageConfig(store, paths);
  const all = await Promise.all(
    storages.map((config) => {
      const asWritten = contentFolders(config).map((path) => ({ path, real: path }));
      if (mountsItself(config)) return asWritten;
      const late = sleep(storagePatience, asWritten, { ref: false });
      return Promise.race([storageFolders(config).catch(() => asWritten), late]);
    }),
  );
  return all.flat().flatMap(({ real, isBase }: Folder) => (isBase ? [] : [real]));
}

/** Nobody, root@pam included, gives away keys, passwords and configuration. Throws 'forbidden'. */
async function demandOutsideState({ paths }: FolderContext, folders: readonly Folder[]): Promise<void> {
  const [state, open] = await Promise.all([realFolder(paths.root), realFolder(paths.storage)]);
  const inside = folders.find(
    ({ real, isBase }) =>
      (isWithin(real, state) && !isWithin(real, open)) || (!isBase && isWithin(state, real)),
  );
  if (!inside) return;
  throw new RyokanError(
    'forbidden',
    msg(
      'approval.folderHoldsState',
    )`${shown(inside)} contains data of this node, such as its keys. Choose another folder.`,
    { context: { path: inside.path } },
  );
}

/** Does the storage's path lie above the node's state? Then its volumes are judged one by one. */
export async function isAboveState({ paths }: FolderContext, path: string | undefined): Promise<boolean> {
  return path !== undefined && isWithin(await realFolder(paths.root), await realFolder(path));
}

/** Throws 'forbidden' for a volume that leads into the node's state by a link. */
export async function demandVolumeOutsideState(context: FolderContext, path: string): Promise<void> {
  await demandOutsideState(context, [{ path, real: await realFolder(path) }]);
}

const shown = ({ path, real }: Folder): string => (path === real ? `'${path}'` : `'${path}' ('${real}')`);
