/**
 * Interface through which shared guest operations access type-specific config keys, disks and copy methods.
 */
import type { DataPaths } from '../../host/paths.ts';
import type { StorageCapabilities, VolumeFormat } from '../../storage/driver.ts';
import type { ConfigProperties, GuestConfigFile } from './config/config-file.ts';
import type { CopyPlan, FillOptions, NewVolume } from './copy/volume-copy.ts';
import type { GuestServices } from './guest-services.ts';
import type { GuestType } from './guest-store.ts';

/** A volume-backed disk: a VM disk, or a container's root file system or mount point. */
export interface GuestDisk {
  /** Config key, such as `scsi0`, `efidisk0`, `rootfs` or `mp0`. */
  readonly key: string;
  readonly volid: string;
}

export interface GuestKind {
  readonly type: GuestType;
  /** Name of the guest type in messages. */
  readonly label: 'VM' | 'CT';
  /** Content type that a storage must support to hold this guest type's disks. */
  readonly content: 'images' | 'rootdir';
  /** Volume formats that this guest type can use. */
  readonly formats: readonly VolumeFormat[];
  readonly unusedKeys: readonly string[];
  isVolumeKey(key: string): boolean;
  /** Returns the key's volume ID, or undefined for CD-ROMs and host directories. */
  volumeOf(key: string, text: string): string | undefined;
  referencesVolume(file: GuestConfigFile, volid: string): boolean;
  inSnapshot(file: GuestConfigFile, volid: string): boolean;
  /**
   * Returns the volume-backed disks, excluding unused ones. Throws 'unsupported' if a disk is a host device,
   * file or directory.
   */
  disksOf(properties: ConfigProperties): GuestDisk[];
  /**
   * Returns the key's value with the volume replaced by `volid`. `size` uses the config format. If omitted,
   * the size is unchanged.
   */
  withVolume(key: string, text: string, volid: string, size?: string): string;
  isRunning(paths: DataPaths, vmid: number): boolean;
  /** Releases the runtime resources of a guest that has exited. Idempotent. */
  cleanUpAfter(services: GuestServices, vmid: number): Promise<void>;
  /** Returns whether a volume of this format supports linked clones that this guest type can use. */
  isLinkable(capabilities: StorageCapabilities, format: VolumeFormat, of: 'base' | 'snapshot'): boolean;
  /**
   * Returns the format for a disk copy on a storage, or undefined if the storage supports no format that this
   * guest type can use.
   */
  copyFormat(
    disk: { readonly key: string; readonly format: VolumeFormat },
    capabilities: StorageCapabilities,
    wanted: string | undefined,
  ): VolumeFormat | undefined;
  /**
   * Returns the image size in bytes needed to hold the contents of a volume that has no size, that is, a
   * directory without a limit.
   */
  requiredImageSize(services: GuestServices, volid: string): Promise<number>;
  /**
   * Copies an idle volume, or one of its snapshots, into a new volume. `vmid` is the owner of the new volume.
   */
  fill(
    services: GuestServices,
    vmid: number,
    plan: CopyPlan,
    target: NewVolume,
    options: FillOptions,
  ): Promise<void>;
}
