/** Finds the image names that a new disk must not take although the storage may have no such volume. */
import type { ConfigStore } from '../../config-store/store.ts';
import { locationId } from '../core/config/storage-config.ts';
import type { StorageManager } from '../core/manager.ts';
import { SetAsideRecords } from '../deletion/set-aside-records.ts';

/**
 * Returns the file names on `storage` that the config of a guest of this node refers to. After a failover, an unused
 * disk is still on the failed node, and a new disk with its name would replace the entry.
 *
 * The names that are in use or set aside on a storage with the same `locationId` count too. If that storage belongs to
 * another Ceph cluster, the deletion guards could not tell two images with one name apart.
 */
export function referencedNames(
  manager: Pick<StorageManager, 'config' | 'configs'> & {
    readonly store: ConfigStore;
    readonly node: string;
  },
  storage: string,
  vmid: number,
): string[] {
  const { store, node } = manager;
  const own = manager.config(storage);
  const aliases = [own, ...manager.configs().filter((config) => locationId(config) === locationId(own))];
  return ['qemu-server', 'lxc']
    .flatMap((folder) => store.get(`nodes/${node}/${folder}/${vmid}.conf`)?.text.split('\n') ?? [])
    .filter((line) => !/^(?:#|description:)/.test(line))
    .flatMap((line) => line.split(/[\s,=]+/))
    .filter((word) => aliases.some((alias) => word.startsWith(`${alias.storage}:`)))
    .concat(new SetAsideRecords(store, node, own).names())
    .flatMap((volid) => volid.split(/[:/]/).slice(-1));
}
