/** Replaces devices of ZFS pools. Members are addressed by GUID, because a new disk can have the path of the old one. */
import { existsSync, realpathSync } from 'node:fs';
import { msg } from '@ryokan/api/text.ts';
import { zfs } from '../../../tools/zfs.ts';
import { type PoolDevice, type PoolStatus, readPoolStatus } from '../pool-status.ts';
import { stableDiskPath } from '../read.ts';
import { type DiskArray, fractionDone, type Member } from './array.ts';

async function readPools(naming: '-P' | '-g'): Promise<PoolStatus[]> {
  const output = await zfs('zpool', ['status', '-p', naming]);
  return output
    .split(/^(?= *pool: )/m)
    .map(readPoolStatus)
    .filter(({ name }) => name !== '');
}

const shapeOf = ({ children = [] }: Pick<PoolDevice, 'children'>): string =>
  `(${children.map(shapeOf).join('')})`;

export async function readZfsArrays(): Promise<DiskArray[]> {
  if (!existsSync('/sys/module/zfs')) return [];
  const [pools, guids] = await Promise.all([readPools('-P'), readPools('-g')]);
  // The two listings differ if a rebuild has ended between them.
  if (pools.map(shapeOf).join() !== guids.map(shapeOf).join()) return readZfsArrays();
  return pools.map((pool, index) => arrayOf(pool, membersOf(pool, guids[index]?.children ?? [])));
}

export function membersOf(
  group: Pick<PoolDevice, 'name' | 'children'>,
  guids: readonly PoolDevice[],
): Member[] {
  return (group.children ?? []).flatMap((child, index) => {
    const guid = guids[index];
    // The sections of cache devices and idle spares have no state. Those devices hold nothing to rebuild.
    if (!guid || (child.state === undefined && ['cache', 'spares'].includes(child.name))) return [];
    if (child.children) return membersOf(child, guid.children ?? []);
    return [memberOf(child, guid.name, /^replacing-\d+$/.test(group.name) && index > 0)];
  });
}

function memberOf(
  { name, state, read, write, cksum, msg: note }: PoolDevice,
  id: string,
  isNew: boolean,
): Member {
  if (state !== 'ONLINE' && state !== 'DEGRADED') {
    const formerPath = /was (\S+)/.exec(note)?.[1] ?? name;
    return { id, formerPath, state: state === 'UNAVAIL' || state === 'REMOVED' ? 'missing' : 'failed' };
  }
  const device = existsSync(name) ? realpathSync(name) : undefined;
  const hasErrors = state === 'DEGRADED' || read || write || cksum;
  return { id, device, formerPath: name, state: isNew ? 'rebuilding' : hasErrors ? 'errors' : 'ok' };
}

const arrayOf = ({ name, scan = '', errors }: PoolStatus, members: readonly Member[]): DiskArray => ({
  type: 'zfs',
  name,
  members,
  rebuildProgress: async () => (/resilver.* in progress/.test(scan) ? (fractionDone(scan) ?? 0) : undefined),
  async startRebuild(old, device) {
    await zfs('zpool', ['replace', name, old.id, await stableDiskPath(device)]);
  },
  async finishRebuild(_device, _old, task) {
    if (errors !== 'No known data errors')
      task.warn(
        msg`[disk.rebuildErrors] The rebuild has found damaged data. Check the backups. Status: ${errors}`,
      );
  },
});
