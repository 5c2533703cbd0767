/** Copies an application's data from its present root file system to that of a new image. */

import { mkdir, rm, statfs } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { crc32 } from 'node:zlib';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ChangedFilesPolicy } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { msg } from '@ryokan/api/text.ts';
import { CopyError } from '../../../storage/copy/files/copy-error.ts';
import { runInRoot } from '../../../storage/copy/files/root-sandbox.ts';
import { syncTree } from '../../../storage/copy/files/sync-tree.ts';
import { copyTree } from '../../../storage/copy/files/tar/copy-tree.ts';
import { flushTree, sandboxOf, type TreePlace } from '../../../storage/copy/files/tree-place.ts';
import {
  type FileList,
  type FileVersion,
  linkVersion,
  maxChecksumBytes,
} from '../../../storage/sources/oci/file-list.ts';
import { displayName, encodeName, nameFromLatin1, parentOf } from '../../../util/file-name.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { ChangeContext } from '../../core/guest-services.ts';
import { stagePath } from '../host-input.ts';
import { isRunning, monitorProcess } from '../lifecycle/process.ts';
import { ContainerTree } from '../setup/tree.ts';
import { readImageFiles } from '../template/image-files.ts';
import { MountNamespace } from '../volumes/mount-namespace.ts';
import { parseVolume } from '../volumes/volume-value.ts';
import { mountArguments, type VolumeOwner } from '../volumes/volumes.ts';
import { changedFiles } from './changed-files.ts';
import { mountPaths, volumesInRoot } from './new-root.ts';

export interface CarryOver {
  readonly owner: VolumeOwner;
  readonly properties: ConfigProperties;
  /** Volume ID. */
  readonly newRoot: string;
  readonly policy: ChangedFilesPolicy;
}

interface Root extends TreePlace {
  readonly tree: ContainerTree;
  /** The path of the root for this process. */
  readonly path: string;
}

/** The root of a running container is read where its LXC monitor has it, so that it is never mounted twice. */
async function withRoots<T>(
  { owner: { services, vmid, ids }, properties, newRoot }: CarryOver,
  work: (from: Root, to: Root) => Promise<T>,
): Promise<T> {
  const present = parseVolume('rootfs', properties.rootfs ?? '');
  const namespace = await MountNamespace.open([], services.paths.lxcRun);
  const mounted: string[] = [];
  const rootAt = (pid: number, folder: string): Root => {
    const path = `/proc/${pid}/root${folder}`;
    return { namespace: pid, folder, path, tree: new ContainerTree(path, ids) };
  };
  const mount = async (name: string, value: typeof present): Promise<Root> => {
    const folder = namespace.folder(name);
    await namespace.mount(await mountArguments({ services }, 'rootfs', value, folder));
    mounted.push(folder);
    return rootAt(namespace.pid, folder);
  };
  try {
    const monitor = monitorProcess(services.paths, vmid);
    return await work(
      monitor ? rootAt(monitor.pid, stagePath('rootfs')) : await mount('old', { ...present, ro: false }),
      await mount('new', { ...present, volume: newRoot, ro: false }),
    );
  } finally {
    try {
      // The volumes are mounted again right afterward, so their release must be complete.
      for (const folder of mounted) await namespace.unmount(folder);
    } finally {
      namespace.close();
    }
  }
}

const maxListedFiles = 2_000_000;

