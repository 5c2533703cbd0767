/**
 * Driver for the `lvm` storage type. Images are thick logical volumes, named and tagged as in Proxmox VE.
 * With the option `snapshot-as-volume-chain`, the volumes hold qcow2 images and each snapshot is a separate
 * volume (see lvm-layers.ts).
 */

import { randomBytes } from 'node:crypto';
import { basename } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { volumeRemovalFields } from '@ryokan/api/schema/storage-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import { clearOperationCache, withOperationCache } from '../../../util/operation-cache.ts';
import type { LayeredSnapshots, QemuBlockSource } from '../../core/block-layers.ts';
import { isOn } from '../../core/config/storage-config.ts';
import type { DriverHost, Leftover, StorageConfig, StorageDriver, StorageStatus } from '../../core/driver.ts';
import { imageInUseError } from '../../core/errors.ts';
import { createImage, resizeImage } from '../../images/qemu-img.ts';
import { lvm, lvmReport } from '../../tools/lvm.ts';
import { waitForUdev } from '../../tools/udev.ts';
import { createFlatDriver, unlessTaken } from '../block-base.ts';
import { deviceExists, grantDeviceToGuestUser } from '../device.ts';
import { exists } from '../dir/dir-files.ts';
import type { FlatBackend, FlatSnapshots, FlatVolume } from '../flat-backend.ts';
import { LayerSnapshots } from '../layer-snapshots.ts';
import { readVirtualSizes } from './lvm-image-sizes.ts';
import { chainSnapshots, VolumeLayers } from './lvm-layers.ts';
import { isBeingZeroed, leftoversIn } from './lvm-leftovers.ts';
import { SharedMappings } from './lvm-mappings.ts';
import { unzeroedTag, zeroFrom } from './lvm-zeroing.ts';

export const createLvmDriver = (config: StorageConfig, host: DriverHost): StorageDriver =>
  createFlatDriver(config, new VolumeGroup(config, host));

const fields = [
  ...['lv_name', 'lv_size', 'lv_attr', 'lv_time', 'lv_tags'],
  ...['pool_lv', 'data_percent', 'metadata_percent', 'thin_id', 'vg_size', 'vg_free'],
] as const;
export type LogicalVolume = Readonly<Record<(typeof fields)[number], string>>;

const mib = 1024 ** 2;
/**
 * Returns the maximum size of a qcow2 image of `size` bytes, including its tables. The result is rounded up
 * to whole MiB, because LVM rejects partial sectors.
 */
export const qcow2VolumeSize = (size: number): number => Math.ceil((size + size / 4096) / mib + 4) * mib;
const isQcow2 = (file: string): boolean => file.endsWith('.qcow2');
/** Returns the temporary name of a volume whose image has not been created yet. */
const stagingName = (file: string): string => `tmp_${file}`;

export const tagOf = (file: string): string => `pve-vm-${/-(\d+)-/.exec(file)?.[1] ?? '0'}`;

export class VolumeGroup implements FlatBackend {
  readonly capabilities: FlatBackend['capabilities'];
  readonly snapshots?: FlatSnapshots;
  readonly layers?: LayeredSnapshots;
  readonly release?: (vmid: number) => Promise<void>;
  readonly group: string;
  /** Present if the volume group is shared. */
  private readonly mappings?: SharedMappings;
  private readonly properties: StorageConfig['properties'];
  private readonly chains: VolumeLayers;
  private readonly host: DriverHost;

  constructor({ type, properties }: StorageConfig, host: DriverHost) {
    this.group = properties.vgname ?? '';
    this.properties = properties;
    this.host = host;
    this.chains = new VolumeLayers(this);
    if (type !== 'lvmthin' && isOn(properties.shared)) {
      const mappings = new SharedMappings(this.group, host);
      this.mappings = mappings;
      this.release = (vmid) => mappings.release(vmid);
    }
    const chained = isOn(properties['snapshot-as-volume-chain']);
    if (chained) {
      const layered = new LayerSnapshots(this.chains);
      const image = (file: string) => ({ name: file, path: this.path(file) });
      this.snapshots = chainSnapshots(layered, image);
      this.layers = layered.live(async (file) => image(file));
    }
    this.capabilities = {
      imageFormats: chained ? ['qcow2', 'raw'] : ['raw'],
      localPath: true,
      shared: isOn(properties.shared),
      snapshot: chained ? ['qcow2'] : [],
      liveSnapshot: chained ? 'layers' : 'storage',
      rollbackToNewestOnly: false,
      linkedClone: [],
      snapshotClone: [],
      independentClones: [],
      resize: true,
      directIo: true,
      avoidIoUring: 'always',
      thin: false,
      incrementalSend: false,
    };
  }

