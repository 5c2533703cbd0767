import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  decodePaxRecords,
  decodePaxTime,
  decodeTarHeader,
  decodeTarString,
  encodePaxRecords,
  encodePaxTime,
  encodeTarHeader,
  type TarHeader,
  tarBlockBytes,
  tarChecksum,
  tarEnd,
  tarPadding,
  tarPaddingBytes,
} from './tar.ts';

/** Returns generators whose values depend only on the seed. */
function seeded(seed: number) {
  let calls = 0;
  const bytes = (length: number) =>
    createHash('shake128', { outputLength: length }).update(`${seed}/${calls++}`).digest();
  const below = (limit: number) => bytes(6).readUIntBE(0, 6) % limit;
  const text = (maxLength: number) =>
    Array.from(bytes(1 + below(maxLength)), (byte) => 'ab /.ü東\n'[byte % 8]).join('');
  return { bytes, below, text };
}

describe('tar headers', () => {
  it('round-trips seeded random headers, pax records and timestamps', () => {
    for (let seed = 0; seed < 300; seed++) {
      const { bytes, below, text } = seeded(seed);
      const header: TarHeader = {
        name: text(33),
        type: String(below(8)),
        mode: below(0o10000),
        uid: below(8 ** 7),
        gid: below(8 ** 7),
        size: below(8 ** 11),
        mtime: below(8 ** 11),
        link: text(33),
        deviceMajor: below(8 ** 7),
        deviceMinor: below(8 ** 7),
      };
      const block = encodeTarHeader(header);
      expect(decodeTarHeader(block), `seed ${seed}`).toEqual({ ...header, checksum: tarChecksum(block) });
      // The lengths cross 10, 100 and 1000, where the length prefix gains a digit.
      const records = new Map([1, 4].map((factor) => [text(factor), bytes(seed * factor)]));
      expect(decodePaxRecords(encodePaxRecords([...records])), `seed ${seed}`).toEqual(records);
      const time = {
        seconds: seed % 2 ? below(2 ** 34) : -1 - below(3),
        nanoseconds: seed % 3 ? below(1e9) : 0,
      };
      expect(decodePaxTime(encodePaxTime(time)), `seed ${seed}`).toEqual(time);
    }
  });

  it.each(['path=a\n', '0 path=a\n', '-9 path=a\n', 'x path=a\n', '99 path=a\n', '7 path\n6 a=b\n'])(
    'rejects the malformed pax record %j',
    (body) => expect(decodePaxRecords(Buffer.from(body))).toBeUndefined(),
  );

  it('decodes a malformed or unsafe number as NaN', () => {
    const block = encodeTarHeader({ name: 'a', type: '0' });
    expect(decodeTarHeader(block.fill('9', 124, 135)).size).toBeNaN();
    expect(decodeTarHeader(block.fill(0xff, 124, 136)).size).toBeNaN();
  });
});

describe('compatibility with GNU tar', () => {
  const directory = 'd'.repeat(90);
  const longName = `${directory}/${'f'.repeat(60)}`;

  /** Archives a five-byte file with a long name and returns the archive's entries. */
  function archive(format: string, uid: number) {
    const folder = mkdtempSync(join(tmpdir(), 'ryokan-tar-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    mkdirSync(join(folder, directory));
    writeFileSync(join(folder, longName), 'hello');
    const options = [`--format=${format}`, `--owner=:${uid}`, '--mode=640', '--mtime=@1700000000'];
    let rest = execFileSync('tar', [...options, '-cf', '-', '-C', folder, longName]);
    const entries = [];
    while (rest[0]) {
      const block = rest.subarray(0, tarBlockBytes);
      const header = decodeTarHeader(block);
      expect(header.checksum).toBe(tarChecksum(block));
      entries.push({ ...header, body: rest.subarray(tarBlockBytes, tarBlockBytes + header.size) });
      rest = rest.subarray(tarBlockBytes + header.size + tarPaddingBytes(header.size));
    }
    return entries;
  }

  it('decodes a ustar header with a name prefix', () => {
    expect(archive('ustar', 1000)).toMatchObject([
      { name: longName, type: '0', mode: 0o640, uid: 1000, size: 5, mtime: 1_700_000_000 },
    ]);
  });

  it('decodes a GNU long name and a base-256 number', () => {
    const entries = archive('gnu', 3_000_000);
    expect(entries).toMatchObject([{ type: 'L' }, { type: '0', uid: 3_000_000 }]);
    expect(entries.map(({ body }) => decodeTarString(body))).toEqual([longName, 'hello']);
  });

  it('decodes pax records', () => {
    const records = decodePaxRecords(archive('pax', 3_000_000)[0]?.body ?? Buffer.alloc(0));
    expect([records?.get('path'), records?.get('uid')].map(String)).toEqual([longName, '3000000']);
  });

  it('encodes an archive that GNU tar lists and extracts', () => {
    const mtime = encodePaxTime({ seconds: -2, nanoseconds: 0 });
    const records = encodePaxRecords([
      ['path', longName],
      ['uid', '3000000'],
      ['mtime', mtime],
    ]);
    const input = Buffer.concat([
      encodeTarHeader({ name: 'extended', type: 'x', size: records.length }),
      records,
      tarPadding(records.length),
      encodeTarHeader({ name: 'short', type: '0', mode: 0o640, gid: 7, size: 5 }),
      Buffer.from('hello'),
      tarPadding(5),
      tarEnd,
    ]);
    const tar = (...args: string[]) => execFileSync('tar', [...args, '-f', '-'], { input, encoding: 'utf8' });
    const listing = tar('-tv', '--numeric-owner', '--utc', '--full-time').trim().split(/\s+/);
    expect(listing).toEqual(['-rw-r-----', '3000000/7', '5', '1969-12-31', '23:59:58', longName]);
    expect(tar('-xO')).toBe('hello');
  });
});
