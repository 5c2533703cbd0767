/** Reads the VMA and tar archives in a directory. VMA is specified in vma_spec.txt of Proxmox's QEMU. */
import { existsSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Contents } from '../model.ts';
import { blockSize, diskContent } from './disk-content.ts';
import { cachedByFile, runTool } from './tools.ts';
import { contentsByMount, readTree } from './tree-content.ts';

const decompressors: Readonly<Record<string, string>> = { zst: 'zstd', gz: 'gzip', lzo: 'lzop' };

export class ArchiveReader {
  constructor(
    private readonly folder: string,
    private readonly scratch: string,
  ) {}

  list(): string[] {
    const names = existsSync(this.folder) ? readdirSync(this.folder) : [];
    return names.filter((name) => /^vzdump-.*\.(vma|tar)(\.(zst|gz|lzo))?$/.test(name));
  }

  read(name: string): { readonly contents: Contents; readonly key?: undefined } {
    return { contents: this.readFile(join(this.folder, name)) };
  }

  private readonly readFile = cachedByFile((path) => {
    const program = decompressors[path.split('.').at(-1) ?? ''];
    const archive = program ? runTool(program, ['-dc', path]) : readFileSync(path);
    return path.includes('.vma') ? readVma(archive) : this.readTar(archive);
  });

  private readTar(input: Buffer): Contents {
    const cwd = mkdtempSync(join(this.scratch, 'tar-'));
    try {
      const options = ['--xattrs', '--xattrs-include=*', '--numeric-owner', '--delay-directory-restore'];
      runTool('tar', ['-xpi', ...options], { cwd, input });
      return contentsByMount((path) => readTree(`${cwd}${path}`));
    } finally {
      runTool('rm', ['-rf', cwd]);
    }
  }
}

function readVma(archive: Buffer): Contents {
  const blobs = archive.subarray(archive.readUInt32BE(48));
  const disks = new Map<number, { readonly key: string; readonly image: Buffer }>();
  for (let id = 1; id < 256; id++) {
    const entry = 4096 + id * 32;
    const name = archive.readUInt32BE(entry);
    if (name === 0) continue;
    const key = blobs.toString('latin1', name + 2, name + 1 + blobs.readUInt16LE(name)).replace('drive-', '');
    disks.set(id, { key, image: Buffer.alloc(Number(archive.readBigUInt64BE(entry + 8))) });
  }
  for (let position = archive.readUInt32BE(56); position < archive.length;) {
    const header = archive.subarray(position, position + 512);
    if (header.toString('latin1', 0, 4) !== 'VMAE') throw new Error(`no extent at byte ${position}`);
    position += 512;
    // Each entry has a bit mask of the cluster's 16 blocks, the device and the number of the cluster.
    for (let entry = 40; entry < 512; entry += 8) {
      const image = disks.get(header.readUInt8(entry + 3))?.image;
      for (let block = 0; image && block < 16; block++) {
        if ((header.readUInt16BE(entry) & (1 << block)) === 0) continue;
        const offset = (header.readUInt32BE(entry + 4) * 16 + block) * blockSize;
        position += archive.copy(image, offset, position, position + blockSize);
      }
    }
  }
  return Object.fromEntries([...disks.values()].map(({ key, image }) => [key, diskContent(image)]));
}