  async activate(): Promise<void> {}

  async status(): Promise<StorageStatus> {
    // `lvs` returns no rows for an empty volume group, so fall back to `vgs`.
    const [known] = await this.volumes();
    const [row] = known ? [known] : await lvmReport('vgs', ['vg_size', 'vg_free'], this.group);
    const total = Number(row?.vg_size);
    const available = Number(row?.vg_free);
    return { total, used: total - available, available, active: true };
  }

  async list(): Promise<FlatVolume[]> {
    const tagged = isOn(this.properties.tagged_only);
    const rows = (await this.volumes()).filter(
      (row) => /^[-oO]/.test(row.lv_attr) && (!tagged || row.lv_tags.includes('pve-vm-')),
    );
    const names = new Set(rows.map((row) => row.lv_name));
    const virtualSizes = await readVirtualSizes(this.group, [...names].filter(isQcow2));
    return rows.map((row) => ({
      ...logicalVolumeInfo(row),
      file: this.chains.shownAs(row.lv_name, names),
      size: virtualSizes.get(row.lv_name) ?? Number(row.lv_size),
      used: Number(row.lv_size),
    }));
  }

  async leftovers(): Promise<Leftover[]> {
    return leftoversIn((await this.volumes()).filter((row) => row.pool_lv === ''));
  }

  create(file: string, size: number, format: string): Promise<boolean> {
    return this.exclusive(async () => {
      if (format !== 'qcow2') return this.createThickVolume(file, size, ['--addtag', unzeroedTag]);
      const names = (await this.volumes()).map((row) => row.lv_name);
      if (names.includes(file)) return false;
      await this.removeStaged(file);
      const staged = stagingName(file);
      await this.make(staged, size);
      await createImage(this.path(staged), { format, size });
      await this.renameVolume(staged, file);
      return true;
    });
  }

  /** qcow2 images and thin volumes keep track of what has been written. */
  async clearNew(file: string, format: string, start: number): Promise<void> {
    if (this.capabilities.thin || format === 'qcow2') return;
    await this.activateVolumes([file]);
    await zeroFrom(this.path(file), start);
    await this.exclusive(() => lvm('lvchange', ['--deltag', unzeroedTag, this.nameOf(file)]));
  }

  async remove(file: string): Promise<void> {
    const image = { name: file, path: this.path(file) };
    const layers = isQcow2(file) ? (await this.chains.companions(image)).map((path) => basename(path)) : [];
    const all = (await this.volumes()).map((row) => row.lv_name);
    let own = [file, ...layers].filter((name) => all.includes(name));
    const zeroes = isOn(this.properties.saferemove);
    const discards = readPropertyString(volumeRemovalFields, this.properties['on-volume-remove'] ?? '').value
      ?.discard;
    if (zeroes || discards) {
      await this.assertNotOpen(own);
      own = await this.renameForZeroing(own);
      await this.activateVolumes(own);
      for (const name of own) {
        // Zero the volume, or the next guest that gets this space could read the old data.
        if (zeroes) await run('blkdiscard', ['--zeroout', this.path(name)]);
        // A device that does not support discarding must not keep the volume from being removed.
        if (discards) await run('blkdiscard', [this.path(name)], { okCodes: [0, 1, 2] });
      }
    }
    await this.exclusive(async () => {
      // The image goes first and alone. lvremove would skip an image that is in use, and still remove its snapshots.
      await this.removeVolumes(...own.slice(0, 1));
      await this.removeVolumes(...own.slice(1));
      if (this.layers) await this.removeStaged(file).catch(() => {});
    });
  }

