/** Replaces devices of mounted btrfs file systems. */
import { existsSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty } from '../../../../host/files.ts';
import { readMounts } from '../../../../host/mount-table.ts';
import { run } from '../../../../host/process/exec.ts';
import { reprobeDevice } from '../../../tools/udev.ts';
import { type DiskArray, fractionDone, isLost, type Member, type ReplaceTask, sysfsValue } from './array.ts';

const sysfs = '/sys/fs/btrfs';
const query = async (...args: string[]) => (await run('btrfs', args, { timeout: 120_000 })).stdout;
const deviceIds = (uuid: string) => readDirOrEmpty(join(sysfs, uuid, 'devinfo'));

/** Omits file systems with a single device. */
export async function readBtrfsArrays(): Promise<DiskArray[]> {
  const uuids = readDirOrEmpty(sysfs).filter((uuid) => deviceIds(uuid).length > 1);
  if (uuids.length === 0) return [];
  const mounts = (await readMounts())
    .filter(({ type }) => type === 'btrfs')
    .sort((a, b) => a.point.length - b.point.length)
    .filter(({ device }, index, all) => all.findIndex((other) => other.device === device) === index);
  const arrays: DiskArray[] = [];
  for (const { point } of mounts) {
    const listing = await query('filesystem', 'show', '--mounted', point);
    const uuid = uuids.find((candidate) => listing.includes(`uuid: ${candidate}`));
    if (uuid) arrays.push(arrayOf(uuid, point, listing));
  }
  return arrays;
}

function memberOf(uuid: string, id: string, listing: string): Member {
  const value = (key: string) => sysfsValue(sysfs, uuid, 'devinfo', id, key);
  const path = new RegExp(`devid +${id} .* path (/\\S+)`).exec(listing)?.[1];
  const device = path && existsSync(path) ? realpathSync(path) : undefined;
  // btrfs sets `missing` only at mount time. The link of a disk that was unplugged later points nowhere.
  if (value('missing') === '1' || !device || !existsSync(join(sysfs, uuid, 'devices', basename(device))))
    return { id, state: 'missing', formerPath: path };
  if (value('replace_target') === '1') return { id, device, state: 'rebuilding' };
  return { id, device, state: / [1-9]/.test(value('error_stats')) ? 'errors' : 'ok' };
}

function arrayOf(uuid: string, mountPoint: string, listing: string): DiskArray {
  const members = deviceIds(uuid).map((id) => memberOf(uuid, id, listing));
  const readStatus = () => query('replace', 'status', '-1', mountPoint);
  return {
    type: 'btrfs',
    name: uuid,
    mountPoint,
    members,
    rebuildProgress: async () => fractionDone(await readStatus()),
    async startRebuild(old, device) {
      // -r reads from the old disk only what no other disk has.
      await run('btrfs', ['replace', 'start', '-r', old.id, device, mountPoint]);
    },
    async finishRebuild(device, _old, task) {
      const status = (await readStatus()).trim();
      if (/ [1-9]\d* (?:write|uncorr\. read) errs/.test(status))
        task.warn(
          msg`[disk.rebuildErrors] The rebuild has found damaged data. Check the backups. Status: ${status}`,
        );
      try {
        if (!members.some(isLost)) await mirrorRemainingChunks(uuid, mountPoint, task);
      } catch (error) {
        await reprobeDevice(device).catch((udevError: unknown) => task.warn(textOf(udevError)));
        throw error;
      }
      // udev does not notice what the kernel has written. Once no original disk is left, the file system would have
      // no link in /dev/disk/by-uuid, and update-grub would name the root by its device instead.
      await reprobeDevice(device);
    },
  };
}

/** A degraded btrfs allocates chunks without a second copy, and a replacement leaves them that way. */
async function mirrorRemainingChunks(uuid: string, mountPoint: string, task: ReplaceTask): Promise<void> {
  const filters = conversionFilters(uuid);
  if (filters.length === 0) return;
  const text = msg`[disk.balancing] mirroring the data that was written while the disk was missing`;
  task.log(text);
  task.progress(0.9, text);
  await run('btrfs', ['balance', 'start', '--enqueue', ...filters, mountPoint], { signal: task.signal });
}

function conversionFilters(uuid: string): string[] {
  const profilesOf = (kind: string) => {
    const folder = join(sysfs, uuid, 'allocation', kind);
    return readDirOrEmpty(folder).filter((name) => /^(?:raid|single|dup)/.test(name));
  };
  const filter = (option: string, profiles: readonly string[]) => {
    const redundant = [...new Set(profiles.filter((name) => /^raid[1-9]/.test(name)))];
    const isMixed = profiles.some((name) => name === 'single' || name === 'dup');
    return isMixed && redundant.length === 1 ? [`${option}convert=${redundant[0]},soft`] : [];
  };
  return [...filter('-d', profilesOf('data')), ...filter('-m', ['metadata', 'system'].flatMap(profilesOf))];
}
