/**
 * Defines all inputs to the QEMU command line that do not come from the VM config. The start sequence
 * collects them by activating volumes, creating tap devices and starting swtpm. The command line is then a
 * pure function of the config and these inputs.
 */

import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { QemuCpu } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import type { QemuBlockSource } from '../../../storage/core/block-layers.ts';
import type { StorageCapabilities } from '../../../storage/core/driver.ts';

/** Describes how QEMU opens a volume. */
export interface ResolvedVolume {
  readonly source: QemuBlockSource;
  readonly format: 'raw' | 'qcow2' | 'vmdk' | 'qed' | 'qcow' | 'cloop' | 'luks';
  /** ID of the QEMU secret that holds the key of an encrypted disk. */
  readonly keyId?: string;
  /** Backing images from top to bottom, on storages that keep snapshots as a chain of files. */
  readonly layers?: readonly QemuBlockSource[];
  /** The files below the image, as checked by storage/images/backing-chain.ts. They include the `layers`. */
  readonly backingFiles?: readonly string[];
  /** True if the volume is read-only, regardless of the config. */
  readonly readOnly?: boolean;
  /** False if the storage does not support O_DIRECT, in which case the host's page cache is used. */
  readonly directIo?: boolean;
  readonly avoidIoUring?: StorageCapabilities['avoidIoUring'];
  /** True if I/O errors usually mean that the paths to a SAN are down, so that the VM should wait for them. */
  readonly pausesOnError?: boolean;
  /** True if the file's size rules out O_DIRECT at present. The page cache is used, even with `aio=native`. */
  readonly isMisaligned?: boolean;
  /** True if the file node allows holes. The nodes above it still apply the drive's `discard` option to the guest. */
  readonly allowsHoles?: boolean;
  /** False if the volume is not a SCSI disk and so cannot handle SCSI passthrough (`scsiblock`). */
  readonly scsiDisk?: boolean;
}

/** A tap device created for the account that the VM runs as. */
export interface ResolvedTap {
  readonly ifname: string;
  /**
   * True if /dev/vhost-net is accessible, so that the kernel can process the packets of a virtio network
   * device.
   */
  readonly vhost: boolean;
  /** MTU of the bridge. */
  readonly bridgeMtu?: number;
}

/** A host PCI device for passthrough, resolved from an address or a mapping. */
export interface ResolvedPci {
  /** Addresses of the device's functions, starting with function 0, such as `0000:01:00.0`. */
  readonly functions: readonly string[];
  /** Directory of a mediated device under /sys/bus/mdev/devices. */
  readonly mdevPath?: string;
  /** The files in /dev/vfio through which QEMU opens the device. */
  readonly deviceFiles?: readonly string[];
}

