/**
 * Keeps this node's device-mapper tables for a shared volume group in line with the LVM metadata. LVM updates
 * only the kernel of the node that makes a change. After another node has removed, renamed or extended a
 * volume, the table here still points to the old extents, which may belong to another guest by now.
 */
import { readdir, readFile } from 'node:fs/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { runTool } from '../../../host/process/tools.ts';
import { deadline } from '../../../util/deadline.ts';
import { clearOperationCache } from '../../../util/operation-cache.ts';
import type { DriverHost } from '../../core/driver.ts';
import { assertMappingsReachable } from '../../hardware/san/lvm-filter.ts';
import { lvm, lvmReport } from '../../tools/lvm.ts';
import { waitForUdev } from '../../tools/udev.ts';

/** A device-mapper device that was created for a logical volume. */
interface Mapping {
  /** Device-mapper name, such as `san-vm--100--disk--0`. */
  readonly device: string;
  /** `LVM-` followed by the UUIDs of the group and the volume. */
  readonly uuid: string;
  /** Size in bytes. */
  readonly size: number;
}

/** A logical volume according to the metadata on disk. */
interface VolumeState {
  readonly name: string;
  readonly uuid: string;
  readonly size: number;
  /** Sequence number of the group's metadata, which every change increments. */
  readonly revision: string;
  readonly isThick: boolean;
  /** True if a process on this node has the volume open or mounted. */
  readonly isOpen: boolean;
}

/** Returns the VMID in the name of an image, a snapshot layer or a temporary volume. */
function ownerOf(name: string): number | undefined {
  const vmid = /^(?:(?:del|tmp|new|old|snap)_)*(?:vm|base)-(\d+)-/.exec(name)?.[1];
  return vmid === undefined ? undefined : Number(vmid);
}

/** Device-mapper names separate the group from the volume with a hyphen, so LVM doubles all other hyphens. */
const escapeName = (name: string): string => name.replaceAll('-', '--');

export class SharedMappings {
  /** Metadata revision from which this process last loaded the table of a volume, by UUID. */
  private readonly loaded = new Map<string, string>();

  constructor(
    private readonly group: string,
    private readonly host: DriverHost,
  ) {}

  /** Maps the volumes as the current metadata describes them. */
  async activate(names: readonly string[]): Promise<void> {
    await this.claim(names);
    const { volumes, mappings } = await this.removeStale(names);
    const inactive = names.filter((name) => !mappings.has(this.deviceOf(name)));
    // Activating an active volume does not reload its table. Skip an open volume unless it has grown, because
    // a refresh suspends the I/O of its guest.
    const active = names.filter((name) => {
      const [volume, mapping] = [volumes.get(name), mappings.get(this.deviceOf(name))];
      if (!volume || !mapping || this.loaded.get(volume.uuid) === volume.revision) return false;
      return !volume.isOpen || volume.size !== mapping.size;
    });
    await this.change(['--activate', 'y', '--ignoreactivationskip'], inactive);
    await this.change(['--refresh'], active);
    for (const { uuid, revision } of [...inactive, ...active].flatMap((name) => volumes.get(name) ?? []))
      this.loaded.set(uuid, revision);
  }

  /** Call before creating or renaming volumes, which fails if a stale mapping occupies one of the names. */
  async freeNames(names: readonly string[]): Promise<void> {
    await this.claim(names);
    const mappings = await readMappings();
    if (names.some((name) => mappings.has(this.deviceOf(name)))) await this.removeStale(names);
  }

  /** Deactivates the volumes of a guest, except those that are open. */
  async release(vmid: number): Promise<void> {
    const prefix = this.deviceOf('');
    const names = [...(await readMappings()).keys()]
      .filter((device) => device.startsWith(prefix))
      .map((device) => device.slice(prefix.length).replaceAll('--', '-'))
      .filter((name) => ownerOf(name) === vmid);
    if (names.length === 0) return;
    // An outage must not delay the stop of every guest. `activate` checks a mapping that is left behind.
    assertMappingsReachable(names.map((name) => this.deviceOf(name)));
    // udev briefly opens a device after a writer has closed it.
    await waitForUdev();
    const { volumes } = await this.removeStale(names);
    const idle = names.filter((name) => volumes.get(name)?.isThick && !volumes.get(name)?.isOpen);
    await this.change(['--activate', 'n'], idle);
  }

