import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { writeBlock } from '../../storage/copy/blocks/writer.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { bytesOf, endRecord, type IncrementPart, type IncrementRecord, readRecords } from './format.ts';

const records: IncrementPart[] = [
  { disk: 0, offset: 5 * 1024 ** 4, length: 3, data: Buffer.from('abc') },
  {
    snapshot: { name: 'one', time: 5, disks: [{ volid: 'local:100/a.qcow2', size: 0 }] },
    sizes: [1024, 2048],
  },
  { disk: 2, offset: 65_536, length: 2 ** 31 },
];
const read = async (bytes: Buffer) => {
  const found: IncrementPart[] = [];
  for await (const part of readRecords(new ByteReader(Readable.from([bytes])))) found.push(part);
  return found;
};

it('round-trips data, zero and snapshot records', async () => {
  expect(await read(Buffer.concat([...records.flatMap(bytesOf), endRecord()]))).toEqual(records);
});

it.each([0, 5, 17])(
  'rejects an increment that lacks its end record and its last %i bytes',
  async (missing) => {
    const bytes = Buffer.concat(records.flatMap(bytesOf));
    await expect(read(bytes.subarray(0, bytes.length - missing))).rejects.toMatchObject({ code: 'failed' });
  },
);

it('gives the same result when an interrupted merge is repeated', async () => {
  const disk = Buffer.alloc(16, 'x');
  const target = {
    write: async (offset: number, data: Buffer) => void data.copy(disk, offset),
    writeZeroes: async (offset: number, length: number) => void disk.fill(0, offset, offset + length),
  };
  const changes = [
    { disk: 0, offset: 0, length: 8 },
    { disk: 0, offset: 4, length: 3, data: Buffer.from('abc') },
  ];
  await writeBlock(target, changes[0] as IncrementRecord);
  for (const record of changes) await writeBlock(target, record);
  expect(disk.toString('latin1')).toBe('\0\0\0\0abc\0xxxxxxxx');
});
