/** Backups to a disk with `is_mountpoint` that the user unmounts. */
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;
beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, memory: 32, scsi0: 'local:0.015625,format=raw' });
  const disk = join(node.dataDir, 'storage/images/100/vm-100-disk-0.raw');
  await run('dd', ['if=/dev/urandom', `of=${disk}`, 'conv=notrunc', 'bs=1M', 'count=16']);
});
afterAll(() => node?.stop());

/** Returns the mount point of a new storage. */
async function addDisk(storage: string, deduplicate: number) {
  const path = await mkdtemp('/tmp/ryokan-removable-');
  // Left by a backup that ran before the storage had `is_mountpoint`.
  await mkdir(join(path, 'dump'));
  await run('mount', ['-t', 'tmpfs', 'usb', path]);
  onTestFinished(async () => {
    await run('umount', ['--lazy', path], { okCodes: [0, 32] });
    await rm(path, { recursive: true });
  });
  await node.addStorage({
    storage,
    type: 'dir',
    path,
    is_mountpoint: 'yes',
    content: 'backup,images',
    deduplicate,
  });
  return path;
}

/** Ignores the empty marker file with which a failed backup requests garbage collection. */
const writtenBelow = async (path: string) =>
  (await readdir(path, { recursive: true })).filter((name) => !['dump', 'dump/.collect'].includes(name));

const backUp = (storage: string) => admin.run('POST', `${node.path}/vzdump`, { storage, vmid: 100 });

test.each([0, 1])(
  'writes no data below a disk that was just unmounted, with deduplicate=%i',
  async (deduplicate) => {
    const storage = `usb${deduplicate}`;
    const path = await addDisk(storage, deduplicate);
    await backUp(storage);
    await run('umount', [path]);
    await expect(backUp(storage)).rejects.toThrow('nothing is mounted');
    await expect(node.cli('pvesm', 'alloc', storage, '100', 'vm-100-disk-5.raw', '1M')).rejects.toThrow(
      'nothing is mounted',
    );
    expect(await writtenBelow(path)).toEqual([]);
  },
);

/** Resolves with the UPID once the first chunk is written. */
async function startSlowBackup(storage: string, path: string) {
  const upid = await admin.call<string>('POST', `${node.path}/vzdump`, {
    storage,
    vmid: 100,
    bwlimit: 1000,
  });
  await waitForFirstChunk(path);
  return upid;
}

async function waitForFirstChunk(path: string) {
  const files = () => readdir(join(path, 'dump/.chunks'), { recursive: true });
  await expect.poll(files, { timeout: 60_000 }).toContainEqual(expect.stringMatching(/[0-9a-f]{64}$/));
}

test('keeps the disk busy until the job has succeeded', async () => {
  const path = await addDisk('busy', 1);
  const upid = await startSlowBackup('busy', path);
  await expect.poll(() => run('umount', [path]), { timeout: 60_000, interval: 5 }).toBeDefined();
  expect((await admin.waitForTask(upid)).exitstatus).toBe('OK');
});

test('keeps the disk busy between the phases of a hook script', async () => {
  const path = await addDisk('scripted', 1);
  const backup = node.cli(
    'vzdump',
    '100',
    '--storage',
    'scripted',
    '--bwlimit',
    '1000',
    '--script',
    '/bin/true',
  );
  await waitForFirstChunk(path);
  for (let i = 0; i < 5; i++) await expect(run('umount', [path])).rejects.toThrow('busy');
  await backup;
});

test('stops and names the storage if its disk is detached during a backup', async () => {
  const path = await addDisk('detached', 1);
  const upid = await startSlowBackup('detached', path);
  await run('umount', ['--lazy', path]);
  expect((await admin.waitForTask(upid)).exitstatus).toMatch(/VM 100 .*nothing is mounted/);
  expect(await writtenBelow(path)).toEqual([]);
});

test('succeeds if a hook script unmounts the disk after the last guest', async () => {
  const path = await addDisk('hooked', 1);
  const script = join(node.dataDir, 'unmount.sh');
  await writeFile(script, `#!/bin/sh\n[ "$1" != log-end ] || umount ${path}\n`, { mode: 0o755 });
  await node.cli('vzdump', '100', '--storage', 'hooked', '--script', script);
  expect(await writtenBelow(path)).toEqual([]);
});
