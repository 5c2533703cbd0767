/** Protects the node's disks that are attached to guests. QEMU opens them without any mark that lsblk would show. */
import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty } from '../../../host/files.ts';
import { isOnDevice } from '../../../storage/disks/disk.ts';
import { readStorageConfig } from '../../../storage/relative-paths.ts';
import type { GuestServices } from '../guest-services.ts';
import { parseGuestPath } from '../guest-store.ts';
import { salvageConfigFile } from './config-file.ts';

type Services = Pick<GuestServices, 'store' | 'paths' | 'settings'>;

/** Links that contain a worldwide ID, and therefore refer to the same disk on every node. */
const worldwideLink = /^\/dev\/disk\/by-id\/(?:wwn-|scsi-3|dm-uuid-mpath-)/;

/**
 * Throws 'state' if a guest has the device, its disk or one of its partitions attached, by path or as a LUN.
 * `root` replaces the directory that contains `dev` in tests.
 */
export async function assertDeviceNotAttached(services: Services, device: string, root = '/'): Promise<void> {
  for (const { path, text } of services.store.list('nodes/')) {
    const guest = parseGuestPath(path);
    if (!guest) continue;
    const { properties, pending } = salvageConfigFile(text).file;
    const words = [...Object.entries(properties), ...Object.entries(pending.properties)]
      .filter(([key]) => key !== 'description' && !key.startsWith('unused'))
      .flatMap(([, value]) => value.split(/[,=\s]/));
    const isLocal = guest.node === services.settings.node;
    const links = words.flatMap((word) =>
      word.startsWith('/dev/') && (isLocal || worldwideLink.test(word))
        ? word
        : lunLinks(services, word, root),
    );
    for (const link of links) {
      const attached = await realpath(join(root, link)).catch(() => undefined);
      if (attached === undefined || !(isOnDevice(attached, device) || isOnDevice(device, attached))) continue;
      throw new RyokanError(
        'state',
        msg('disk.attached')`${device} is attached to guest ${guest.vmid}. Detach it from the guest first.`,
      );
    }
  }
}

/** Returns the links under which this node may see the LUN with this volume ID. */
function lunLinks({ store, paths }: Services, volid: string, root: string): string[] {
  const id = /^[^:]+:\d+\.\d+\.\d+\.(?:scsi|dm-uuid-mpath)-(.+)$/.exec(volid)?.[1];
  if (id !== undefined) return [`/dev/disk/by-id/scsi-${id}`, `/dev/disk/by-id/dm-uuid-mpath-${id}`];
  const [, storage, lun] = /^([^:]+):lun(\d+)$/.exec(volid) ?? [];
  if (lun === undefined) return [];
  const config = readStorageConfig(store, paths).storages.find((other) => other.storage === storage);
  return readDirOrEmpty(join(root, 'dev/disk/by-path'))
    .filter((name) => name.endsWith(`-iscsi-${config?.properties.target}-lun-${lun}`))
    .map((name) => `/dev/disk/by-path/${name}`);
}
