/** Exports the disks of an incoming VM over NBD, so that the source can write them. */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { configuredDrives } from '../../guests/qemu/command-line/drive-options.ts';
import { imageNode, rootNode } from '../../guests/qemu/qmp/block-graph.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import { preallocates } from '../../storage/core/volumes.ts';

/**
 * Returns the keys of the new disks in which QEMU would allocate the source's holes: raw images without `discard=on`.
 * QEMU must be started with them as `sparseDisks`. Preallocated volumes are omitted, because holes would release their
 * space. `newKeys` must not include replicas, whose rollback log sees only the writes to the format node.
 */
export async function sparseDiskKeys(
  storages: StorageManager,
  config: QemuConfig,
  newKeys: readonly string[],
): Promise<string[]> {
  const keys: string[] = [];
  for (const { key, cdrom, options } of configuredDrives(config)) {
    if (!newKeys.includes(key) || cdrom || options.discard === 'on') continue;
    if (preallocates(storages.config(parseVolumeId(options.file).storage))) continue;
    if ((await storages.info(options.file)).format === 'raw') keys.push(key);
  }
  return keys;
}

/** One of the `sparseDisks` is exported at its file node, below the nodes that ignore the guest's discards. */
export async function exportDisk(
  qmp: QmpClient,
  key: string,
  name: string,
  sparseDisks: readonly string[],
): Promise<void> {
  const file = sparseDisks.includes(key) ? (await imageNode(qmp, key)).file : undefined;
  await qmp.execute('block-export-add', {
    type: 'nbd',
    id: `arrival-${key}`,
    name,
    writable: true,
    'node-name': file?.name ?? (await rootNode(qmp, key)),
  });
}
