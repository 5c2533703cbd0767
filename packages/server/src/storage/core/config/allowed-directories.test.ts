import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { approveFolders, changeApprovals, readApprovals } from '../../../config-store/documents/approvals.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import {
  assertStorageFoldersAllowed,
  assertVolumeOutsideStateDir,
  authorizeStorageFolders,
  containsStateDir,
  type FolderContext,
  grantGuestFolder,
  requireAllowedGuestFolder,
} from './allowed-directories.ts';

let root: string;
let context: FolderContext;
const storage = (path: string, contentDirs?: string) => ({
  storage: 'extra',
  type: 'dir',
  properties: { path, ...(contentDirs === undefined ? {} : { 'content-dirs': contentDirs }) },
});

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-folders-'));
  const state = join(root, 'state');
  await mkdir(join(state, 'storage'), { recursive: true });
  await mkdir(join(state, 'pki'));
  context = { store: new MemoryStore(), paths: { root: state, storage: join(state, 'storage') } };
  await changeApprovals(context.store, 'upgrade', (all) => all);
});
afterEach(() => rm(root, { recursive: true }));

const outcome = (work: Promise<unknown>) =>
  work.then(
    () => 'ok',
    (error: Error) => (/data of this node/.test(error.message) ? 'state' : 'closed'),
  );
const define = (path: string, dirs?: string, author = 'admin@pve') =>
  outcome(
    authorizeStorageFolders(context, storage(path, dirs), author).then(async (folders) => {
      if (folders.length > 0) await approveFolders(context.store, author, 'storageFolders', folders);
    }),
  );

describe('storage paths', () => {
  // Vitest fails the run on an unhandled rejection, which would end a task's worker.
  it('rejects once for a path that cannot be resolved', async () => {
    const loop = join(root, 'loop');
    await symlink(loop, loop);
    await expect(assertStorageFoldersAllowed(context, storage(loop))).rejects.toThrow('ELOOP');
  });

  it('allows directories under the permitted roots and those approved by root@pam', async () => {
    expect(await define('/mnt/ryokan-none')).toBe('ok');
    expect(await define(join(context.paths.storage, 'sub'))).toBe('ok');
    const own = join(root, 'own');
    expect(await define(own)).toBe('closed');
    expect(await define(own, undefined, 'root@pam')).toBe('ok');
    expect(Object.keys(readApprovals(context.store)?.storageFolders ?? {})).toEqual([own]);
    expect(await define(join(own, 'part'))).toBe('ok');
    expect(await outcome(assertStorageFoldersAllowed(context, storage(own)))).toBe('ok');
  });

  it.each(['admin@pve', 'root@pam'])(
    "rejects paths inside the node's state directory for %s",
    async (author) => {
      expect(await define(join(root, 'state/pki'), undefined, author)).toBe('state');
      expect(await define(root, 'snippets=state/pki', author)).toBe('state');
      expect(await define(root, 'images=state', author)).toBe('state');
      await symlink(join(root, 'state'), join(context.paths.storage, 'link'));
      expect(await define(join(context.paths.storage, 'link'), undefined, author)).toBe('state');
      expect(await define(context.paths.storage, 'iso=link/pki', author)).toBe('state');
    },
  );

  it('rechecks the path on use, in case it has become a symlink', async () => {
    const path = join(context.paths.storage, 'sub');
    expect(await define(path)).toBe('ok');
    await symlink(root, path);
    expect(await outcome(assertStorageFoldersAllowed(context, storage(path)))).toBe('closed');
    await rm(path);
    // A dangling symlink is still resolved to its target.
    await symlink(join(root, 'state/new'), path);
    expect(await outcome(assertStorageFoldersAllowed(context, storage(path)))).toBe('state');
  });

  it('lets root@pam use a parent of the state directory, but rejects symlinks into the state directory', async () => {
    expect(await define(root, undefined, 'root@pam')).toBe('ok');
    expect(await containsStateDir(context, root)).toBe(true);
    await mkdir(join(root, 'snippets'));
    await symlink('../state/pki', join(root, 'snippets/key'));
    expect(await outcome(assertVolumeOutsideStateDir(context, join(root, 'snippets/key')))).toBe('state');
    expect(await outcome(assertVolumeOutsideStateDir(context, join(root, 'snippets/other')))).toBe('ok');
  });
});

describe('directory mappings and mount points', () => {
  const map = (path: string, author = 'admin@pve') => outcome(grantGuestFolder(context, path, author));

  it('allows non-volume directories under the permitted roots and those approved by root@pam', async () => {
    expect(await map('/srv/ryokan-none')).toBe('ok');
    expect(await map('/etc')).toBe('closed');
    expect(await map(context.paths.storage)).toBe('closed');
    const text = 'dir: pool\n\tpath /mnt/ryokan-none/pool\n';
    await context.store.commit([], [{ path: 'storage.cfg', text }]);
    for (const path of ['', '/pool', '/pool/images/100'])
      expect(await map(`/mnt/ryokan-none${path}`)).toBe('closed');
    expect(await map('/mnt/ryokan-none/pool/documents')).toBe('ok');
    expect(await map(root, 'root@pam')).toBe('state');
    await mkdir(join(root, 'own'));
    expect(await map(join(root, 'own'), 'root@pam')).toBe('ok');
    expect(await requireAllowedGuestFolder(context, join(root, 'own'))).toBe(join(root, 'own'));
  });
});
