/**
 * Builds the block nodes of a drive. From the guest device downward, they are:
 * - `drive-scsi0`: throttle filter. It is always present on a disk so that limits can be set at runtime.
 * - `format-scsi0`: image format. Block jobs and snapshots operate here, below the node that the device is
 *   attached to.
 * - `file-scsi0`: file, block device or network protocol.
 *
 * CD-ROM drives and SCSI passthrough disks have no filter. For a CD-ROM drive, `drive-ide2` is the format
 * node and is replaced on a media change.
 */

import type { QemuDrive } from '@ryokan/api/schema/qemu-drive.ts';
import { msg } from '@ryokan/api/text.ts';
import { type NodeNames, throttleGroupOf } from '../../qmp/block-graph.ts';
import type { JsonObject } from '../../qmp/client.ts';
import type { DeviceSink } from '../arguments.ts';
import { type CommandLineContext, invalidConfigError, notProvided, notSupported } from '../context.ts';
import type { ConfiguredDrive } from '../drive-options.ts';
import type { IoUringSupport, ResolvedVolume } from '../host-input.ts';

/** Options that must be the same on all nodes of a drive. */
interface NodeOptions {
  readonly [option: string]: JsonObject[string];
}

/** Block drivers that do their I/O through the local kernel and accept the `aio` option. */
const localDrivers = new Set(['file', 'host_device', 'host_cdrom']);

/** Returns the protocol node, the bottom node that accesses the volume. */
export function fileNode(volume: ResolvedVolume, name: string, options: NodeOptions): JsonObject {
  return { ...volume.source, 'node-name': name, ...options };
}

/**
 * QEMU objects that must exist before a drive's device is added. The throttle group comes first (CD-ROM
 * drives have none), then the block nodes.
 */
export interface DriveNodes {
  readonly throttleGroup?: { readonly id: string; readonly limits: JsonObject };
  /** Arguments for `blockdev-add`. The node is named `drive-<key>` when QEMU starts. */
  readonly root: JsonObject;
}

/**
 * Returns true if the guest's SCSI commands are passed through to the disk (`scsiblock`). This works only for
 * a SCSI disk of the host. The option has no effect on other volumes.
 */
export const usesScsiPassthrough = (
  volume: ResolvedVolume | undefined,
  { scsiblock, file }: QemuDrive,
): boolean =>
  scsiblock === true &&
  file.startsWith('/') &&
  volume?.source.driver === 'host_device' &&
  volume.scsiDisk !== false;

/** Adds the block nodes of a drive, rooted at `drive-<key>`. Adds nothing for an empty CD-ROM drive. */
export function addDriveNodes(guest: CommandLineContext, drive: ConfiguredDrive, args: DeviceSink): void {
  if (drive.empty) return;
  const volume = guest.host.volumes[drive.key];
  if (!volume) throw notProvided(drive.key, `its volume '${drive.options.file}'`);
  const allowsHoles = guest.host.sparseDisks?.includes(drive.key) === true;
  const { throttleGroup, root } = driveNodes(drive, { ...volume, allowsHoles }, guest.host.ioUring);
  if (throttleGroup) args.object('throttle-group', throttleGroup.id, { limits: throttleGroup.limits });
  else if (Object.keys(throttleLimits(drive.key, drive.options)).length > 0)
    guest.note(
      msg`[qemu.limitsIgnored] ${drive.key}: ignoring the I/O limits, which are not supported with scsiblock=1`,
    );
  args.blockdev(root);
}

/**
 * Returns the throttle group and block nodes of a drive. To hotplug them, pass the group to `object-add` and
 * then the root to `blockdev-add`.
 */
export function driveNodes(
  drive: ConfiguredDrive,
  volume: ResolvedVolume,
  ioUring: IoUringSupport,
  names: NodeNames = initialNodeNames(drive.key),
): DriveNodes {
  const { key, options } = drive;
  if (options.snapshot)
    throw notSupported(key, msg`[qemu.snapshotOption] snapshot=1 (discarding all writes) is not supported`);
  const { root: format, file } = names;
  // The throttle filter does not pass SCSI commands through.
  if (drive.cdrom || usesScsiPassthrough(volume, options))
    return { root: imageNodes(drive, volume, { format, file }, ioUring) };
  const id = throttleGroupOf(names.root);
  return {
    throttleGroup: { id, limits: throttleLimits(key, options) },
    root: {
      'node-name': names.root,
      driver: 'throttle',
      'throttle-group': id,
      ...commonOptions(drive, volume),
      file: imageNodes(drive, volume, names, ioUring),
    },
  };
}

const initialNodeNames = (key: string): NodeNames => ({
  root: `drive-${key}`,
  format: `format-${key}`,
  file: `file-${key}`,
});

/**
 * Returns the format node and its file node with the drive's options. The caller chooses the node names,
 * which are limited to 31 bytes.
 */
export function imageNodes(
  drive: ConfiguredDrive,
  volume: ResolvedVolume,
  names: { readonly format: string; readonly file: string },
  ioUring: IoUringSupport,
): JsonObject {
  const common = commonOptions(drive, volume);
  const local = localDrivers.has(volume.source.driver);
  const aio = local ? { aio: asyncIo(drive, volume, common, ioUring) } : {};
  return layeredImage(drive.key, volume, names, (layer, { format, file }) => ({
    'node-name': format,
    driver: volume.format,
    ...(volume.keyId === undefined ? {} : { 'key-secret': volume.keyId }),
    ...common,
    ...detectZeroes(drive),
    file: fileNode(layer, file, { ...common, ...aio, ...(volume.allowsHoles ? { discard: 'unmap' } : {}) }),
  }));
}

