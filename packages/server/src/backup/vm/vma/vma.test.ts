import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { ByteReader } from '../../../util/byte-reader.ts';
import { clusterSize } from './layout.ts';
import { readVmaHeader, readVmaPieces } from './reader.ts';
import { VmaWriter } from './writer.ts';

const files = [{ name: 'qemu-server.conf', data: Buffer.from('memory: 512\n') }];

/** Returns a disk with full clusters, holes, single blocks and an unaligned tail. */
function disk(clusters: number, tail: number): Buffer {
  const content = Buffer.alloc(clusters * clusterSize + tail);
  for (let cluster = 0; cluster < clusters; cluster++) {
    if (cluster % 3 === 0) content.fill(cluster + 1, cluster * clusterSize, (cluster + 1) * clusterSize);
    if (cluster % 3 === 1) content.fill(7, cluster * clusterSize + 8192, cluster * clusterSize + 8200);
  }
  content.fill(9, clusters * clusterSize);
  return content;
}

async function archive(disks: readonly Buffer[]): Promise<Buffer> {
  const parts: Buffer[] = [];
  const devices = disks.map(({ length }, index) => ({ name: `drive-scsi${index}`, size: length }));
  const writer = await VmaWriter.begin({ files, devices }, 1_700_000_000, async (bytes) => {
    parts.push(Buffer.from(bytes));
  });
  for (const [index, content] of disks.entries()) {
    // Write in reverse, because the format allows any order.
    for (let cluster = Math.ceil(content.length / clusterSize) - 1; cluster >= 0; cluster--) {
      const part = content.subarray(cluster * clusterSize, (cluster + 1) * clusterSize);
      if (part.some((byte) => byte !== 0)) await writer.data(index, cluster, part);
      else await writer.zeros(index, cluster, 1);
    }
  }
  await writer.finish();
  return Buffer.concat(parts);
}

/**
 * Builds an archive the way the Proxmox VE tool does, with interleaved disks and some unused extent entries.
 * It follows the format specification and uses no code from this directory.
 */
function foreignArchive(disks: readonly Buffer[]): Buffer {
  const withChecksum = (bytes: Buffer, at: number) => {
    createHash('md5').update(bytes).digest().copy(bytes, at);
    return bytes;
  };
  const header = Buffer.alloc(12_288);
  let blobs = Buffer.alloc(1);
  const place = (text: string) => {
    const length = Buffer.from([text.length % 256, text.length >> 8]);
    blobs = Buffer.concat([blobs, length, Buffer.from(text)]);
    return blobs.length - text.length - 2;
  };
  header.write('VMA\0\0\0\0\u0001sixteen letters!', 'latin1');
  header.writeUInt32BE(place('qemu-server.conf\0'), 2044);
  header.writeUInt32BE(place('memory: 512\n'), 3068);
  for (const [index, { length }] of disks.entries()) {
    header.writeUInt32BE(place(`drive-scsi${index}\0`), 4128 + 32 * index);
    header.writeBigUInt64BE(BigInt(length), 4136 + 32 * index);
  }
  const padding = Buffer.alloc(512 - (blobs.length % 512));
  for (const [at, value] of [12_288, blobs.length, 12_288 + blobs.length + padding.length].entries())
    header.writeUInt32BE(value, 48 + 4 * at);
  const parts = [withChecksum(Buffer.concat([header, blobs, padding]), 32)];
  const maxClusters = Math.max(...disks.map(({ length }) => Math.ceil(length / 65_536)));
  const all = Array.from({ length: maxClusters }, (_, cluster) =>
    disks.flatMap((content, index) => {
      const data = Buffer.concat([content.subarray(cluster * 65_536, (cluster + 1) * 65_536)], 65_536);
      return cluster * 65_536 < content.length ? [{ device: index + 1, cluster, data }] : [];
    }),
  ).flat();
  for (let first = 0; first < all.length; first += 50) {
    const extent = Buffer.alloc(512);
    extent.write('VMAE\0\0\0\0sixteen letters!', 'latin1');
    const data: Buffer[] = [];
    for (const [index, entry] of all.slice(first, first + 50).entries()) {
      const blocks = Array.from({ length: 16 }, (_, block) =>
        entry.data.subarray(block * 4096, (block + 1) * 4096),
      );
      const used = blocks.map((block) => block.some((byte) => byte !== 0));
      // Leave every seventh entry unused.
      const at = 40 + 8 * (index + Math.floor(index / 6));
      extent.writeUInt16BE(
        used.reduce((mask, has, bit) => mask + (has ? 2 ** bit : 0), 0),
        at,
      );
      extent.writeUInt8(entry.device, at + 3);
      extent.writeUInt32BE(entry.cluster, at + 4);
      data.push(...blocks.filter((_, block) => used[block]));
    }
    extent.writeUInt16BE(data.length, 6);
    parts.push(withChecksum(extent, 24), ...data);
  }
  return Buffer.concat(parts);
}

