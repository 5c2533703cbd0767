/**
 * Chooses what the guard does to a guest when its node misses the deadline. The kernel may still hold writes of a
 * frozen or killed guest, and would deliver them after the guest has started elsewhere. See
 * docs/decisions/0022-riding-out-outages.md.
 */
import { posix } from 'node:path';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { announceMethod, type FenceMethod } from '../../cluster/fencing/guard.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import { attachedElsewhereLookup } from '../../guests/core/snapshots/shared-disks.ts';
import { reliesOnStorageFence } from '../../guests/core/storage-fencing.ts';
import { guestDriver } from '../../guests/drivers.ts';
import { type Guest, loadGuest } from '../../guests/guest.ts';
import { type Mount, readMounts } from '../../host/mount-table.ts';
import { isLabNode, type NodeSettings } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';
import { isShared, mountPointOf } from '../../storage/core/config/storage-config.ts';
import { nfsPortsOf } from '../../storage/tools/nfs/server-ports.ts';
import { unfenceableImages } from '../../storage/tools/rbd-sysfs.ts';
import { coveredVolumes } from './reservation-keeper.ts';

type Services = Pick<GuestServices, 'store' | 'storage' | 'paths'> & { readonly settings: NodeSettings };
type Disk = ReturnType<Guest['disks']>[number];

/** How this node's kernel is connected to the storages. */
export interface KernelClients {
  readonly mounts: readonly Mount[];
  /** The Ceph images that are mapped through a shared client. */
  readonly unfenceableImages: ReadonlySet<string>;
  /** The volumes for which the next owner removes this node's reservation key. */
  readonly coveredVolumes: Pick<ReadonlySet<string>, 'has'>;
}

/** Matches the cache modes that use the host's page cache. */
const cachedMode = /(?:^|,)cache=(?!(?:none|directsync)(?:,|$))/;
const readOnlyOption = /,ro=(?:1|on|yes|true)\b/;
/** These devices work on while QEMU is frozen. */
const independentDevice = /^(?:hostpci|virtiofs)\d+$/;
/** The only TCP port that the guard blocks. */
const heldPort = 2049;
const defaultResetDeadlineSeconds = 60;

export const readKernelClients = async (paths: DataPaths): Promise<KernelClients> => ({
  mounts: await readMounts(),
  unfenceableImages: await unfenceableImages(),
  coveredVolumes: coveredVolumes(paths),
});

/** Returns the deadline of a node that runs a guest with the method `reset`. */
export function resetDeadlineSeconds(store: ConfigStore): number {
  const given = /(?:^|[, ])reset-deadline=(\d+)/.exec(datacenterOption(store, 'ha') ?? '')?.[1];
  // The file can be edited by hand. The margin for clock drift covers only deadlines up to the maximum.
  return Math.min(Math.max(Number(given ?? defaultResetDeadlineSeconds), 9), 600);
}

/** Makes the guard cover the disks that a guest is about to open, even if the daemon is down. */
export async function announceFenceMethod(services: Services, vmid: number): Promise<void> {
  if (haGuests(services.store).has(vmid))
    await announceMethod(
      services.paths,
      vmid,
      fenceMethod(services, vmid, await readKernelClients(services.paths)),
    );
}

