/** The differential restore of a VM: compares its disks with the indexes of a backup, and writes the changed chunks. */
import { open } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../../guests/core/config/config-file.ts';
import { formatSize } from '../../../guests/core/config/disk-size.ts';
import type { GuestDisk } from '../../../guests/core/driver.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { driverOf } from '../../../guests/core/snapshots/operations.ts';
import type { LockedGuest } from '../../../guests/guest.ts';
import { salvageDrive } from '../../../guests/qemu/drive-value.ts';
import { qemuDriver } from '../../../guests/qemu/driver.ts';
import {
  type ChangedChunks,
  type ChunkedContent,
  type ChunkOptions,
  chunkBytes,
  compareDigests,
  findChangedChunks,
  type LoadedChunks,
  verifyChunks,
  writeChunks,
} from '../../../storage/copy/blocks/changed-chunks.ts';
import { chunkConcurrency, digestOf, type StoredBackup } from '../../../storage/datastore/datastore.ts';
import type { FixedIndex } from '../../../storage/datastore/index-file.ts';
import { withImage } from '../../../storage/images/image-server.ts';
import type { NbdClient } from '../../../storage/images/nbd/client.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { volumesIn } from '../../core/replaced-volumes.ts';
import type { DifferentialOptions, PreparedRestore } from '../../core/strategy.ts';
import { configFromBackup, type MappedDisk } from '../disk-map.ts';
import { configValues, fillDisks } from '../restore-vm.ts';
import { digestKeyOf, indexIn } from '../stored-disks.ts';
import { maxDownloads, withVmSource } from '../vm-source.ts';
import { type DiskIndex, knownIndex, recordIndex } from './known-disks.ts';

interface Run {
  readonly services: GuestServices;
  readonly vmid: number;
  readonly options: DifferentialOptions;
  readonly task: TaskContext;
  readonly concurrency: number;
}

/** A present volume that is overwritten. `size` is that of the volume, which may be larger than the disk in the backup. */
interface Target extends GuestDisk {
  readonly device: string;
  readonly size: number;
  readonly changed: ChangedChunks;
  /** Filled by the verification if the changes are small. */
  readonly loaded: LoadedChunks;
}

/** Changes of up to 64 MiB stay in memory after their verification, so that they are fetched and hashed only once. */
const maxLoadedChunks = 16;

export function prepareVmDifferential(
  services: GuestServices,
  guest: LockedGuest,
  options: DifferentialOptions,
  task: TaskContext,
): Promise<PreparedRestore> {
  return withVmSource(options.source, task.signal, async (source) => {
    const { vmid } = guest;
    const present = guest.config.properties;
    const { properties, disks, problems } = configFromBackup(source.config);
    for (const problem of problems)
      task.warn(msg`[backup.configProblem] configuration in the backup: ${problem}`);
    const concurrency = await chunkConcurrency(options.source, maxDownloads);
    const run: Run = { services, vmid, options, task, concurrency };
    const targets: Target[] = [];
    const missing: MappedDisk[] = [];
    for (const disk of disks.filter(({ key }) => key in properties)) {
      const target = await findTarget(run, disk, source.sizes.get(disk.device), [present, properties]);
      if (target) targets.push({ ...target, changed: await compare(run, target), loaded: new Map() });
      else missing.push(disk);
    }
    const overwritten = targets.map(({ key }) => key);
    const allocated = Object.fromEntries(missing.map(({ key }) => [key, properties[key] ?? '']));
    const isSmall = targets.reduce((sum, { changed }) => sum + changed.size, 0) <= maxLoadedChunks;
    if ((await options.beforeChange({ overwritten, allocated })).needsVerification)
      for (const target of targets) await verify(run, target, isSmall);
    const created = missing.length > 0 ? await fillDisks(services, vmid, source, missing, options, task) : [];
    const retained = retainedDisks(present, properties, disks);
    const rest = Object.entries(properties).filter(([key]) => !(key in retained));
    const restore = { ...options, unique: false, changes: retained };
    return {
      properties: await configValues(
        services,
        vmid,
        Object.fromEntries(rest),
        [...targets, ...created],
        restore,
        task,
      ),
      firewall: source.firewall,
      overwritten,
      changes: targets.map(({ volid, size, changed }) => ({
        volid,
        writtenBytes: changed.size * chunkBytes,
        addedBytes: changed.empty * chunkBytes,
        finalBytes: size,
      })),
      async write() {
        for (const target of targets) await write(run, target);
      },
    };
  });
}

/** Returns the present disks that the backup has excluded. They stay attached, as the mount points of a container do. */
function retainedDisks(
  present: ConfigProperties,
  saved: ConfigProperties,
  included: readonly MappedDisk[],
): ConfigProperties {
  const excluded = volumesIn(qemuDriver, saved).filter(
    ({ key }) => !included.some((disk) => disk.key === key),
  );
  const retained = volumesIn(qemuDriver, present).filter(({ key }) =>
    excluded.some((disk) => disk.key === key),
  );
  return Object.fromEntries(retained.map(({ key }) => [key, present[key] ?? '']));
}

