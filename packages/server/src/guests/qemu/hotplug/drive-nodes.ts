/** Cleans up the block nodes that remain in QEMU after a drive's device is removed. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { removeThrottleGroups } from '../command-line/throttle-group.ts';
import { removeDriveNodes } from '../qmp/block-graph.ts';
import { type QmpClient, QmpError } from '../qmp/client.ts';

/**
 * Returns the names of all nodes of a drive, including those of images and discs added later, such as
 * `drive-scsi0` and `format-scsi0-2`.
 */
export async function driveNodeNames(qmp: QmpClient, key: string): Promise<string[]> {
  const nodes = await qmp.execute<{ 'node-name': string }[]>('query-named-block-nodes', { flat: true });
  const own = new RegExp(`^(?:drive|format|file)-${key}(?:-\\d+)?$`);
  return nodes.map((node) => node['node-name']).filter((name) => own.test(name));
}

/**
 * Releases the volume of an unplugged drive by removing its block nodes and throttle groups. Does nothing if
 * they are already gone. Rejects with 'state' if the volume is still in use, for example by a block job.
 */
export async function releaseVolume(qmp: QmpClient, key: string): Promise<void> {
  await ignoreQmpError(removeDriveNodes(qmp, key));
  let names = await driveNodeNames(qmp, key);
  // Repeat until nothing changes. A node cannot be deleted before its parents, and deleting a node also
  // removes the children that were created with it.
  for (let progress = true; progress && names.length > 0;) {
    const before = names.length;
    for (const name of names) await ignoreQmpError(qmp.execute('blockdev-del', { 'node-name': name }));
    names = await driveNodeNames(qmp, key);
    progress = names.length < before;
  }
  if (names.length > 0) {
    throw new RyokanError(
      'state',
      msg`[qemu.volumeInUse] QEMU still uses the volume of '${key}' (${names.join(', ')}). Try again later, or shut down the VM`,
      {
        context: { key },
      },
    );
  }
  await removeThrottleGroups(qmp, key);
}

/**
 * Ignores QMP errors, which occur if a node is in use, is owned by its parent or is already gone. The caller
 * checks afterward which nodes remain.
 */
async function ignoreQmpError(work: Promise<unknown>): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!(error instanceof QmpError)) throw error;
  }
}
