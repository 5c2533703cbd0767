/**
 * One pass over the disks of a VM. A new disk is streamed, and an existing copy is continued or updated. A pass leaves
 * each disk verified against what it has read from the source.
 */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { assertNoOtherUser, volumeExists } from '../../../guests/core/owned-volumes.ts';
import { volumeOf } from '../../../guests/qemu/config-change.ts';
import { discardDisks, requireClaim, writeClaim } from '../claim.ts';
import type { Job } from '../job.ts';
import type { DiskRecord } from '../queue.ts';
import type { DiskReader, SourceView } from '../source.ts';
import type { MappedVolume } from '../translate.ts';
import { ChunkDigests, loadDigests, storeDigests } from './chunk-digests.ts';
import { CopyMismatch, type DiskUpdate, updateDisk } from './disk-update.ts';
import type { FileStamps } from './file-stamps.ts';
import {
  allocateDisk,
  type Destination,
  diskValue,
  fillDisk,
  mismatchError,
  readBack,
  withDisk,
} from './volumes.ts';

export interface Pass {
  readonly job: Job;
  readonly destination: Destination;
  readonly view: SourceView;
  /** The source is off, and the result becomes the imported guest. */
  readonly isLast: boolean;
  /**
   * The content that earlier passes have read back, by volume ID. It is valid only while the claim's lock is held and
   * nothing else writes to the copy, so it is never stored.
   */
  readonly verified: Map<string, ChunkDigests | FileStamps>;
}

interface Disk extends Pass {
  readonly volume: MappedVolume;
  readonly key: string;
  readonly reader: DiskReader;
}

const versionOf = ({ size, version }: DiskReader): string => `${size} ${version}`;

const record = (job: Job, key: string, disk: DiskRecord, facts = {}): Promise<void> =>
  job.save({ disks: { ...job.entry.disks, [key]: disk }, ...facts });

/** Returns the config values of the disks. */
export async function copyDisks(pass: Pass): Promise<Record<string, string>> {
  const { job, destination, view } = pass;
  const { volumes } = destination.guest;
  await discardDisks(job, (key) => !volumes.some((volume) => volume.key === key));
  const values: Record<string, string> = {};
  for (const volume of volumes) {
    const { key } = volume;
    const volid = await withDisk(view, volume, (reader) => copyDisk({ ...pass, volume, key, reader }));
    values[key] = await diskValue(destination, key, volid);
  }
  for (const volume of pass.isLast ? volumes : []) {
    const version = await withDisk(view, volume, async (reader) => versionOf(reader));
    if (version !== job.entry.disks[volume.key]?.version) throw new CopyMismatch(volume.key);
  }
  return values;
}

async function copyDisk(disk: Disk): Promise<string> {
  const { job, key, reader } = disk;
  const kept = await findCopy(disk);
  if (kept) {
    const { volid, saved } = kept;
    if (!saved.fingerprint && !saved.isOutdated && saved.version === versionOf(reader)) {
      job.task.log(msg`[assistant.resuming] ${key}: resuming after ${readableSize(saved.offset)}`);
      // The version of a block device may miss a write that happened between two runs.
      return stream(disk, volid, saved, disk.isLast);
    }
    const since = await namedChanges(disk, saved);
    if (since || reader.digests) return update(disk, volid, since);
    job.task.log(msg`[assistant.diskChanged] ${key}: the disk has changed at the source`);
  }
  await discardDisks(job, (other) => other === key);
  const volid = await allocateDisk(disk.destination, disk.volume, reader.size);
  disk.verified.delete(volid);
  await writeClaim(job, { ...requireClaim(job), [key]: await diskValue(disk.destination, key, volid) });
  job.task.keep();
  const from = { version: versionOf(reader), offset: 0, crc: 0 };
  return stream(disk, volid, from, disk.isLast && job.targets.checksum === true);
}

/** Returns the earlier copy of a disk, if it has the right size and storage. */
async function findCopy({ job, key, volume, reader }: Disk) {
  const [saved, volid] = [job.entry.disks[key], volumeOf(key, requireClaim(job)[key] ?? '')];
  if (!saved || !volid || !(await volumeExists(job.services, volid))) return undefined;
  assertNoOtherUser(job.services, job.entry.vmid, volid);
  const fits = saved.version.startsWith(`${reader.size} `) && parseVolumeId(volid).storage === volume.storage;
  return fits ? { volid, saved } : undefined;
}

