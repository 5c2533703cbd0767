/**
 * Stores one file per `IndexSeries` on the system disk. Nothing here rejects: a file that is missing, damaged or
 * cannot be written only causes downloads. The checksum in each file makes syncs and renames unnecessary.
 */
import { createHash } from 'node:crypto';
import { mkdir, readdir, readFile, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { lowSpaceBytes } from '../../../../host/space-reserve.ts';
import { IndexSeries, maxEncodedBytes } from './series.ts';

export interface IndexCacheOptions {
  /** Directory that holds nothing but this cache. */
  readonly folder: string;
  readonly maxBytes?: number;
  /** The cache leaves this much free, and deletes its files if less is free. */
  readonly minFreeBytes?: number;
}

/** Enough for about 170 TiB of different chunks. The indexes of further series are downloaded each time. */
const defaultMaxBytes = 512 * 1024 ** 2;
const blockBytes = 4096;

const fileNameOf = (series: string): string => createHash('sha256').update(series).digest('hex');
const spaceOf = (bytes: number): number => Math.ceil(bytes / blockBytes) * blockBytes;

/** Concurrent users of a folder can exceed the size limit by the files that they add. */
export class IndexCacheFiles {
  /** The space that each file takes, by file name. */
  private readonly sizes = new Map<string, number>();
  private totalBytes = 0;

  private constructor(private readonly options: IndexCacheOptions) {}

  /** Deletes all files but those of `series`. */
  static async open(options: IndexCacheOptions, series: Iterable<string>): Promise<IndexCacheFiles> {
    const files = new IndexCacheFiles(options);
    const wanted = new Set([...series].map(fileNameOf));
    await mkdir(options.folder, { recursive: true }).catch(() => {});
    for (const name of await readdir(options.folder).catch(() => [])) {
      const info = await stat(join(options.folder, name)).catch(() => undefined);
      if (wanted.has(name) && info?.isFile() && info.size <= maxEncodedBytes) files.record(name, info.size);
      else await files.remove(name);
    }
    return files;
  }

  async load(series: string): Promise<IndexSeries> {
    const name = fileNameOf(series);
    if (!this.sizes.has(name)) return IndexSeries.empty;
    return readFile(join(this.options.folder, name))
      .then(IndexSeries.decode)
      .catch(() => IndexSeries.empty);
  }

  /** Replaces the file of a series if it fits. Without `changed`, only checks that the disk can spare the file. */
  async update(series: string, changed: IndexSeries | undefined): Promise<void> {
    const { folder, maxBytes = defaultMaxBytes, minFreeBytes = 4 * lowSpaceBytes } = this.options;
    const name = fileNameOf(series);
    const file = changed?.encode();
    const growth = file ? spaceOf(file.length) - (this.sizes.get(name) ?? 0) : 0;
    try {
      const { bavail, bsize } = await statfs(folder);
      if (bavail * bsize - growth < minFreeBytes) return await this.remove(name);
      if (!file || file.length > maxEncodedBytes || this.totalBytes + growth > maxBytes) return;
      await writeFile(join(folder, name), file, { mode: 0o600 });
      this.record(name, file.length);
    } catch {
      await this.remove(name);
    }
  }

  private record(name: string, bytes: number): void {
    this.totalBytes += spaceOf(bytes) - (this.sizes.get(name) ?? 0);
    this.sizes.set(name, spaceOf(bytes));
  }

  private async remove(name: string): Promise<void> {
    await rm(join(this.options.folder, name), { recursive: true, force: true }).catch(() => {});
    this.record(name, 0);
    this.sizes.delete(name);
  }
}