  /**
   * Removes each mapping that has the name of one of the volumes but another UUID, or its UUID but another
   * name. `lvchange` cannot do this, because it finds mappings by the UUIDs in the metadata. Returns the
   * volumes and the remaining mappings.
   */
  private async removeStale(names: readonly string[]) {
    const before = await readMappings();
    const volumes = await this.readVolumes();
    const mappings = await readMappings();
    for (const { device, uuid } of mappings.values()) {
      // Another process on this node changed the mapping while the metadata was being read.
      if (before.get(device)?.uuid !== uuid) continue;
      if (names.every((name) => (device === this.deviceOf(name)) === (uuid === volumes.get(name)?.uuid)))
        continue;
      await removeMapping(device);
      mappings.delete(device);
    }
    return { volumes, mappings };
  }

  private async readVolumes(): Promise<Map<string, VolumeState>> {
    clearOperationCache();
    const fields = ['lv_name', 'lv_uuid', 'vg_uuid', 'vg_seqno', 'lv_size', 'lv_attr'] as const;
    const volumes = (await lvmReport('lvs', fields, '--all', this.group)).map((row) => ({
      // The names of hidden volumes are in brackets.
      name: row.lv_name.replace(/^\[(.*)\]$/, '$1'),
      uuid: `LVM-${(row.vg_uuid + row.lv_uuid).replaceAll('-', '')}`,
      size: Number(row.lv_size),
      revision: row.vg_seqno,
      isThick: row.lv_attr.startsWith('-'),
      isOpen: row.lv_attr[5] === 'o',
    }));
    return new Map(volumes.map((volume) => [volume.name, volume]));
  }

  private async claim(names: readonly string[]): Promise<void> {
    for (const vmid of new Set(names.map(ownerOf)))
      if (vmid !== undefined) await this.host.claimVolumes?.(vmid);
  }

  private async change(options: readonly string[], names: readonly string[]): Promise<void> {
    if (names.length > 0)
      await lvm('lvchange', [...options, ...names.map((name) => `${this.group}/${name}`)]);
  }

  private deviceOf(name: string): string {
    return `${escapeName(this.group)}-${escapeName(name)}`;
  }
}

/** Returns this node's mappings of logical volumes by device name. Does not access the disks. */
async function readMappings(): Promise<Map<string, Mapping>> {
  const mappings = new Map<string, Mapping>();
  for (const entry of await readdir('/sys/block')) {
    if (!entry.startsWith('dm-')) continue;
    const read = async (file: string) => (await readFile(`/sys/block/${entry}/${file}`, 'utf8')).trim();
    // Reading fails if the device is being removed.
    const [device, uuid, sectors] = await Promise.all(['dm/name', 'dm/uuid', 'size'].map(read)).catch(
      () => [],
    );
    // Internal devices, such as the `-real` device of a snapshot origin, have a suffix after the UUIDs.
    if (device && uuid && /^LVM-[^-]+$/.test(uuid))
      mappings.set(device, { device, uuid, size: Number(sectors) * 512 });
  }
  return mappings;
}

async function removeMapping(device: string): Promise<void> {
  try {
    // --verifyudev also removes the device node if udev does not.
    await runTool('dmsetup', ['remove', '--retry', '--verifyudev', device], {
      timeout: deadline(60_000, 'progress'),
    });
  } catch (cause) {
    if (!(await readMappings()).has(device)) return;
    throw new RyokanError(
      'state',
      msg`[storage.staleMapping] another node has removed or renamed the volume behind /dev/mapper/${device}, but this node cannot remove the device (${textOf(cause)}). Stop the program that uses it`,
      { cause },
    );
  }
}
