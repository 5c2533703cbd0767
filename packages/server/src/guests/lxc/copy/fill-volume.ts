/**
 * Copies container volumes. Images are copied directly, and the file tree is copied if the source or target
 * is a directory.
 */

import { stat } from 'node:fs/promises';
import { parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { openForSync } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { copyTree } from '../../../storage/copy/files/tar/copy-tree.ts';
import { flushTree } from '../../../storage/copy/files/tree-place.ts';
import type { CopyPlan, FillOptions, NewVolume } from '../../core/copy/copy-plan.ts';
import { fillImageVolume } from '../../core/copy/volume-copy.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { fileSystemOf } from '../volumes/file-system.ts';
import { MountNamespace } from '../volumes/mount-namespace.ts';
import {
  clearInterruptedCheck,
  isOnSharedStorage,
  setProtectionOfCopy,
} from '../volumes/mount-protection.ts';
import { initEmptyVolume } from '../volumes/volumes.ts';

/** Copies an idle container volume, or one of its snapshots, into a new volume. */
export async function fillVolume(
  services: GuestServices,
  _vmid: number,
  plan: CopyPlan,
  target: NewVolume,
  options: FillOptions,
): Promise<void> {
  if (plan.source.format === 'raw' && plan.format === 'raw') {
    await fillImageVolume(services, plan, target, options);
    return setProtectionOfCopy(
      await services.storage.path(target.volid),
      isOnSharedStorage(services, target.volid),
    );
  }
  const { storage } = services;
  const to = await storage.path(target.volid);
  // The root directory gets its owner and mode from the source.
  if (plan.format === 'raw') await initEmptyVolume(services, target.volid, 'raw', []);
  // This can mount a ZFS dataset, which an existing namespace sees only if the host's mounts are shared.
  const [from, into] = [await sourceMount(services, plan), await mountOf(plan.format, to, 'rw')];
  // A private namespace hides the mounts from other processes and removes them when this process exits, even
  // after a crash.
  const namespace = await MountNamespace.open([], services.paths.lxcRun);
  try {
    const [source, copy] = [namespace.folder('source'), namespace.folder('copy')];
    await withMount(namespace, from, source, () =>
      withMount(namespace, into, copy, async () => {
        await copyTree(
          { namespace: namespace.pid, key: plan.key, source, copy },
          { ...options, mustWait: () => storage.mustWait(plan.storage) },
        );
        // Unmounting would not report a failed write.
        await flushTree({ namespace: namespace.pid, folder: copy });
      }),
    );
  } finally {
    namespace.close();
  }
  // Sync so that a copy reported as complete survives a power failure.
  if ((await stat(to)).isFile()) {
    const image = await openForSync(to);
    await image.sync().finally(() => image.close());
  } else await run('sync', plan.format === 'raw' ? [to] : ['--file-system', to]);
}

/**
 * Runs `work` with a volume mounted, and unmounts it before returning. The volume may be mounted again right
 * afterward, and two concurrent mounts would corrupt an image.
 */
async function withMount(
  namespace: MountNamespace,
  mount: readonly string[],
  target: string,
  work: () => Promise<void>,
): Promise<void> {
  await namespace.mount([...mount, target]);
  try {
    await work();
  } finally {
    await namespace.unmount(target);
  }
}

/**
 * Returns the mount arguments for the source. Base volumes and snapshots are mounted read-only. Other volumes
 * are mounted read-write, because their journal may need to be replayed.
 */
async function sourceMount(services: GuestServices, { source, snapshot }: CopyPlan): Promise<string[]> {
  const { storage } = services;
  const name = parseVolumeName(source.volid.slice(source.volid.indexOf(':') + 1));
  const readOnly = snapshot !== undefined || (name.kind === 'image' && name.isBase);
  const path =
    snapshot === undefined
      ? await storage.path(source.volid)
      : String((await storage.imageSource(source.volid, snapshot)).source.filename);
  if (!readOnly) await clearInterruptedCheck(path);
  return mountOf(source.format, path, readOnly ? 'ro' : 'rw');
}

/**
 * Returns the mount(8) arguments, except for the target. Device nodes and setuid programs are disabled while
 * the tree is copied.
 *
 * `frozen` is read-only access to a snapshot that is known to come from a frozen file system. A freeze writes all data
 * of XFS but leaves its log dirty, so the log is skipped. In any other snapshot, skipping it could hide files.
 */
export async function mountOf(
  format: string,
  path: string,
  access: 'ro' | 'rw' | 'frozen',
): Promise<string[]> {
  const mode = access === 'rw' ? 'rw' : 'ro';
  if (format === 'subvol') return ['--bind', '-o', `${mode},nodev,nosuid`, path];
  // XFS needs `nouuid`, because the source volume or its snapshot may be mounted at the same time and has the
  // same file system UUID.
  const xfsOptions = access === 'frozen' ? ',nouuid,norecovery' : ',nouuid';
  const extraOptions = (await fileSystemOf(path)) === 'xfs' ? xfsOptions : '';
  return ['-o', `loop,${mode},nodev,nosuid,noatime${extraOptions}`, path];
}

const mib = 1024 ** 2;

/**
 * Returns the image size needed for a directory: its disk usage plus file system overhead, rounded up to
 * whole GiB.
 */
export async function imageSizeForDirectory({ storage }: GuestServices, volid: string): Promise<number> {
  const path = await storage.path(volid);
  const { stdout } = await run('du', ['--summarize', '--block-size=1', path]);
  const used = Number(/^\d+/.exec(stdout)?.[0] ?? 0);
  return Math.ceil((used * 1.25 + 256 * mib) / (1024 * mib)) * 1024 * mib;
}