  /** lvremove refuses a volume that is open, but only after it has been renamed and zeroed. */
  private async assertNotOpen(files: readonly string[]): Promise<void> {
    if (!(await this.isOpen(...files))) return;
    // udev briefly opens a device after a writer has closed it.
    await waitForUdev();
    clearOperationCache();
    for (const file of files) if (await this.isOpen(file)) throw await imageInUseError(this.path(file));
  }

  async isOpen(...files: readonly string[]): Promise<boolean> {
    return (await this.volumes()).some((row) => files.includes(row.lv_name) && row.lv_attr[5] === 'o');
  }

  /**
   * Returns the new names. If zeroing is interrupted, the disk is then missing and its volumes are listed as
   * leftovers. Under its own name, a partly zeroed disk would look intact.
   */
  private renameForZeroing(files: readonly string[]): Promise<string[]> {
    return this.exclusive(async () => {
      const names: string[] = [];
      for (const file of files) {
        // The suffix keeps the name apart from the leftover of an earlier disk with the same name.
        const name = isBeingZeroed(file) ? file : `del_${file}_${randomBytes(4).toString('hex')}`;
        if (name !== file) await this.renameVolume(file, name);
        names.push(name);
      }
      return names;
    });
  }

  /**
   * Removes the temporary volumes that killed allocations have left for the owner of `file`. An allocation holds
   * the lock from start to end, so the caller's hold on the lock proves that none is running on any node.
   */
  private async removeStaged(file: string): Promise<void> {
    const isStaged = ({ lv_name: name, lv_tags: tags }: LogicalVolume) =>
      name.startsWith(stagingName('vm-')) && isQcow2(name) && tags.split(',').includes(tagOf(file));
    await this.removeVolumes(...(await this.volumes()).filter(isStaged).map((row) => row.lv_name));
  }

  async resize(file: string, size: number, isOpen: boolean): Promise<void> {
    if (!isQcow2(file)) return this.extend(file, size);
    await this.prepare(file);
    return this.exclusive(async () => {
      await this.ensureCapacity(file, size);
      if (!isOpen) await resizeImage(this.path(file), 'qcow2', size);
    });
  }

  private async extend(file: string, size: number): Promise<void> {
    const grow = (...where: string[]) => lvm('lvextend', ['--size', `${size}b`, this.nameOf(file), ...where]);
    if (this.capabilities.thin) return void (await this.exclusive(() => grow()));
    // The extents are zeroed in a temporary volume first, so that the disk never has old data, even after a crash.
    const staged = stagingName(`${file}_growth`);
    await this.exclusive(async () => {
      if (await this.volume(staged)) await this.removeVolumes(staged);
      const added = size - Number((await this.volume(file))?.lv_size ?? 0);
      if (!(await this.createThickVolume(staged, added))) throw exists(staged);
    });
    try {
      await this.activateVolumes([staged]);
      await zeroFrom(this.path(staged), 0);
      // udev briefly opens a device after a writer has closed it.
      await waitForUdev();
      await this.exclusive(async () => {
        const segments = await lvmReport('lvs', ['seg_pe_ranges'], this.nameOf(staged));
        await this.removeVolumes(staged);
        // LVM allocates only from these ranges, and fails if another volume has taken them in between.
        await grow('--stripes', '1', ...segments.flatMap((row) => row.seg_pe_ranges.split(' ')));
      });
    } catch (error) {
      await this.exclusive(() => this.removeVolumes(staged)).catch(() => {});
      throw error;
    }
    await this.activateVolumes([file]);
  }

  private async volume(file: string): Promise<LogicalVolume | undefined> {
    clearOperationCache();
    return (await this.volumes()).find((row) => row.lv_name === file);
  }

  private async assertZeroed(file: string): Promise<void> {
    const row = (await this.volumes()).find(({ lv_name: name }) => name === file);
    if (!row?.lv_tags.split(',').includes(unzeroedTag)) return;
    throw new RyokanError(
      'state',
      msg`[storage.unzeroed] volume '${file}' is not completely created, and may contain old data. Wait for its creation, or remove it if that was interrupted`,
    );
  }

  async rename(file: string, to: string): Promise<boolean> {
    // The volume of an interrupted swap would stay behind, and be listed as the image.
    if (isQcow2(file)) await this.chains.settledVolumes(file);
    return this.exclusive(async () => {
      if (!(await unlessTaken(this.renameVolume(file, to)))) return false;
      if (tagOf(file) !== tagOf(to))
        await lvm('lvchange', ['--deltag', tagOf(file), '--addtag', tagOf(to), this.nameOf(to)]);
      return true;
    });
  }

