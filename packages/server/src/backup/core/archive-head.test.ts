/** Tests that reading the config of an archive starts no program, and that the programs still handle all other cases. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomBytes } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { readContainerConfig } from '../container/read-config.ts';
import { readVmConfig } from '../vm/vm-source.ts';
import { VmaWriter } from '../vm/vma/writer.ts';

const config = 'memory: 64\n';
const member = './etc/vzdump/pct.conf';
let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-head-'));
  mkdirSync(join(folder, 'etc/vzdump'), { recursive: true });
  writeFileSync(join(folder, member), config);
  writeFileSync(join(folder, 'data'), randomBytes(1024 ** 2));
});
afterEach(() => rmSync(folder, { recursive: true }));

async function tarOf(...members: string[]): Promise<Buffer> {
  await run('tar', ['--format=posix', '-cf', join(folder, 'plain'), '-C', folder, ...members]);
  return readFileSync(join(folder, 'plain'));
}

async function read(archive: Buffer, reader = (path: string) => readContainerConfig(path, 'pct.conf')) {
  writeFileSync(join(folder, 'archive'), archive);
  let programs = 0;
  // The background work of an earlier test file can start other programs in this process.
  const scope = new AsyncLocalStorage<boolean>();
  const count = () => scope.getStore() && programs++;
  subscribe('child_process', count);
  const text = await scope
    .run(true, reader, join(folder, 'archive'))
    .finally(() => unsubscribe('child_process', count));
  return { text, programs };
}

describe.each<[string, (bytes: Buffer) => Buffer]>([
  ['no compression', (bytes) => bytes],
  ['gzip', gzipSync],
  ['zstd', zstdCompressSync],
])('with %s', (_name, compress) => {
  test.each([[[member]], [[member, './data']]])(
    'starts no program for a tar archive of %j',
    async (members) => {
      expect(await read(compress(await tarOf(...members)))).toEqual({ text: config, programs: 0 });
    },
  );

  test('starts no program for the archive of a VM', async () => {
    const pieces: Buffer[] = [];
    const files = [{ name: 'qemu-server.conf', data: Buffer.from(config) }];
    await VmaWriter.begin({ files, devices: [] }, 0, async (bytes) => void pieces.push(bytes));
    expect(await read(compress(Buffer.concat(pieces)), readVmConfig)).toEqual({ text: config, programs: 0 });
  });

  test('finds a config that is not at the start with tar', async () => {
    expect(await read(compress(await tarOf('./data', member)))).toEqual({ text: config, programs: 1 });
  });
});

test('rejects an archive that ends inside the config', async () => {
  const tar = await tarOf(member);
  await expect(read(tar.subarray(0, tar.indexOf(config) + 4))).rejects.toThrow('tar');
});
