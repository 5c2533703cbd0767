/** Invariant 4: after the last fault has healed, no lock, task or HA state is stuck. */
import { sleep } from '../../support/node/wait.ts';
import { commandOf, type GuestPlan, guests, serviceOf } from './guests.ts';
import type { Host } from './host.ts';
import type { Site } from './site.ts';

export interface HaRow {
  readonly sid?: string;
  readonly node?: string;
  readonly state?: string;
  readonly status: string;
  readonly protected?: number;
  readonly 'unprotected-reason'?: string;
}

interface Resource {
  readonly type: string;
  readonly id: string;
  readonly vmid?: number;
  readonly node: string;
  readonly status: string;
  readonly lock?: string;
}

/** A guest acknowledges at least two records a second, so this much silence means that it is stopped or paused. */
const maxSilenceMs = 2000;

/** Waits until the cluster is idle and all guests run. Throws with what is stuck at `deadline`. */
export async function settle(site: Site, deadline: number, beforeCheck?: () => Promise<void>): Promise<void> {
  for (let cleanChecks = 0; cleanChecks < 2; await sleep(1000)) {
    await beforeCheck?.();
    const problems = await findProblems(site).catch((error: unknown) => [String(error)]);
    cleanChecks = problems.length === 0 ? cleanChecks + 1 : 0;
    if (problems.length > 0 && Date.now() > deadline) throw new Error(`invariant 4: ${problems.join('; ')}`);
  }
}

async function findProblems(site: Site): Promise<string[]> {
  const first = site.host('pve1');
  const [resources, services, ...ofNodes] = await Promise.all([
    first.get<Resource[]>('/cluster/resources'),
    first.get<HaRow[]>('/cluster/ha/status/current'),
    ...site.hosts.map((host) => problemsOfNode(site, host)),
  ]);
  const problems = ofNodes.flat();
  const isIdle = problems.length === 0;
  for (const guest of guests) {
    const resource = resources.find(({ vmid }) => vmid === guest.vmid);
    const service = services.find(({ sid }) => sid === serviceOf(guest));
    const problem = problemOfGuest(site, guest, resource, service);
    if (problem) problems.push(`guest ${guest.vmid} ${problem}`);
    // Nothing restarts a guest without HA that a fault has stopped. The operator does.
    if (isIdle && !guest.isHa && resource?.status === 'stopped' && !resource.lock)
      await site.host(resource.node).cli(commandOf(guest), 'start', String(guest.vmid));
  }
  return problems;
}

/** Replication runs by its schedule at any time, so only a run that takes too long counts as stuck. */
const isScheduledWork = ({ upid, starttime }: { upid: string; starttime: number }): boolean =>
  upid.includes(':replica') && Math.abs(Date.now() / 1000 - starttime) < 20;

/** Checks the node through the next one, which also proves that the nodes accept each other. */
async function problemsOfNode(site: Site, host: Host): Promise<string[]> {
  const next = site.hosts[(site.hosts.indexOf(host) + 1) % site.hosts.length] as Host;
  const [tasks, status, voters] = await Promise.all([
    next.get<{ upid: string; starttime: number }[]>(`/nodes/${host.name}/tasks?source=active`),
    host.get<{ online?: number; quorate?: number }[]>('/cluster/status'),
    host.get<{ started: number }[]>('/cluster/config/voters'),
  ]);
  const healthy = status.filter(({ online, quorate }) => online === 1 || quorate === 1).length;
  const votes = voters.filter(({ started }) => started === 1).length;
  return [
    ...tasks.filter((task) => !isScheduledWork(task)).map(({ upid }) => `task ${upid} is running`),
    ...(healthy === site.hosts.length + 1 ? [] : [`${host.name} sees ${JSON.stringify(status)}`]),
    ...(votes === site.hosts.length ? [] : [`${host.name} sees ${votes} voters`]),
  ];
}

function problemOfGuest(
  { observer }: Site,
  guest: GuestPlan,
  resource: Resource | undefined,
  service: HaRow | undefined,
): string | undefined {
  const nodes = observer.instancesOf(guest).map(({ node }) => node);
  if (!resource) return 'is not listed';
  if (resource.lock) return `has the lock '${resource.lock}'`;
  if (guest.isHa && (service?.state !== 'started' || service.node !== resource.node))
    return `is on ${resource.node} and has the HA status '${service?.status}'`;
  if (nodes.join() !== resource.node) return `is listed on ${resource.node} and runs on [${nodes}]`;
  if (Date.now() - (observer.ledgerOf(guest).last?.time ?? 0) > maxSilenceMs) return 'does not write';
  if (service?.protected === 0) return `is unprotected: ${service['unprotected-reason']}`;
  return undefined;
}
