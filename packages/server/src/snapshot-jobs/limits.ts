/** Predicts how snapshots restrict a guest. It reads only the configuration, so it covers the guests of all nodes. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readMembers } from '../cluster/members-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { snapshotDisks } from '../guests/core/snapshots/operations.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { listOf } from '../host/health-check.ts';
import { replicationJobs } from '../replication/jobs.ts';
import { replicationStrategies } from '../replication/strategies.ts';
import { isShared } from '../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../storage/core/driver.ts';
import type { SnapshotGuest } from './jobs.ts';

type Services = Pick<GuestServices, 'store' | 'storage'>;

const kinds = ['unsupported', 'migration', 'rollback', 'target-storage'] as const;
type Kind = (typeof kinds)[number];

const texts: Readonly<Record<Kind, (guests: string) => Text>> = {
  unsupported: (guests) =>
    msg`[snapshot.limitUnsupported] A disk or mount point does not support snapshots. Move it, or exclude the guest. Guests: ${guests}`,
  migration: (guests) =>
    msg`[snapshot.limitMigration] Snapshots of a local disk with replicate=0 prevent the migration of a container or a running VM to its replication target. Guests: ${guests}`,
  rollback: (guests) =>
    msg`[snapshot.limitRollback] On ZFS, you must delete all newer snapshots before you can roll back to an older one. Guests: ${guests}`,
  'target-storage': (guests) =>
    msg`[snapshot.limitTargetStorage] A local disk with snapshots can migrate only to a node that has the same storage. Guests: ${guests}`,
};

/** Storage types that have no snapshots of their own, and so depend on the image format. */
const folderTypes: readonly string[] = ['dir', 'nfs', 'cifs'];
const plainBlockTypes: readonly string[] = ['lvm', 'iscsi', 'iscsidirect', 'nvmeof'];

/** Returns a function for the guests of one request. */
export function snapshotLimitFinder({ store, storage }: Services): (guest: SnapshotGuest) => Kind[] {
  const configs = new Map<string, StorageConfig>();
  const site: Site = {
    configOf: (volid) =>
      configs.getOrInsertComputed(parseVolumeId(volid).storage, (id) => storage.config(id)),
    hasOtherNodes: Object.keys(readMembers(store)?.nodes ?? {}).length > 1,
    replicated: new Set(replicationJobs(store).map(({ vmid }) => vmid)),
  };
  return (guest) => limitsOf(site, guest);
}

interface Site {
  configOf(volid: string): StorageConfig;
  readonly hasOtherNodes: boolean;
  readonly replicated: ReadonlySet<number>;
}

function limitsOf(
  { configOf, hasOtherNodes, replicated }: Site,
  { type, vmid, file }: SnapshotGuest,
): Kind[] {
  const isLocal = ({ volid }: { readonly volid: string }) => !isShared(configOf(volid));
  try {
    const disks = snapshotDisks(guestDrivers[type], file.properties);
    const isPlain = ({ volid }: { readonly volid: string }) => {
      const { type: storageType } = configOf(volid);
      if (folderTypes.includes(storageType)) return type === 'qemu' && !volid.endsWith('.qcow2');
      return plainBlockTypes.includes(storageType) && !volid.endsWith('.qcow2');
    };
    if (disks.some(isPlain)) return ['unsupported'];
    const applies: Partial<Record<Kind, boolean>> = {
      rollback: disks.some(({ volid }) => configOf(volid).type === 'zfspool'),
      'target-storage': disks.some(isLocal) && hasOtherNodes,
      migration:
        replicated.has(vmid) &&
        replicationStrategies[type]
          .volumesIn(file.properties)
          .some((volume) => !volume.isWanted && isLocal(volume)),
    };
    return kinds.filter((kind) => applies[kind]);
  } catch (error) {
    // The VM has a disk of the host, or a disk on an unknown storage.
    if (error instanceof RyokanError) return ['unsupported'];
    throw error;
  }
}

export function snapshotLimitsOf(
  services: Services,
  candidates: readonly SnapshotGuest[],
): { kind: Kind; guests: number[]; text: Text }[] {
  const findLimits = snapshotLimitFinder(services);
  const found = candidates.map((guest) => ({ vmid: guest.vmid, limits: findLimits(guest) }));
  return kinds.flatMap((kind) => {
    const guests = found.filter(({ limits }) => limits.includes(kind)).map(({ vmid }) => vmid);
    return guests.length === 0 ? [] : { kind, guests, text: texts[kind](listOf(guests)) };
  });
}
