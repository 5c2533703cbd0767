/**
 * Migrates guests that have snapshots on local disks when the storage cannot send those disks as they are. A
 * temporary replication job first seeds the target node with a copy. The job is marked for removal from the
 * start and is removed once the guest is unlocked. By then, either the guest has moved or the copy is no
 * longer needed.
 */
import { changeSections } from '../config-store/documents/section-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, readGuest } from '../guests/core/guest-store.ts';
import { lxcDriver } from '../guests/lxc/driver.ts';
import { isRunning } from '../guests/qemu/lifecycle/process.ts';
import { type ReplicationJob, replicationCfg, replicationJobs } from '../replication/jobs.ts';
import { updateForMigration } from '../replication/run.ts';
import { sendFormats } from '../storage/streams/volume-streams.ts';
import type { TaskContext } from '../tasks/task.ts';
import { localTrees } from './lxc/plan.ts';
import { localVolumes } from './qemu/local-volumes.ts';

export async function needsReplicationSeed(
  services: GuestServices,
  type: GuestType,
  vmid: number,
): Promise<boolean> {
  const { file } = readGuest(services.store, type, services.settings.node, vmid);
  if (type === 'lxc')
    return localTrees(services, file).some(({ volid }) => lxcDriver.config.inSnapshot(file, volid));
  const disks = localVolumes(services, file).filter(
    ({ kind, inSnapshot }) => inSnapshot && (kind === 'disk' || kind === 'unused'),
  );
  if (isRunning(services.paths, vmid)) return disks.length > 0;
  for (const { volid } of disks) {
    const formats = await sendFormats(services, await services.storage.info(volid), { withSnapshots: true });
    if (formats.length === 0) return true;
  }
  return false;
}

/**
 * Returns the temporary job. The first `update` call adds it to the config, by which time the guest is
 * locked.
 */
export function seedByReplication(
  services: GuestServices,
  { vmid, target }: { readonly vmid: number; readonly target: string },
  task: TaskContext,
): { readonly job: ReplicationJob; update(): Promise<void> } {
  const { store, settings } = services;
  const taken = new Set(replicationJobs(store).map(({ id }) => id));
  let number = 0;
  while (taken.has(`${vmid}-${number}`)) number++;
  const id = `${vmid}-${number}`;
  const job: ReplicationJob = {
    id,
    vmid,
    target,
    source: settings.node,
    schedule: '*/15',
    rate: undefined,
    isDisabled: true,
    removal: 'full',
    comment: undefined,
  };
  const lines = Object.entries({ target, source: settings.node, disable: '1', remove_job: 'full' });
  return {
    job,
    async update() {
      await changeSections(store, replicationCfg, { author: task.user }, (sections) =>
        sections.some((section) => section.id === id)
          ? sections
          : [...sections, { type: 'local', id, lines }],
      );
      await updateForMigration(services, job, task);
    },
  };
}