/**
 * Returns an image node with its backing chain nested inside it. The backing nodes are named
 * `format-scsi0-2`, `format-scsi0-3` and so on. The chain is listed explicitly. If QEMU opened a backing
 * image implicitly, the image could not be renamed or merged while the VM runs.
 *
 * Only the active layer is locked, as after a live snapshot. qemu-img must be able to read the other layers to
 * merge a snapshot on another branch.
 */
export function layeredImage(
  key: string,
  volume: ResolvedVolume,
  names: { readonly format: string; readonly file: string },
  image: (layer: ResolvedVolume, names: { readonly format: string; readonly file: string }) => JsonObject,
): JsonObject {
  const below = volume.layers ?? [];
  const nodes = below.map((source, index) =>
    image(
      { ...volume, source: { ...source, locking: 'off' } },
      { format: `format-${key}-${index + 2}`, file: `file-${key}-${index + 2}` },
    ),
  );
  return [image(volume, names), ...nodes].reduceRight((backing, upper) => ({ ...upper, backing }));
}

/**
 * Returns the cache, discard and read-only options. They must be set on every node in the chain, because each
 * node checks only its own.
 */
function commonOptions(drive: ConfiguredDrive, volume: ResolvedVolume): NodeOptions {
  const { discard } = drive.options;
  // CD-ROM images are read repeatedly, often by several VMs, so they benefit from the host's page cache. A
  // disk is used by a single VM, so it bypasses the page cache.
  const cache = drive.options.cache ?? (drive.cdrom ? 'writeback' : 'none');
  const direct =
    (cache === 'none' || cache === 'directsync') && volume.directIo !== false && !volume.isMisaligned;
  return {
    'read-only': drive.cdrom || Boolean(drive.options.ro) || Boolean(volume.readOnly),
    cache: { direct, 'no-flush': cache === 'unsafe' },
    discard: discard === 'on' ? 'unmap' : 'ignore',
  };
}

function asyncIo(
  drive: ConfiguredDrive,
  volume: ResolvedVolume,
  common: NodeOptions,
  ioUring: IoUringSupport,
): string {
  const direct = (common.cache as { readonly direct: boolean }).direct;
  const aio = volume.isMisaligned && drive.options.aio === 'native' ? undefined : drive.options.aio;
  if (aio === 'native' && !direct) {
    throw invalidConfigError(
      drive.key,
      msg`[qemu.nativeIo] aio=native requires cache=none or cache=directsync, and a storage with direct I/O`,
    );
  }
  if (aio === 'io_uring' && ioUring === 'none')
    throw notSupported(drive.key, msg`[qemu.noIoUring] io_uring is not available on this node`);
  if (aio !== undefined) return aio;
  if (ioUring !== 'default' || (volume.avoidIoUring && !direct)) return 'threads';
  return volume.avoidIoUring === 'always' ? 'native' : 'io_uring';
}

function detectZeroes(drive: ConfiguredDrive): NodeOptions {
  if (drive.cdrom || drive.options.detect_zeroes === false) return {};
  return { 'detect-zeroes': drive.options.discard === 'on' ? 'unmap' : 'on' };
}

const mib = 1024 * 1024;

/** Pairs of the I/O direction in QEMU's option names and the matching suffix in config keys. */
const directions = [
  ['total', ''],
  ['read', '_rd'],
  ['write', '_wr'],
] as const;

/**
 * Converts a drive's I/O limits to QEMU's `ThrottleLimits`. Rates are in bytes or operations per second, and
 * burst lengths are in seconds. The result is also passed to `qom-set limits` when the limits change at
 * runtime (throttle-group.ts).
 */
export function throttleLimits(key: string, options: QemuDrive): { readonly [limit: string]: number } {
  const limits: Record<string, number> = {};
  for (const kind of ['bps', 'iops'] as const) {
    for (const [direction, suffix] of directions) {
      const rate = kind === 'iops' ? options[`iops${suffix}`] : bytesPerSecond(options, suffix);
      const burst = kind === 'iops' ? options[`iops${suffix}_max`] : bytes(options[`mbps${suffix}_max`]);
      const seconds = options[`${kind}${suffix}_max_length`];
      if (burst && (!rate || burst < rate)) {
        throw invalidConfigError(
          key,
          msg`[qemu.burstBelowLimit] the burst limit of ${kind}${suffix} must not be below its normal limit`,
        );
      }
      if (rate) limits[`${kind}-${direction}`] = rate;
      if (burst) limits[`${kind}-${direction}-max`] = burst;
      if (burst && seconds) limits[`${kind}-${direction}-max-length`] = seconds;
    }
    if (limits[`${kind}-total`] && (limits[`${kind}-read`] || limits[`${kind}-write`])) {
      const names = kind === 'iops' ? 'iops' : 'mbps';
      throw invalidConfigError(
        key,
        msg`[qemu.totalAndSingleLimit] ${names} limits reads and writes together and cannot be combined with ${names}_rd and ${names}_wr`,
      );
    }
  }
  return limits;
}

const bytes = (mbps: number | undefined) => (mbps === undefined ? undefined : Math.floor(mbps * mib));

function bytesPerSecond(options: QemuDrive, suffix: '' | '_rd' | '_wr'): number | undefined {
  return bytes(options[`mbps${suffix}`]) ?? options[`bps${suffix}`];
}
