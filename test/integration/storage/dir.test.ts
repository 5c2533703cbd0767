/**
 * Tests the `dir` driver in situations that need a real host: separate file systems, full disks, other users
 * and concurrent processes.
 *
 * @module-tag safety
 */
import { spawn, spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { StorageDriver } from '../../../packages/server/src/storage/core/driver.ts';
import { createDirDriver } from '../../../packages/server/src/storage/drivers/dir/dir.ts';

const MiB = 1024 * 1024;
/**
 * UID and GID of Debian's `nobody`, which owns no files. The tests use it as the account that guests run as.
 */
const nobody = 65534;

let folder: string;
/** Mount point of a 20 MiB tmpfs. */
let mounted: string;
let skipReason: string | undefined;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-storage-dir-'));
  await run('chmod', ['711', folder]);
});
afterAll(() => rm(folder, { recursive: true }));

beforeEach(async () => {
  mounted = await mkdtemp(join(folder, 'mount-'));
  const { status, stderr } = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=20m,mode=755', 'tmpfs', mounted]);
  skipReason = status === 0 ? undefined : `cannot mount a small file system: ${String(stderr).trim()}`;
});
afterEach(async () => {
  if (skipReason === undefined) spawnSync('umount', ['--lazy', mounted]);
  await rm(mounted, { recursive: true, force: true });
});

const storageAt = (path: string, extraProperties: Record<string, string> = {}): StorageDriver =>
  createDirDriver(
    { storage: 'local', type: 'dir', properties: { path, ...extraProperties } },
    { owner: { uid: nobody, gid: nobody } },
  );

async function leftovers(path: string): Promise<string[]> {
  const names = await readdir(path, { recursive: true });
  return names.filter((name) => (name.split('/').at(-1) ?? '').startsWith('.'));
}

test('adopts a file from another file system by copying it and deleting the source', async (context) => {
  context.skip(skipReason !== undefined, skipReason);
  const driver = storageAt(mounted);
  await driver.activate();
  const source = join(folder, 'upload');
  const data = Buffer.alloc(3 * MiB, 'data');
  await writeFile(source, data);
  expect(await driver.adopt('iso', 'x.iso', source)).toBe('iso/x.iso');
  expect((await readFile(driver.path('iso/x.iso'))).equals(data)).toBe(true);
  await expect(stat(source)).rejects.toThrow();

  await writeFile(source, data);
  await expect(driver.adopt('iso', 'x.iso', source)).rejects.toMatchObject({ code: 'exists' });
  expect((await stat(source)).size).toBe(data.length);
  expect(await leftovers(mounted)).toEqual([]);
});

test('fails with no-space on a full file system, keeps the source and leaves no partial file', async (context) => {
  context.skip(skipReason !== undefined, skipReason);
  const driver = storageAt(mounted, { preallocation: 'full' });
  await driver.activate();
  const source = join(folder, 'large');
  await writeFile(source, Buffer.alloc(24 * MiB, 'x'));
  await expect(driver.adopt('iso', 'x.iso', source)).rejects.toMatchObject({ code: 'no-space' });
  expect((await stat(source)).size).toBe(24 * MiB);

  const request = { vmid: 100, format: 'raw', size: 19 * MiB } as const;
  const results = await Promise.allSettled([driver.allocate(request), driver.allocate(request)]);
  const refused = results.filter((result) => result.status === 'rejected');
  expect(refused.length).toBeGreaterThan(0);
  for (const result of refused) expect(result.reason).toMatchObject({ code: 'no-space' });
  expect(await driver.list()).toHaveLength(2 - refused.length);
  expect(await leftovers(mounted)).toEqual([]);
});

