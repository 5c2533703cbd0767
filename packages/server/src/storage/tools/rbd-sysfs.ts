/** Reads the Ceph images that the kernel has mapped (Documentation/ABI/testing/sysfs-bus-rbd). Never contacts Ceph. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readDirOrEmpty } from '../../host/files.ts';

/** An image or one of its snapshots. The IDs tell it from an earlier one with the same name. */
export interface MappingTarget {
  /** `image` or `image@snapshot`. */
  readonly name: string;
  readonly imageId: string;
  readonly snapshotId?: string;
}

export interface Mapping extends MappingTarget {
  readonly device: string;
  readonly clusterId: string;
  /** `pool/name` or `pool/namespace/name`. */
  readonly spec: string;
  /** Address of the kernel's Ceph client. */
  readonly address: string;
  /** False if the client may also serve other mappings, which is the kernel's default. */
  readonly hasOwnClient: boolean;
}

/**
 * Returns the writable images, as `pool/name` or `pool/namespace/name`, that this node has mapped through a shared client.
 * Earlier releases mapped them like that. Blocklisting the client would hit the other guests too.
 */
export async function unfenceableImages(root = '/'): Promise<Set<string>> {
  const mappings = await readMappings(root, (name) => !name.includes('@'));
  return new Set(mappings.filter(({ hasOwnClient }) => !hasOwnClient).map(({ spec }) => spec));
}

export async function readMappings(root: string, matches: (name: string) => boolean): Promise<Mapping[]> {
  const devices = join(root, 'sys/bus/rbd/devices');
  const found: Mapping[] = [];
  for (const number of readDirOrEmpty(devices).sort()) {
    // Reading fails if the device is being unmapped. Kernels before 4.19 have no `pool_ns`.
    const read = async (file: string) =>
      (await readFile(join(devices, number, file), 'utf8').catch(() => '')).trim();
    const [image, snapshot] = [await read('name'), await read('current_snap')];
    const name = snapshot === '-' ? image : `${image}@${snapshot}`;
    if (!matches(name)) continue;
    found.push({
      name,
      spec: join(await read('pool'), await read('pool_ns'), name),
      device: join(root, `dev/rbd${number}`),
      clusterId: await read('cluster_fsid'),
      imageId: await read('image_id'),
      address: await read('client_addr'),
      // The second word of `config_info` holds the options of `rbd map`.
      hasOwnClient: (await read('config_info')).split(' ')[1]?.split(',').includes('noshare') === true,
      ...(snapshot === '-' ? {} : { snapshotId: await read('snap_id') }),
    });
  }
  return found;
}
