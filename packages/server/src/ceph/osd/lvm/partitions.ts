/** Adds and removes the partitions that hold a database or log on a disk that has other partitions too. */
import { createHash } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import { runTool } from '../../../host/process/tools.ts';
import { waitForUdev } from '../../../storage/tools/udev.ts';

export interface Partition {
  readonly path: string;
  readonly disk: string;
  readonly uuid: string;
  readonly sizeBytes: number;
}

/** Returns a UUID for a partition or group that can be computed again from the UUID of its OSD. */
export const derivedUuid = (osdUuid: string, type: 'db' | 'wal'): string =>
  createHash('sha256')
    .update(`${type} ${osdUuid}`)
    .digest('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5');

export async function readPartitions(): Promise<Partition[]> {
  const columns = 'PATH,PKNAME,PARTUUID,SIZE,TYPE';
  const { stdout } = await run('lsblk', ['--json', '--bytes', '--output', columns], { timeout: 20_000 });
  type Row = { path: string; pkname: string | null; partuuid: string | null; size: number; type: string };
  return (JSON.parse(stdout) as { blockdevices: Row[] }).blockdevices
    .filter(({ type }) => type === 'part')
    .map(({ path, pkname, partuuid, size }) => ({
      path,
      disk: `/dev/${pkname}`,
      uuid: partuuid ?? '',
      sizeBytes: size,
    }));
}

/** Returns the partitions that were created for the database and the log of an OSD. */
export const readOwnPartitions = async (osdUuid: string): Promise<Partition[]> =>
  (await readPartitions()).filter(({ uuid }) =>
    [derivedUuid(osdUuid, 'db'), derivedUuid(osdUuid, 'wal')].includes(uuid),
  );

/** Returns the size of the largest unpartitioned range, in which sgdisk places a new partition. */
export async function largestFreeBytes(disk: string): Promise<number> {
  const [range, sector] = await Promise.all([
    runTool('sgdisk', ['--first-aligned-in-largest', '--end-of-largest', disk]),
    run('blockdev', ['--getss', disk]),
  ]);
  const [first = 0, last = 0] = range.stdout.trim().split('\n').slice(-2).map(Number);
  return last > first ? (last - first + 1) * Number(sector.stdout) || 0 : 0;
}

/** Returns the path of the new partition. */
export async function appendPartition(disk: string, sizeBytes: number, uuid: string): Promise<string> {
  const layout = [`--new=0:0:+${sizeBytes / 1024}K`, '--typecode=0:8e00', `--partition-guid=0:${uuid}`];
  await runTool('sgdisk', [...layout, '--change-name=0:ceph', disk]);
  await updateKernelTable(['--update', disk]);
  const created = (await readPartitions()).find((partition) => partition.uuid === uuid);
  if (!created)
    throw new RyokanError('failed', msg`[disk.noPartition] the new partition of ${disk} did not appear`);
  return created.path;
}

export async function removePartition({ path, disk }: Partition): Promise<void> {
  const number = /(?<!\d)\d+$/.exec(path)?.[0] ?? '';
  await runTool('sgdisk', [`--delete=${number}`, disk]);
  await updateKernelTable(['--delete', '--nr', number, disk]);
}

/**
 * The kernel does not reread the table of a disk that is in use, so partx applies the change. On an idle disk the
 * kernel has done so already, and partx reports an error.
 */
async function updateKernelTable(args: readonly string[]): Promise<void> {
  await waitForUdev();
  await run('partx', args, { okCodes: [0, 1] });
  await waitForUdev();
}
