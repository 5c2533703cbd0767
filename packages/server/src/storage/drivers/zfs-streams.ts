/** Replicates ZFS file systems with `zfs send` and `zfs receive`. The streams carry no properties. */
import { runTool } from '../../host/process/tools.ts';
import { isSyncPoint, type SnapshotStreams } from '../copy/streams/snapshot-streams.ts';
import { zfs, zfsRows } from '../tools/zfs.ts';
import { unmountVolume } from './zfs-mounts.ts';

/**
 * ZFS user property that records the file system's quota on each snapshot. It is needed because a rollback
 * does not restore properties.
 */
export const quotaProperty = 'ryokan:refquota';

async function listSnapshots(dataset: string) {
  const rows = await zfsRows(
    'zfs',
    ['name', 'guid'],
    ['-d', '1', '-t', 'snapshot', '-s', 'createtxg', dataset],
  );
  return rows.map(({ name, guid }) => ({ name: name.slice(name.indexOf('@') + 1), id: guid }));
}

/** Destroys the sync points that are newer than the snapshot `after`, or all of them. */
export async function dropSyncPoints(dataset: string, after?: string): Promise<void> {
  const names = (await listSnapshots(dataset)).map(({ name }) => name);
  for (const name of names.slice(names.indexOf(after ?? '') + 1).filter(isSyncPoint))
    await zfs('zfs', ['destroy', `${dataset}@${name}`]);
}

export const zfsSnapshotStreams = (
  datasetOf: (file: string) => string,
  rollback: (file: string, snapshot: string) => Promise<void>,
): SnapshotStreams => ({
  format: 'zfs',
  isLinear: true,
  list: (file) => listSnapshots(datasetOf(file)),
  canSend: async () => true,
  createPoint: async (file, point) => void (await zfs('zfs', ['snapshot', `${datasetOf(file)}@${point}`])),
  removePoint: async (file, point) => void (await zfs('zfs', ['destroy', `${datasetOf(file)}@${point}`])),
  restorePoint: rollback,
  async send(file, { snapshot, base }, sink, signal) {
    // A dataset with large blocks refuses an increment without -L, as it would get after a migration.
    const args = ['send', '-L', ...(base ? ['-i', `@${base}`] : []), `${datasetOf(file)}@${snapshot}`];
    await runTool('zfs', args, { onData: sink, signal, waitForExitOnAbort: true });
  },
  async receive(file, { snapshot, size }, input, signal) {
    const target = `${datasetOf(file)}@${snapshot}`;
    // This drops cached data, as after a rollback. ZFS can also receive into a file system that is busy.
    await unmountVolume(datasetOf(file)).catch(() => {});
    // -F is needed because merely mounting or reading the replica can modify it.
    await runTool('zfs', ['receive', '-F', '-u', target], {
      inputFrom: input,
      signal,
      waitForExitOnAbort: true,
    });
    await zfs('zfs', ['set', `${quotaProperty}=${size}`, target]);
  },
});
