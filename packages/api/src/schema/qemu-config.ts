/**
 * Schema of the VM config. It covers every key of `qemu-server/<vmid>.conf`, plus the extra parameters of
 * create and update requests. The server uses it for validation, and the Web UI builds its forms from it.
 * Each option also declares its traits; see traits/declare.ts.
 */

import { allowIdentityMismatch, keepReplaced, removeFirst } from './backup-options.ts';
import { serviceCheckFields } from './traits/service-check.ts';
import './qemu-formats.ts';
import { PropertyString } from './property-string.ts';
import { Efidisk, IdeDrive, SataDrive, ScsiDrive, Tpmstate, UnusedDrive, VirtioDrive } from './qemu-drive.ts';
import { QemuIpconfig, QemuNetDevice } from './qemu-net.ts';
import {
  AmdSev,
  agentFields,
  audioFields,
  bootFields,
  CloudInitFiles,
  cpuFields,
  hostpciFields,
  IntelTdx,
  ivshmemFields,
  machineFields,
  memoryFields,
  numaFields,
  rngFields,
  SpiceEnhancements,
  smbiosFields,
  storedAgentFields,
  usbFields,
  vgaFields,
  virtiofsFields,
  watchdogFields,
} from './qemu-options.ts';
import {
  cloudInit,
  disk,
  hostDevice,
  management,
  memory,
  network,
  option,
  processor,
  setting,
  state,
  virtualHardware,
} from './traits/declare.ts';
import { DisplayName, Enum, Format, family, type Static, StorageId, type TObject, Type } from './types.ts';

const Optional = Type.Optional;
const interfaceName =
  'net(?:[12]?\\d|3[01])=en(?:(?:s|p0s)(?:[3-9]|1\\d|2[0-3])|s(?:3[2-9]|[4-9]\\d|[1-9]\\d{2,4})|o(?:[1-9]\\d{0,3}|1[0-5]\\d{3}))';
const flag = (description: string, rest: Record<string, unknown> = {}) =>
  Optional(Type.Boolean({ description, ...rest }));
const text = (description: string, rest: Record<string, unknown> = {}) =>
  Optional(Type.String({ description, ...rest }));
const number = (description: string, rest: Record<string, unknown> = {}) =>
  Optional(Type.Integer({ description, ...rest }));

/** Name, metadata and lifecycle options of the VM. */
const generalFields = {
  name: management(Format('dns-name', { description: 'Name of the guest.' })),
  'display-name': management(DisplayName(), { cloned: false }),
  description: management(text('Notes, in Markdown.', { maxLength: 8192, confidential: true })),
  tags: management(Format('pve-tag-list', { description: 'Tags for filtering and grouping guests.' })),
  ostype: setting(
    Enum(
      [
        'other',
        'wxp',
        'w2k',
        'w2k3',
        'w2k8',
        'wvista',
        'win7',
        'win8',
        'win10',
        'win11',
        'l24',
        'l26',
        'solaris',
      ],
      { default: 'other', description: 'Operating system of the guest; determines defaults.' },
    ),
  ),
  stack: management(flag('The guest runs the Compose project in /srv/stack with Docker (extension).'), {
    bootTest: true,
    archive: 'comment',
    targetFlag: 'stacks',
  }),
  onboot: management(flag('Start at boot.', { default: false })),
  startup: management(Format('pve-startup-order', { description: 'order=N,up=SECONDS,down=SECONDS' }), {
    affectsNode: true,
  }),
  ...serviceCheckFields,
  protection: management(flag('Prevent the removal of the guest and its disks.', { default: false })),
  template: management(flag('Template: can be cloned, but not started.', { default: false }), {
    immediate: false,
    cloned: false,
  }),
  autostart: setting(flag('Obsolete; has no effect.', { default: false }), { bootTest: false }),
  hookscript: option(
    Format('pve-volume-id', {
      description: 'Hook script (snippet), run when the guest starts and stops (root only).',
    }),
    { immediate: true },
  ),
  hotplug: virtualHardware(
    Format('pve-hotplug-features', {
      default: 'network,disk,usb',
      description: 'Hotplug: network, disk, cpu, memory, usb, cloudinit; 0: none, 1: the default.',
    }),
  ),
  lock: state(
    Enum(
      [
        'backup',
        'clone',
        'create',
        'migrate',
        'rollback',
        'snapshot',
        'snapshot-delete',
        'suspending',
        'suspended',
      ],
      { description: 'Operation that locks the guest.' },
    ),
    { immediate: true },
  ),
  freeze: virtualHardware(flag('Freeze the CPU at startup; the monitor command c continues.'), {
    bootTest: false,
  }),
  reboot: setting(flag('Allow reboots by the guest; otherwise a reboot stops it.', { default: true })),
  vmstatestorage: disk(StorageId('Storage for saved memory.'), { immediate: true }),
  migrate_downtime: management(
    Type.Number({
      minimum: 0,
      default: 0.1,
      description: 'Maximum downtime of a migration in seconds.',
    }),
  ),
  migrate_speed: management(number('Limit for migrations in MB/s; 0: no limit.', { minimum: 0, default: 0 })),
};