async function namedChanges(disk: Disk, saved: DiskRecord): Promise<DiskUpdate['since']> {
  const { job, key, reader } = disk;
  const { fingerprint, version, isOutdated } = saved;
  if (!fingerprint || isOutdated || (reader.digests && job.targets.checksum)) return undefined;
  const base = await loadDigests(job.services.paths, job.entry.vmid, key, { size: reader.size, fingerprint });
  const changes = base && (await reader.changesSince?.(version.slice(version.indexOf(' ') + 1), base.isZero));
  return base && changes && { base, changes };
}

async function stream(disk: Disk, volid: string, from: DiskRecord, asksSource: boolean): Promise<string> {
  const { job, destination, key, volume, reader } = disk;
  const begin = performance.now();
  await fillDisk(destination, volid, reader, {
    from,
    onProgress: job.progressOf(destination.guest, volume),
    save: (reached) =>
      record(job, key, { ...from, ...reached }, reached.offset > from.offset ? { attempts: 0 } : {}),
  });
  const seconds = ((performance.now() - begin) / 1000).toFixed(2);
  job.task.log(msg`[assistant.copied] ${key}: copied in ${seconds} seconds`);
  if (disk.isLast) await job.enter('verify');
  job.task.log(msg`[assistant.verifying] ${key}: verifying the copy`);
  const onProgress = job.progressOf(destination.guest, volume);
  const { crc, digests } = await readBack(destination, volid, reader.size, onProgress);
  const isIntact = crc === job.entry.disks[key]?.crc;
  // A killed run has written beyond its checkpoint, where the running guest may have discarded the data since.
  if (!isIntact && !(disk.view.isChanging && reader.digests)) await rejectCopy(job, key);
  if (disk.isLast) await job.enter('copy');
  if ((isIntact && !asksSource) || !reader.digests) return complete(disk, volid, digests, false);
  disk.verified.set(volid, digests);
  return update(disk, volid, undefined);
}

async function update(disk: Disk, volid: string, since: DiskUpdate['since']): Promise<string> {
  const { job, destination, key, volume, reader, view } = disk;
  const outdate = () => record(job, key, { version: versionOf(reader), offset: 0, crc: 0, isOutdated: true });
  // The checkpoint of a stream no longer describes the copy.
  if (!job.entry.disks[key]?.fingerprint) await outdate();
  job.task.log(
    since
      ? msg`[assistant.copyingChanges] ${key}: copying the changes since the first copy`
      : msg`[assistant.comparing] ${key}: comparing the copy with the source`,
  );
  const begin = performance.now();
  const verified = disk.verified.get(volid);
  const present = verified instanceof ChunkDigests ? verified : undefined;
  const { digests, written } = await updateDisk(destination, {
    ...{ key, volid, reader, present, since },
    isChanging: view.isChanging === true,
    onProgress: job.progressOf(destination.guest, volume),
  }).catch(async (error: unknown) => {
    if (error instanceof CopyMismatch) await outdate();
    throw error;
  });
  const seconds = ((performance.now() - begin) / 1000).toFixed(2);
  job.task.log(
    msg`[assistant.updated] ${key}: ${readableSize(written)} updated and verified in ${seconds} seconds`,
  );
  return complete(disk, volid, digests, disk.isLast && since !== undefined && reader.digests !== undefined);
}

async function complete(disk: Disk, volid: string, digests: ChunkDigests, needsConfirmation: boolean) {
  const { job, key, reader } = disk;
  await storeDigests(job.services.paths, job.entry.vmid, key, digests);
  const fingerprint = digests.fingerprint();
  await record(job, key, { version: versionOf(reader), offset: 0, crc: 0, fingerprint, needsConfirmation });
  disk.verified.set(volid, digests);
  return volid;
}

export async function rejectCopy(job: Job, key: string): Promise<never> {
  await discardDisks(job, (other) => other === key);
  throw mismatchError(key);
}
