/**
 * Everything that an installation does, as plain JSON without secrets. The members are in the order of
 * execution. Device paths are those of the running installer, and sizes of volumes are multiples of 4 MiB.
 */
import type { AlertAnswers } from '@ryokan/server/notifications/alerts/target-options.ts';
import type { DiskContent } from '../inventory/inventory.ts';
import type { Problem } from '../problem.ts';

export interface Plan {
  /** The disks that are erased. No other disk is written to. */
  readonly disks: readonly PlannedDisk[];
  readonly mirror?: Mirror;
  readonly volumeGroup?: VolumeGroup;
  /** The root file system comes first. */
  readonly fileSystems: readonly FileSystem[];
  /**
   * Files to write after unpacking: hostname, hosts, resolv.conf, network/interfaces, the .link files,
   * default/keyboard, apt sources, root's authorized_keys and the ARC limit. fstab and mdadm.conf are not among
   * them, because they have UUIDs.
   */
  readonly files: readonly PlannedFile[];
  readonly system: SystemSettings;
  readonly network: PlannedNetwork;
  /** Packages to install from the pool on the ISO: GRUB for the boot mode, microcode and ZFS. */
  readonly packages: readonly string[];
  readonly boot: Boot;
  readonly zfsPool?: ZfsPool;
  /** The complete storage configuration of the node. */
  readonly storages: readonly PlannedStorage[];
  readonly cluster?: PlannedCluster;
  /** When to run `Secrets.firstBootScript`. */
  readonly firstBoot?: { readonly ordering: 'before-network' | 'network-online' | 'fully-up' };
  /** Warnings that do not prevent the installation. */
  readonly warnings: readonly Problem[];
}

export interface AlertSetup {
  readonly answers: AlertAnswers;
  /** Set if the user has seen the installer's test message. */
  readonly isConfirmed: boolean;
}

export interface Secrets {
  readonly alerts?: AlertSetup;
  readonly rootPassword: { readonly plain: string } | { readonly hashed: string };
  readonly clusterToken?: string;
  /** Added by the caller of the installation, which fetches it before the first write. */
  readonly firstBootScript?: Uint8Array;
}

export interface PlannedDisk {
  readonly path: string;
  /** A path below /dev/disk that survives a reboot, or `path` if there is none. */
  readonly stablePath: string;
  readonly role: 'system' | 'zfs-data';
  /** Model, serial number, size and contents as they were probed. */
  readonly model?: string;
  readonly serial?: string;
  readonly sizeBytes: number;
  readonly sectorBytes: number;
  readonly contents: readonly DiskContent[];
  /** GPT partitions. Empty for a disk that ZFS partitions itself. */
  readonly partitions: readonly Partition[];
}

export interface Partition {
  readonly number: number;
  readonly path: string;
  /** When the installation is complete, `system` partitions are renamed to `installedPartitionName`. */
  readonly purpose: 'bios-boot' | 'esp' | 'system';
  /** GPT name. */
  readonly name: string;
  /** GPT type GUID. */
  readonly type: string;
  /** Both are multiples of 1 MiB. */
  readonly startBytes: number;
  readonly sizeBytes: number;
}

/** An md RAID 1 with metadata 1.2. */
export interface Mirror {
  readonly path: string;
  readonly members: readonly string[];
}

export interface VolumeGroup {
  /** `pve`, unless a disk that is kept has a group of that name. */
  readonly name: string;
  readonly device: string;
  /** `swap`, if there is one, and `root`. */
  readonly volumes: readonly { readonly name: string; readonly path: string; readonly sizeBytes: number }[];
  /** The group has space for the metadata twice, because LVM keeps a spare. */
  readonly thinPool?: { readonly name: string; readonly sizeBytes: number; readonly metadataBytes: number };
}

export interface FileSystem {
  readonly type: 'ext4' | 'xfs' | 'btrfs' | 'vfat' | 'swap';
  /** Only btrfs has more than one. */
  readonly devices: readonly string[];
  /** Arguments of mkfs.TYPE or mkswap that precede the devices. */
  readonly formatArguments: readonly string[];
  /** `/`, or `/boot/efi` for the first ESP. Absent for swap and for further ESPs. */
  readonly mountPoint?: string;
  /** The options column of fstab. */
  readonly mountOptions: string;
}

export interface PlannedFile {
  /** Absolute path in the installed system. */
  readonly path: string;
  readonly content: string;
  /** In octal, such as `0644`. */
  readonly mode: string;
}

export interface SystemSettings {
  /** The first label of `fqdn`, which is also the name of the node. */
  readonly hostname: string;
  readonly fqdn: string;
  readonly country: string;
  readonly timezone: string;
  /** Name as in Proxmox VE, which is also the default for the consoles of VMs. */
  readonly keyboard: string;
  /** Email address of root@pam. */
  readonly mailto: string;
}

/** Describes what `files` configures. */
export interface PlannedNetwork {
  readonly address: string;
  readonly cidr: string;
  readonly gateway?: string;
  readonly dns: readonly string[];
  /** The port of vmbr0, or the members of bond0. `name` is the name in the installed system. */
  readonly ports: readonly { readonly name: string; readonly currentName: string; readonly mac: string }[];
  readonly bondMode?: string;
  readonly vlan?: number;
  /** Address of the Web UI. */
  readonly url: string;
}

/** The boot loaders go to each `system` disk: for UEFI to its ESP, and for BIOS if it has a `bios-boot` partition. */
export interface Boot {
  readonly mode: 'bios' | 'uefi';
  readonly secureBoot: boolean;
  /** For GRUB_CMDLINE_LINUX. */
  readonly kernelArguments: readonly string[];
  /** Set if GRUB must use a serial console too. */
  readonly serial?: { readonly unit: number; readonly speed: number };
}

export interface ZfsPool {
  readonly name: string;
  /** The vdev arguments of `zpool create`, such as `['mirror', STABLE_PATH, STABLE_PATH]`. */
  readonly vdevs: readonly string[];
  readonly ashift: number;
  /** Properties of the root dataset (`zpool create -O`). */
  readonly properties: Readonly<Record<string, string>>;
  /** Full names of the datasets to create. */
  readonly datasets: readonly string[];
}

export interface PlannedStorage {
  readonly id: string;
  readonly type: 'dir' | 'lvmthin' | 'btrfs' | 'zfspool';
  /** Parameters of `pvesm add`. `local` exists on every node, so its options are for `pvesm set`. */
  readonly options: Readonly<Record<string, string>>;
}

/**
 * What the node does at its first boot, with `Secrets.clusterToken`.
 *
 * Machines that are installed together cannot know the first node's fingerprint or a join token, because
 * neither exists yet. The first node (`create`) therefore listens on `handoverPort` with TLS-PSK, whose key is
 * the SHA-256 of the shared secret. That authenticates both sides. It sends each caller (`join-new`) the
 * fingerprint and a fresh token from `pvecm token`, and the caller joins as usual. The caller keeps the
 * connection open until it has joined and the first node serves one at a time, so joins do not overlap. The
 * first node stops listening when the cluster has `nodes` members or after `waitSeconds`. Callers retry as
 * long, so the machines may boot in any order.
 */
export type PlannedCluster =
  | {
      readonly action: 'create';
      readonly name: string;
      readonly nodes: number;
      readonly handoverPort: number;
      readonly waitSeconds: number;
    }
  | {
      readonly action: 'join-new';
      readonly address: string;
      readonly handoverPort: number;
      readonly waitSeconds: number;
    }
  /** Joins an existing cluster. The secret is an ordinary join token. */
  | { readonly action: 'join'; readonly address: string; readonly fingerprint: string };
