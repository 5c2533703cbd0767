/**
 * Property strings of VM disks, such as `local:100/vm-100-disk-0.qcow2,discard=on,size=32G`. Each bus has its
 * own set of options. The `QemuDrive` type combines all of them, for code that handles disks on any bus.
 */
import { allowLaterMembers } from '../later-members.ts';
import { PropertyString } from './property-string.ts';
import { Enum, Format, type Static, Type } from './types.ts';
import { importableFormats } from './volume-id.ts';

const Optional = Type.Optional;
const flag = (description: string, rest: Record<string, unknown> = {}) =>
  Optional(Type.Boolean({ description, ...rest }));
/** Declares an alias for `field`. */
const alias = (field: string) => Optional(Type.Unsafe<never>({ type: 'string', alias: field }));

const file = Format('pve-volume-id-or-qm-path', {
  defaultKey: true,
  description:
    "Volume, 'none' (empty drive), 'cdrom' (the node's drive), or STORAGE:SIZE_IN_GiB for a new volume.",
});
const size = Optional(Format('disk-size', { description: 'Size of the volume, for information.' }));
const importFrom = Optional(
  Format('pve-volume-id-or-absolute-path', { description: 'Fill the new volume with a copy of this image.' }),
);
export const importFormat = Optional(
  Enum(importableFormats, {
    description: 'Format of the image to import (extension). Default: detected from its content.',
  }),
);

/** Returns the schemas of an I/O limit and its burst limit, such as `iops_rd` and `iops_rd_max`. */
const rate = (what: string, kind: 'iops' | 'mbps') => {
  const unit = kind === 'iops' ? 'Operations a second' : 'MB/s';
  const amount = (text: string) => {
    const options = { minimum: 0, description: text };
    return Optional(kind === 'iops' ? Type.Integer(options) : Type.Number(options));
  };
  return { limit: amount(`${unit}: ${what}.`), burst: amount(`${unit} in a burst: ${what}.`) };
};
const burstSeconds = (what: string) =>
  Optional(Type.Integer({ minimum: 1, description: `How many seconds a burst may last: ${what}.` }));
const bytesPerSecond = (what: string) =>
  Optional(Type.Integer({ minimum: 0, description: `Bytes a second: ${what} (the older form of mbps).` }));

const all = { iops: rate('reads and writes', 'iops'), mbps: rate('reads and writes', 'mbps') };
const reads = { iops: rate('reads', 'iops'), mbps: rate('reads', 'mbps') };
const writes = { iops: rate('writes', 'iops'), mbps: rate('writes', 'mbps') };

const throttleFields = {
  bps: bytesPerSecond('reads and writes'),
  bps_rd: bytesPerSecond('reads'),
  bps_wr: bytesPerSecond('writes'),
  bps_max_length: burstSeconds('bytes'),
  bps_rd_max_length: burstSeconds('bytes read'),
  bps_wr_max_length: burstSeconds('bytes written'),
  bps_rd_length: alias('bps_rd_max_length'),
  bps_wr_length: alias('bps_wr_max_length'),
  iops: all.iops.limit,
  iops_rd: reads.iops.limit,
  iops_wr: writes.iops.limit,
  iops_max: all.iops.burst,
  iops_rd_max: reads.iops.burst,
  iops_wr_max: writes.iops.burst,
  iops_max_length: burstSeconds('operations'),
  iops_rd_max_length: burstSeconds('reads'),
  iops_wr_max_length: burstSeconds('writes'),
  iops_rd_length: alias('iops_rd_max_length'),
  iops_wr_length: alias('iops_wr_max_length'),
  mbps: all.mbps.limit,
  mbps_rd: reads.mbps.limit,
  mbps_wr: writes.mbps.limit,
  mbps_max: all.mbps.burst,
  mbps_rd_max: reads.mbps.burst,
  mbps_wr_max: writes.mbps.burst,
};

const commonFields = {
  file,
  volume: alias('file'),
  size,
  'import-from': importFrom,
  'import-format': importFormat,
  format: Optional(
    Enum(['raw', 'qcow', 'qed', 'qcow2', 'vmdk', 'cloop', 'luks'], {
      description: 'Image format. Default: format of the volume. luks: encrypted (extension).',
    }),
  ),
  media: Optional(Enum(['cdrom', 'disk'], { default: 'disk', description: 'Media type of the drive.' })),
  cache: Optional(
    Enum(['none', 'writethrough', 'writeback', 'unsafe', 'directsync'], {
      description: 'Cache mode of the node. Default: none, which leaves caching to the guest.',
    }),
  ),
  aio: Optional(Enum(['native', 'threads', 'io_uring'], { description: 'Asynchronous I/O mode.' })),
  discard: Optional(Enum(['ignore', 'on'], { description: 'Pass discard (TRIM) requests to the storage.' })),
  detect_zeroes: flag('Detect writes of zeroes and free the blocks instead.'),
  serial: Optional(
    Format('urlencoded', { maxLength: 60, description: 'Serial number, URL-encoded, 20 characters.' }),
  ),
  werror: Optional(Enum(['enospc', 'ignore', 'report', 'stop'], { description: 'Action on write errors.' })),
  rerror: Optional(Enum(['ignore', 'report', 'stop'], { description: 'Action on read errors.' })),
  backup: flag('Include the disk in backups.'),
  replicate: flag('Include the volume in replication.', { default: true }),
  shared: flag('The volume is available on all nodes, even if its storage is not marked as shared.', {
    default: false,
  }),
  snapshot: flag('Discard all writes when the guest stops.'),
  ...throttleFields,
};