  async prepare(file: string): Promise<void> {
    if (!this.capabilities.thin && !isQcow2(file)) await this.assertZeroed(file);
    // Opening a qcow2 image also opens its backing chain.
    const layers = isQcow2(file)
      ? (await withOperationCache(() => this.chains.settledVolumes(file))).volumes
      : [];
    await this.activateVolumes([...new Set([file, ...layers.map((row) => row.lv_name)])]);
  }

  async activateVolumes(files: readonly string[]): Promise<void> {
    await this.mappings?.activate(files);
    for (const file of files) {
      if (!this.mappings && !(await deviceExists(this.path(file))))
        await lvm('lvchange', ['--activate', 'y', '--ignoreactivationskip', this.nameOf(file)]);
      await grantDeviceToGuestUser(this.path(file));
    }
  }

  path(file: string): string {
    return `/dev/${this.group}/${file}`;
  }

  source(file: string): QemuBlockSource {
    return { driver: 'host_device', filename: this.path(file) };
  }

  nameOf(file: string): string {
    return `${this.group}/${file}`;
  }

  async volumes(): Promise<LogicalVolume[]> {
    // `thin_id` is a field of a segment, so LVM prints one row for each segment of a volume.
    const rows = await lvmReport('lvs', fields, this.group);
    return [...new Map(rows.map((row) => [row.lv_name, row])).values()];
  }

  /**
   * Runs `work` under a cluster lock if the volume group is shared or uses snapshot layers. LVM's own locking
   * does not cover other nodes.
   */
  exclusive<T>(work: () => Promise<T>): Promise<T> {
    const isGuarded = this.capabilities.shared || this.layers !== undefined;
    if (!isGuarded) return work();
    return this.host.exclusive(`lvm-${this.group}`, () => {
      // Drop cached data, because another node may have changed the volume group during the wait.
      clearOperationCache();
      return work();
    });
  }

  /** Creates a volume for a qcow2 image of `size` bytes. */
  async make(file: string, size: number): Promise<void> {
    if (!(await this.createThickVolume(file, qcow2VolumeSize(size)))) throw exists(file);
    await grantDeviceToGuestUser(this.path(file));
  }

  async ensureCapacity(file: string, size: number): Promise<void> {
    const present = (await this.volumes()).find((row) => row.lv_name === file);
    const neededBytes = qcow2VolumeSize(size) - Number(present?.lv_size ?? 0);
    if (neededBytes <= 0) return;
    await lvm('lvextend', ['--size', `${qcow2VolumeSize(size)}b`, this.nameOf(file)]).catch(
      (cause: unknown) => {
        if (!(cause instanceof RyokanError) || cause.code !== 'no-space') throw cause;
        throw new RyokanError('no-space', textOf(cause), { cause, context: { neededBytes } });
      },
    );
  }

  async renameVolume(file: string, to: string): Promise<void> {
    await this.mappings?.freeNames([file, to]);
    await lvm('lvrename', [this.group, file, to]);
  }

  async removeVolumes(...files: readonly string[]): Promise<void> {
    if (files.length > 0) await lvm('lvremove', ['--force', ...files.map((file) => this.nameOf(file))]);
  }

  protected async lvcreate(file: string, args: readonly string[]): Promise<boolean> {
    await this.mappings?.freeNames([file]);
    return unlessTaken(lvm('lvcreate', ['--yes', '--addtag', tagOf(file), '--name', file, ...args]));
  }

  private createThickVolume(file: string, size: number, tags: readonly string[] = []): Promise<boolean> {
    // Disable autoactivation, so that the volume is activated only when it is used. Otherwise every node that
    // sees the volume group would activate it at boot.
    const options = ['--setautoactivation', 'n', '--wipesignatures', 'y', '--size', `${size}b`];
    return this.lvcreate(file, [...tags, ...options, this.group]);
  }
}

export function logicalVolumeInfo(row: LogicalVolume): Omit<FlatVolume, 'used'> {
  return { file: row.lv_name, size: Number(row.lv_size), ctime: Number(row.lv_time) };
}