const processorFields = {
  cpu: processor(PropertyString(cpuFields, { description: 'Emulated processor type.' })),
  sockets: processor(number('Processor sockets.', { minimum: 1, default: 1 })),
  cores: processor(number('Cores per socket.', { minimum: 1, default: 1 })),
  vcpus: processor(number('Number of vCPUs that are plugged in at start.', { minimum: 1, default: 0 })),
  smp: processor(number('Deprecated: use sockets.', { minimum: 1, default: 1 })),
  cpulimit: processor(
    Type.Number({
      minimum: 0,
      maximum: 128,
      default: 0,
      description: 'CPU limit in CPUs of the node; 0: no limit.',
    }),
  ),
  cpuunits: processor(number('CPU weight relative to other guests.', { minimum: 1, maximum: 262144 })),
  affinity: processor(
    Format('pve-cpuset', {
      description: 'CPU affinity: CPUs of the node that run the guest, for example 0,5,8-11.',
    }),
    { affectsNode: true, bootTest: false },
  ),
  kvm: virtualHardware(
    flag('Use KVM hardware virtualization. Without it, the guest is emulated and slow.', {
      default: true,
    }),
  ),
  arch: option(Enum(['x86_64', 'aarch64'], { description: 'Processor architecture; x86_64 only.' }), {
    bootTest: true,
  }),
  'amd-sev': option(AmdSev, { bootTest: true }),
  'intel-tdx': option(IntelTdx, { bootTest: true }),
  numa: processor(flag('Present NUMA nodes to the guest.', { default: false })),
  ...family('numa', 8, processor(PropertyString(numaFields, { description: 'One NUMA node of the guest.' }))),
};

const memoryConfigFields = {
  memory: memory(PropertyString(memoryFields, { description: 'Memory in MiB.' })),
  balloon: memory(
    number('Minimum memory in MiB for ballooning; 0: no balloon device.', {
      minimum: 0,
    }),
  ),
  shares: memory(
    number('Weight of the guest for automatic ballooning.', {
      minimum: 0,
      maximum: 50000,
      default: 1000,
    }),
    { immediate: true },
  ),
  hugepages: Optional(Enum(['any', '2', '1024'], { description: 'Use huge pages of this size in MiB.' })),
  keephugepages: flag('Keep the huge pages when the guest stops.', { default: false }),
  'allow-ksm': memory(
    flag('Allow merging identical memory pages with other guests (KSM).', { default: true }),
  ),
};

