/** Continues a cluster update whose task is gone, because the coordinator has rebooted or the worker has died. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { clusterUpdateResume } from '@ryokan/api/methods/cluster/cluster-update.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { quorumLoss } from '../../../cluster/quorum.ts';
import { wasRestoredAfter } from '../../../config-store/documents/restore-time.ts';
import { bootId } from '../../../network/host/trial/state.ts';
import type { Services } from '../../../node/services.ts';
import type { PendingWork, Resumable } from '../../../tasks/resume.ts';
import { storeLocalEnd } from './local-end.ts';
import { changeRun, currentNode, nowSeconds, readRun, requireUnfinished, type UpdateRun } from './record.ts';
import { announceEnd } from './run.ts';
import { rebootTimeoutSeconds } from './steps.ts';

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

export function interruptedClusterUpdate(
  services: Services,
): Resumable<PendingWork & { readonly run: UpdateRun }> {
  const { store, settings, paths, tasks, membership } = services;
  const orphanedRun = () => {
    const run = readRun(store);
    const isMine = run?.state === 'running' && run.coordinator === settings.node;
    return isMine && !hasActiveTask(services) && !awaitsOwnReboot(run) ? run : undefined;
  };
  const fail = async (run: UpdateRun, error: AnyText) => {
    const failed: UpdateRun = { ...run, state: 'failed', failure: withTexts({ error }) };
    await changeRun(store, settings.node, (stored) => (stored && stored.upid !== run.upid ? stored : failed));
    await announceEnd(services, failed);
  };
  const outdated = msg`[updates.recordOutdated] the configuration was restored, or the node left the cluster, during the update`;
  const repeated = msg`[updates.diesRepeatedly] the task of the update was interrupted repeatedly`;
  const isOutdated = (run: UpdateRun) => !membership.members || wasRestoredAfter(store, run.updated);
  return {
    name: 'the attempt to continue a cluster update',
    async pending() {
      if (!orphanedRun() || quorumLoss(paths)) return [];
      // Another node may have taken over while this one was down.
      await membership.catchUp();
      await storeLocalEnd(store, paths, settings.node);
      const run = orphanedRun();
      return run ? [{ id: run.upid, run, attempts: { count: run.takeovers } }] : [];
    },
    resume: ({ run }) =>
      isOutdated(run) ? fail(run, outdated) : tasks.start(clusterUpdateResume, {}, run.user),
    limit: {
      maxAttempts: maxTakeovers,
      giveUp: ({ run }) => fail(run, isOutdated(run) ? outdated : repeated),
    },
  };
}
