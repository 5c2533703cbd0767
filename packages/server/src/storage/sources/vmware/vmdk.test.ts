import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { afterAll, describe, expect, test } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { folderFiles } from './folder-files.ts';
import { damaged, memoryFiles } from './testing/memory-files.ts';
import { blockBytes, descriptorText, seSparse, vmfsSparse, writeVm } from './testing/vm-files.ts';
import { VmdkReader } from './vmdk-reader.ts';

const root = await mkdtemp(join(tmpdir(), 'ryokan-vmdk-'));
afterAll(() => rm(root, { recursive: true }));

async function contentOf(reader: VmdkReader, offset?: number, end?: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of reader.stream(offset, end)) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}

describe('reading a VMDK chain', { timeout: 120_000 }, () => {
  test.each([
    { format: 'SESPARSE', writes: [9000, 300], blockCount: 5000 },
    { format: 'VMFSSPARSE', writes: [1500, ...Array<number>(10).fill(60)], blockCount: 600 },
  ] as const)(
    'returns the latest writes to $format snapshots, as QEMU does',
    async ({ format, writes, blockCount }) => {
      const random = seededRandom(55);
      const below = (limit: number) => Math.floor(random() * limit);
      const expected = Buffer.alloc(blockCount * blockBytes + 512, 'the base disk');
      const base = join(root, 'base.raw');
      await writeFile(base, expected);
      const snapshots = writes.map((count) => {
        const blocks = new Map<number, Buffer>();
        for (let write = 0; write < count; write++)
          blocks.set(below(blockCount), Buffer.alloc(blockBytes, random() < 0.1 ? 0 : String(random())));
        for (const [block, data] of blocks) data.copy(expected, block * blockBytes);
        return { format, blocks };
      });
      await writeVm(root, { name: format, disks: [base], snapshots });
      const top = `${format}/${format}-${String(writes.length).padStart(6, '0')}.vmdk`;
      const reader = await VmdkReader.open(folderFiles(root), top);
      expect((await contentOf(reader)).equals(expected)).toBe(true);
      for (let round = 0; round < 10; round++) {
        const offset = below(expected.length);
        const end = offset + below(100_000);
        expect((await contentOf(reader, offset, end)).equals(expected.subarray(offset, end))).toBe(true);
      }
      await writeFile(base, expected);
      await run('qemu-img', ['compare', '-f', 'vmdk', '-F', 'raw', join(root, top), base]);
    },
  );

  test('reads a split Workstation disk with a snapshot across the boundary of two extents', async () => {
    const boundary = 2 * 1024 ** 3;
    const create = (...args: string[]) => run('qemu-img', ['create', '-f', 'vmdk', ...args], { cwd: root });
    const write = (file: string, args: string) =>
      run('qemu-io', ['-t', 'unsafe', '-c', `write ${args}`, file], { cwd: root });
    await create('-o', 'subformat=twoGbMaxExtentSparse', 'split.vmdk', '3G');
    await write('split.vmdk', `-P 1 ${boundary - 65536} 192k`);
    await create('-o', 'zeroed_grain=on', '-b', 'split.vmdk', '-F', 'vmdk', 'top.vmdk');
    await write('top.vmdk', `-z ${boundary + 65536} 64k`);
    await write('top.vmdk', `-P 2 ${boundary + 131072} 64k`);
    const reader = await VmdkReader.open(folderFiles(root), 'top.vmdk');
    const expected = Buffer.concat([0, 1, 1, 0, 2].map((byte) => Buffer.alloc(65536, byte)));
    expect((await reader.read(boundary - 131072, expected.length)).equals(expected)).toBe(true);
  });

  test('refuses a symbolic link that leaves the directory, and a FIFO', async () => {
    const inner = join(root, 'inner');
    await mkdir(inner);
    await writeFile(join(root, 'outside'), 'kept');
    await symlink('../outside', join(inner, 'link.vmdk'));
    await run('mkfifo', [join(inner, 'fifo.vmdk')]);
    expect(await readFile(join(inner, 'link.vmdk'), 'utf8')).toBe('kept');
    for (const name of ['link.vmdk', 'fifo.vmdk', '../outside'])
      await expect(folderFiles(inner).open(name)).rejects.toThrow('within the source');
  });
});

