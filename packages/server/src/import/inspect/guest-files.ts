/**
 * Reads single files from the disks of a VM with GRUB's drivers, in a sandbox. Unlike 7-Zip, they read only the blocks
 * that a path needs, and they assemble LVM and software RAID from several disks.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import pLimit from 'p-limit';
import { withServedFile } from '../../backup/core/files/served-file.ts';
import { type RunOptions, run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';
import type { ServedDisk } from '../../storage/images/nbd/server.ts';
import { boundedCache } from '../../util/bounded-cache.ts';

export interface GuestDisk extends Pick<ServedDisk, 'size' | 'read'> {
  /** Config key. */
  readonly key: string;
}

export interface InspectionContext {
  /** The node's private directory for sockets and temporary files. */
  readonly scratch: string;
  readonly signal: AbortSignal;
}

type Grub = (args: readonly string[], output?: Pick<RunOptions, 'stdout'>) => Promise<string>;

const limits = { memory: 1024 ** 3, cpu: 60, withoutProc: true };
const maxTextBytes = 256 * 1024;
const maxListingBytes = 4 * 1024 ** 2;
const maxFileSystems = 32;
const blockBytes = 128 * 1024;
const maxCachedBlocks = 128;

export class GuestFileSystem {
  constructor(
    private readonly grub: Grub,
    /** GRUB's name of the device, such as `loop0,gpt2` or `lvm/vg0-root`. */
    readonly device: string,
    /** Such as `ext*`, `xfs`, `btrfs`, `fat` or `ntfs`. */
    readonly type: string,
    /** Undefined for a volume that may span several disks. */
    readonly disk: GuestDisk | undefined,
    private readonly root = '',
  ) {}

  /** Returns a view of a folder, such as a btrfs subvolume. */
  below = (folder: string) => new GuestFileSystem(this.grub, this.device, this.type, this.disk, folder);

  private place = (path: string): string => `(${this.device})${this.root}${path}`;

  /** Returns the names in a folder, with a slash after those of folders. A missing folder is empty. */
  async list(folder: string): Promise<string[]> {
    const names = (await this.grub(['ls', this.place(`${folder}/`)])).split(/\s/);
    return names.filter((name) => /^\w[\w.+:@-]{0,127}\/?$/.test(name)).sort();
  }

  /** Unlike `list`, also returns names with spaces or other scripts. It opens every file, so it suits small folders. */
  async listFiles(folder: string): Promise<string[]> {
    const listing = Buffer.from(await this.grub(['ls', '--', '-l', this.place(`${folder}/`)]), 'latin1');
    const lines = listing.toString().matchAll(/^\d+ +(?:\d{14} )?([^\p{C}/]{1,128})$/gmu);
    return [...lines].map(([, name = '']) => name).sort();
  }

  /** Returns the beginning of a file, or '' if it is missing. */
  text(path: string, maxBytes = maxTextBytes): Promise<string> {
    return this.grub([`--length=${maxBytes}`, 'cat', this.place(path)]);
  }

  /** Writes the beginning of a file to a file descriptor. */
  async copy(path: string, maxBytes: number, stdout: number): Promise<void> {
    await this.grub([`--length=${maxBytes}`, 'cat', this.place(path)], { stdout });
  }
}

/** Rejects if a disk cannot be read, because GRUB would report its files as missing. */
export async function withFileSystems<T>(
  disks: readonly GuestDisk[],
  { scratch, signal }: InspectionContext,
  work: (fileSystems: GuestFileSystem[]) => Promise<T>,
): Promise<T> {
  const failures: unknown[] = [];
  const used: GuestDisk[] = [];
  for (const disk of disks) {
    const start = await disk.read(0, Math.min(disk.size, blockBytes));
    if (start.some((byte) => byte !== 0)) used.push(disk);
  }
  const serve = async (paths: readonly string[]): Promise<T> => {
    const disk = used[paths.length];
    if (disk)
      return withServedFile(scratch, cached(disk, failures), signal, (path) => serve([...paths, path]));
    return work(used.length === 0 ? [] : await findFileSystems(grubOn(paths, signal), used));
  };
  const result = await serve([]);
  if (failures.length > 0) throw failures[0];
  return result;
}

function grubOn(paths: readonly string[], signal: AbortSignal): Grub {
  const read = Object.fromEntries(paths.map((path, index) => [`/disk${index}`, path]));
  return async (args, { stdout } = {}) => {
    const grubArgs = [`--diskcount=${paths.length}`, ...Object.keys(read), ...args];
    const command = await sandboxed({ ...limits, read }, '/usr/bin/grub-fstest', grubArgs);
    let text = '';
    const onData = async (bytes: Buffer) => {
      if (text.length < maxListingBytes) text += bytes.toString('latin1');
    };
    const output = stdout === undefined ? { onData } : { stdout };
    const options = { ...output, signal, waitForExitOnAbort: true, okCodes: [0, 1] };
    const { code, stderr } = await run(command.program, command.args, options);
    if (code !== 0 && !/not found|not a (?:regular file|directory)/.test(stderr))
      throw new RyokanError('failed', stderr.trim().split('\n').at(-1) ?? '');
    return text;
  };
}

async function findFileSystems(grub: Grub, disks: readonly GuestDisk[]): Promise<GuestFileSystem[]> {
  const listing = await grub(['ls', '--', '-l']);
  const pattern = /^(?:Device|\tPartition) ((?:loop(\d+)|lvm\/|md\/)[\w.,+-]*): Filesystem type ([\w*]+)/gm;
  return [...listing.matchAll(pattern)]
    .slice(0, maxFileSystems)
    .map(([, device = '', index, type = '']) => new GuestFileSystem(grub, device, type, disks[Number(index)]))
    .sort((a, b) => a.device.localeCompare(b.device, 'en', { numeric: true }));
}

/** Every run of GRUB reads the same metadata again, and a source may limit its concurrent requests. */
function cached(disk: GuestDisk, failures: unknown[]): ServedDisk {
  const blocks = boundedCache<number, Promise<Buffer>>(maxCachedBlocks);
  const queue = pLimit(1);
  const readBlock = (start: number) =>
    disk.read(start, Math.min(blockBytes, disk.size - start)).catch((error: unknown) => {
      failures.push(error);
      throw error;
    });
  const blockAt = (start: number) => {
    const block = blocks.get(start) ?? queue(() => readBlock(start));
    blocks.set(start, block);
    return block;
  };
  return {
    size: disk.size,
    extents: (_offset, length) => [{ length, zero: false }],
    async read(offset, length) {
      const parts: Buffer[] = [];
      for (let start = offset - (offset % blockBytes); start < offset + length; start += blockBytes)
        parts.push((await blockAt(start)).subarray(Math.max(offset - start, 0), offset + length - start));
      return Buffer.concat(parts);
    },
  };
}
