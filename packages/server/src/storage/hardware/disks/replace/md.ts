/** Replaces members of md arrays. The kernel's admin-guide/md.rst describes the files in sysfs. */
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty } from '../../../../host/files.ts';
import { runTool } from '../../../../host/process/tools.ts';
import { type DiskArray, hasData, type Member, type ReplaceTask, sysfsValue } from './array.ts';

const folderOf = (name: string) => join('/sys/block', name, 'md');
const mdadm = (name: string, ...args: string[]) => runTool('mdadm', ['--manage', `/dev/${name}`, ...args]);

/** Omits arrays without redundancy, and firmware RAID, whose disks belong to a container. */
export const readMdArrays = async (): Promise<DiskArray[]> =>
  readDirOrEmpty('/sys/block')
    .filter((name) => existsSync(join(folderOf(name), 'degraded')))
    .filter((name) => !sysfsValue(folderOf(name), 'metadata_version').startsWith('external:'))
    .map(arrayOf);

function attachedMembers(name: string): Member[] {
  const entries = readDirOrEmpty(folderOf(name)).filter((entry) => entry.startsWith('dev-'));
  return entries.map((entry): Member => {
    const folder = join(folderOf(name), entry);
    const id = entry.slice('dev-'.length);
    const flags = sysfsValue(folder, 'state').split(',');
    const device = existsSync(join(folder, 'block/dev')) ? `/dev/${id}` : undefined;
    if (flags.includes('faulty')) return { id, device, state: 'failed' };
    if (flags.includes('in_sync'))
      return { id, device, state: flags.includes('write_error') ? 'errors' : 'ok' };
    return { id, device, state: sysfsValue(folder, 'slot') === 'none' ? 'spare' : 'rebuilding' };
  });
}

function arrayOf(name: string): DiskArray {
  const value = (key: string) => sysfsValue(folderOf(name), key);
  const attached = attachedMembers(name);
  const failed = attached.filter(({ state }) => state === 'failed');
  const working = attached.filter(({ state }) => state !== 'failed');
  const vacancies =
    Number.parseInt(value('raid_disks'), 10) - working.filter(({ state }) => state !== 'spare').length;
  const lost = Array.from(
    { length: Math.max(vacancies, 0) },
    (_, index): Member => failed[index] ?? { id: `missing${index + 1}`, state: 'missing' },
  );
  return {
    type: 'md',
    name,
    members: [...working, ...lost],
    async rebuildProgress() {
      if (['idle', 'frozen'].includes(value('sync_action'))) return undefined;
      const [done = 0, total = 0] = value('sync_completed').split('/').map(Number);
      return total > 0 ? done / total : 0;
    },
    async startRebuild(old, device) {
      if (!working.some((member) => member.device === device)) await mdadm(name, '--add', device);
      // A working disk stays in the array until the copy is complete, so the redundancy is never reduced.
      if (hasData(old) && old.device) await mdadm(name, '--replace', old.device, '--with', device);
    },
    finishRebuild: (device, old, task) => detachFailed(name, device, old, task),
  };
}

async function detachFailed(name: string, device: string, old: Member | undefined, task: ReplaceTask) {
  // md completes a rebuild despite read errors, and records the blocks that it could not copy.
  if (sysfsValue(folderOf(name), `dev-${basename(device)}`, 'bad_blocks') !== '')
    return task.warn(
      msg`[disk.mdBadBlocks] Some blocks could not be copied to ${device}. Keep the old disk, and check the backups. 'mdadm --examine-badblocks' lists the blocks.`,
    );
  if (sysfsValue(folderOf(name), 'degraded') !== '0') return;
  for (const member of attachedMembers(name).filter(({ state }) => state === 'failed')) {
    await mdadm(name, '--remove', member.id);
    const path = member.device;
    if (!path || (member.id === old?.id && (await eraseSuperblock(path, task)))) continue;
    // GRUB does not compare the event counters of members, so it could load an outdated kernel from this disk.
    task.warn(
      msg`[disk.staleMember] ${path} is still marked as a member. Disconnect it before the next boot.`,
    );
  }
}

/** Returns false if that fails, as it does on a dead disk. */
async function eraseSuperblock(path: string, task: ReplaceTask): Promise<boolean> {
  try {
    await runTool('mdadm', ['--zero-superblock', path], { timeout: 60_000 });
    return true;
  } catch (error) {
    task.log(textOf(error));
    return false;
  }
}
