/**
 * Manages the I/O limits of a running VM's disks. The limits are stored in a QEMU throttle group. The
 * throttle filter node above the disk image refers to that group. Each filter has its own group, so that the
 * target of a disk move can be filled unthrottled while the source keeps its limits.
 */
import type { QemuDrive } from '@ryokan/api/schema/qemu-drive.ts';
import { driveGraph, throttleGroupOf } from '../qmp/block-graph.ts';
import type { QmpClient } from '../qmp/client.ts';
import { throttleLimits } from './devices/block.ts';

/** Creates a throttle group without limits for a filter that is about to be added. */
export async function addUnlimitedThrottleGroup(qmp: QmpClient, root: string): Promise<void> {
  await qmp.execute('object-add', { 'qom-type': 'throttle-group', id: throttleGroupOf(root), limits: {} });
}

/**
 * Applies the I/O limits in a disk's options. Unset limits are explicitly cleared, because QEMU keeps any
 * value that is omitted.
 */
export async function setLimits(qmp: QmpClient, key: string, options: QemuDrive): Promise<void> {
  const none: Record<string, number> = {};
  for (const kind of ['bps', 'iops']) {
    for (const direction of ['total', 'read', 'write']) {
      none[`${kind}-${direction}`] = 0;
      none[`${kind}-${direction}-max`] = 0;
      none[`${kind}-${direction}-max-length`] = 1;
    }
  }
  const root = (await driveGraph(qmp, key))?.name ?? `drive-${key}`;
  const value = { ...none, ...throttleLimits(key, options) };
  await qmp.execute('qom-set', { path: `/objects/${throttleGroupOf(root)}`, property: 'limits', value });
}

/**
 * Removes the throttle groups of a disk. If `root` is given, the group of that filter node is kept. The
 * filters that used the other groups must already be removed.
 */
export async function removeThrottleGroups(qmp: QmpClient, key: string, root?: string): Promise<void> {
  const objects = await qmp.execute<{ name: string }[]>('qom-list', { path: '/objects' });
  const own = new RegExp(`^throttle-${key}(?:-\\d+)?$`);
  const kept = root === undefined ? undefined : throttleGroupOf(root);
  for (const { name } of objects) {
    if (own.test(name) && name !== kept) await qmp.execute('object-del', { id: name });
  }
}