const systemFields = {
  machine: virtualHardware(PropertyString(machineFields, { description: 'Chipset.' })),
  bios: setting(Enum(['seabios', 'ovmf'], { default: 'seabios', description: 'Firmware: BIOS or UEFI.' })),
  boot: disk(PropertyString(bootFields, { description: 'Boot order.' }), { bootTest: true }),
  bootdisk: disk(Format('pve-qm-bootdisk', { description: 'Boot disk for the deprecated form of boot.' }), {
    bootTest: true,
  }),
  scsihw: virtualHardware(
    Enum(['lsi', 'lsi53c810', 'virtio-scsi-pci', 'virtio-scsi-single', 'megasas', 'pvscsi'], {
      default: 'lsi',
      description: 'Controller of the scsiN disks.',
    }),
  ),
  acpi: virtualHardware(flag('Enable ACPI.', { default: true })),
  smbios1: virtualHardware(
    PropertyString(smbiosFields, { maxLength: 512, description: 'SMBIOS type 1 fields.' }),
  ),
  'interface-names': virtualHardware(
    text(
      'Names for the network devices in a Linux guest, such as net0=ens192,net1=eno1 (extension). Possible are ens3 to ens23, ens32 and above, eno1 to eno15999, and enp0s3 to enp0s23.',
      { pattern: `${interfaceName}(?:,${interfaceName}){0,31}` },
    ),
    { archive: 'comment' },
  ),
  vmgenid: virtualHardware(
    text('VM generation ID (UUID), which changes when the guest is rolled back; 1: generate, 0: disable.', {
      pattern: '(?:[a-fA-F0-9]{8}(?:-[a-fA-F0-9]{4}){3}-[a-fA-F0-9]{12}|[01])',
    }),
  ),
  localtime: setting(flag('Set the real-time clock to local time. Default for Windows.')),
  startdate: setting(
    text('Initial value of the clock: now, 2026-01-31 or 2026-01-31T12:00:00.', {
      default: 'now',
      pattern: '(now|\\d{4}-\\d{1,2}-\\d{1,2}(T\\d{1,2}:\\d{1,2}:\\d{1,2})?)',
    }),
  ),
  tdf: setting(flag('Enable time drift fix.', { default: false })),
  args: text('Additional arguments for QEMU (root@pam only).', { secret: true }),
};

// biome-ignore format: keep the word list compact
export const keyboards = [
  'de', 'de-ch', 'da', 'en-gb', 'en-us', 'es', 'fi', 'fr', 'fr-be', 'fr-ca', 'fr-ch', 'hu', 'is', 'it', 'ja', 'lt',
  'mk', 'nl', 'no', 'pl', 'pt', 'pt-br', 'sv', 'sl', 'tr',
] as const;

const deviceFields = {
  vga: virtualHardware(PropertyString(vgaFields, { description: 'Display.' })),
  tablet: virtualHardware(
    flag('USB tablet device, for an absolute pointer position in the console.', { default: true }),
  ),
  keyboard: setting(
    Enum(keyboards, {
      description: 'Keyboard layout for VNC clients that send characters instead of key codes.',
    }),
  ),
  agent: setting(PropertyString(agentFields, { description: 'QEMU guest agent.' })),
  rng0: virtualHardware(PropertyString(rngFields, { description: 'VirtIO random number generator.' })),
  watchdog: virtualHardware(PropertyString(watchdogFields, { description: 'Watchdog.' }), {
    bootTest: false,
    imported: true,
  }),
  audio0: virtualHardware(PropertyString(audioFields, { description: 'Audio device.' })),
  ivshmem: Optional(
    PropertyString(ivshmemFields, { description: 'Memory shared with other guests and the node.' }),
  ),
  spice_enhancements: virtualHardware(SpiceEnhancements, { bootTest: false, imported: true }),
  ...family(
    'serial',
    4,
    hostDevice(
      Type.String({
        pattern: '(/dev/[^,]+|socket)',
        description: "Serial port: 'socket' for consoles, or a device.",
      }),
    ),
  ),
  ...family(
    'parallel',
    3,
    Type.String({ pattern: '/dev/parport\\d+|/dev/usb/lp\\d+', description: 'Parallel port of the node.' }),
  ),
  ...family('usb', 14, hostDevice(PropertyString(usbFields, { description: 'USB device of the node.' }))),
  ...family(
    'hostpci',
    16,
    hostDevice(PropertyString(hostpciFields, { description: 'PCI device of the node.' })),
  ),
  ...family('virtiofs', 10, disk(PropertyString(virtiofsFields, { description: 'Directory of the node.' }))),
};