/** Returns undefined if the disk needs a new volume. */
async function findTarget(
  { services, options, task }: Run,
  { key, device, format }: MappedDisk,
  savedSize: number | undefined,
  configs: readonly [present: ConfigProperties, saved: ConfigProperties],
): Promise<Omit<Target, 'changed' | 'loaded'> | undefined> {
  const volid = options.replaceable.get(key);
  if (volid === undefined || savedSize === undefined) return undefined;
  const { size, format: presentFormat } = await services.storage.info(volid);
  const [present, saved] = configs.map((properties) => salvageDrive(key, properties[key] ?? ''));
  if (size < savedSize || present?.shared || (presentFormat === 'luks') !== (format === 'luks'))
    return undefined;
  // The firmware needs a variable store of the size that belongs to its type.
  if (present?.efitype !== saved?.efitype) return undefined;
  if (size > savedSize)
    task.log(
      msg`[backup.differentialLarger] ${key}: the disk keeps its size of ${formatSize(size)}. The part beyond the ${formatSize(savedSize)} in the backup is cleared`,
    );
  return { key, device, volid, size };
}

function digestsOf(index: FixedIndex, source: StoredBackup): Pick<ChunkedContent, 'digest' | 'isZero'> {
  const zeros = index.zeroDigests(source);
  return {
    digest: (chunk) => index.digest(chunk),
    isZero: (chunk) => zeros.has(index.digest(chunk).toString('hex')),
  };
}

/** Each step loads the index again, so that only one is in memory at a time. */
async function contentOf(
  { options: { source, limit }, task }: Run,
  device: string,
): Promise<ChunkedContent & DiskIndex> {
  const index = await indexIn(source, device);
  const key = digestKeyOf(source, device);
  return {
    index,
    key,
    size: index.size,
    ...digestsOf(index, source),
    hash: (data) => digestOf(data, key),
    async fetch(chunk, memory) {
      await limit.throttle(index.lengthOf(chunk), task.signal);
      return source.chunk(index.digest(chunk).toString('hex'), memory);
    },
  };
}

const chunkOptions = ({ task, concurrency }: Run, note: Text): ChunkOptions => ({
  concurrency,
  signal: task.signal,
  onProgress: (fraction) => task.progress(fraction, note),
});

async function withVolume<T>(
  { services, task }: Run,
  volid: string,
  writable: boolean,
  work: (disk: NbdClient) => Promise<T>,
): Promise<T> {
  const access = writable ? { writable } : { excludesWriters: true };
  const options = { name: volid, run: services.paths.run, signal: task.signal, undo: task.undo.bind(task) };
  return withImage(await services.storage.imageSource(volid), { ...options, ...access }, work);
}

async function compare(run: Run, target: Omit<Target, 'changed' | 'loaded'>): Promise<ChangedChunks> {
  const { key, volid, device, size } = target;
  const wanted = await contentOf(run, device);
  const known = size === wanted.size ? await knownIndex(run.services, run.vmid, target, wanted) : undefined;
  run.task.log(
    known
      ? msg`[backup.differentialKnown] ${key}: the content of '${volid}' is known, so it is not read`
      : msg`[backup.differentialReads] ${key}: comparing '${volid}' with the backup`,
  );
  if (known) return compareDigests(digestsOf(known, run.options.source), wanted);
  const options = chunkOptions(run, msg`[backup.comparingNote] comparing`);
  return withVolume(run, volid, false, (disk) => findChangedChunks(disk, wanted, options));
}

async function verify(run: Run, { device, changed, loaded }: Target, keepsData: boolean): Promise<void> {
  const options = chunkOptions(run, msg`[backup.verifyingNote] verifying`);
  await verifyChunks(await contentOf(run, device), changed, options, keepsData ? loaded : undefined);
}

async function write(run: Run, target: Target): Promise<void> {
  const { services, vmid, task } = run;
  const { key, volid, device, size, changed, loaded } = target;
  const wanted = await contentOf(run, device);
  const options = chunkOptions(run, msg`[task.restoring] restoring`);
  const { driver } = await driverOf(services, volid);
  const writeAll = async (disk: NbdClient) => {
    const bytes = await writeChunks(disk, wanted, changed, options, loaded);
    // In such a thin pool, the first write to a block exposes old data next to it.
    if ((await driver.zeroesNewBlocks?.()) === false)
      await writeChunks(disk, wanted, await findChangedChunks(disk, wanted, options), options);
    return bytes;
  };
  const written = changed.size > 0 ? await withVolume(run, volid, true, writeAll) : 0;
  await syncVolume(services, volid);
  if (size === wanted.size) await recordIndex(services, vmid, target, wanted);
  task.log(
    msg`[backup.differentialWritten] ${key}: ${changed.size} of ${Math.ceil(size / chunkBytes)} chunks differed, ${readableSize(written)} written`,
  );
}

/** The writes of a killed run may still be in the page cache, where the comparison has found them complete. */
async function syncVolume({ storage }: GuestServices, volid: string): Promise<void> {
  const { source } = await storage.imageSource(volid);
  if (source.driver !== 'file' && source.driver !== 'host_device') return;
  const file = await open(String(source.filename), 'r');
  await file.sync().finally(() => file.close());
}
