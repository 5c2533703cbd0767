/** Finds the VM volumes that are on local storage and must be migrated with the VM. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../cluster/members-document.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { isCdrom, isCloudInit, refersToVolume, salvageDrive } from '../../guests/qemu/drive-value.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { isForNode, isOn, isShared } from '../../storage/storage-config.ts';

export interface LocalVolume {
  /** Config key, such as `scsi0` or `unused1`. For snapshot memory, this is the snapshot name. */
  readonly key: string;
  readonly volid: string;
  readonly kind: 'disk' | 'unused' | 'cdrom' | 'cloudinit' | 'memory';
  /** True if a snapshot of the guest references the volume. */
  readonly inSnapshot: boolean;
}

type StorageServices = Pick<GuestServices, 'storage'>;

export function localVolumes(services: StorageServices, file: GuestConfigFile): LocalVolume[] {
  return volumesIn(file).filter(
    ({ volid }) => !isShared(services.storage.config(parseVolumeId(volid).storage)),
  );
}

/** Returns the shared storages that the VM uses and that are not available on `target`. */
export function missingStorages(services: StorageServices, file: GuestConfigFile, target: string): string[] {
  const used = new Set(volumesIn(file).map(({ volid }) => parseVolumeId(volid).storage));
  return [...used].filter(
    (storage) => isShared(services.storage.config(storage)) && !isOnNode(services, storage, target),
  );
}

/**
 * Throws 'state' if the target lacks a storage, listing the nodes that have them all. `missingOn` returns the
 * required storages that a node lacks.
 */
export function assertStoragesOnTarget(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  vmid: number,
  target: string,
  missingOn: (node: string) => readonly string[],
): void {
  const missing = missingOn(target);
  if (missing.length === 0) return;
  const others = Object.keys(readMembers(store)?.nodes ?? {}).filter((node) => node !== settings.node);
  const suitableNodes = others.filter((node) => missingOn(node).length === 0).join(', ') || '-';
  throw new RyokanError(
    'state',
    msg(
      'migration.missingStorages',
    )`Storages of guest ${vmid} are not available on node '${target}': ${missing.join(', ')}. Nodes that have them: ${suitableNodes}`,
  );
}

export const isOnNode = ({ storage }: StorageServices, name: string, node: string): boolean => {
  const config = storage.config(name);
  return isForNode(config, node) && !isOn(config.properties.disable);
};

function volumesIn(file: GuestConfigFile): LocalVolume[] {
  const keys = [...qemuVolumeKeys, ...qemuDriver.config.unusedKeys];
  const found = new Map<string, LocalVolume>();
  for (const properties of [file.properties, file.pending.properties]) {
    for (const key of keys) {
      const drive = properties[key] === undefined ? undefined : salvageDrive(key, properties[key]);
      if (!drive || !refersToVolume(drive) || found.has(drive.file)) continue;
      const kind = isCloudInit(drive)
        ? 'cloudinit'
        : isCdrom(drive)
          ? 'cdrom'
          : key.startsWith('unused')
            ? 'unused'
            : 'disk';
      found.set(drive.file, {
        key,
        volid: drive.file,
        kind,
        inSnapshot: qemuDriver.config.inSnapshot(file, drive.file),
      });
    }
  }
  for (const [name, section] of Object.entries(file.snapshots)) {
    for (const key of qemuVolumeKeys) {
      const volid = section[key] === undefined ? undefined : qemuDriver.config.volumeOf(key, section[key]);
      if (volid !== undefined && !found.has(volid))
        found.set(volid, { key: `${name}.${key}`, volid, kind: 'unused', inSnapshot: true });
    }
    const { vmstate } = section;
    if (vmstate !== undefined)
      found.set(vmstate, { key: name, volid: vmstate, kind: 'memory', inSnapshot: true });
  }
  return [...found.values()];
}