describe('checking a VMDK chain', { timeout: 120_000 }, () => {
  const size = 16 * blockBytes;
  const base = descriptorText('VMFS', size, 'a-flat.vmdk');
  const top = descriptorText('SESPARSE', size, 'c-sesparse.vmdk', 'b.vmdk');
  const delta = seSparse(size, new Map([[3, Buffer.alloc(blockBytes, 3)]]));
  const chain = {
    'vm/a.vmdk': base,
    'vm/a-flat.vmdk': Buffer.alloc(size, 1),
    'vm/b.vmdk': descriptorText('VMFSSPARSE', size, 'b-delta.vmdk', 'a.vmdk'),
    'vm/b-delta.vmdk': vmfsSparse(size, new Map([[2, Buffer.alloc(blockBytes, 2)]])),
    'vm/c.vmdk': top,
    'vm/c-sesparse.vmdk': delta,
  };
  const open = (changes: Record<string, Buffer | string>) =>
    VmdkReader.open(memoryFiles({ ...chain, ...changes }), 'vm/c.vmdk');

  test.each<[string, string, Buffer | string, string]>([
    ['a changed parent', 'a', base.replace('0badcafe', '1'), 'parentCID'],
    ['a cycle', 'c', top.replace('b.vmdk', 'c.vmdk'), 'damaged'],
    ['a snapshot without the name of its parent', 'c', top.replace('b.vmdk', ''), 'damaged'],
    ['a missing parent', 'c', top.replace('b.vmdk', 'x.vmdk'), 'does not exist'],
    ['a flat file as a descriptor', 'c', top.replace('b.vmdk', 'a-flat.vmdk'), 'only a part'],
    ['an absolute path', 'a', base.replace('a-flat', '/other/a'), 'within the source'],
    ['a path above the source', 'a', base.replace('a-flat', '../../a'), 'within the source'],
    ['a path above a datastore', 'a', base.replace('a-flat', '/vmfs/volumes/../a'), 'within the source'],
    ['an unknown extent', 'a', `${base}RW 8 FUTURE "x"\n`, 'damaged'],
    ['a raw device mapping', 'a', base.replace('"vmfs"', '"vmfsRawDeviceMap"'), 'RDM'],
    ['an encrypted disk', 'a', `${base}encryptionKeys="x"\n`, 'encrypted'],
    ['a vSAN object', 'a', base.replace('a-flat.vmdk', 'vsan://1'), 'vSAN'],
    ['a truncated flat file', 'a-flat', Buffer.alloc(size - 1), 'truncated'],
    ['a truncated snapshot', 'c-sesparse', delta.subarray(0, -1), 'truncated'],
    ['an open journal', 'c-sesparse', Buffer.from(delta).fill(1, 536, 537), 'not closed cleanly'],
    ['a damaged grain directory', 'c-sesparse', Buffer.from(delta).fill(9, 1031, 1032), 'damaged'],
  ])('refuses %s', async (_title, file, content, message) => {
    await expect(open({ [`vm/${file}.vmdk`]: content }).then(contentOf)).rejects.toThrow(message);
  });

  test('reports another version after VMware has written to the disk', async () => {
    const { version } = await open({});
    expect((await open({})).version).toBe(version);
    expect((await open({ 'vm/c.vmdk': top.replace('0badcafe', '2') })).version).not.toBe(version);
  });

  test('either reads or refuses randomly damaged files', async () => {
    const random = seededRandom(7);
    for (let round = 0; round < 150; round++)
      for (const [path, content] of Object.entries(chain))
        await open({ [path]: damaged(content, random) })
          .then(contentOf)
          .catch((error: unknown) => {
            if (!(error instanceof RyokanError)) throw error;
          });
  });
});
