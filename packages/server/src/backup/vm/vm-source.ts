/** Provides a common interface for reading VM backups from VMA archives and from datastores. */

import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { splitAtZeros } from '../../storage/copy/blocks/compare.ts';
import { chunkConcurrency, type StoredBackup } from '../../storage/datastore/datastore.ts';
import { chunkSize, type FixedIndex } from '../../storage/datastore/index-file.ts';
import { maxNbdRangeBytes } from '../../storage/images/nbd/client.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { findInHead, withDecompressed } from '../core/decompress.ts';
import { type BackupSource, noConfig } from '../core/source.ts';
import { disksIn, indexIn } from './stored-disks.ts';
import { readVmaHeader, readVmaPieces } from './vma/reader.ts';

/** Receives each range of a disk exactly once, in any order. */
export interface DiskTarget {
  /**
   * Writes at most 1 MiB. Calls must be sequential, because small writes are merged. The buffer may be reused
   * once the promise resolves.
   */
  data(offset: number, data: Buffer): Promise<void>;
  /** Writes data of any length and resolves once it is written. Calls may be concurrent. */
  part(offset: number, data: Buffer): Promise<void>;
  /** Marks a range as zeros. */
  nothing(offset: number, length: number): Promise<void>;
}

export interface VmSource {
  /** Contents of `qemu-server.conf` as stored in the backup. */
  readonly config: string;
  readonly firewall: string | undefined;
  /** Size of each disk in bytes, keyed by device name such as `drive-scsi0`. */
  readonly sizes: ReadonlyMap<string, number>;
  /** True if `fill` makes large, concurrent writes from pooled buffers. */
  readonly writesChunks?: boolean;
  /**
   * Reads the disks that have an entry in `targets`. `onBytes` is called before each range is passed to its
   * target.
   */
  fill(
    targets: ReadonlyMap<string, DiskTarget>,
    onBytes: (length: number, isData: boolean) => Promise<void>,
  ): Promise<void>;
}

/** Returns the contents of `qemu-server.conf` without reading the disks. */
export async function readVmConfig(source: BackupSource, signal?: AbortSignal): Promise<string> {
  const config =
    typeof source === 'string'
      ? (await headerOf(source, signal)).files.find(({ name }) => name === 'qemu-server.conf')?.data
      : await source.blob('qemu-server.conf');
  if (!config) throw noConfig();
  return config.toString('utf8');
}

const headerOf = async (path: string, signal: AbortSignal | undefined) =>
  (await findInHead(path, readVmaHeader)) ?? withDecompressed(path, signal, readVmaHeader);

/** Opens the backup and passes it to `work`. Rejects if it contains no VM config. */
export function withVmSource<T>(
  backup: BackupSource,
  signal: AbortSignal,
  work: (source: VmSource) => Promise<T>,
): Promise<T> {
  return typeof backup === 'string'
    ? withArchive(backup, signal, work)
    : storedSource(backup, signal).then(work);
}

function withArchive<T>(
  path: string,
  signal: AbortSignal,
  work: (source: VmSource) => Promise<T>,
): Promise<T> {
  return withDecompressed(path, signal, async (bytes) => {
    const header = await readVmaHeader(bytes);
    const fileOf = (wanted: string) =>
      header.files.find(({ name }) => name === wanted)?.data.toString('utf8');
    const config = fileOf('qemu-server.conf');
    if (config === undefined) throw noConfig();
    return work({
      config,
      firewall: fileOf('qemu-server.fw'),
      sizes: new Map([...header.devices.values()].map(({ name, size }) => [name, size])),
      async fill(targets, onBytes) {
        for await (const { device, offset, length, data } of readVmaPieces(bytes, header)) {
          signal.throwIfAborted();
          const target = targets.get(header.devices.get(device)?.name ?? '');
          await onBytes(length, data !== undefined);
          if (data) await target?.data(offset, data);
          else await target?.nothing(offset, length);
        }
      },
    });
  });
}

export const maxDownloads = 6;

async function storedSource(backup: StoredBackup, signal: AbortSignal): Promise<VmSource> {
  const config = await backup.blob('qemu-server.conf');
  if (!config) throw noConfig();
  return {
    config: config.toString('utf8'),
    firewall: (await backup.blob('fw.conf'))?.toString('utf8'),
    sizes: disksIn(backup),
    writesChunks: true,
    async fill(targets, onBytes) {
      for (const [name, target] of targets) {
        const index = await indexIn(backup, name);
        await fillDisk(backup, index, target, signal, onBytes);
      }
    },
  };
}

async function fillDisk(
  backup: StoredBackup,
  index: FixedIndex,
  target: DiskTarget,
  signal: AbortSignal,
  onBytes: (length: number, isData: boolean) => Promise<void>,
): Promise<void> {
  const pieces = piecesOf(index, index.zeroDigests(backup));
  const workers = await chunkConcurrency(backup, maxDownloads);
  // The workers share the generator, so the failure of one ends the loops of all.
  await mapConcurrent(workers, workers, async () => {
    for (const { offset, length, digest } of pieces) {
      signal.throwIfAborted();
      await onBytes(length, digest !== undefined);
      if (digest === undefined) await target.nothing(offset, length);
      else
        await withPooledBuffer(async (memory) =>
          writeParts(target, offset, await backup.chunk(digest, memory)),
        );
    }
  });
}

/** Yields each chunk with data, and the zeros between them in large ranges without a digest. */
function* piecesOf(index: FixedIndex, zeros: ReadonlySet<string>) {
  for (const run of index.runs()) {
    const hex = run.digest.toString('hex');
    const digest = zeros.has(hex) ? undefined : hex;
    const step = digest === undefined ? maxNbdRangeBytes : chunkSize;
    for (let done = 0; done < run.length; done += step)
      yield { offset: run.offset + done, length: Math.min(step, run.length - done), digest };
  }
}

/**
 * Writes each run of non-zero data in a single call without copying it, and reports the runs of zeros
 * separately.
 */
async function writeParts(target: DiskTarget, offset: number, data: Buffer): Promise<void> {
  for (const block of splitAtZeros(offset, data))
    await (block.data ? target.part(block.offset, block.data) : target.nothing(block.offset, block.length));
}
