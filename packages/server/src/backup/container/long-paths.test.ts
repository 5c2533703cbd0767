import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { encodePaxRecords, encodeTarHeader, tarEnd, tarPadding } from '../../util/tar.ts';
import { longPathDetector } from './long-paths.ts';

/** Returns an archive with one empty file whose path has `length` bytes. */
function archiveWithPath(length: number): Buffer {
  const path = `${'d'.repeat(99)}/`.repeat(40).padEnd(length, 'f');
  const records = encodePaxRecords([['path', `./${path}`]]);
  return Buffer.concat([
    encodeTarHeader({ name: 'file', type: 'x', size: records.length }),
    records,
    tarPadding(records.length),
    encodeTarHeader({ name: 'file', type: '0', mode: 0o644 }),
    tarEnd,
  ]);
}

async function longPathsIn(archive: Buffer): Promise<string[]> {
  const found: string[] = [];
  const detector = longPathDetector((path) => found.push(path));
  await detector.write(archive);
  // More than the pipe buffers, so that a detector that stops reading would block.
  await detector.write(Buffer.alloc(2 * 1024 ** 2));
  await detector.finish();
  return found;
}

describe('longPathDetector', () => {
  it.each([
    [4093, 0],
    [4094, 1],
  ])('agrees with tar about a path of %i bytes', async (length, count) => {
    const folder = await mkdtemp(join(tmpdir(), 'long-paths-'));
    // Node.js cannot remove paths of this length.
    onTestFinished(async () => void (await run('rm', ['-r', folder])));
    const archive = archiveWithPath(length);
    async function* input() {
      yield archive;
    }
    const { code } = await run('tar', ['-x', '-C', folder], { inputFrom: input(), okCodes: [0, 2] });
    expect(code === 0).toBe(count === 0);
    expect(await longPathsIn(archive)).toHaveLength(count);
  });

  it('accepts a stream that it cannot parse', async () => {
    expect(await longPathsIn(Buffer.alloc(1024, 'Z'))).toEqual([]);
  });
});