const diskFields = {
  ...family('ide', 4, disk(IdeDrive)),
  ...family('sata', 6, disk(SataDrive)),
  ...family('scsi', 31, disk(ScsiDrive)),
  ...family('virtio', 16, disk(VirtioDrive)),
  efidisk0: disk(Efidisk),
  tpmstate0: disk(Tpmstate),
  ...family('unused', 256, disk(UnusedDrive, { archive: 'omit', cloned: false })),
  cdrom: Optional({ ...IdeDrive, description: 'CD/DVD drive; alias of ide2.' }),
};

const networkFields = { ...family('net', 32, network(QemuNetDevice)) };

const cloudInitFields = {
  citype: cloudInit(
    Enum(['configdrive2', 'nocloud', 'opennebula'], { description: 'Format of the cloud-init data.' }),
  ),
  cicustom: cloudInit(CloudInitFiles, { imported: false }),
  'ci-instance': cloudInit(
    text(
      'Instance ID that an imported VM keeps, as KEPT:COMPUTED (extension). cloud-init receives KEPT while the settings result in the ID COMPUTED.',
      { pattern: '[0-9a-f]{40}:[0-9a-f]{40}' },
    ),
    { inCloudInitImage: false, archive: 'comment' },
  ),
  ciuser: cloudInit(text('User name that cloud-init configures.', { confidential: false })),
  cipassword: cloudInit(text('Password of the cloud-init user; stored as a hash.', { secret: true })),
  ciupgrade: cloudInit(flag('Upgrade packages at the first start.', { default: true })),
  sshkeys: cloudInit(Format('urlencoded', { description: 'Public SSH keys, one per line, URL-encoded.' })),
  nameserver: cloudInit(Format('address-list', { description: 'DNS servers.' })),
  searchdomain: cloudInit(text('DNS search domains.')),
  ...family('ipconfig', 32, cloudInit(QemuIpconfig)),
};

/** Config keys that can be set through the API. All are optional. */
export const qemuConfigFields = {
  ...generalFields,
  ...processorFields,
  ...memoryConfigFields,
  ...systemFields,
  ...deviceFields,
  ...diskFields,
  ...networkFields,
  ...cloudInitFields,
};

/** Additional parameters for creating a VM. */
export const qemuCreateFields = {
  archive: text('Restore this backup (a volume or a path); - reads it from standard input.', {
    maxLength: 255,
  }),
  force: flag('Replace an existing guest.', { requires: 'archive' }),
  unique: flag('Give the restored guest new MAC addresses. Default: if the original still exists.', {
    requires: 'archive',
  }),
  storage: Optional(StorageId('Storage for the restored disks.')),
  'live-restore': flag('Start the guest while its disks are being restored.'),
  'remove-first': removeFirst,
  'keep-replaced': keepReplaced,
  'allow-identity-mismatch': allowIdentityMismatch,
  bwlimit: number('Limit for the restore in KiB/s.', { minimum: 0 }),
  pool: Optional(Format('pve-poolid', { description: 'Add the guest to this pool.' })),
  start: flag('Start the guest after it was created.', { default: false }),
  'ha-managed': flag('Add the guest as an HA resource.', { default: false }),
  'import-working-storage': Optional(
    StorageId('Accepted for compatibility; imports need no temporary files.'),
  ),
};

/** Additional parameters for updating a VM config. */
export const qemuUpdateFields = {
  delete: Optional(Format('pve-configid-list', { description: 'Keys to remove.' })),
  revert: Optional(Format('pve-configid-list', { description: 'Keys whose pending change is reverted.' })),
  digest: text('Reject the change if the configuration has a different digest (SHA-1).', { maxLength: 40 }),
  skiplock: flag('Ignore the lock of the guest (root@pam only).'),
  force: flag('Also remove the volumes of deleted disks.', { requires: 'delete' }),
  'import-working-storage': qemuCreateFields['import-working-storage'],
};

