/**
 * Maps Ceph images as block devices with the kernel client. The links in /dev/rbd do not name the cluster, so two
 * clusters with the same pool and image names would share them. Mappings are therefore found in sysfs
 * (Documentation/ABI/testing/sysfs-bus-rbd), and linked under the same paths as in Proxmox VE.
 */
import { randomBytes } from 'node:crypto';
import { readFile, rename, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { makePublicFolders, readDirOrEmpty } from '../../host/files.ts';
import { grantDeviceToGuestUser } from './device.ts';

export interface MappedPool {
  readonly pool: string;
  readonly namespace: string;
  /** Additional arguments for `rbd map`. */
  readonly mapArguments: readonly string[];
  rbd(args: readonly string[]): Promise<string>;
  /** Queries the cluster for its fsid. */
  clusterId(): Promise<string>;
}

/** An image or one of its snapshots. The IDs tell it from an earlier one with the same name. */
export interface MappingTarget {
  /** `image` or `image@snapshot`. */
  readonly name: string;
  readonly imageId: string;
  readonly snapshotId?: string;
}

interface Mapping extends MappingTarget {
  readonly device: string;
  readonly clusterId: string;
}

export class KernelMappings {
  private clusterId: string | undefined;

  constructor(
    private readonly ceph: MappedPool,
    /** Directory that contains `sys` and `dev`. */
    private readonly root = '/',
  ) {}

  /** Must be called before `path`. */
  async identifyCluster(): Promise<void> {
    this.clusterId ??= await this.ceph.clusterId();
  }

  path(name: string): string {
    if (this.clusterId === undefined) throw new Error('the Ceph storage has not been activated');
    return join(this.root, 'dev/rbd-pve', this.clusterId, this.specOf(name));
  }

  /** Maps the target unless it is mapped, and points its link to the device. */
  async map(target: MappingTarget): Promise<void> {
    const { name, imageId, snapshotId } = target;
    // A mapping keeps its name when another node renames the image and creates a new one with that name.
    const find = async () =>
      (await this.mappings((other) => other === name)).find(
        (mapping) => mapping.imageId === imageId && mapping.snapshotId === snapshotId,
      );
    if (!(await find())) await this.ceph.rbd(['map', this.specOf(name), ...this.ceph.mapArguments]);
    const mapping = await find();
    if (!mapping) {
      throw new RyokanError(
        'state',
        msg(
          'storage.noDevice',
        )`The device ${this.path(name)} did not appear. Check 'dmesg' and 'systemctl status systemd-udevd'.`,
      );
    }
    const link = this.path(name);
    const staged = `${link}.${randomBytes(4).toString('hex')}`;
    await makePublicFolders(dirname(link));
    await symlink(mapping.device, staged);
    await rename(staged, link);
    await grantDeviceToGuestUser(link);
  }

  /**
   * Unmaps the images and snapshots whose names match. The kernel refuses to unmap an open device. In that case,
   * the others are still unmapped and the function rejects at the end.
   */
  async unmap(matches: (name: string) => boolean): Promise<void> {
    const errors: unknown[] = [];
    for (const { device, name } of await this.mappings(matches)) {
      try {
        await this.ceph.rbd(['unmap', device]);
        // The next image to be mapped gets the same device number.
        await rm(this.path(name), { force: true });
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  async isMapped(name: string): Promise<boolean> {
    return (await this.mappings((other) => other === name)).length > 0;
  }

  /** Returns the matching mappings of this pool. Contacts the cluster only if there are candidates. */
  private async mappings(matches: (name: string) => boolean): Promise<Mapping[]> {
    const devices = join(this.root, 'sys/bus/rbd/devices');
    const found: Mapping[] = [];
    for (const number of readDirOrEmpty(devices).sort()) {
      // Reading fails if the device is being unmapped. Kernels before 4.19 have no `pool_ns`.
      const read = async (file: string) =>
        (await readFile(join(devices, number, file), 'utf8').catch(() => '')).trim();
      if ((await read('pool')) !== this.ceph.pool || (await read('pool_ns')) !== this.ceph.namespace)
        continue;
      const [image, snapshot] = [await read('name'), await read('current_snap')];
      const name = snapshot === '-' ? image : `${image}@${snapshot}`;
      if (!matches(name)) continue;
      found.push({
        name,
        device: join(this.root, `dev/rbd${number}`),
        clusterId: await read('cluster_fsid'),
        imageId: await read('image_id'),
        ...(snapshot === '-' ? {} : { snapshotId: await read('snap_id') }),
      });
    }
    if (found.length > 0) await this.identifyCluster();
    return found.filter(({ clusterId }) => clusterId === this.clusterId);
  }

  private specOf(name: string): string {
    return join(this.ceph.pool, this.ceph.namespace, name);
  }
}
