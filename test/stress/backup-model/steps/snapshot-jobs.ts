/** Steps that run snapshot jobs. Each VMID has its own job, which outlives the guests with that VMID. */
import { taskFaults } from '../faults/injector.ts';
import type { Guest } from '../model.ts';
import type { Simulation } from '../simulation.ts';
import { supportsSnapshots } from './snapshots.ts';
import { apiCall, pickGuest, type Step } from './step.ts';

const jobsPath = '/cluster/jobs/snapshot';
const keepLast = 2;

export const snapshotJob: Step = async (simulation) => {
  const { model, random, environment } = simulation;
  const vmid = pickGuest(simulation, supportsSnapshots)?.vmid;
  if (vmid === undefined) return;
  const id = `job${vmid}`;
  // A new job with the same ID must leave the snapshots of the old one alone.
  if (random.chance(0.15) && model.jobSnapshots.delete(vmid))
    await environment.client.call('DELETE', `${jobsPath}/${id}`);
  if (!model.jobSnapshots.has(vmid))
    await environment.client.call('POST', jobsPath, {
      id,
      vmid,
      schedule: '2099-01-01',
      retention: `keep-last=${keepLast}`,
    });
  // A guest that returns from the trash under another VMID joins the job of its former one.
  await environment.client.call('PUT', `${jobsPath}/${id}`, { vmid });
  for (let runs = 1 + random.below(3); runs > 0; runs--)
    await runJob(simulation, id, model.guests.get(vmid) as Guest);
};

/** After a failure, the next run must clean up, and leave exactly what the retention keeps. */
async function runJob(simulation: Simulation, id: string, guest: Guest): Promise<void> {
  const { jobSnapshots, guests } = simulation.model;
  const { vmid, contents } = guest;
  const own = (jobSnapshots.get(vmid) ?? []).filter((name) => guest.snapshots.has(name));
  const others = [...guest.snapshots].filter(([name]) => !own.includes(name));
  const retained = (found: Guest | undefined) => {
    const added = [...(found?.snapshots.keys() ?? [])].filter((name) => !guest.snapshots.has(name));
    return [...own, ...(added.length > 0 ? added.sort() : ['a new snapshot'])].slice(-keepLast);
  };
  const call = apiCall(simulation, 'POST', 'snapshot-job', { id });
  await simulation.perform({
    kind: 'snapshot job',
    ...call,
    request: ['POST', `${jobsPath}/${id}/run`, {}],
    faults: taskFaults,
    async retry() {
      const { status } = await call.run();
      if (status !== 'OK') throw new Error(`the run after the fault ended with: ${status}`);
    },
    guest: {
      vmid,
      expected(found) {
        const kept = retained(found).map((name) => [name, guest.snapshots.get(name) ?? contents] as const);
        return { contents, snapshots: new Map([...others, ...kept]) };
      },
    },
  });
  // The snapshots of a guest in the trash still belong to the job.
  jobSnapshots.set(vmid, [...new Set([...(jobSnapshots.get(vmid) ?? []), ...retained(guests.get(vmid))])]);
}