/** Never touches a storage, which may be hanging. */
export function fenceMethod(
  services: Services,
  vmid: number,
  kernel: KernelClients,
  isAttachedElsewhere = attachedElsewhereLookup(services),
): FenceMethod {
  try {
    // Read before the config, because a move deletes this record after it has changed the config.
    const moved = guestDriver(services, vmid).lifecycle.moveTarget?.(services.paths, vmid);
    const guest = loadGuest(services, vmid);
    // A hotplugged disk remains pending until the guest already uses it.
    const pending = guest.driver.config.disksOf(guest.config.pending.properties);
    const shared = [...guest.disks(), ...pending, ...(moved ? [moved] : [])].filter((disk) =>
      isShared(storageOf(services, disk)),
    );
    // A standalone node has no cluster to wait for.
    if (!readMembers(services.store))
      return shared.some((disk) => isCached(services, guest, disk)) ? 'reset' : 'kill';
    const methods = shared.map((disk): FenceMethod => {
      if (kernel.coveredVolumes.has(disk.volid)) return 'freeze';
      if (storageOf(services, disk).type !== 'rbd') return diskMethod(services, guest, disk, kernel.mounts);
      if (!canBlocklist(services, disk, kernel)) return 'reset';
      const isReadOnly = readOnlyOption.test(guest.config.properties[disk.key] ?? '');
      // Fencing a disk that two guests use would lock out the other guest too.
      return !isReadOnly && isAttachedElsewhere(vmid, disk.volid) ? 'reset' : 'freeze';
    });
    const canFreeze = !Object.keys(guest.config.properties).some((key) => independentDevice.test(key));
    if (methods.includes('reset')) return 'reset';
    if (methods.includes('hold')) return canFreeze ? 'hold' : 'reset';
    return canFreeze ? 'freeze' : 'kill';
  } catch {
    // The guest has a host disk, or its config or a storage cannot be read.
    return 'reset';
  }
}

/** Returns whether a failed node may have only frozen the guest, and left it to the storage to reject its writes. */
export function hasFencedStorage(services: Services, vmid: number): boolean {
  try {
    return loadGuest(services, vmid)
      .disks()
      .some((disk) => reliesOnStorageFence(storageOf(services, disk)));
  } catch {
    // A guest whose config or storages cannot be read has the method `reset`.
    return false;
  }
}

const storageOf = ({ storage }: Services, { volid }: Disk) => storage.config(parseVolumeId(volid).storage);

/** Returns whether the node that takes a guest over finds the client of its Ceph image, and may blocklist it. */
function canBlocklist(services: Services, disk: Disk, kernel: KernelClients): boolean {
  const { pool = 'rbd', namespace = '' } = storageOf(services, disk).properties;
  // The name of a linked clone begins with its base.
  const image = posix.join(pool, namespace, posix.basename(parseVolumeId(disk.volid).name));
  return !kernel.unfenceableImages.has(image);
}

function diskMethod(services: Services, guest: Guest, disk: Disk, mounts: readonly Mount[]): FenceMethod {
  const config = storageOf(services, disk);
  if (config.type !== 'nfs' && config.type !== 'dir') return 'reset';
  const folder = posix.join(mountPointOf(config), '/');
  const { type = '', options = [] } =
    mounts
      .filter(({ point }) => folder.startsWith(posix.join(point, '/')))
      .sort((a, b) => a.point.length - b.point.length)
      .at(-1) ?? {};
  if (/^nfs4?$/.test(type)) return canHold(options) ? 'hold' : 'reset';
  // QEMU's own client gets the port from the server's portmapper. A storage that is not mounted yet has no known port.
  if (config.type === 'nfs') {
    const ports = nfsPortsOf(config.properties.server ?? '');
    return ports.size === 1 && ports.has(heldPort) ? 'hold' : 'reset';
  }
  // The nodes of a lab share one kernel, so no network lies between them and the folder.
  return isLabNode(services.settings) && !isCached(services, guest, disk) ? 'freeze' : 'reset';
}

/** A soft mount would turn the wait into I/O errors. */
const canHold = (options: readonly string[]): boolean =>
  options.includes('hard') &&
  options.some((option) => /^proto=tcp6?$/.test(option)) &&
  options.every((option) => !option.startsWith('port=') || option === `port=${heldPort}`);

function isCached({ paths }: Services, { vmid, driver, config }: Guest, { key, volid }: Disk): boolean {
  const values = [config.properties[key], config.pending.properties[key]];
  if (driver.type === 'lxc' || values.some((value = '') => cachedMode.test(value))) return true;
  // A raw file that is misaligned for direct I/O is opened with the page cache, whatever its cache mode.
  return (
    volid.endsWith('.raw') && driver.lifecycle.cachesWrites?.(paths, vmid, parseVolumeId(volid).name) === true
  );
}
