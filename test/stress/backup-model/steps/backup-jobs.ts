/** A step that runs a backup job until its retention removes backups. */
import { type Backup, backupStorages, type Guest } from '../model.ts';
import type { Simulation } from '../simulation.ts';
import { backupChange } from './back-up.ts';
import { removeNow } from './maintenance.ts';
import { apiCall, pickGuest, type Step } from './step.ts';

const jobsPath = '/cluster/backup';

export const backupJob: Step = async (simulation) => {
  const guest = pickGuest(simulation);
  if (guest) await runUntilPruned(simulation, guest);
};

/** The job and its backups are removed afterward, because the retention of the other steps knows nothing of jobs. */
async function runUntilPruned(simulation: Simulation, guest: Guest): Promise<void> {
  const { model, random, environment, history } = simulation;
  const [id, storage, keepLast] = [`job${history.length}`, random.pick(backupStorages), 1 + random.below(2)];
  const retention = { 'prune-backups': `keep-last=${keepLast}` };
  await environment.client.call('POST', jobsPath, {
    id,
    vmid: guest.vmid,
    storage,
    schedule: '2099-01-01',
    ...retention,
  });
  const earlier = new Set(model.backups.keys());
  const covers = ({ volid }: Backup) => !earlier.has(volid);
  for (let run = 0; run <= keepLast; run++)
    await simulation.perform({
      kind: 'backup job',
      ...apiCall(simulation, 'POST', `${jobsPath}/${id}/run`),
      backups: { ...backupChange(guest, storage), retention: () => [{ storage, keepLast, covers }] },
    });
  for (const backup of model.backupsOn(storage).filter(covers)) await removeNow(simulation, backup);
  await environment.client.call('DELETE', `${jobsPath}/${id}`);
}
