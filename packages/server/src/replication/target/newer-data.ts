/** Protects the data on other nodes that is newer than the replica or backup from which a guest continues. */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';
import { SetAsideRecords } from '../../storage/deletion/set-aside-records.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { changeReplicationState } from '../job-state.ts';
import { type ReplicationState, replicationJobs, replicationState } from '../jobs.ts';
import { failoverReason } from './ownership.ts';
import type { Replica } from './replica.ts';

/**
 * Records that the guest's disks on its failed node, and newer replicas on other nodes, are set aside. This happens at
 * once, because the jobs may never run again. Each node renames its volumes when a run needs their names.
 */
export async function preserveNewerData(
  services: GuestServices,
  id: string,
  replica: Replica,
): Promise<void> {
  const { store, settings } = services;
  const { vmid } = replica;
  const jobs = replicationJobs(store).filter((job) => job.vmid === vmid);
  const own = jobs.find((job) => job.id === id && job.target === settings.node);
  if (!own) return;
  if (own.source !== undefined && own.source !== settings.node)
    await recordSetAside(services, own.source, { ...replica, reason: failoverReason(vmid) });
  const promoted = replicationState(store, id);
  for (const job of jobs.filter(({ target }) => target !== settings.node && target !== own.source)) {
    const state = replicationState(store, job.id);
    if (!mayBeNewer(state, promoted)) continue;
    const reason = msg`[replication.asideNewer] Copy of guest ${vmid} that is newer than the one on node '${settings.node}', from which the guest continued after a failover`;
    await recordSetAside(services, job.target, { ...replica, volumes: state.volumes, reason });
    await changeReplicationState(store, job, (present) => ({ ...present, lastTry: 0 }));
  }
  // If this node fails before it has reversed the job, the job's next run finds the guest's former disks here.
  await changeReplicationState(store, own, (state) => ({ ...state, formerNode: settings.node }));
}

/**
 * Sets aside the replicas of a local guest's disks that are missing or unreachable, before a restore replaces the guest.
 * Each may be the last copy of the writes since the backup, and the next run would remove it.
 */
export async function preserveReplicasOfLostDisks(
  services: GuestServices,
  vmid: number,
  guest: Replica['guest'],
  task: Pick<TaskContext, 'warn'>,
): Promise<void> {
  const { store, settings } = services;
  const reason = msg`[replication.asideLostDisk] Copy of guest ${vmid} from before a restore replaced a lost disk. It may be newer than the backup`;
  for (const job of replicationJobs(store)) {
    if (job.vmid !== vmid || job.target === settings.node) continue;
    const { volumes, removedVolumes = [] } = replicationState(store, job.id);
    for (const volid of volumes) {
      if (removedVolumes.includes(volid) || (await volumeExists(services, volid).catch(() => false)))
        continue;
      await recordSetAside(services, job.target, { volumes: [volid], guest, reason });
      task.warn(
        msg`[replication.lostDiskHasCopy] '${volid}' is not available, but its copy on node '${job.target}' may be newer than the backup. Look for it among the set-aside volumes there before you use the guest`,
      );
    }
  }
}

/** Times have a resolution of one second. Two copies of a VM that was stopped in between have the same content. */
const mayBeNewer = (other: ReplicationState, promoted: ReplicationState): boolean =>
  other.lastSync > 0 &&
  other.lastSync >= promoted.lastSync &&
  (other.unchanged === undefined || other.unchanged !== promoted.unchanged);

async function recordSetAside(
  { store, storage }: GuestServices,
  node: string,
  { volumes, guest, reason }: Pick<Replica, 'volumes' | 'guest'> & { readonly reason: Text },
): Promise<void> {
  const record = { reason, time: Math.floor(Date.now() / 1000), ...(guest ? { guest } : {}) };
  for (const volid of volumes) {
    const config = storage.configs().find(({ storage: name }) => name === parseVolumeId(volid).storage);
    if (config && !isShared(config)) await new SetAsideRecords(store, node, config).write(volid, record);
  }
}