test('reports an is_mountpoint storage as offline when nothing is mounted', async (context) => {
  context.skip(skipReason !== undefined, skipReason);
  const driver = storageAt(mounted, { is_mountpoint: 'yes' });
  await driver.activate();
  const image = await driver.allocate({ vmid: 100, format: 'raw', size: MiB });
  expect((await driver.status()).total).toBe(20 * MiB);
  spawnSync('umount', [mounted]);
  await expect(driver.activate()).rejects.toThrow(/nothing is mounted at/);
  await expect(driver.status()).rejects.toThrow(/offline/);
  await expect(driver.allocate({ vmid: 100, format: 'raw', size: MiB })).rejects.toThrow(/offline/);
  expect(await readdir(mounted)).toEqual([]);
  expect(image).toBe('100/vm-100-disk-0.raw');
});

test('lets the guest user write images and read ISOs, but access nothing else', async () => {
  const path = join(folder, 'users');
  const driver = storageAt(path);
  await driver.activate();
  const image = driver.path(await driver.allocate({ vmid: 100, format: 'qcow2', size: MiB }));
  const source = join(folder, 'source');
  await writeFile(source, 'content');
  const iso = driver.path(await driver.adopt('iso', 'x.iso', source));
  await writeFile(source, 'content');
  const backup = driver.path(await driver.adopt('backup', 'vzdump-qemu-100-2026_01_01-00_00_00.vma', source));
  const asGuest = (program: string, ...args: string[]) =>
    run(program, args, { uid: nobody, gid: nobody }).then(
      () => true,
      () => false,
    );
  expect(await asGuest('qemu-io', '-f', 'qcow2', '-c', 'write 0 64k', image)).toBe(true);
  expect(await asGuest('cat', iso)).toBe(true);
  expect(await asGuest('touch', iso)).toBe(false);
  expect(await asGuest('cat', backup)).toBe(false);
  expect(await asGuest('ls', join(path, 'images'))).toBe(false);
  expect(await asGuest('touch', join(path, 'images/100/vm-100-disk-9.raw'))).toBe(false);
});

test('allocates unique names across processes and leaves no volume when one is killed', async () => {
  const path = join(folder, 'processes');
  await mkdir(path);
  const script = join(folder, 'allocate.mjs');
  // The native modules are loaded at run time.
  await symlink(join(process.cwd(), 'node_modules'), join(folder, 'node_modules'));
  const driverSourcePath = new URL('../../../packages/server/src/storage/drivers/dir/dir.ts', import.meta.url)
    .pathname;
  await build({
    stdin: {
      contents: `import { createDirDriver } from ${JSON.stringify(driverSourcePath)};
        const [path, format, count, size] = process.argv.slice(2);
        const properties = { path, preallocation: size ? 'full' : 'off' };
        const driver = createDirDriver({ storage: 'local', type: 'dir', properties });
        for (let i = 0; i < Number(count); i++) {
          console.log(await driver.allocate({ vmid: 100, format, size: Number(size ?? 1024) }));
        }`,
      resolveDir: new URL('../../..', import.meta.url).pathname,
    },
    bundle: true,
    platform: 'node',
    format: 'esm',
    outfile: script,
    banner: { js: "import { createRequire } from 'node:module'; const require = createRequire('/');" },
    external: ['pino', 'koffi'],
  });
  const runs = await Promise.all(
    ['raw', 'raw', 'raw', 'raw'].map((format) => run(process.execPath, [script, path, format, '10'])),
  );
  const names = runs.flatMap((result) => result.stdout.trim().split('\n'));
  expect(new Set(names).size).toBe(40);
  const driver = storageAt(path);
  expect((await driver.list()).map((info) => info.name).sort()).toEqual([...names].sort());

  const child = spawn(process.execPath, [script, path, 'raw', '1', String(512 * MiB)], { detached: true });
  await expect.poll(() => leftovers(path), { timeout: 20_000 }).toHaveLength(1);
  // Kill the whole process group, because qemu-img is still writing.
  process.kill(-(child.pid as number), 'SIGKILL');
  expect(await driver.list()).toHaveLength(40);
});
