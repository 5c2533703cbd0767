/**
 * Detects disks that no guest uses, such as those left by a killed task or by a guest whose config is gone.
 */
import type { ConfigStore } from '../config-store/store.ts';
import type { Tasks } from '../tasks/tasks.ts';
import type { StorageManager, Volume } from './manager.ts';
import { backendId } from './storage-config.ts';

export interface OrphanServices {
  readonly store: ConfigStore;
  readonly storage: Pick<StorageManager, 'config' | 'configs'>;
  readonly tasks: Pick<Tasks, 'list'>;
  readonly settings: { readonly node: string };
}

const guestConfig = /^nodes\/[^/]+\/(?:qemu-server|lxc)\/(\d+)\.conf$/;

/**
 * Returns a predicate that tells whether a volume of the storage is orphaned. The predicate also recognizes
 * indirect references: a config may use another storage on the same backend, or omit the base prefix of a
 * linked clone. A volume is never an orphan if a running task may have created it.
 */
export function createOrphanFilter(
  services: OrphanServices,
  storage: string,
): (volume: Pick<Volume, 'content' | 'vmid' | 'volid' | 'ctime'>) => boolean {
  const { store, settings, tasks } = services;
  const idOf = (name: string) => backendId(services.storage.config(name), settings.node);
  const own = idOf(storage);
  const aliases = new Set(
    services.storage.configs().flatMap((config) => (idOf(config.storage) === own ? [config.storage] : [])),
  );
  const used = new Set<string>();
  const busy = new Set<number>();
  for (const { path, text } of store.list('nodes/')) {
    const vmid = guestConfig.exec(path)?.[1];
    if (vmid === undefined) continue;
    if (/^lock:/m.test(text)) busy.add(Number(vmid));
    for (const [, storageId = '', name = ''] of text.matchAll(/(?<![\w.-])([\w.-]+):([^\s,:]+)/g))
      if (aliases.has(storageId)) used.add(fileOf(name));
  }
  const running = tasks.list({ source: 'active', limit: 1000 }).rows.map(({ starttime }) => starttime);
  const oldest = Math.min(...running);
  return ({ content, vmid, volid, ctime = 0 }) =>
    (content === 'images' || content === 'rootdir') &&
    vmid !== undefined &&
    !busy.has(vmid) &&
    ctime < oldest &&
    !used.has(fileOf(volid));
}

const fileOf = (name: string): string => name.slice(Math.max(name.lastIndexOf('/'), name.indexOf(':')) + 1);
