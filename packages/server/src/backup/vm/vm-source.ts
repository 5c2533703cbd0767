/** A backup of a virtual machine to be read: a VMA archive, or a deduplicated backup of a datastore. */

import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import type { FixedIndex } from '../../storage/datastore/index-file.ts';
import { withMemory } from '../../util/buffer-pool.ts';
import { inLanes } from '../../util/map-concurrent.ts';
import { withUnpacked } from '../restore/decompress.ts';
import { noConfig } from '../restore/read-config.ts';
import { type BackupSource, disksIn, indexIn } from '../restore/source.ts';
import { readVmaHeader, readVmaPieces } from '../vma/reader.ts';

/** Takes the parts of a disk, each once; those of one disk may come in any order. */
export interface DiskTarget {
  /** At most 1 MiB, which may be overwritten when the promise has resolved. One at a time: small ones are gathered. */
  data(offset: number, data: Buffer): Promise<void>;
  /** Of any length, also while others are on their way. Written when the promise has resolved. */
  part(offset: number, data: Buffer): Promise<void>;
  /** Zeros. */
  nothing(offset: number, length: number): Promise<void>;
}

export interface VmSource {
  /** `qemu-server.conf` as it stands in the backup. */
  readonly config: string;
  readonly firewall: string | undefined;
  /** Bytes of each disk, by the name of its device: `drive-scsi0`. */
  readonly sizes: ReadonlyMap<string, number>;
  /** Reads the disks that have a target. `onBytes` is told of each part before it is handed over. */
  fill(
    targets: ReadonlyMap<string, DiskTarget>,
    onBytes: (length: number, isData: boolean) => Promise<void>,
  ): Promise<void>;
}

/** Opens the backup for `work`. Rejects when it has no configuration of a virtual machine. */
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
  return withUnpacked(path, signal, async (bytes) => {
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

/** Chunks that are read, unpacked and written at the same time. */
const atOnce = 6;
/** Parts of a chunk that are looked at: those of zeros take no space in the new image. */
const partSize = 64 * 1024;
const zeroPart = Buffer.alloc(partSize);

async function storedSource(backup: StoredBackup, signal: AbortSignal): Promise<VmSource> {
  const config = await backup.blob('qemu-server.conf');
  if (!config) throw noConfig();
  return {
    config: config.toString('utf8'),
    firewall: (await backup.blob('fw.conf'))?.toString('utf8'),
    sizes: disksIn(backup),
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
  const zeros = index.zeroDigests(backup);
  await inLanes(index.count, atOnce, async (chunk) => {
    signal.throwIfAborted();
    const [offset, length] = [index.offsetOf(chunk), index.lengthOf(chunk)];
    const digest = index.digest(chunk).toString('hex');
    const isData = !zeros.has(digest);
    await onBytes(length, isData);
    if (isData)
      await withMemory(async (memory) => writeParts(target, offset, await backup.chunk(digest, memory)));
    else await target.nothing(offset, length);
  });
}

/** What lies between zeros in one piece, without a copy. */
async function writeParts(target: DiskTarget, offset: number, data: Buffer): Promise<void> {
  const isZero = (place: number) => {
    const part = data.subarray(place, place + partSize);
    return part.equals(zeroPart.subarray(0, part.length));
  };
  for (let begin = 0; begin < data.length; ) {
    const zero = isZero(begin);
    let end = begin + partSize;
    while (end < data.length && isZero(end) === zero) end += partSize;
    const part = data.subarray(begin, end);
    await (zero ? target.nothing(offset + begin, part.length) : target.part(offset + begin, part));
    begin = end;
  }
}
