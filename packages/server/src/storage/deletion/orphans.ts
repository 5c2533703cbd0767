/**
 * Detects disks that no guest uses, such as those left by a killed task or by a guest whose config is gone.
 */

import type { ConfigStore } from '../../config-store/store.ts';
import type { Tasks } from '../../tasks/tasks.ts';
import type { StorageManager, Volume } from '../core/manager.ts';
import { indexVolumeUsers } from './volume-users.ts';

export interface OrphanServices {
  readonly store: ConfigStore;
  readonly storage: Pick<StorageManager, 'config' | 'configs'>;
  readonly tasks: Pick<Tasks, 'list'>;
  readonly settings: { readonly node: string };
}

const guestConfig = /^nodes\/[^/]+\/(?:qemu-server|lxc)\/(\d+)\.conf$/;

/**
 * Returns a predicate that tells whether a volume of the storage is orphaned. The guests of all nodes count, so that a
 * replica is not an orphan. A volume is never an orphan if a running task may have created it.
 */
export function createOrphanFilter(
  services: OrphanServices,
  storage: string,
  usersOf = indexVolumeUsers(services, storage),
): (volume: Pick<Volume, 'content' | 'vmid' | 'volid' | 'ctime'>) => boolean {
  const { store, tasks } = services;
  const busy = new Set<number>();
  for (const { path, text } of store.list('nodes/')) {
    const vmid = guestConfig.exec(path)?.[1];
    if (vmid !== undefined && /^lock:/m.test(text)) busy.add(Number(vmid));
  }
  const running = tasks.list({ source: 'active', limit: 1000 }).rows.map(({ starttime }) => starttime);
  const oldest = Math.min(...running);
  return ({ content, vmid, volid, ctime = 0 }) =>
    (content === 'images' || content === 'rootdir') &&
    vmid !== undefined &&
    !busy.has(vmid) &&
    ctime < oldest &&
    usersOf(volid).length === 0;
}