/** Lists the files, folders and links outside the `skipped` folders. In a root that is in use, they can vanish meanwhile. */
async function listFiles(root: Root, skipped: readonly string[], isInUse: boolean, signal: AbortSignal) {
  const files = new Map<string, FileVersion>();
  const bytes = new Map<string, number>();
  let fields = [''];
  const onData = (chunk: Buffer) => {
    fields = [...fields.slice(0, -1), ...(fields.at(-1) + chunk.toString('latin1')).split('\0')];
    const complete = fields.splice(0, Math.floor((fields.length - 1) / 3) * 3);
    for (let index = 0; index < complete.length; index += 3) {
      const [facts = '', name = '', target = ''] = complete.slice(index, index + 3);
      const [kind, size, time, kib] = facts.split(' ');
      const [path, mtime] = [nameFromLatin1(name), Math.floor(Number(time))];
      if (kind === 'l') files.set(path, linkVersion(Buffer.from(target, 'latin1'), mtime));
      else if (kind === 'f' || kind === 'd') files.set(path, { kind, size: Number(size), mtime });
      bytes.set(path, Number(kib) * 1024);
    }
    if (files.size > maxListedFiles)
      throw new RyokanError(
        'unsupported',
        msg`[application.tooManyFiles] the root file system has more than ${maxListedFiles} files. Give the folders with data a mount point first`,
      );
  };
  const prunes = skipped.flatMap((path) => [
    '-path',
    `/rootfs${path.replace(/[\\*?[]/g, '\\$&')}`,
    '-prune',
    '-o',
  ]);
  const args = ['/rootfs', '-mindepth', '1', ...prunes, '-printf', '%y %s %Ts %k\\0%P\\0%l\\0'];
  await runInRoot(sandboxOf(root), '/usr/bin/find', args, {
    onData: async (chunk) => onData(chunk),
    okCodes: isInUse ? [0, 1] : [0],
    signal,
  });
  return { files, bytes };
}

async function compare(
  { owner, properties, policy }: CarryOver,
  from: Root,
  to: Root,
  isInUse: boolean,
  signal: AbortSignal,
) {
  const volumes = volumesInRoot(properties).filter((path) => from.tree.kind(path) === 'folder');
  const { files, bytes } = await listFiles(from, volumes, isInUse, signal);
  const oldImage = readImageFiles(from.tree);
  const newImage: FileList = readImageFiles(to.tree) ?? (await listFiles(to, [], false, signal)).files;
  const relative = (paths: readonly string[]) => paths.map((path) => path.slice(1));
  const checksumOf = (path: string) => {
    const size = files.get(path)?.size ?? 0;
    const content = size <= maxChecksumBytes ? from.tree.readStart(path, size) : undefined;
    return content && crc32(content);
  };
  const { kept, deleted, left } = changedFiles(
    {
      present: files,
      exists: (path) => bytes.has(path),
      oldImage,
      newImage,
      checksumOf,
      mountPoints: relative(mountPaths(properties)),
      volumes: relative(volumes),
    },
    policy,
  );
  if (policy === 'merge' && left.length > 0)
    throw new RyokanError(
      'state',
      msg`[application.filesConflict] CT ${owner.vmid} was not updated, because these files have been changed or deleted in the container, and changed in the new image: ${namesOf(left)}. Choose which version to use with the option 'changed-files': prefer-mine or prefer-image`,
    );
  const keptBytes = kept.reduce((sum, path) => sum + (bytes.get(path) ?? 0), 0);
  return { volumes, kept, deleted, left, keptBytes, isByTime: oldImage === undefined };
}

const maxNames = 10;

/** Omits the paths whose folder is listed. The container has chosen the names. */
function namesOf(paths: readonly string[]): string {
  const all = new Set(paths);
  const outermost = paths.filter((path) => !all.has(parentOf(path))).sort();
  const names = outermost.slice(0, maxNames).map(
    (path) =>
      `/${displayName(path)
        .replace(/\p{Cc}/gu, '?')
        .slice(0, 200)}`,
  );
  return [...names, ...(outermost.length > maxNames ? [`… (+${outermost.length - maxNames})`] : [])].join(
    ', ',
  );
}

/** Throws if `carryOver` would stop for a conflict or a full root. Returns the bytes of the changed files. The container can be running. */
export async function checkCarryOver(request: CarryOver, { signal }: ChangeContext): Promise<number> {
  const { services, vmid } = request.owner;
  const wasRunning = isRunning(services.paths, vmid);
  return measure(request, signal).catch((error: unknown) => {
    // A program that exits takes the mount of its root with it.
    if (wasRunning && !isRunning(services.paths, vmid)) return measure(request, signal);
    throw error;
  });
}

