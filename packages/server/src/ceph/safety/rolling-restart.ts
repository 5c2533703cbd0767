/** Restarts daemons one at a time. The pending daemons are kept in the config store, so any node can resume a run. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { cephLocalDaemons, cephRestart } from '@ryokan/api/methods/ceph/control.ts';
import { taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { NodeRefusal } from '../../cluster/rpc/node-refusal.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { update } from '../../config-store/store.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntilClear } from '../../tasks/wait-until-clear.ts';
import type { CephServices } from '../ceph-services.ts';
import { cephQuery } from '../command.ts';
import { requireCeph } from '../config/local-files.ts';
import { type CephDaemon, type DaemonType, daemonName } from '../daemons/daemon.ts';
import { refuseOrWarn } from './ask.ts';
import { defaultTimeoutSeconds, type RestartOptions, restartServices } from './control.ts';
import { type CephHealth, healthObjection } from './health-gate.ts';
import { describeDaemons } from './local-state.ts';

export interface RollingOptions extends RestartOptions {
  /** Limits the run to this node. */
  readonly node?: string;
  readonly 'service-type': DaemonType;
  readonly 'dry-run'?: boolean | undefined;
  readonly 'only-outdated'?: boolean | undefined;
  readonly force?: boolean | undefined;
  readonly resume?: boolean | undefined;
}

interface Target extends CephDaemon {
  readonly node: string;
}

interface Checkpoint {
  readonly pending: readonly Target[];
  readonly noout: boolean;
}

/** The ID in the UPID, as in Proxmox VE. */
export const rollingRestartId = ({ node = 'cluster', 'service-type': type }: RollingOptions): string =>
  `${node}-${type}`;

const checkpointName = ({ node, 'service-type': type }: RollingOptions): string =>
  node === undefined ? type : `${type}.${node}`;

function requireCheckpoint({ store }: CephServices, options: RollingOptions): Checkpoint {
  const checkpoint = catalog.cephRestart.as<Checkpoint>().read(store, checkpointName(options));
  if (checkpoint) return checkpoint;
  throw new RyokanError(
    'state',
    msg`[ceph.nothingToResume] there is no interrupted rolling restart of these daemons. Start one without resume`,
  );
}

const healthObstacle = async ({ force }: RollingOptions): Promise<AnyText | undefined> =>
  healthObjection(await cephQuery<CephHealth>(['health']), force);

export async function checkRollingRestart(services: CephServices, options: RollingOptions): Promise<void> {
  requireCeph(services);
  // A resumed run waits for good health instead, because the interruption may have caused the warnings.
  if (options.resume) return void requireCheckpoint(services, options);
  if (options.override || options['dry-run']) return;
  const objection = await healthObstacle(options);
  if (objection !== undefined) throw new RyokanError('state', objection);
}

export async function rollingRestart(
  services: CephServices,
  options: RollingOptions,
  task: TaskContext,
): Promise<void> {
  const plan = async (): Promise<Checkpoint> => {
    const saved = options.resume ? requireCheckpoint(services, options) : undefined;
    const checkpoint = {
      pending: await findTargets(services, options, task, saved?.pending),
      noout: saved?.noout ?? options['set-noout'] !== false,
    };
    const names = checkpoint.pending.map((target) => `${daemonName(target)} (${target.node})`).join(', ');
    task.log(
      names
        ? msg`[ceph.restartPlan] Daemons to restart: ${names}`
        : msg`[ceph.nothingToRestart] There is nothing to restart`,
    );
    return checkpoint;
  };
  if (options['dry-run']) {
    await plan();
    const objection = await healthObstacle(options).catch(textOf);
    return objection === undefined ? undefined : task.warn(objection);
  }
  const lockOptions = { node: services.settings.node, signal: task.signal, timeout: 70_000 };
  const work = async () => restartAll(services, await plan(), options, task);
  await withClusterLock(services.store, 'ceph-restart', work, lockOptions);
}

type LocalDaemon = ResultOf<typeof cephLocalDaemons>[number];

/**
 * Returns the daemons of `node` that a resumed run has left to do. The first pending one counts as running, because the
 * interrupted run may have stopped it. Any other was stopped by someone else, and stays so.
 */
