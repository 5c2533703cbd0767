/** Creates the disks and the config of a VM from its backup. */

import { randomUUID } from 'node:crypto';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { qemuNetKeys, qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConfigProperties, newConfigFile } from '../../guests/core/config/config-file.ts';
import { formatSize } from '../../guests/core/config/disk-size.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { withoutUid } from '../../guests/core/identity.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { cloudInitKey, createCloudInitDrive } from '../../guests/qemu/cloud-init/drive.ts';
import {
  formatDrive,
  isCdrom,
  isCloudInit,
  refersToVolume,
  salvageDrive,
} from '../../guests/qemu/drive-value.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { withMac, withNewMac } from '../../guests/qemu/lifecycle/create.ts';
import { hasFuse } from '../../guests/qemu/tpm-volume.ts';
import type { VolumeFormat } from '../../storage/core/driver.ts';
import { type NewImage, withNewImage } from '../../storage/images/image-writer.ts';
import { readsAsZeros } from '../../storage/images/new-image.ts';
import { preferredFormat } from '../../storage/images/preferred-format.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { BackupRestorer, RestoredGuest, RestoreOptions, RestorePlan } from '../core/strategy.ts';
import { estimateDataBytes, measureDataBytes } from './data-size.ts';
import { configFromBackup, type MappedDisk } from './disk-map.ts';
import { isolatedVmConfig } from './isolated-config.ts';
import { RestoredDisk } from './restore-disk.ts';
import { readVmConfig, type VmSource, withVmSource } from './vm-source.ts';
import { vmWriter } from './writer.ts';

export const vmRestorer: BackupRestorer = {
  readConfig: readVmConfig,
  parseConfig: (text) => configFromBackup(text).properties,
  restoreVolumes: restoreVmDisks,
  disksWithData: (saved) => vmWriter.coverage(saved).included,
  replacesVolume: (key, current) => salvageDrive(key, current)?.backup !== false,
  async recreateLostDrives(services, vmid, properties, storage, task): Promise<ConfigProperties> {
    const key = cloudInitKey(properties);
    const drive = key === undefined ? undefined : salvageDrive(key, properties[key] ?? '');
    if (!key || !drive || !refersToVolume(drive) || (await volumeExists(services, drive.file))) return {};
    const target = storage ?? parseVolumeId(drive.file).storage;
    return { [key]: formatDrive(key, await createCloudInitDrive(services, vmid, drive, target, task)) };
  },
};

export type RestoreDisksOptions = Pick<RestoreOptions, 'source' | 'storage' | 'limit'>;

interface RestoreVmOptions extends RestoreOptions {
  /**
   * If set, the new disks are not filled, except for `stateDiskKeys`, encrypted and read-only disks. This callback
   * turns each into an overlay on the backup instead. See overlays.ts.
   */
  readonly layOver?: ((disk: NewDisk) => Promise<void>) | undefined;
}

export interface NewDisk {
  /** Config key, such as `scsi0`. */
  readonly key: string;
  /** Device name in the backup. */
  readonly device: string;
  readonly volid: string;
}

interface Target extends MappedDisk {
  readonly volid: string;
  readonly size: number;
}

/** These small disks cannot be overlays: QEMU does not open the TPM state, and the EFI variables are not an ordinary drive. */
export const stateDiskKeys: readonly string[] = ['tpmstate0', 'efidisk0'];

/** Implements `restoreVolumes` for VMs. */
export function restoreVmDisks(
  services: GuestServices,
  vmid: number,
  options: RestoreVmOptions,
  task: TaskContext,
): Promise<RestoredGuest> {
  return withVmSource(options.source, task.signal, async (source) => {
    const { problems, ...saved } = configFromBackup(source.config);
    const isWanted = (key: string) => options.onlyDisks?.includes(key) ?? true;
    const properties = Object.fromEntries(Object.entries(saved.properties).filter(([key]) => isWanted(key)));
    const disks = saved.disks.filter(({ key }) => isWanted(key));
    for (const problem of problems)
      task.warn(msg`[backup.configProblem] configuration in the backup: ${problem}`);
    for (const device of source.sizes.keys())
      if (!saved.disks.some((disk) => disk.device === device))
        task.warn(
          msg`[backup.deviceNotMapped] the backup contains '${device}', but its configuration assigns no disk to it, so it is not restored. Keep the backup if you need this data`,
        );
    const { layOver } = options;
    // An overlay is not encrypted. QEMU cannot stream into a read-only one, which does not matter to a boot test.
    const isReadOnly = (key: string) => salvageDrive(key, properties[key] ?? '')?.ro === true;
    const canBeOverlay = ({ key, format }: MappedDisk) =>
      !stateDiskKeys.includes(key) && format !== 'luks' && (options.isolated || !isReadOnly(key));
    const layered = layOver ? disks.filter(canBeOverlay) : [];
    const copied = disks.filter((disk) => !layered.includes(disk));
    const keys = disks.map(({ key }) => key);
    const backedUp = Object.fromEntries(Object.entries(properties).filter(([key]) => keys.includes(key)));
    await options.beforeAllocate?.({
      backedUp,
      ...(await planDisks(services, source, disks, options, task)),
    });
    const overlays = await makeDisks(services, vmid, source, layered, options, task);
    for (const overlay of overlays) await layOver?.(overlay);
    const fillOptions = { source: options.source, storage: options.storage, limit: options.limit };
    const targets = [...overlays, ...(await fillDisks(services, vmid, source, copied, fillOptions, task))];
    const wanted = options.isolated ? isolatedVmConfig(properties, keys) : properties;
    const config = newConfigFile(await configValues(services, vmid, wanted, targets, options, task));
    return { config, backedUp, readFirewall: async () => source.firewall };
  });
}

