/**
 * Remembers the chunk digests of a stopped VM's disk, together with the fingerprints of its image files. The record is
 * stored with the saved bitmaps, so it is discarded like them: at each start, and after a crash of the host. It is a
 * cache: without it, the disk is read.
 */
import { createHash } from 'node:crypto';
import { open, readFile, realpath, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import { ensureDir } from '../../../host/files.ts';
import { readMounts } from '../../../host/mount-table.ts';
import type { DataPaths } from '../../../host/paths.ts';
import type { ImageSource } from '../../../storage/core/driver.ts';
import { readImageHeader, withImageFile } from '../../../storage/images/image-header.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { ctimeResolutionMs, fingerprintOf, hasExactCtime, isOnTrustedFileSystem } from './fingerprint.ts';
import { areSavedBitmapsChecked, bitmapFolder } from './records.ts';

/** Identifies the state of a disk. A record applies only to a disk whose stamp is the same. */
export interface DiskStamp {
  readonly key: string;
  readonly fingerprints: readonly string[];
}

const maxChainLength = 256;
const checksumBytes = 32;

/**
 * Returns the stamp of a disk that no program has open. Every later write changes it. Returns undefined if the content
 * could change without changing the stamp, as on a block device or a network file system.
 */
export async function stampOf(
  { storage }: Pick<GuestServices, 'storage'>,
  { key, volid }: { readonly key: string; readonly volid: string },
): Promise<DiskStamp | undefined> {
  const fingerprints = await fingerprintsOf(await storage.imageSource(volid));
  if (!fingerprints) return undefined;
  await sleep(ctimeResolutionMs);
  return { key, fingerprints };
}

/** Returns the fingerprints of an image and its backing images, from the top down. */
async function fingerprintsOf({ source, format }: ImageSource): Promise<string[] | undefined> {
  if (source.driver !== 'file' || !['raw', 'qcow2', 'luks'].includes(format)) return undefined;
  const mounts = await readMounts();
  const fingerprints: string[] = [];
  for (let path = String(source.filename); fingerprints.length < maxChainLength;) {
    const real = await realpath(path).catch(() => undefined);
    if (real === undefined || !isOnTrustedFileSystem(mounts, real)) return undefined;
    const stats = await stat(real, { bigint: true });
    if (!hasExactCtime(stats)) return undefined;
    fingerprints.push(fingerprintOf(stats));
    const header = format === 'qcow2' ? await readImageHeader(real, 'qcow2') : undefined;
    if (header && (await hasExternalData(real))) return undefined;
    if (header?.backingFile === undefined) return fingerprints;
    path = resolve(dirname(path), header.backingFile);
  }
  return undefined;
}

/** Bit 2 of the incompatible features, which end at byte 79 of a version 3 header (docs/interop/qcow2.txt in QEMU). */
const hasExternalData = (path: string): Promise<boolean> =>
  withImageFile(path, async (read) => {
    const header = await read(0, 80);
    return header.readUInt32BE(4) >= 3 && ((header[79] ?? 0) & 4) !== 0;
  });

const recordPath = (paths: DataPaths, vmid: number, { key }: DiskStamp): string =>
  join(bitmapFolder(paths, vmid), `${key}.digests`);

/** The checksum covers the stamp, so one comparison detects both a changed disk and a damaged record. */
const checksumOf = ({ fingerprints }: DiskStamp, scheme: string, digests: Buffer): Buffer =>
  createHash('sha256')
    .update(JSON.stringify([fingerprints, scheme]))
    .update(digests)
    .digest();

/**
 * Records the digests of a disk. `scheme` names everything else that they depend on, such as an encryption key. Never
 * rejects. The caller must hold the guest lock.
 */
export async function recordDigests(
  { paths, log }: Pick<GuestServices, 'paths' | 'log'>,
  vmid: number,
  stamp: DiskStamp,
  scheme: string,
  digests: Buffer,
): Promise<void> {
  try {
    if (!(await areSavedBitmapsChecked(paths))) return;
    await ensureDir(bitmapFolder(paths, vmid), { mode: 0o711 });
    const file = await open(recordPath(paths, vmid, stamp), 'w', 0o600);
    await file.writev([checksumOf(stamp, scheme, digests), digests]).finally(() => file.close());
  } catch (error) {
    log.warn({ vmid, reason: messageOf(error) }, 'the digests of a disk could not be saved');
  }
}

/** Returns the recorded digests, if the disk is unchanged since they were recorded with the same scheme. */
export async function knownDigests(
  paths: DataPaths,
  vmid: number,
  stamp: DiskStamp,
  scheme: string,
): Promise<Buffer | undefined> {
  if (!(await areSavedBitmapsChecked(paths))) return undefined;
  const record = await readFile(recordPath(paths, vmid, stamp)).catch(() => Buffer.alloc(0));
  const digests = record.subarray(checksumBytes);
  return record.subarray(0, checksumBytes).equals(checksumOf(stamp, scheme, digests)) ? digests : undefined;
}