/** Image format of auxiliary volumes such as the EFI disk, which do not support `luks`. */
const plainFormat = Optional(
  Enum(['raw', 'qcow', 'qed', 'qcow2', 'vmdk', 'cloop'], {
    description: 'Image format. Default: format of the volume.',
  }),
);

const ssd = flag('Present the disk as an SSD.');
const wwn = Optional(
  Type.String({ pattern: '0x[0-9a-fA-F]{16}', description: 'World-wide name: 0x and 16 hex digits.' }),
);
const iothread = flag('Use a separate I/O thread for this disk.');
const readOnly = flag('Read-only.');
/** Returns the schema of a SCSI INQUIRY string: the vendor (8 characters) or the product (16 characters). */
const inquiry = (length: number, what: string) =>
  Optional(
    Type.String({
      pattern: `[A-Za-z0-9_\\s-]{0,${length}}`,
      description: `${what}, up to ${length} characters.`,
    }),
  );

export const ideDriveFields = Type.Object({
  ...commonFields,
  ssd,
  wwn,
  model: Optional(
    Format('urlencoded', { maxLength: 120, description: 'Model name, URL-encoded, 40 characters.' }),
  ),
});
export const sataDriveFields = Type.Object({ ...commonFields, ssd, wwn });
export const scsiDriveFields = Type.Object({
  ...commonFields,
  ssd,
  wwn,
  iothread,
  ro: readOnly,
  queues: Optional(Type.Integer({ minimum: 2, description: 'Request queues; virtio-scsi-single only.' })),
  scsiblock: flag('Pass SCSI commands through to the block device of the node.', { default: false }),
  vendor: inquiry(8, 'Vendor'),
  product: inquiry(16, 'Product'),
});
export const virtioDriveFields = Type.Object({ ...commonFields, iothread, ro: readOnly });
export const efidiskFields = Type.Object({
  file,
  volume: alias('file'),
  size,
  'import-from': importFrom,
  'import-format': importFormat,
  format: plainFormat,
  efitype: Optional(
    Enum(['2m', '4m'], { default: '2m', description: 'Size of the firmware; 4m for new guests.' }),
  ),
  'pre-enrolled-keys': flag('Enroll the Secure Boot keys of Microsoft and common distributions.', {
    default: false,
  }),
  'ms-cert': Optional(
    Enum(['2011', '2023', '2023w', '2023k'], {
      default: '2011',
      description:
        'Microsoft certificates on the volume. A new disk with keys gets 2023k unless you specify 2011. Changing it to a value of 2023 enrolls them, in a running VM at its next start. Suspend BitLocker first.',
    }),
  ),
});
export const tpmstateFields = Type.Object({
  file,
  volume: alias('file'),
  size,
  'import-from': importFrom,
  'import-format': importFormat,
  format: Optional(
    Enum(['raw', 'qcow2', 'vmdk'], { description: 'Image format. Default: format of the volume.' }),
  ),
  version: Optional(Enum(['v1.2', 'v2.0'], { default: 'v1.2', description: 'TPM version.' })),
});
export const unusedFields = Type.Object({
  file: Format('pve-volume-id', {
    defaultKey: true,
    description: 'Unused volume of this guest.',
  }),
  volume: alias('file'),
  // Only used when `qm disk import` creates a volume. Never stored in the config.
  'import-from': importFrom,
  'import-format': importFormat,
  format: commonFields.format,
});

allowLaterMembers(
  ideDriveFields,
  sataDriveFields,
  scsiDriveFields,
  virtioDriveFields,
  efidiskFields,
  tpmstateFields,
  unusedFields,
);

/** Disk options of all buses. Options that the disk's bus does not support are never set. */
export type QemuDrive = Static<typeof scsiDriveFields> & { readonly model?: string };
export type QemuEfidisk = Static<typeof efidiskFields>;
export type QemuTpmstate = Static<typeof tpmstateFields>;

export const IdeDrive = PropertyString(ideDriveFields, { description: 'IDE disk or CD-ROM drive.' });
export const SataDrive = PropertyString(sataDriveFields, { description: 'SATA disk or CD-ROM drive.' });
export const ScsiDrive = PropertyString(scsiDriveFields, { description: 'SCSI disk or CD-ROM drive.' });
export const VirtioDrive = PropertyString(virtioDriveFields, { description: 'VirtIO block device.' });
export const Efidisk = PropertyString(efidiskFields, {
  description: 'EFI disk, which stores the UEFI variables.',
});
export const Tpmstate = PropertyString(tpmstateFields, {
  description: 'TPM state volume.',
});
export const UnusedDrive = PropertyString(unusedFields, {
  description: 'Unused volume.',
});

/** First major version of QEMU on which a VM with `iothread=1` gets incremental backups and replication. */
export const minIoThreadBackupQemu = 10;