export function stillPending(
  node: string,
  daemons: readonly LocalDaemon[],
  pending: readonly Target[],
): LocalDaemon[] {
  return pending.flatMap((target, index) => {
    const daemon = target.node === node ? daemons.find(({ id }) => id === target.id) : undefined;
    return daemon ? { ...daemon, running: index === 0 ? 1 : daemon.running } : [];
  });
}

async function findTargets(
  services: CephServices,
  options: RollingOptions,
  task: TaskContext,
  pending: readonly Target[] | undefined,
): Promise<Target[]> {
  const type = options['service-type'];
  const onlyOutdated = options['only-outdated'] && !pending;
  const self = services.settings.node;
  const members = Object.keys(readMembers(services.store)?.nodes ?? { [self]: {} }).sort();
  const targetsOn = async (node: string): Promise<Target[]> => {
    const client = clusterClient(services, { signal: task.signal });
    const present =
      node === self
        ? await describeDaemons(services, { type, versions: onlyOutdated })
        : await client.getOnce(node, cephLocalDaemons, { node, type, versions: onlyOutdated === true });
    const daemons = pending ? stillPending(node, present, pending) : present;
    for (const daemon of daemons.filter(({ running }) => !running))
      task.warn(msg`[ceph.skippedStopped] ${daemonName(daemon)} is not running, so it is skipped`);
    return daemons.filter((row) => row.running && row.outdated !== 0).map(({ id }) => ({ node, type, id }));
  };
  const skipOffline = (node: string) => (error: unknown) => {
    if (error instanceof NodeRefusal || !(error instanceof RyokanError && error.code === 'unavailable'))
      throw error;
    // Skipping the node would drop its daemons from the checkpoint, although one of them may be stopped.
    if (pending?.some((target) => target.node === node)) throw error;
    task.warn(msg`[ceph.skippedNode] Node '${node}' does not respond, so its daemons are skipped`);
    return [];
  };
  const nodes = options.node === undefined ? members : [options.node];
  return (await Promise.all(nodes.map((node) => targetsOn(node).catch(skipOffline(node))))).flat();
}

async function restartAll(
  services: CephServices,
  { pending, noout }: Checkpoint,
  options: RollingOptions,
  task: TaskContext,
): Promise<void> {
  const { override, timeout = defaultTimeoutSeconds } = options;
  const save = (rest: readonly Target[]) =>
    update(
      services.store,
      catalog.cephRestart.path(checkpointName(options)),
      () => (rest.length > 0 ? `${JSON.stringify({ pending: rest, noout })}\n` : null),
      { author: task.user },
    );
  for (const [index, target] of pending.entries()) {
    await save(pending.slice(index));
    task.progress(index / pending.length, daemonName(target));
    if (!override) await waitUntilClear(task, timeout, () => healthObstacle(options));
    else {
      const objection = await healthObstacle(options).catch(textOf);
      if (objection !== undefined) refuseOrWarn(objection, override, task.warn);
    }
    const daemon = { type: target.type, id: target.id };
    if (target.node === services.settings.node)
      await restartServices(services, [daemon], { override, timeout, 'set-noout': noout }, task);
    else await restartRemotely(services, target, { override, timeout }, task);
  }
  await save([]);
}

async function restartRemotely(
  services: CephServices,
  target: Target,
  { override, timeout }: { readonly override: boolean | undefined; readonly timeout: number },
  task: TaskContext,
): Promise<void> {
  const { node } = target;
  const { user, signal } = task;
  const service = daemonName(target);
  // An abort must not cut off the response, because the other task could then not be stopped.
  const upid = await clusterClient(services, { user }).send(node, cephRestart, {
    node,
    service,
    timeout,
    ...(override ? { override } : {}),
  });
  task.log(msg`[ceph.restartingRemotely] Restarting ${service} on node '${node}' in the task ${upid}`);
  const client = clusterClient(services, { signal, pollMs: 500, retrySeconds: timeout });
  const { outcome, status } = await client.waitForTaskEnd(node, upid).catch(async (error: unknown) => {
    // The other task may still be waiting until the restart is safe.
    await clusterClient(services)
      .send(node, taskStop, { node, upid })
      .catch(() => {});
    throw error;
  });
  if (outcome === 'failed') throw new RyokanError('failed', status);
  if (outcome === 'warning') task.warn(msg`[ceph.remoteWarnings] The task ${upid} has logged warnings`);
}
