/** Continues a cluster update whose task is gone, because the coordinator has rebooted or the worker has died. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { clusterUpdateResume } from '@ryokan/api/methods/cluster/cluster-update.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { quorumLoss } from '../../../cluster/quorum.ts';
import { wasRestoredAfter } from '../../../config-store/documents/restore-time.ts';
import { isShuttingDown } from '../../../ha/kept-running.ts';
import { every } from '../../../host/every.ts';
import { bootId } from '../../../network/host/trial/state.ts';
import type { Services } from '../../../node/services.ts';
import { storeLocalEnd } from './local-end.ts';
import { CoordinatorWatch, type WatchServices } from './lost-coordinator.ts';
import { changeRun, currentNode, nowSeconds, readRun, requireUnfinished, type UpdateRun } from './record.ts';
import { announceEnd } from './run.ts';
import { rebootTimeoutSeconds } from './steps.ts';

const checkIntervalMs = 5000;
const maxTakeovers = 3;

const hasActiveTask = ({ tasks }: Pick<Services, 'tasks'>): boolean =>
  tasks.list({ source: 'active', typefilter: 'clusterupdate' }).rows.length > 0;

const awaitsOwnReboot = (run: UpdateRun): boolean => {
  const { step, reboot } = currentNode(run) ?? {};
  return (
    step === 'reboot' && reboot?.bootId === bootId() && nowSeconds() - reboot.time < rebootTimeoutSeconds
  );
};

/** A running update can only be taken over from a coordinator that is offline. */
export async function assertResumable(
  run: UpdateRun | undefined,
  ping: (node: string) => Promise<unknown>,
): Promise<void> {
  const { state, coordinator } = requireUnfinished(run);
  if (
    state === 'running' &&
    (await ping(coordinator).then(
      () => true,
      () => false,
    ))
  )
    throw new RyokanError(
      'state',
      msg`[updates.stillRuns] the cluster update is still running on node '${coordinator}'`,
    );
}

export async function superviseOnce(services: Services): Promise<void> {
  const { store, settings, paths, tasks, membership } = services;
  const orphanedRun = () => {
    const run = readRun(store);
    const isMine = run?.state === 'running' && run.coordinator === settings.node;
    return isMine && !hasActiveTask(services) && !awaitsOwnReboot(run) && !isShuttingDown(paths)
      ? run
      : undefined;
  };
  if (!orphanedRun() || quorumLoss(paths)) return;
  // Another node may have taken over while this one was down.
  await membership.catchUp();
  await storeLocalEnd(store, paths, settings.node);
  const run = orphanedRun();
  if (!run) return;
  const refusal = resumeRefusal(services, run);
  if (refusal === undefined) return void (await tasks.start(clusterUpdateResume, {}, run.user));
  const failed: UpdateRun = { ...run, state: 'failed', failure: withTexts({ error: refusal }) };
  await changeRun(store, settings.node, (stored) => (stored && stored.upid !== run.upid ? stored : failed));
  await announceEnd(services, failed);
}

function resumeRefusal({ store, membership }: Services, run: UpdateRun): AnyText | undefined {
  if (!membership.members || wasRestoredAfter(store, run.updated))
    return msg`[updates.recordOutdated] the configuration was restored, or the node left the cluster, during the update`;
  if (run.takeovers >= maxTakeovers)
    return msg`[updates.diesRepeatedly] the task of the update was interrupted repeatedly`;
  return undefined;
}

/** Returns a function that stops the supervision. */
export function superviseClusterUpdate(services: Services & WatchServices): () => Promise<void> {
  const coordinatorWatch = new CoordinatorWatch(services);
  const check = async () => {
    await superviseOnce(services);
    await coordinatorWatch.check();
  };
  const options = { log: services.log, level: 'warn' } as const;
  return every('the attempt to continue a cluster update', checkIntervalMs, check, options).stop;
}