export interface QemuHost {
  readonly vmid: number;
  /**
   * Accelerator detected on this node (see host/hardware/accelerator.ts). The VM's `kvm` key overrides it.
   */
  readonly accelerator: 'kvm' | 'tcg';
  /** Version of the installed QEMU. */
  readonly qemuVersion: readonly [major: number, minor: number];
  /** CPU models that this QEMU supports. If provided, unknown models are rejected with a clear error. */
  readonly cpuModels?: ReadonlySet<string>;
  readonly cpuVendor?: 'intel' | 'amd';
  /** The CPU lacks the virtual 8086 mode extensions. Only virtual CPUs do. */
  readonly lacksVme?: boolean;
  readonly lacksRdrand?: boolean;
  /** The `-cpu` value that a saved state was created with. Overrides the config. */
  readonly savedCpu?: string;
  /** Machine type of a running or saved VM. Overrides the config. */
  readonly machine?: string;
  /**
   * `host_mtu` of each VirtIO network device of a running or saved VM, by config key. Overrides the config. 0
   * means that the device has no `host_mtu`.
   */
  readonly savedMtus?: Readonly<Record<string, number>>;
  /** The custom model that `cpu: custom-NAME` refers to. */
  readonly customCpu?: Omit<QemuCpu, 'cputype'>;
  /** Number of logical CPUs on the node. Giving a VM more would only slow it down. */
  readonly cpuCount: number;
  /** Total memory of the node in bytes, which is the upper limit for a VM. */
  readonly memoryTotal: number;
  /** Physical address width of the node's CPUs, if they report it. */
  readonly addressBits?: number;
  /** Directory for sockets. The account that the VM runs as must be able to write to it. */
  readonly runDir: string;
  /** Volumes by config key, such as `scsi0` or `efidisk0`. Drives set to `none` need no entry. */
  readonly volumes: Readonly<Record<string, ResolvedVolume>>;
  /** Tap devices by config key, for network devices that have a bridge. */
  readonly taps: Readonly<Record<string, ResolvedTap>>;
  /** PCI devices by config key. */
  readonly pciDevices?: Readonly<Record<string, ResolvedPci>>;
  /** True if all guest memory must be pinned because passthrough devices access it by DMA. */
  readonly locksMemory?: boolean;
  /** Resolved USB devices for config keys that use `mapping`, in the form `1234:5678` or `1-2.3`. */
  readonly usbMappings?: Readonly<Record<string, string>>;
  /** virtiofsd sockets by config key. */
  readonly virtiofsSockets?: Readonly<Record<string, string>>;
  /** Socket of the swtpm process for tpmstate0. */
  readonly tpmSocket?: string;
  /** Directory of the UEFI firmware. Debian's ovmf package uses /usr/share/OVMF. */
  readonly ovmfDir: string;
  /**
   * Temporary copy of the variable store template (see `ovmfFiles`) for a UEFI VM without efidisk0. It is
   * discarded when the VM stops.
   */
  readonly temporaryEfiVars?: string;
  /** hugetlbfs mount points by page size in MiB. */
  readonly hugepagePaths?: Readonly<Partial<Record<2 | 1024, string>>>;
  /** Default keyboard layout for viewers that send characters. Used if the VM config sets none. */
  readonly keyboard?: string;
  readonly ioUring: IoUringSupport;
  /** Starts the VM paused until `cont` is sent, so that the caller can finish its setup. */
  readonly startPaused?: boolean;
  /** Makes QEMU wait for an incoming migration or saved state, which is started later over QMP. */
  readonly incoming?: boolean;
  /** Keys of the disks whose file node must allow holes, because a migration writes to that node. */
  readonly sparseDisks?: readonly string[];
}

/** Sockets and files of a running VM in the run directory. */
export interface GuestRunPaths {
  /**
   * QMP socket for commands. It accepts one client at a time, and only the holder of the guest lock connects
   * to it.
   */
  readonly qmp: string;
  /** QMP socket on which the daemon listens for events while the VM runs. */
  readonly event: string;
  readonly vnc: string;
  /** SPICE socket, used if the display type supports SPICE. */
  readonly spice: string;
  /** Guest agent socket. */
  readonly qga: string;
  /** PID file, written when the VM starts. */
  readonly pid: string;
  /** ACPI table that QEMU reads at its start. See firmware/slot-table.ts. */
  readonly slotTable: string;
  serial(index: number): string;
}

/** Maximum path length that fits into `sockaddr_un` with its terminating NUL. See unix(7). */
const maxSocketPathBytes = 107;

/** Returns the paths for a VM. Throws 'unsupported' if the directory path is too long for Unix sockets. */
export function guestRunPaths(runDir: string, vmid: number): GuestRunPaths {
  const stem = join(runDir, String(vmid));
  const path = (suffix: string) => `${stem}.${suffix}`;
  if (Buffer.byteLength(path('serial0')) > maxSocketPathBytes) {
    throw new RyokanError(
      'unsupported',
      msg`[node.pathTooLong] the path '${runDir}' is too long for Unix sockets (at most ${maxSocketPathBytes} bytes including the name of the socket). Use a data folder with a shorter path`,
      { context: { path: runDir } },
    );
  }
  return {
    qmp: path('qmp'),
    event: path('event'),
    vnc: path('vnc'),
    spice: path('spice'),
    qga: path('qga'),
    pid: path('pid'),
    slotTable: path('ssdt'),
    serial: (index) => path(`serial${index}`),
  };
}

/**
 * Path from which QEMU reads the disk encryption key at startup. The key is passed as the first file
 * descriptor after stdio.
 */
export const startupDiskKeyPath = '/dev/fd/3';

/** Returns the ID of the disk encryption key, or undefined if no disk is encrypted. */
export const keyIdOf = ({ volumes }: Pick<QemuHost, 'volumes'>): string | undefined =>
  Object.values(volumes).find((volume) => volume.keyId !== undefined)?.keyId;

/** Whether disks use io_uring by default, only with `aio=io_uring`, or cannot use it on this node. */
export type IoUringSupport = 'default' | 'on-request' | 'none';