/** Config keys that only the node writes. They cannot be set through the API. */
export const qemuInternalFields = {
  'hardware-version': option(
    Type.Integer({
      minimum: 1,
      maximum: 2,
      description: 'Where its devices sit and what they are: 2 as under Proxmox VE, 1 as in older guests.',
    }),
    { bootTest: true, archive: 'comment' },
  ),
  meta: option(
    PropertyString(
      Type.Object(
        {
          'creation-qemu': text('QEMU version that it was created with.', { pattern: '\\d+(\\.\\d+)+' }),
          ctime: number('When it was created, in seconds since the epoch.', { minimum: 0 }),
          uid: text('Permanent ID of the guest. Unlike a VMID, it is never reused.'),
          rtime: number('When it got its uid in this cluster, in milliseconds since the epoch.', {
            minimum: 0,
          }),
        },
        { additionalProperties: true },
      ),
    ),
    { bootTest: true, cloned: false, archive: 'comment' },
  ),
  parent: state(Format('pve-configid', { maxLength: 40, description: 'Parent snapshot.' })),
  'unfinished-restore': text('The backup of a differential restore that has partly written the disks.'),
  snaptime: state(number('When the snapshot was made, in seconds since the epoch.', { minimum: 0 })),
  snapstate: state(Enum(['prepare', 'delete'], { description: 'The snapshot is being created or deleted.' })),
  vmstate: state(Format('pve-volume-id', { description: 'Volume with the saved memory.' })),
  runningmachine: state(PropertyString(machineFields, { description: 'Machine type of the saved state.' })),
  runningcpu: state(text('-cpu text of the saved state.')),
  'running-nets-host-mtu': state(
    text('MTU of the network devices in the saved state.', {
      pattern: 'net\\d+=\\d+(,net\\d+=\\d+)*',
    }),
  ),
};

export const qemuStoredFields = {
  ...qemuConfigFields,
  ...qemuInternalFields,
  agent: { ...deviceFields.agent, propertyString: storedAgentFields },
};

/** VM config with typed values. Property strings remain unparsed. */
export type QemuConfig = Static<TObject<typeof qemuStoredFields>>;
export type QemuConfigKey = keyof QemuConfig;

const numbered = <N extends string>(name: N, count: number) =>
  Array.from({ length: count }, (_, i) => `${name}${i}` as QemuConfigKey & `${N}${number}`);

/** Config keys of the drives that the guest sees, ordered by bus. */
export const qemuDriveKeys = [
  ...numbered('ide', 4),
  ...numbered('sata', 6),
  ...numbered('scsi', 31),
  ...numbered('virtio', 16),
];
/** Config keys of all attached volumes, including the EFI disk and the TPM state. */
export const qemuVolumeKeys = [...qemuDriveKeys, 'efidisk0', 'tpmstate0'] as const;
export const qemuUnusedKeys = numbered('unused', 256);
export const qemuNetKeys = numbered('net', 32);
export const qemuSerialKeys = numbered('serial', 4);
export const qemuParallelKeys = numbered('parallel', 3);
export const qemuUsbKeys = numbered('usb', 14);
export const qemuHostpciKeys = numbered('hostpci', 16);
export const qemuNumaKeys = numbered('numa', 8);
export const qemuVirtiofsKeys = numbered('virtiofs', 10);
export const qemuIpconfigKeys = numbered('ipconfig', 32);

export type QemuDriveKey = (typeof qemuDriveKeys)[number];
export type QemuDriveBus = 'ide' | 'sata' | 'scsi' | 'virtio';

/** Returns the bus and index of a drive key, or undefined for any other key. */
export function driveAddress(
  key: string,
): { readonly bus: QemuDriveBus; readonly index: number } | undefined {
  const match = /^(ide|sata|scsi|virtio)(\d+)$/.exec(key);
  if (!match || !(qemuDriveKeys as readonly string[]).includes(key)) return undefined;
  return { bus: match[1] as QemuDriveBus, index: Number(match[2]) };
}