async function planDisks(
  services: GuestServices,
  source: VmSource,
  disks: readonly MappedDisk[],
  options: RestoreVmOptions,
  task: TaskContext,
): Promise<Omit<RestorePlan, 'backedUp'>> {
  const planned = await Promise.all(
    disks.map((disk) =>
      planDisk(services, disk, source.sizes.get(disk.device), { storage: options.storage }),
    ),
  );
  const withData = (bytes: ReadonlyMap<string, number>) =>
    planned.map(({ device, storage, size }) => ({
      storage,
      size,
      dataBytes: (bytes.get(device) ?? size) + imageMetadataBytes(size),
    }));
  const { source: backup, layOver } = options;
  // Streaming into an overlay allocates whole chunks, including the zeros in them.
  const estimate = async () =>
    layOver && typeof backup !== 'string' ? withData(await estimateDataBytes(backup)) : undefined;
  return {
    estimate,
    async verify() {
      const measured = await measureDataBytes(backup, task);
      return (await estimate()) ?? withData(measured);
    },
  };
}

/** An upper bound for the header and the tables of a qcow2 image. */
const imageMetadataBytes = (size: number): number => 512 * 1024 + Math.ceil(size / 4096);

async function makeDisks(
  services: GuestServices,
  vmid: number,
  source: VmSource,
  disks: readonly MappedDisk[],
  options: Pick<RestoreVmOptions, 'storage' | 'layOver'>,
  task: TaskContext,
): Promise<Target[]> {
  const targets: Target[] = [];
  for (const disk of disks)
    targets.push(await makeDisk(services, vmid, disk, source.sizes.get(disk.device), options, task));
  return targets;
}

/** Allocates new volumes for the given disks and fills them from the backup. */
export async function fillDisks(
  services: GuestServices,
  vmid: number,
  source: VmSource,
  disks: readonly MappedDisk[],
  options: RestoreDisksOptions,
  task: TaskContext,
): Promise<Target[]> {
  const targets = await makeDisks(services, vmid, source, disks, options, task);
  await withTargets(services, targets, source, task, async (clients) => {
    const total = targets.reduce((sum, { size }) => sum + size, 0);
    let done = 0;
    await source.fill(clients, async (length, isData) => {
      done += length;
      task.progress(Math.min(1, done / total), msg`[task.restoring] restoring`);
      if (isData) await options.limit.throttle(length, task.signal);
    });
    for (const disk of clients.values()) await disk.finish();
  });
  return targets;
}

async function planDisk(
  services: GuestServices,
  disk: MappedDisk,
  size: number | undefined,
  { storage: wanted, layOver }: Pick<RestoreVmOptions, 'storage' | 'layOver'>,
) {
  if (size === undefined) {
    throw new RyokanError(
      'failed',
      msg`[backup.diskMissing] the backup is damaged: the disk '${disk.key}' is missing. Restore another backup`,
    );
  }
  const storage = wanted ?? (disk.storage || 'local');
  services.storage.assertContentAllowed(storage, 'images');
  const { capabilities } = await services.storage.driver(storage);
  if (capabilities.imageFormats.length === 0)
    throw new RyokanError(
      'unsupported',
      msg`[backup.noNewVolumes] storage '${storage}' cannot create volumes. Choose another storage`,
    );
  if (layOver && !capabilities.imageFormats.includes('qcow2'))
    throw new RyokanError(
      'unsupported',
      msg`[backup.noOverlay] storage '${storage}' has no images in the format qcow2, which starting from a backup needs. Choose a storage of type dir, nfs or cifs`,
    );
  if (disk.format === 'luks' && !capabilities.imageFormats.includes('luks'))
    throw new RyokanError(
      'unsupported',
      msg`[backup.noEncryptedVolumes] the disk '${disk.key}' is encrypted, but storage '${storage}' cannot hold encrypted disks. Choose another storage`,
    );
  const format: VolumeFormat =
    disk.key === 'tpmstate0'
      ? preferredFormat(capabilities, disk.format === 'qcow2' && hasFuse() ? 'qcow2' : 'raw')
      : layOver
        ? 'qcow2'
        : preferredFormat(capabilities, disk.format);
  return { device: disk.device, storage, format, size };
}

