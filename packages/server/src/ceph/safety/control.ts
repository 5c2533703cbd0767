/** Starts, stops and restarts the Ceph daemons of this node on a user's request. */

import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntilClear } from '../../tasks/wait-until-clear.ts';
import { deadline } from '../../util/deadline.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { queryTimeout } from '../command.ts';
import { fsidOf, readCephConf } from '../config/documents.ts';
import { requireCeph } from '../config/local-files.ts';
import { daemonTypes } from '../daemons/daemon.ts';
import {
  type CephDaemon,
  daemonName,
  daemonState,
  localDaemons,
  restartDaemon,
  startDaemon,
  stopDaemon,
} from '../daemons/units.ts';
import { activateIfInactive } from '../osd/activate.ts';
import { backendOf } from '../osd/backends.ts';
import { type ClaimOptions, claimDaemons, lastingFor, releaseClaim } from './claim.ts';
import { type Hold, placeHold } from './holds.ts';
import { managerProcessIds, returnObstacle, runningAmong } from './local-state.ts';
import { recordedDaemons } from './node-removal.ts';

export type ControlTask = CephTask & Pick<TaskContext, 'upid'>;

export const defaultTimeoutSeconds = 600;
/** Ceph notices a stop within its heartbeat grace of 20 s, and reports statistics every 5 s. */
const noticeMs = 30_000;
const joinTimeout = deadline(60_000, 'load');
const joinPollMs = 1000;

/** Returns the local daemons that `service` names: `ceph.target`, a type such as `osd`, or one such as `osd.3`. */
export function selectDaemons(services: CephServices, service = 'ceph.target'): CephDaemon[] {
  requireCeph(services);
  const [name, id = 'target'] = service.split('.');
  const type = daemonTypes.find((type) => type === name);
  if (id === 'target') return localDaemons(type);
  if (!type)
    throw new ParameterError({
      service: msg`[ceph.badService] use ceph.target, a type such as osd, or a daemon such as osd.3`,
    });
  const daemons = localDaemons(type).filter((daemon) => daemon.id === id);
  if (daemons.length > 0) return daemons;
  throw new RyokanError(
    'not-found',
    msg`[ceph.noSuchService] the Ceph daemon ${service} does not exist on node '${services.settings.node}'`,
  );
}

/** `selectDaemons` finds daemons by their folders, which a node loses together with its system disk. */
export async function warnOfMissingDaemons(
  services: CephServices,
  service: string | undefined,
  task: Pick<CephTask, 'warn'>,
): Promise<void> {
  const [type, id = 'target'] = (service ?? 'ceph').split('.');
  const conf = readCephConf(services.store);
  if (!conf || id !== 'target') return;
  const osds = (await backendOf(services).list()).filter(({ clusterFsid }) => clusterFsid === fsidOf(conf));
  const present = localDaemons().map(daemonName);
  const missing = [
    ...recordedDaemons(conf, services.settings.node),
    ...osds.map((osd) => `osd.${osd.id}`),
  ].filter((name) => (type === 'ceph' || name.startsWith(`${type}.`)) && !present.includes(name));
  if (missing.length === 0) return;
  task.warn(
    msg`[ceph.daemonsWithoutFolder] These daemons were not started, because they have no folder on this node: ${missing.join(', ')}. Activate OSDs with 'ceph-volume lvm activate --all'. Destroy other daemons and create them again`,
  );
}

/** Tries all daemons, so that one with a broken disk does not keep the others down. */
async function forEachDaemon(
  daemons: readonly CephDaemon[],
  task: CephTask,
  work: (daemon: CephDaemon) => Promise<void>,
): Promise<void> {
  const failed: string[] = [];
  for (const daemon of daemons)
    await work(daemon).catch((error: unknown) => {
      task.signal.throwIfAborted();
      if (daemons.length === 1) throw error;
      task.warn(textOf(error));
      failed.push(daemonName(daemon));
    });
  if (failed.length > 0)
    throw new RyokanError(
      'failed',
      msg`[ceph.controlFailed] the action failed for ${failed.join(', ')}. See the task log`,
    );
}