function measure(request: CarryOver, signal: AbortSignal): Promise<number> {
  return withRoots(request, async (from, to) => {
    const { kept, keptBytes } = await compare(request, from, to, true, signal);
    const { bfree, bsize } = await statfs(to.path);
    if (keptBytes <= bfree * bsize) return keptBytes;
    throw new RyokanError(
      'no-space',
      msg`[application.filesDoNotFit] CT ${request.owner.vmid} was not updated, because the new image leaves no space for ${readableSize(keptBytes)} of its own files (${namesOf(kept)}). Enlarge the root file system`,
    );
  });
}

/** The container must be stopped. Returns whether the new root has received files from outside the image's volumes. */
export function carryOver(request: CarryOver, context: ChangeContext): Promise<boolean> {
  const { signal } = context;
  return withRoots(request, async (from, to) => {
    const { volumes, kept, deleted, left, isByTime } = await compare(request, from, to, false, signal);
    if (isByTime && request.policy !== 'discard')
      context.warn(
        msg`[application.filesByTime] The container has no list of its image's files, so its own files are recognized by their dates. Older ones remain only in the snapshot or backup, and deleted ones return.`,
      );
    if (left.length > 0)
      context.log(
        msg`[application.filesLeft] the changes to these files remain only in the snapshot or backup: ${namesOf(left)}`,
      );
    if (deleted.length > 0) await deleteFiles(to, deleted, context);
    if (kept.length > 0) {
      context.log(
        msg`[application.filesKept] keeping the files that were written outside the volumes: ${namesOf(kept)}`,
      );
      const paths = Buffer.concat(kept.map((path) => encodeName(`${path}\0`)));
      const sandbox = { ...sandboxOf(to), read: { '/source': from.folder } };
      await syncTree(
        sandbox,
        { args: ['/source/', '/rootfs/'] },
        { paths, deletion: 'never' },
        { signal },
      ).catch((error: unknown) => {
        throw error instanceof CopyError ? error.forVolume('rootfs') : error;
      });
    }
    for (const path of volumes) await copyVolume(from, to, path, context);
    await flushTree(to);
    return kept.length > 0;
  });
}

async function deleteFiles(root: Root, paths: readonly string[], context: ChangeContext): Promise<void> {
  context.log(
    msg`[application.filesDeleted] leaving out the files that were deleted in the container: ${namesOf(paths)}`,
  );
  const names = paths.flatMap((path) =>
    root.tree.kind(path, false) ? [encodeName(`/rootfs/${path}\0`)] : [],
  );
  if (names.length === 0) return;
  await runInRoot(sandboxOf(root), '/usr/bin/find', ['-files0-from', '-', '-delete'], {
    inputFrom: Readable.from(names),
    signal: context.signal,
  });
}

async function copyVolume(from: Root, to: Root, path: string, context: ChangeContext): Promise<void> {
  context.log(msg`[application.carriesOver] copying '${path}', which has no mount point, to the new root`);
  // The trees are mounted only in the namespace, so these are their paths there.
  const [source, copy] = [from.tree.folderOnNode(path), to.tree.folderOnNode(path)];
  if (!copy.startsWith(`${to.folder}/`))
    throw new RyokanError(
      'unsupported',
      msg`[application.volumeIsRoot] '${path}' links to the root directory in the new image. Give it a mount point first`,
    );
  // As with a volume of Docker, the present files hide those of the new image.
  const folder = to.path + copy.slice(to.folder.length);
  await rm(folder, { recursive: true });
  await mkdir(folder);
  await copyTree(
    { namespace: to.namespace, key: path, source, copy },
    { signal: context.signal, onProgress: (fraction) => context.progress?.(fraction, path) },
  );
}
