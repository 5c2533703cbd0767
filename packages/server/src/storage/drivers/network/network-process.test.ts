import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { partial } from '@ryokan/api/testing/partial.ts';
import { build } from 'esbuild';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { createLogger } from '../../../host/log.ts';
import * as mountTable from '../../../host/mount-table.ts';
import { testTask } from '../../../node/testing/services.ts';
import type { UndoArgs } from '../../../tasks/undo.ts';
import { DriverCache } from '../../core/activation/driver-cache.ts';
import type { DriverHost } from '../../core/driver.ts';
import { storageTypes } from '../../core/registry.ts';
import { createCifsDriver, createNetworkDirDriver } from './network-folder.ts';
import { FolderProcess } from './network-process.ts';

/** A mount point that exists on every Linux system, used in place of a network share. */
const point = '/dev/shm';
const isMounted = (await mountTable.readMounts()).some((mount) => mount.point === point);
const config = (path: string) => ({
  storage: 'nas',
  type: 'dir',
  properties: { path, is_mountpoint: 'yes', 'create-subdirs': '0' },
});

let folder: string;
let files: FolderProcess | undefined;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-network-'));
  const outfile = join(folder, 'network-storage.mjs');
  const entry = fileURLToPath(new URL('../../../bin/network-storage.ts', import.meta.url));
  await build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    // Native modules cannot be bundled.
    external: ['koffi'],
    logLevel: 'error',
  });
  await symlink(join(process.cwd(), 'node_modules'), join(folder, 'node_modules'));
  vi.stubEnv('RYOKAN_NETWORK_STORAGE', outfile);
});
afterEach(() => files?.end());
afterAll(() => rm(folder, { recursive: true }));

/** Returns the PIDs of the storage helper processes spawned by this process. */
async function workers(): Promise<number[]> {
  const children = await readFile(`/proc/${process.pid}/task/${process.pid}/children`, 'utf8');
  const ids = children.trim().split(' ').map(Number);
  const lines = await Promise.all(ids.map((id) => readFile(`/proc/${id}/cmdline`, 'utf8').catch(() => '')));
  return ids.filter((_, index) => lines[index]?.includes('network-storage.mjs'));
}

it.skipIf(!isMounted)('runs file operations in a separate process', async () => {
  files = new FolderProcess(config(point));
  expect(await files.call('status', [])).toMatchObject({ active: true });
  await expect(files.call('info', ['100/vm-100-disk-7.qcow2'])).rejects.toMatchObject({ code: 'not-found' });
  expect(await workers()).toHaveLength(1);
});

it.skipIf(!isMounted)('adopts a file and forwards progress and undo steps to the task', async () => {
  const testDir = `ryokan-test-${process.pid}`;
  const host = {
    runFolder: folder,
    secret: () => undefined,
    exclusive: (_: string, work: () => unknown) => work(),
  };
  const properties = { path: point, server: '192.0.2.1', share: 'vm', 'content-dirs': `iso=${testDir}` };
  const driver = createCifsDriver({ storage: 'nas', type: 'cifs', properties }, host as DriverHost);
  const source = join(folder, 'received');
  await writeFile(source, 'content');
  const [steps, undos]: [number[], string[]] = [[], []];
  const task = {
    signal: AbortSignal.timeout(20_000),
    progress: (fraction: number) => steps.push(fraction),
    undo: (_name: string, { path }: UndoArgs) => undos.push(String(path)),
  };
  try {
    expect(await driver.adopt('iso', 'debian.iso', source, testTask(task))).toBe('iso/debian.iso');
    expect(await readFile(join(point, testDir, 'debian.iso'), 'utf8')).toBe('content');
    expect(steps).toEqual([1]);
    expect(undos).toEqual([expect.stringContaining(`/${testDir}/.staging-`)]);
  } finally {
    for (const id of await workers()) process.kill(id, 'SIGKILL');
    await rm(join(point, testDir), { recursive: true });
  }
});

it('rejects operations while nothing is mounted', async () => {
  files = new FolderProcess(config(folder));
  const allocate = files.call('allocate', [{ vmid: 100, format: 'raw', size: 4096 }]);
  await expect(allocate).rejects.toMatchObject({
    code: 'state',
    message: expect.stringContaining('nothing is mounted'),
  });
});

it.skipIf(!isMounted)(
  'times out on an unresponsive server and then fails fast',
  async () => {
    files = new FolderProcess(config(point));
    await files.call('status', []);
    // Simulate a process that is blocked on a dead server.
    for (const id of await workers()) process.kill(id, 'SIGSTOP');
    const begin = Date.now();
    await expect(files.call('status', [])).rejects.toMatchObject({
      message: expect.stringContaining('offline'),
    });
    expect(Date.now() - begin).toBeLessThan(9000);
    const next = Date.now();
    await expect(files.call('list', [])).rejects.toMatchObject({ code: 'state' });
    expect(Date.now() - next).toBeLessThan(500);
  },
  20_000,
);

it('treats a dir storage as a network storage once a share is mounted behind its symlink', async () => {
  const [share, link] = [join(folder, 'share'), join(folder, 'link')];
  await mkdir(share);
  await symlink('share', link);
  const store = new MemoryStore();
  await store.commit([], [{ path: 'storage.cfg', text: `dir: nas\n\tpath ${link}/pve\n\tshared 1\n` }]);
  const paths = { root: join(folder, 'data'), storage: join(folder, 'data/storage') };
  const cache = new DriverCache(
    { store, paths, node: 'pve1', log: createLogger('test', 'silent') },
    storageTypes,
  );
  const name = '100/vm-100-disk-0.raw';
  expect((await cache.driver('nas')).blockSource(name)).not.toHaveProperty('locking');
  await rm(join(share, 'pve'), { recursive: true });
  const mounts = vi
    .spyOn(mountTable, 'readMounts')
    .mockResolvedValue([
      { root: '/', point: share, source: '//nas/pve', type: 'cifs', isReadOnlyFileSystem: false },
    ]);
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 60_000);
  const driver = await cache.driver('nas').finally(() => {
    for (const spy of [clock, mounts]) spy.mockRestore();
  });
  try {
    expect(driver.blockSource(name)).toMatchObject({ locking: 'off' });
    expect(driver.capabilities.avoidIoUring).toBe('always');
    expect(await driver.stagingFolder('iso')).toBe(join(link, 'pve/template/iso'));
    expect(await workers()).not.toEqual([]);
  } finally {
    await driver.deactivate();
  }
}, 60_000);

it('opens no backup in this process while the helper gets no response', async () => {
  const { datastore } = createNetworkDirDriver(config(folder), partial({ secret: () => undefined }), 'nfs');
  const call = vi.spyOn(FolderProcess.prototype, 'call').mockRejectedValue(new Error('offline'));
  await expect.soft(datastore?.open('vm/100/2026-01-31T23:59:59Z')).rejects.toThrow('offline');
  await expect.soft(datastore?.mayLackChunks?.()).rejects.toThrow('offline');
  call.mockRestore();
});