/** Starts all daemons before it waits for any, because they depend on each other to join. */
export async function startServices(
  services: CephServices,
  daemons: readonly CephDaemon[],
  task: CephTask,
): Promise<void> {
  const earlierManagers = new Map<CephDaemon, number[]>();
  await forEachDaemon(daemons, task, async (daemon) => {
    task.log(msg`[ceph.startingDaemon] Starting ${daemonName(daemon)}`);
    // A start often runs while there is no quorum, so the query has the short timeout.
    const options = { timeoutMs: queryTimeout.ms() };
    if (daemon.type === 'mgr' && !(await daemonState(daemon)).running)
      earlierManagers.set(daemon, await managerProcessIds([daemon], options).catch(() => []));
    await activateIfInactive(services, daemon, task);
    await startDaemon(daemon, task.signal);
  });
  const endMs = performance.now() + joinTimeout.ms();
  await forEachDaemon(daemons, task, (daemon) =>
    confirmStart(daemon, endMs, task, earlierManagers.get(daemon)),
  );
}

/**
 * systemd reports success as soon as the process exists, even if its disk is unreadable. A daemon that runs but has
 * not joined causes only a warning, because it may be waiting for the monitors of other nodes.
 */
async function confirmStart(
  daemon: CephDaemon,
  endMs: number,
  task: CephTask,
  earlierManagers?: readonly number[],
): Promise<void> {
  const name = daemonName(daemon);
  let obstacle: AnyText | undefined;
  const hasJoined = async () => {
    obstacle = await returnObstacle([daemon], earlierManagers);
    if (obstacle === undefined) return true;
    if (!(await daemonState(daemon)).running)
      throw new RyokanError(
        'failed',
        msg`[ceph.exitedAfterStart] ${name} exited after its start. See /var/log/ceph/ceph-${name}.log`,
      );
    return false;
  };
  const polling = { initialDelayMs: joinPollMs, intervalMs: joinPollMs, signal: task.signal };
  await waitUntil(hasJoined, { ...polling, timeoutMs: endMs - performance.now() });
  if (obstacle !== undefined) task.warn(obstacle);
}

/** Takes the Ceph lock. Ceph is only asked about the daemons that run. */
export async function stopServices(
  services: CephServices,
  daemons: readonly CephDaemon[],
  options: ClaimOptions,
  task: ControlTask,
): Promise<void> {
  const running = await runningAmong(daemons);
  const hold = (): Hold => ({
    id: task.upid,
    node: services.settings.node,
    reason: 'stop',
    daemons: running,
    noout: false,
    until: lastingFor(noticeMs),
  });
  if (running.length > 0) await claimDaemons(services, hold(), options, task);
  try {
    // The monitor goes last, so that the others can still report to it.
    await forEachDaemon([...daemons].reverse(), task, (daemon) => {
      task.log(msg`[ceph.stoppingDaemon] Stopping ${daemonName(daemon)}`);
      return stopDaemon(daemon, task.signal);
    });
  } finally {
    if (running.length > 0)
      await placeHold(services.store, hold()).catch((error) => task.warn(textOf(error)));
  }
}

export interface RestartOptions {
  readonly override?: boolean | undefined;
  /** In seconds. If it is set, the restart also waits until it is safe. */
  readonly timeout?: number | undefined;
  readonly 'set-noout'?: boolean | undefined;
}

/** Takes the Ceph lock. After a failure the hold remains, and the supervisor releases it. */
export async function restartServices(
  services: CephServices,
  daemons: readonly CephDaemon[],
  { override, timeout, 'set-noout': noout = true }: RestartOptions,
  task: ControlTask,
): Promise<void> {
  const running = await runningAmong(daemons);
  // A restart must also work without quorum, when the managers cannot be listed.
  const earlierManagers = await managerProcessIds(daemons, { signal: task.signal }).catch(() => []);
  if (running.length > 0)
    await claimDaemons(
      services,
      { id: task.upid, node: services.settings.node, reason: 'restart', daemons: running, noout },
      { override, waitSeconds: timeout },
      task,
    );
  await forEachDaemon(daemons, task, async (daemon) => {
    task.log(msg`[ceph.restartingDaemon] Restarting ${daemonName(daemon)}`);
    await activateIfInactive(services, daemon, task);
    await restartDaemon(daemon, task.signal);
  });
  for (const daemon of daemons)
    await waitUntilClear(task, timeout ?? defaultTimeoutSeconds, () =>
      returnObstacle([daemon], earlierManagers),
    );
  if (running.length > 0) await releaseClaim(services, task.upid).catch((error) => task.warn(textOf(error)));
}
