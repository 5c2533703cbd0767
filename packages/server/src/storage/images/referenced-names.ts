/** Finds the image names that a new disk must not take although the storage may have no such volume. */
import type { ConfigStore } from '../../config-store/store.ts';

/**
 * Returns the file names on `storage` that the config of a guest of this node refers to. After a failover, an unused
 * disk is still on the failed node, and a new disk with its name would replace the entry.
 */
export function referencedNames(
  { store, node }: { readonly store: ConfigStore; readonly node: string },
  storage: string,
  vmid: number,
): string[] {
  return ['qemu-server', 'lxc']
    .flatMap((folder) => store.get(`nodes/${node}/${folder}/${vmid}.conf`)?.text.split('\n') ?? [])
    .filter((line) => !/^(?:#|description:)/.test(line))
    .flatMap((line) => line.split(/[\s,=]+/))
    .filter((word) => word.startsWith(`${storage}:`))
    .flatMap((volid) => volid.split(/[:/]/).slice(-1));
}