/** Parses an archive according to the format specification, with the same checks as the Proxmox VE tool. */
function readLikeProxmox(bytes: Buffer): {
  readonly files: string[];
  readonly disks: ReadonlyMap<string, Buffer>;
} {
  const expectChecksum = (part: Buffer, at: number) => {
    const content = Buffer.from(part);
    content.fill(0, at, at + 16);
    expect(createHash('md5').update(content).digest()).toEqual(part.subarray(at, at + 16));
  };
  const [version, begin, used, size] = [4, 48, 52, 56].map((at) => bytes.readUInt32BE(at)) as [
    number,
    number,
    number,
    number,
  ];
  expect([bytes.toString('latin1', 0, 4), version, begin, size % 512]).toEqual(['VMA\0', 1, 12_288, 0]);
  expect(begin + used).toBeLessThanOrEqual(size);
  expectChecksum(bytes.subarray(0, size), 32);
  const text = (at: number) => {
    const place = begin + bytes.readUInt32BE(at);
    return place === begin ? '' : bytes.toString('utf8', place + 2, place + 2 + bytes.readUInt16LE(place));
  };
  const devices = new Map<
    number,
    { readonly name: string; readonly size: number; readonly content: Buffer }
  >();
  for (let device = 1; device < 255; device++) {
    const at = 4096 + 32 * device;
    const length = Number(bytes.readBigUInt64BE(at + 8));
    const content = Buffer.alloc(Math.ceil(length / 65_536) * 65_536, 0xee);
    if (text(at) !== '') devices.set(device, { name: text(at), size: length, content });
  }
  const seen = new Set<string>();
  for (let at = size; at < bytes.length;) {
    const extent = bytes.subarray(at, at + 512);
    expect([extent.toString('latin1', 0, 4), extent.readUInt16BE(4)]).toEqual(['VMAE', 0]);
    expect(extent.subarray(8, 24)).toEqual(bytes.subarray(8, 24));
    expectChecksum(extent, 24);
    let data = at + 512;
    for (let place = 40; place < 512; place += 8) {
      const [mask, device, cluster] = [
        extent.readUInt16BE(place),
        extent[place + 3],
        extent.readUInt32BE(place + 4),
      ];
      const content = devices.get(device ?? 0)?.content;
      if (!content) continue;
      expect(seen.has(`${device} ${cluster}`)).toBe(false);
      seen.add(`${device} ${cluster}`);
      for (let block = 0; block < 16; block++) {
        const start = cluster * 65_536 + block * 4096;
        if (mask & (1 << block)) {
          bytes.copy(content, start, data, data + 4096);
          data += 4096;
        } else content.fill(0, start, start + 4096);
      }
    }
    expect((data - at) / 4096 - 0.125).toBe(extent.readUInt16BE(6));
    at = data;
  }
  const disks = [...devices.values()].map(
    (device) => [device.name, device.content.subarray(0, device.size)] as const,
  );
  return { files: [text(2044), text(3068)], disks: new Map(disks) };
}

