/** Checks the arguments passed to a fake `rbd` command. test/integration/storage uses a real cluster. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { StorageDriver } from '../driver.ts';
import { createRbdDriver } from './rbd.ts';

let folder: string;
let driver: StorageDriver;

const program = (home: string) => `#!/bin/sh
shift 4
echo "$*" >> ${home}/calls
case $1 in
  ls) echo '[{"image":"base-100-disk-0","size":4096}]' ;;
  du) echo '{"images":[{"name":"base-100-disk-0","used_size":512}]}' ;;
  df) echo '{"pools":[{"name":"erasure","stats":{"stored":1,"max_avail":99}}]}' ;;
esac
`;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-rbd-'));
  for (const name of ['rbd', 'ceph']) await writeFile(join(folder, name), program(folder), { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  driver = createRbdDriver(
    { storage: 'ceph', type: 'rbd', properties: { pool: 'guests', 'data-pool': 'erasure' } },
    { runFolder: folder, secret: () => undefined, exclusive: (_name, work) => work() },
  );
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(folder, { recursive: true });
});

const calls = async (command: string) =>
  (await readFile(join(folder, 'calls'), 'utf8')).split('\n').filter((call) => call.startsWith(command));

it('puts a linked clone into the data pool and measures only its base', async () => {
  await driver.linkedClone('base-100-disk-0', 101);
  expect(await calls('clone')).toEqual([
    'clone --data-pool erasure guests/base-100-disk-0@__base__ guests/vm-101-disk-0',
  ]);
  expect(await calls('du')).toEqual(['du --format json guests/base-100-disk-0']);
});

it('measures all images with one command for a listing', async () => {
  expect(await driver.list()).toMatchObject([{ name: 'base-100-disk-0', used: 512 }]);
  expect(await calls('du')).toEqual(['du --format json --pool guests']);
});
