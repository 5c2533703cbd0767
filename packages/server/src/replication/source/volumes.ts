/** Determines which volumes and snapshots of a guest are replicated. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId, withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, salvageGuest } from '../../guests/core/guest-store.ts';
import type { Guest } from '../../guests/guest.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';
import { type ReplicationJob, replicationState } from '../jobs.ts';
import type { ReplicaVolume } from '../protocol.ts';
import { replicationStrategies } from '../strategies.ts';
import type { ConfiguredVolume, ReplicaContents, ReplicationStrategy } from '../strategy.ts';
import { replicaSnapshots } from '../target/snapshots.ts';

/**
 * Returns the volumes that snapshots refer to, including disks that were detached later and memory state
 * volumes.
 */
function inSnapshots(strategy: ReplicationStrategy, { snapshots }: GuestConfigFile): ConfiguredVolume[] {
  return Object.entries(snapshots).flatMap(([name, section]) => {
    if (section.snapstate !== undefined) return [];
    const memory =
      section.vmstate === undefined ? [] : [{ key: 'vmstate', volid: section.vmstate, isWanted: true }];
    return [...strategy.volumesIn(section), ...memory].map((volume) => ({
      ...volume,
      key: `${name}.${volume.key}`,
      isWritable: false,
    }));
  });
}

export const templateText = (vmid: number): Text =>
  msg`[replication.template] guest ${vmid} is a template and cannot be replicated. Templates never change: restore a backup of it on the other node`;

export const noVolumesText = (vmid: number): Text =>
  msg`[replication.noVolumes] guest ${vmid} has no disks on local storages that could be replicated`;

function localVolumesOf(
  { storage }: GuestServices,
  { driver, config: file }: Guest,
  includeAll = false,
): ConfiguredVolume[] {
  const strategy = replicationStrategies[driver.type];
  const found = new Map<string, ConfiguredVolume>();
  // The current config comes first, so its options take precedence over those in snapshots.
  for (const candidate of [...strategy.volumesIn(file.properties), ...inSnapshots(strategy, file)]) {
    const volid = withoutBase(candidate.volid);
    if (!found.has(volid)) found.set(volid, { ...candidate, volid });
  }
  // The storage of an excluded volume may no longer be defined.
  return [...found.values()]
    .filter(({ isWanted }) => isWanted || includeAll)
    .filter(({ volid }) => !isShared(storage.config(parseVolumeId(volid).storage)));
}

/** Returns false if a job has nothing to copy, for example after the guest's disks have moved to shared storage. */
export const hasReplicableVolumes = (services: GuestServices, guest: Guest): boolean =>
  localVolumesOf(services, guest).length > 0;

/**
 * Returns the guest's volumes on non-shared storage and the snapshots that contain them. `includeAll` also
 * includes volumes with replicate=0.
 */
export async function replicaContents(
  services: GuestServices,
  guest: Guest,
  includeAll: boolean,
): Promise<ReplicaContents> {
  const { vmid, driver, config: file } = guest;
  if (file.properties.template === '1') throw new RyokanError('unsupported', templateText(vmid));
  const local = localVolumesOf(services, guest, includeAll);
  if (local.length === 0) throw new RyokanError('state', noVolumesText(vmid));
  const volumes: ReplicaVolume[] = [];
  for (const { key, volid } of local) {
    const { format, size } = await services.storage.info(volid);
    volumes.push({ key, volid, format, size });
  }
  const isCopied = (volid: string) => local.some((other) => other.volid === volid);
  const writable = volumes.filter((_volume, index) => local[index]?.isWritable);
  return { volumes, writable, snapshots: replicaSnapshots(driver, file, isCopied) };
}

/** Returns why the replica of an earlier run no longer serves a failover: a disk was added, moved or renamed since, or is pending. */
export function uncopiedDisksReason(
  { store, storage }: Pick<GuestServices, 'store' | 'storage'>,
  { id, vmid, target, removal }: ReplicationJob,
): Text | undefined {
  const owner = guestOwner(store, vmid);
  const { lastSync, volumes, removedVolumes = [] } = replicationState(store, id);
  if (!owner || owner.node === target || removal || lastSync === 0) return undefined;
  const copied = volumes.filter((volid) => !removedVolumes.includes(volid));
  const uncopiedKeys = (properties: GuestConfigFile['properties']) =>
    replicationStrategies[owner.type]
      .volumesIn(properties)
      .filter(
        ({ volid, isWanted, isWritable }) => isWanted && isWritable && !copied.includes(withoutBase(volid)),
      )
      .filter(({ volid }) => !isShared(storage.config(parseVolumeId(volid).storage)))
      .map(({ key }) => key);
  let keys: string[];
  let pendingKeys: string[];
  try {
    const { properties, pending } = salvageGuest(store, owner.type, owner.node, vmid).file;
    keys = uncopiedKeys(properties);
    pendingKeys = uncopiedKeys({ ...properties, ...pending.properties });
  } catch (error) {
    // One invalid config must not fail the list of all jobs.
    if (error instanceof RyokanError) return error.text;
    throw error;
  }
  if (keys.length === 0 && pendingKeys.length === 0) return undefined;
  if (keys.length === 0)
    return msg`[replication.pendingDisks] These disks are pending and are not replicated: ${pendingKeys.join(', ')}. The guest cannot fail over to node '${target}'. Reboot the guest to apply the change, or revert it`;
  return msg`[replication.disksNotCopied] Node '${target}' has no copy of these disks yet: ${keys.join(', ')}. The guest cannot fail over to that node until the next run. To start it now: pvesr schedule-now ${id}`;
}