async function makeDisk(
  services: GuestServices,
  vmid: number,
  disk: MappedDisk,
  savedSize: number | undefined,
  options: Pick<RestoreVmOptions, 'storage' | 'layOver'>,
  task: TaskContext,
): Promise<Target> {
  const { storage, format, size } = await planDisk(services, disk, savedSize, options);
  const volid = await services.storage.allocate(storage, {
    vmid,
    format,
    size,
    isOverwritten: !options.layOver,
    onStaged: (path) => task.undo(stagedFileUndo, { path }),
    onPlaced: (placed) => task.undo('volume.remove', { volid: placed }),
  });
  task.log(msg`[backup.restoringDisk] ${disk.key}: restoring ${readableSize(size)} to '${volid}'`);
  return { ...disk, volid, size };
}

/** Opens all new images at once, because the archive may interleave their data in any order. */
async function withTargets(
  services: GuestServices,
  targets: readonly Target[],
  { writesChunks }: VmSource,
  task: TaskContext,
  work: (disks: ReadonlyMap<string, RestoredDisk>) => Promise<void>,
): Promise<void> {
  const open = async (index: number, disks: ReadonlyMap<string, RestoredDisk>): Promise<void> => {
    const target = targets[index];
    if (!target) return work(disks);
    const { volid, device } = target;
    const image = await services.storage.imageSource(volid);
    const zeroed = await readsAsZeros(services.storage, volid);
    const next = (client: NewImage) =>
      open(index + 1, new Map([...disks, [device, new RestoredDisk(client, zeroed)]]));
    const undo = task.undo.bind(task);
    const options = {
      name: volid,
      run: services.paths.run,
      signal: task.signal,
      undo,
      bypassesCache: writesChunks,
    };
    await withNewImage(image, zeroed, options, next);
  };
  await open(0, new Map());
}

/** Returns the config of the restored VM, in which the disks in `targets` have their volumes. */
export async function configValues(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
  targets: readonly Pick<Target, 'key' | 'volid' | 'size'>[],
  { storage, unique, changes }: RestoreVmOptions,
  task: TaskContext,
): Promise<Record<string, string>> {
  const values: Record<string, string> = {};
  for (const [key, text] of Object.entries(properties)) {
    const target = targets.find((candidate) => candidate.key === key);
    if (target) values[key] = qemuDriver.config.withVolume(key, text, target.volid, formatSize(target.size));
    else if ((qemuVolumeKeys as readonly string[]).includes(key)) {
      const kept = await restoreExcludedDrive(services, vmid, key, text, storage, task);
      if (kept !== undefined) values[key] = kept;
    } else if ((qemuNetKeys as readonly string[]).includes(key))
      values[key] = unique ? withNewMac(text, services.store) : withMac(text, services.store);
    else values[key] = text;
  }
  // A new generation ID tells the guest that it has been reverted to an earlier state.
  if (values.vmgenid !== undefined) values.vmgenid = randomUUID();
  if (unique && values.smbios1 !== undefined)
    values.smbios1 = values.smbios1.replace(/uuid=[^,]*/, `uuid=${randomUUID()}`);
  return { ...(unique ? withoutUid(values) : values), ...changes };
}

/**
 * Returns the config value for a drive whose content is not in the backup, or undefined if the drive is
 * dropped.
 */
async function restoreExcludedDrive(
  services: GuestServices,
  vmid: number,
  key: string,
  text: string,
  storage: string | undefined,
  task: TaskContext,
): Promise<string | undefined> {
  const drive = salvageDrive(key, text);
  if (!drive) return undefined;
  if (isCloudInit(drive) && refersToVolume(drive)) {
    const storageId = storage ?? parseVolumeId(drive.file).storage;
    return formatDrive(key, await createCloudInitDrive(services, vmid, drive, storageId, task));
  }
  if (isCdrom(drive) && refersToVolume(drive) && !hasStorageOf(services, drive.file)) {
    task.log(
      msg`[backup.discMissing] ${key}: the disc '${drive.file}' does not exist here, so the drive is empty`,
    );
    const { size: _size, ...empty } = drive;
    return formatDrive(key, { ...empty, file: 'none' });
  }
  if (drive.file.startsWith('/') && task.user !== 'root@pam') {
    task.warn(
      msg`[backup.rootMount] ${key}: only root@pam can restore a directory or device of the node; it is left out`,
    );
    return undefined;
  }
  if (isCdrom(drive) || !refersToVolume(drive)) return text;
  task.log(msg`[backup.diskNotIncluded] ${key}: the backup does not include this disk`);
  return undefined;
}

/** Returns whether the volume's storage exists here. The backup may come from another cluster. */
const hasStorageOf = ({ storage }: GuestServices, volid: string): boolean =>
  storage.configs().some((config) => config.storage === parseVolumeId(volid).storage);
