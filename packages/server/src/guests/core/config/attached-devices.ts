/** Protects the node's disks that are attached to guests. QEMU opens them without any mark that lsblk would show. */
import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode, readDirOrEmpty } from '../../../host/files.ts';
import { readStorageConfig } from '../../../storage/core/config/relative-paths.ts';
import { configLines } from '../../../storage/deletion/volume-users.ts';
import { isOnDevice } from '../../../storage/hardware/disks/disk.ts';
import type { GuestServices } from '../guest-services.ts';

type Services = Pick<GuestServices, 'store' | 'paths' | 'settings'>;

/** Links that contain a worldwide ID, and therefore refer to the same disk on every node. */
const worldwideLink = /^\/dev\/disk\/by-id\/(?:wwn-|scsi-3|dm-uuid-mpath-|nvme-(?:eui|uuid)\.)/;

/**
 * Throws 'state' if a guest has the device, its disk or one of its partitions attached, by path or as a LUN.
 * `root` replaces the directory that contains `dev` in tests.
 */
export async function assertDeviceNotAttached(services: Services, device: string, root = '/'): Promise<void> {
  const vmid = await findAttachedGuest(services, device, root);
  if (vmid === undefined) return;
  throw new RyokanError(
    'state',
    msg`[disk.attached] ${device} is attached to guest ${vmid}. Detach it from the guest first`,
  );
}

export async function findAttachedGuest(
  services: Services,
  device: string,
  root = '/',
): Promise<number | undefined> {
  for (const { line, key, section, ...guest } of configLines(services.store)) {
    const isCurrent = section === undefined || /^(?:pve:)?pending$/i.test(section);
    if (!isCurrent || key?.startsWith('unused')) continue;
    const words = line.slice(key === undefined ? 0 : key.length + 1).split(/[\s,="']+/);
    const isLocal = guest.node === services.settings.node;
    const links = words.flatMap((word) =>
      word.startsWith('/dev/') && (isLocal || worldwideLink.test(word))
        ? word
        : lunLinks(services, word, root),
    );
    for (const link of links) {
      const attached = await realpath(join(root, link)).catch((cause: unknown) => {
        if (['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'].includes(errorCode(cause))) return undefined;
        throw new RyokanError(
          'state',
          msg`[disk.attachedUnknown] ${device} may be attached to guest ${guest.vmid}, whose path '${link}' cannot be resolved. Correct that path first. The cause: ${textOf(cause)}`,
          { cause },
        );
      });
      if (attached !== undefined && (isOnDevice(attached, device) || isOnDevice(device, attached)))
        return guest.vmid;
    }
  }
  return undefined;
}

/** Returns the links under which this node may see the LUN with this volume ID. */
function lunLinks({ store, paths }: Services, volid: string, root: string): string[] {
  const id = /^[^:]+:\d+\.\d+\.\d+\.(?:scsi|dm-uuid-mpath)-(.+)$/.exec(volid)?.[1];
  if (id !== undefined) return [`/dev/disk/by-id/scsi-${id}`, `/dev/disk/by-id/dm-uuid-mpath-${id}`];
  const namespace = /^[^:]+:(nvme-[^/]+)$/.exec(volid)?.[1];
  if (namespace !== undefined) return [`/dev/disk/by-id/${namespace}`];
  const [, storage, lun] = /^([^:]+):lun(\d+)$/.exec(volid) ?? [];
  if (lun === undefined) return [];
  const config = readStorageConfig(store, paths).storages.find((other) => other.storage === storage);
  return readDirOrEmpty(join(root, 'dev/disk/by-path'))
    .filter((name) => name.endsWith(`-iscsi-${config?.properties.target}-lun-${lun}`))
    .map((name) => `/dev/disk/by-path/${name}`);
}
