/**
 * Tests volume export, import and copy using the stream formats that are common to all storages.
 *
 * @module-tag safety
 */
import { createReadStream } from 'node:fs';
import { mkdir, mkdtemp, open, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { approveFolders } from '../../../packages/server/src/config-store/documents/approvals.ts';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { createLogger } from '../../../packages/server/src/host/log.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { StreamFormat } from '../../../packages/server/src/storage/copy/streams/format.ts';
import {
  receiveVolume,
  type StreamServices,
  sendFormats,
  sendVolume,
} from '../../../packages/server/src/storage/copy/streams/volume-streams.ts';
import { authorizeStorageFolders } from '../../../packages/server/src/storage/core/config/allowed-directories.ts';
import { parseStorageConfig } from '../../../packages/server/src/storage/core/config/storage-config.ts';
import { createStorageManager } from '../../../packages/server/src/storage/core/configured-storages.ts';

const mib = 1024 ** 2;
let folder: string;
let services: StreamServices;
const task = { signal: new AbortController().signal, undo: () => {}, progress: () => {} };

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-streams-'));
  const paths = {
    root: join(folder, 'data'),
    storage: join(folder, 'data/storage'),
    run: join(folder, 'run'),
    spool: join(folder, 'spool'),
  };
  for (const path of [paths.run, paths.spool]) await mkdir(path);
  const store = new MemoryStore();
  const text = ['one', 'two']
    .map((name) => `dir: ${name}\n\tpath ${join(folder, name)}\n\tcontent images,iso\n\n`)
    .join('');
  await store.commit([], [{ path: 'storage.cfg', text }]);
  for (const config of parseStorageConfig(text).storages)
    await approveFolders(
      store,
      'root@pam',
      'storageFolders',
      await authorizeStorageFolders({ store, paths }, config, 'root@pam'),
    );
  const log = createLogger('test', 'silent');
  services = { storage: createStorageManager({ store, paths, node: 'test', log }), paths };
});
afterAll(() => rm(folder, { recursive: true }));

async function exportToFile(volid: string, format: StreamFormat): Promise<string> {
  const path = join(folder, `${format}-${Math.random()}`);
  const file = await open(path, 'w');
  await sendVolume(services, { volid, format }, async (bytes) => void (await file.write(bytes)), task);
  await file.close();
  return path;
}

const assertImagesEqual = (a: string, b: string) => run('qemu-img', ['compare', '-q', a, b]);

it('converts a disk to another format and keeps it sparse', async () => {
  const { storage } = services;
  const volid = await storage.allocate('one', { vmid: 100, format: 'qcow2', size: 64 * mib });
  const path = await storage.path(volid);
  const writes = ['-c', 'write -q -P 1 0 3M', '-c', 'write -q -P 2 40M 100k'];
  await run('qemu-io', ['-f', 'qcow2', ...writes, path]);
  const stream = await exportToFile(volid, 'raw+size');
  expect((await stat(stream)).size).toBe(64 * mib + 8);
  const request = { storage: 'two', vmid: 200, format: 'raw+size', volume: 'raw' } as const;
  const copy = await receiveVolume(services, request, createReadStream(stream), task);
  expect(copy).toBe('two:200/vm-200-disk-0.raw');
  await assertImagesEqual(path, await storage.path(copy));
  expect((await stat(await storage.path(copy))).blocks * 512).toBeLessThan(5 * mib);
});

it('transfers the snapshots of a qcow2 image', async () => {
  const { storage } = services;
  const volid = await storage.allocate('one', { vmid: 101, format: 'qcow2', size: 8 * mib });
  const driver = await storage.driver('one');
  await driver.snapshotCreate('101/vm-101-disk-0.qcow2', 'before');
  expect(await sendFormats(services, await storage.info(volid), { withSnapshots: true })).toEqual([
    'qcow2+size',
  ]);
  const request = { storage: 'two', vmid: 101, format: 'qcow2+size', volume: 'qcow2' } as const;
  const copy = await receiveVolume(
    services,
    request,
    createReadStream(await exportToFile(volid, 'qcow2+size')),
    task,
  );
  expect(await (await storage.driver('two')).snapshotList(copy.replace('two:', ''))).toEqual(['before']);
});

it('rejects a received qcow2 image that has a backing file', async () => {
  const { storage } = services;
  const outside = join(folder, 'outside.raw');
  await writeFile(outside, Buffer.alloc(mib));
  const volid = await storage.allocate('one', { vmid: 102, format: 'qcow2', size: 8 * mib });
  const path = await storage.path(volid);
  await run('qemu-img', ['create', '-q', '-f', 'qcow2', '-b', outside, '-F', 'raw', path, '8M']);
  const stream = createReadStream(await exportToFile(volid, 'qcow2+size'));
  const request = { storage: 'two', vmid: 102, format: 'qcow2+size', volume: 'qcow2' } as const;
  await expect(receiveVolume(services, request, stream, task)).rejects.toMatchObject({
    code: 'failed',
    message: expect.stringContaining('refers to other files'),
  });
});

it('transfers files and leaves no volume behind when the stream is truncated', async () => {
  const { storage } = services;
  const source = join(folder, 'source');
  await (await open(source, 'w')).close();
  await run('truncate', ['--size', '3M', source]);
  const volid = await storage.adopt('one', 'iso', 'a.iso', source);
  const stream = await exportToFile(volid, 'raw+size');
  const request = {
    storage: 'two',
    vmid: 0,
    name: 'b.iso',
    format: 'raw+size',
    volume: 'iso',
    content: 'iso',
  } as const;
  expect(await receiveVolume(services, request, createReadStream(stream), task)).toBe('two:iso/b.iso');
  const short = createReadStream(stream, { end: mib });
  const work = receiveVolume(services, { ...request, name: 'c.iso' }, short, task);
  await expect(work).rejects.toMatchObject({ code: 'failed' });
  expect((await storage.list('two', { content: 'iso' })).map((volume) => volume.volid)).toEqual([
    'two:iso/b.iso',
  ]);
});