async function restore(bytes: Buffer): Promise<Buffer[]> {
  const reader = new ByteReader(Readable.from(chunksOf(bytes)));
  const header = await readVmaHeader(reader);
  // Prefill the disks so that unwritten ranges are detected.
  const disks = new Map([...header.devices].map(([number, { size }]) => [number, Buffer.alloc(size, 0xee)]));
  for await (const { device, offset, length, data } of readVmaPieces(reader, header)) {
    const target = disks.get(device) as Buffer;
    if (data) data.copy(target, offset);
    else target.fill(0, offset, offset + length);
  }
  return [...disks.values()];
}

function* chunksOf(bytes: Buffer): Generator<Buffer> {
  for (let offset = 0; offset < bytes.length; offset += 50_001) yield bytes.subarray(offset, offset + 50_001);
}

describe('VMA archives', () => {
  it('round-trips every disk and file', async () => {
    const disks = [disk(130, 513), disk(1, 0), disk(0, 4096)];
    const bytes = await archive(disks);
    expect((await restore(bytes)).map((restored, index) => restored.equals(disks[index] as Buffer))).toEqual([
      true,
      true,
      true,
    ]);
    const header = await readVmaHeader(new ByteReader(Readable.from([bytes])));
    expect(header).toMatchObject({ created: 1_700_000_000, files });
  });

  it('reads an archive in the layout that Proxmox VE writes', async () => {
    const disks = [disk(130, 513), disk(70, 0)];
    const bytes = foreignArchive(disks);
    expect((await restore(bytes)).map((restored, index) => restored.equals(disks[index] as Buffer))).toEqual([
      true,
      true,
    ]);
    expect((await readVmaHeader(new ByteReader(Readable.from([bytes])))).files).toEqual(files);
  });

  it('writes an archive that passes the checks of the Proxmox VE reader', async () => {
    const disks = [disk(130, 513), disk(70, 0)];
    const found = readLikeProxmox(await archive(disks));
    expect(found.files).toEqual(['qemu-server.conf\0', 'memory: 512\n']);
    expect([...found.disks.keys()]).toEqual(['drive-scsi0\0', 'drive-scsi1\0']);
    expect([...found.disks.values()].map((parsed, index) => parsed.equals(disks[index] as Buffer))).toEqual([
      true,
      true,
    ]);
  });

  it('pads a short last block with zeros, although its buffer held other data', async () => {
    await archive([Buffer.alloc(clusterSize, 0xee)]);
    const lastBlock = (await archive([Buffer.alloc(513, 1)])).subarray(-4096);
    expect(lastBlock.equals(Buffer.alloc(4096).fill(1, 0, 513))).toBe(true);
  });

  it('does not store all-zero clusters', async () => {
    expect((await archive([Buffer.alloc(100 * clusterSize)])).length).toBeLessThan(20_000);
  });

  it('reports a truncated or corrupt archive with the byte offset', async () => {
    const bytes = await archive([disk(70, 100)]);
    for (const length of [0, 100, 12_288, 13_000, 14_000, bytes.length - 1, bytes.length - 4096])
      await expect(restore(bytes.subarray(0, length))).rejects.toThrow(/damaged at byte \d+/);
    for (const position of [1, 30, 4100, 12_300, 12_800 + 8, 12_800 + 100]) {
      const wrong = Buffer.from(bytes);
      wrong[position] = (wrong[position] ?? 0) ^ 0x55;
      await expect(restore(wrong)).rejects.toThrow(/damaged at byte \d+/);
    }
  });

  it('rejects an archive in which part of a disk is missing', async () => {
    const parts: Buffer[] = [];
    const devices = [{ name: 'drive-scsi0', size: 3 * clusterSize }];
    const writer = await VmaWriter.begin({ files, devices }, 0, async (part) => {
      parts.push(Buffer.from(part));
    });
    await writer.zeros(0, 0, 2);
    await writer.finish();
    await expect(restore(Buffer.concat(parts))).rejects.toThrow("parts of 'drive-scsi0' are missing");
  });
});
