/** Replicates subvolumes with `btrfs send` and `btrfs receive`. */
import { basename, dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { syncFolder } from '../../../host/files.ts';
import { mayHaveDefaultAcl } from '../../../host/native/default-acl.ts';
import { run } from '../../../host/process/exec.ts';
import type { SnapshotStreams } from '../../copy/streams/snapshot-streams.ts';
import {
  btrfs,
  isSubvolume,
  limitSubvolume,
  nestedSubvolumes,
  readOnlySubvolumes,
  snapshotSubvolume,
  usageOf,
} from '../../tools/btrfs.ts';
import { exists } from '../dir/dir-files.ts';
import { type SubvolumeImage, snapshotPath } from './btrfs-layout.ts';
import type { BtrfsVolumes } from './btrfs-volumes.ts';

export const btrfsSnapshotStreams = (
  volumes: BtrfsVolumes,
  locate: (name: string) => SubvolumeImage,
): SnapshotStreams => ({
  format: 'btrfs',
  isLinear: false,
  async list(volume) {
    const { subvolume } = await volumes.find(locate(volume));
    const prefix = `${basename(subvolume)}@`;
    return (await readOnlySubvolumes(dirname(subvolume)))
      .filter(({ name }) => name.startsWith(prefix))
      .map(({ name, id }) => ({ name: name.slice(prefix.length), id }));
  },
  async canSend(name, snapshot) {
    const image = locate(name);
    // A stream creates each file in the root directory and then moves it, so every file would inherit that ACL.
    if (await mayHaveDefaultAcl(snapshot ? snapshotPath(image, snapshot) : image.subvolume)) return false;
    // A stream omits even the directory of a nested subvolume.
    return snapshot !== undefined || (await nestedSubvolumes(image.subvolume)).length === 0;
  },
  createPoint: (name, point) => volumes.snapshotCreate(locate(name), point),
  removePoint: (name, point) => volumes.snapshotDelete(locate(name), point),
  restorePoint: (name, point) => volumes.snapshotRollback(locate(name), point),
  async send(name, { snapshot, base }, sink, signal) {
    const image = locate(name);
    const args = [...(base ? ['-p', snapshotPath(image, base)] : []), snapshotPath(image, snapshot)];
    await btrfs(['--quiet', 'send', ...args], { onData: sink, signal, waitForExitOnAbort: true });
  },
  async receive(name, { snapshot, size }, input, signal) {
    const image = locate(name);
    const path = snapshotPath(image, snapshot);
    if (await isSubvolume(path)) throw exists(`${name}@${snapshot}`);
    await volumes.stage(image.vmid, async (staged) => {
      // With --chroot, the symlinks of a container cannot redirect a write to the node's files.
      const args = ['--quiet', 'receive', '--chroot', staged];
      await btrfs(args, { inputFrom: input, signal, waitForExitOnAbort: true });
      const received = join(staged, basename(path));
      await run('sync', ['--file-system', received]);
      await assertWithinQuota(received, size);
      // A read-only subvolume cannot move to another directory, but a read-only snapshot keeps its received UUID.
      await snapshotSubvolume(received, path, { readOnly: true });
      await limitSubvolume(path, size);
      await syncFolder(dirname(path));
    });
  },
});

/** A stream has zeros in place of punched holes. After a failover, a volume above its quota would refuse all writes. */
async function assertWithinQuota(path: string, size: number): Promise<void> {
  if (size === 0 || ((await usageOf(path))?.used ?? 0) <= size) return;
  throw new RyokanError(
    'failed',
    msg`[replication.overQuota] the received snapshot exceeds the size of its volume`,
  );
}
