/** Checks, without creating a volume, that a container backup is intact and can be unpacked. */
import { posix } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { requireLxcConfig } from '../../guests/lxc/config.ts';
import { idRanges } from '../../guests/lxc/ids.ts';
import { withoutVolumes } from '../../guests/lxc/lifecycle/create.ts';
import { containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import { newVolumeRequest } from '../../guests/lxc/volumes/volume-value.ts';
import { planVolume, prepareVolume } from '../../guests/lxc/volumes/volumes.ts';
import type { IdRange } from '../../host/process/user-namespace.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { encodeName } from '../../util/file-name.ts';
import type { DataRange, FileEntry } from '../../util/tar-stream/file-entry.ts';
import type { TarMember } from '../../util/tar-stream/tar-reader.ts';
import type { BackupSource } from '../core/source.ts';
import type { PlannedVolume } from '../core/strategy.ts';
import { hostMountsIn } from './backed-up-volumes.ts';
import { scan } from './browse/scan.ts';
import { mountOf } from './mount-paths.ts';
import { readContainerConfig } from './read-config.ts';

interface ContainerRestore {
  readonly source: BackupSource;
  /** The new config, in which each volume has the form STORAGE:SIZE. */
  readonly values: ConfigProperties;
  readonly mountPaths: Readonly<Record<string, string>>;
}

const mib = 1024 ** 2;
const maxPathBytes = 4093;

export async function verifyRestore(
  services: GuestServices,
  vmid: number,
  restore: ContainerRestore,
  task: TaskContext,
): Promise<PlannedVolume[]> {
  const { source, values } = restore;
  const ids = idRanges(requireLxcConfig(withoutVolumes(values), vmid));
  for (const { key } of hostMountsIn(values))
    await prepareVolume({ services, vmid, ids }, key, values[key] ?? '', task);
  const volumes = await newVolumes(services, restore);
  const paths = volumes.map(({ path }) => path);
  const total = volumes.reduce((sum, { size }) => sum + size, 0);
  let done = 0;
  const count = ({ entry, ranges }: TarMember) => {
    const mount = mountOf(`/${entry.path}`, paths);
    const volume = volumes.findLast(({ path }) => path === mount);
    if (!volume || entry.path.startsWith('dev/')) return;
    assertUnpackable(entry, ids);
    const bytes = spaceOf(entry, ranges, volume.layout.blockBytes);
    volume.bytes += bytes;
    if (entry.type !== 'hardlink') volume.inodes++;
    done += bytes;
    task.progress(Math.min(0.99, done / (total || Infinity)), msg`[backup.verifyingNote] verifying`);
  };
  await scan({ backup: source, place: '', signal: task.signal }, count, true);
  await readContainerConfig(source, 'pct.fw', task.signal);
  return volumes.map(({ key, storage, format, size, layout, bytes, inodes }) => {
    // Only root of the node can use the blocks that ext4 reserves.
    const reserved = format === 'raw' && ids.length > 0 ? size * 0.05 : 0;
    if ((size > 0 && bytes + layout.overheadBytes + reserved > size) || inodes > layout.inodes)
      throw new RyokanError(
        'no-space',
        msg`[backup.filesMayNotFit] ${key}: ${inodes} files with ${readableSize(bytes)} may not fit into a volume of ${readableSize(size)}. The guest is unchanged. Choose a larger size with --${key}`,
      );
    return { storage, size: format === 'raw' ? size : 0, dataBytes: bytes + layout.overheadBytes };
  });
}

async function newVolumes(services: GuestServices, { values, mountPaths }: ContainerRestore) {
  const volumes = [];
  for (const { key, value } of containerVolumes(values)) {
    const request = newVolumeRequest(value);
    if (!request) continue;
    const { format, size } = await planVolume(services, key, value, request);
    const layout =
      format === 'raw' ? ext4Layout(size) : { blockBytes: 4096, overheadBytes: 0, inodes: Infinity };
    volumes.push({
      key,
      path: mountPaths[key] ?? '/',
      storage: request.storage,
      format,
      size,
      layout,
      bytes: 0,
      inodes: 0,
    });
  }
  return volumes;
}

/** Pairs of a file system size and the journal that mkfs.ext4 creates below that size, in MiB. */
const journalSizes = [
  [32, 1],
  [256, 4],
  [512, 8],
  [1024, 16],
  [2048, 32],
  [16_384, 64],
  [32_768, 128],
  [65_536, 256],
  [131_072, 512],
] as const;

/** Estimates what mkfs.ext4 creates with Debian's mke2fs.conf, erring on the side of less space. */
export function ext4Layout(size: number): { blockBytes: number; overheadBytes: number; inodes: number } {
  const isSmall = size < 512 * mib;
  const inodes =
    size / (isSmall ? 4096 : size < 4 * mib * mib ? 16_384 : size < 16 * mib * mib ? 32_768 : 65_536);
  const journal = (journalSizes.find(([limit]) => size < limit * mib)?.[1] ?? 1024) * mib;
  // Group descriptors, bitmaps, and the blocks that the kernel sets aside for its own metadata.
  const other = size * 0.001 + Math.min(size * 0.05, 64 * mib);
  return {
    blockBytes: isSmall ? 1024 : 4096,
    overheadBytes: inodes * 256 + journal + other,
    inodes: inodes * 0.99 - 11,
  };
}

function spaceOf(entry: FileEntry, ranges: readonly DataRange[], blockBytes: number): number {
  const { path, type, link, xattrs, acl } = entry;
  const data = ranges.reduce((sum, { length }) => sum + Math.ceil(length / blockBytes), 0);
  // These do not fit into the inode, or may not.
  const extra = [
    type === 'folder',
    type === 'symlink' && link.length >= 60,
    xattrs.size > 0 || acl,
    ranges.length > 4,
  ];
  const directoryEntryBytes = 2 * (12 + encodeName(posix.basename(path)).length);
  return (data + extra.filter(Boolean).length) * blockBytes + directoryEntryBytes + 16 * ranges.length;
}

export function assertUnpackable({ path, type, uid, gid, device }: FileEntry, ids: readonly IdRange[]): void {
  const isMapped = (id: number, wanted: IdRange['kind']) =>
    ids.some(
      ({ kind = wanted, container, count }) => kind === wanted && id >= container && id < container + count,
    );
  const isDevice = type === 'block' || (type === 'character' && device.major + device.minor > 0);
  const isPermitted = ids.length === 0 || (!isDevice && isMapped(uid, 'user') && isMapped(gid, 'group'));
  if (isPermitted && encodeName(path).length <= maxPathBytes) return;
  throw new RyokanError(
    'unsupported',
    msg`[backup.fileNotRestorable] '/${path.slice(0, 200)}' cannot be restored, because its path is too long, or an unprivileged container cannot have its owner or type. The guest is unchanged. Restore to another storage with --ignore-unpack-errors`,
  );
}
