/** Runs a cluster update in a task of the coordinating node: one node at a time, until the first failure. */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import {
  nodeAptReadiness,
  nodeAptRefresh,
  nodeAptStatus,
  nodeAptUpgrade,
} from '@ryokan/api/methods/node/packages.ts';
import { joinTexts, msg, textFromWire, textIn, withTexts } from '@ryokan/api/text.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import {
  ClusterClient,
  pollSeconds,
  type Transport,
  transportOf,
} from '../../../cluster/rpc/cluster-client.ts';
import { isShuttingDown } from '../../../ha/kept-running.ts';
import type { Services } from '../../../node/services.ts';
import { notify } from '../../../notifications/outbox.ts';
import { wording } from '../../../notifications/templates/wording.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { keptBack, stillInstalling, updatesChanged } from '../install.ts';
import { listsOutdated } from '../refresh.ts';
import { errorOnNode, onNode, type RunContext, waitInRun, warnIn } from './context.ts';
import { warnOfPendingUpdates } from './final-check.ts';
import { withLocalEnd, writeLocalEnd } from './local-end.ts';
import { planDigest, planUpdate } from './plan.ts';
import {
  assertNoUnfinishedRun,
  changeRun,
  currentNode,
  type NodeProgress,
  nowSeconds,
  type RunOptions,
  readRun,
  requireUnfinished,
  type UpdateRun,
} from './record.ts';
import { steps } from './steps.ts';

export type RunServices = Pick<Services, 'store' | 'paths'> & {
  readonly settings: { readonly node: string };
  readonly membership: { catchUp(): Promise<void> };
};

/** The connection to the cluster and the clock, which tests replace. */
export interface Surroundings {
  readonly transport: Transport;
  readonly pause: () => Promise<void>;
}

export const surroundingsOf = (services: Services, signal: AbortSignal): Surroundings => ({
  transport: transportOf(services, signal),
  pause: () => sleep(pollSeconds * 1000, undefined, { signal }),
});

/** An update of Ryokan restarts the daemon, and a reboot may cause an election. */
const outageSeconds = 600;

export async function startUpdate(
  services: RunServices,
  { digest, ...options }: RunOptions & { readonly digest?: string | undefined },
  task: TaskContext,
  surroundings: Surroundings,
): Promise<void> {
  const { store } = services;
  const self = services.settings.node;
  const client = new ClusterClient({ ...surroundings, user: task.user, retrySeconds: 0 });
  const plan = await planUpdate({ client, store, self }, options);
  const blockers = plan.flatMap(({ node, blockers }) => blockers.map((text) => errorOnNode(node, text)));
  if (blockers.length > 0) throw new RyokanError('state', joinTexts(blockers, '; '));
  if (digest !== undefined && digest !== planDigest(plan)) throw new RyokanError('conflict', updatesChanged);
  const nodes = plan.map(({ node, status, skip }): NodeProgress => {
    return {
      node,
      // The first step warns of a pending reboot.
      step: skip && !status?.['reboot-required'] ? 'done' : 'waiting',
      digest: status?.digest ?? '',
      guests: [],
      held: status?.held,
    };
  });
  const [starttime, { upid, user }] = [nowSeconds(), task];
  const run: UpdateRun = {
    state: 'running',
    coordinator: self,
    upid,
    user,
    options,
    starttime,
    updated: starttime,
    isPrepared: false,
    takeovers: 0,
    nodes,
  };
  for (const { node, status } of plan)
    if (status?.['lists-outdated']) warnIn(run, task, onNode(node, listsOutdated));
  await changeRun(store, user, (previous) => {
    assertNoUnfinishedRun(previous);
    return run;
  });
  await execute(services, run, task, surroundings, false);
}

/** Takes over an update. After a failure or a stop, it retries the last step with the updates that are available now. */
export async function resumeUpdate(
  services: RunServices,
  consents: RunOptions,
  task: TaskContext,
  surroundings: Surroundings,
): Promise<void> {
  const { store } = services;
  let isRetry = false;
  await changeRun(store, task.user, (previous) => {
    const run = requireUnfinished(withLocalEnd(services.paths, previous));
    isRetry = run.state !== 'running';
    const granted = Object.fromEntries(Object.entries(consents).filter(([, value]) => value));
    return {
      ...run,
      state: 'running',
      coordinator: services.settings.node,
      upid: task.upid,
      user: task.user,
      options: { ...run.options, ...granted },
      failure: undefined,
      takeovers: isRetry ? 0 : run.takeovers + 1,
      isPrepared: run.isPrepared && !isRetry,
      nodes: run.nodes.map((progress) => (isRetry ? { ...progress, installTask: undefined } : progress)),
    };
  });
  await execute(services, requireUnfinished(readRun(store)), task, surroundings, isRetry);
}

async function execute(
  services: RunServices,
  run: UpdateRun,
  task: TaskContext,
  surroundings: Surroundings,
  isRetry: boolean,
): Promise<void> {
  const context = contextOf(services, run, task, surroundings);
  const warn = (cause: unknown) => task.warn(textOf(cause));
  // The worker may be killed while it still waits for the store.
  let stopNoted: Promise<void> | undefined;
  const noteStop = () => {
    if (run.state === 'running' && !isShuttingDown(services.paths))
      stopNoted = writeLocalEnd(services.paths, { upid: run.upid, state: 'stopped' }).catch(warn);
  };
  task.signal.addEventListener('abort', noteStop);
  try {
    dropRemovedNodes(context);
    if (isRetry) await forgetIgnoredReboot(context);
    for (let progress = currentNode(run); progress && progress.step !== 'done'; progress = currentNode(run)) {
      task.signal.throwIfAborted();
      // The guests of an updated node return first, so that a later node that is offline cannot keep them away.
      if (!run.isPrepared && progress.step !== 'verify' && progress.step !== 'return')
        await prepare(context, isRetry);
      task.progress(run.nodes.indexOf(progress) / run.nodes.length, progress.node);
      const next = await forNode(progress.node, steps[progress.step](context, progress));
      if (next === 'pause')
        return task.log(msg`[updates.continuesLater] A new task continues the update after the reboot`);
      progress.step = next;
      run.takeovers = 0;
      await context.save();
    }
    await warnOfPendingUpdates(context);
  } catch (error) {
    await stopNoted;
    // The daemon resumes the update after the boot.
    if (isShuttingDown(services.paths) || !isOwnedBy(readRun(services.store), task)) throw error;
    run.state = task.signal.aborted ? 'stopped' : 'failed';
    if (run.state === 'failed') run.failure = withTexts({ error: textOf(error) });
    await writeLocalEnd(services.paths, run).catch(warn);
    await context.save().catch(warn);
    if (run.state === 'failed') await announceEnd(services, run);
    throw error;
  } finally {
    task.signal.removeEventListener('abort', noteStop);
  }
  run.state = 'done';
  await context.save();
  // These warnings are not saved, because the status lists the packages with their node.
  for (const { node, held = [] } of run.nodes)
    if (held.length > 0) context.task.warn(onNode(node, keptBack(held)));
  task.log(msg`[updates.clusterDone] The cluster update is complete`);
  await announceEnd(services, run);
}

const isOwnedBy = (run: UpdateRun | undefined, { upid }: TaskContext): boolean =>
  run?.state === 'running' && run.upid === upid;

function contextOf(
  services: RunServices,
  run: UpdateRun,
  task: TaskContext,
  surroundings: Surroundings,
): RunContext {
  const { store } = services;
  const assertOwner = (stored: UpdateRun | undefined) => {
    if (isOwnedBy(stored, task)) return;
    throw new RyokanError(
      'state',
      msg`[updates.takenOver] the cluster update was canceled, or another task has resumed it`,
    );
  };
  const pause = async () => {
    await surroundings.pause();
    assertOwner(readRun(store));
  };
  const transport: Transport = async (node, call) => {
    if (call.method !== 'GET') assertOwner(readRun(store));
    return surroundings.transport(node, call);
  };
  const despiteOutage = async (work: () => Promise<void>) => {
    for (let waited = 0; ; waited += pollSeconds) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof RyokanError && error.code === 'unavailable') || waited >= outageSeconds)
          throw error;
      }
      await surroundings.pause();
    }
  };
  const write = () =>
    changeRun(store, task.user, (stored) => {
      assertOwner(stored);
      return run;
    });
  return {
    client: new ClusterClient({ transport, pause, user: task.user, retrySeconds: outageSeconds }),
    store,
    self: services.settings.node,
    run,
    task: {
      signal: task.signal,
      log: (...args) => task.log(...args),
      progress: (...args) => task.progress(...args),
      warn: (text) => warnIn(run, task, text),
    },
    save: () => despiteOutage(write),
    catchUp: () => despiteOutage(() => services.membership.catchUp()),
  };
}

const forNode = <T>(node: string, work: Promise<T>): Promise<T> =>
  work.catch((error: unknown) => {
    throw new RyokanError('failed', errorOnNode(node, textOf(error)), { cause: error });
  });

/** Downloads on all nodes first, so that a missing package is noticed before any guest moves. */
async function prepare(context: RunContext, refreshes: boolean): Promise<void> {
  const { client, run, task } = context;
  const download = async (progress: NodeProgress) => {
    const { node } = progress;
    // An installation continues after the update has been stopped.
    await waitInRun(context, outageSeconds, async () =>
      (await client.getOnce(node, nodeAptStatus, { node })).installing ? stillInstalling(node) : undefined,
    );
    if (refreshes) {
      await client.waitForTask(await client.send(node, nodeAptRefresh, { node, quiet: true }));
      progress.digest = (await client.get(node, nodeAptStatus, { node })).digest;
    }
    const params = {
      node,
      digest: progress.digest,
      'allow-removals': run.options['allow-removals'] === true,
    };
    await client.waitForTask(await client.send(node, nodeAptUpgrade, { ...params, 'download-only': true }));
  };
  const pending = run.nodes.filter(({ step }) => ['waiting', 'drain', 'install'].includes(step));
  if (refreshes && pending.length > 0)
    for (const progress of run.nodes) progress.hasOlderLists = !pending.includes(progress);
  if (pending.length > 0)
    task.log(
      msg`[updates.downloads] Downloading the updates on ${pending.map(({ node }) => node).join(', ')}`,
    );
  const results = await Promise.allSettled(
    pending.map((progress) => forNode(progress.node, download(progress))),
  );
  for (const result of results) if (result.status === 'rejected') throw result.reason;
  run.isPrepared = true;
  await context.save();
}

/** A node that was lost and then removed from the cluster would fail every resumed update. */
function dropRemovedNodes({ store, run, task }: RunContext): void {
  const members = readMembers(store)?.nodes;
  if (!members) return;
  for (const progress of run.nodes.filter(
    ({ node, step }) => step !== 'done' && !Object.hasOwn(members, node),
  )) {
    run.nodes.splice(run.nodes.indexOf(progress), 1);
    task.warn(
      msg`[updates.nodeRemoved] Node '${progress.node}' is no longer in the cluster, so it is not updated and its guests stay where they are`,
    );
  }
}

/** A node that still runs the same boot is asked to reboot again. One that is down gets the full time again. */
async function forgetIgnoredReboot({ client, run }: RunContext): Promise<void> {
  const progress = currentNode(run);
  if (progress?.step !== 'reboot' || !progress.reboot) return;
  const { node, reboot } = progress;
  const readiness = await client.getOnce(node, nodeAptReadiness, { node }).catch(() => undefined);
  progress.reboot = readiness?.['boot-id'] === reboot.bootId ? undefined : { ...reboot, time: nowSeconds() };
}

const stepNames = {
  waiting: msg`[notice.stepWaiting] waiting`,
  drain: msg`[notice.stepDrain] drain`,
  install: msg`[notice.stepInstall] install`,
  reboot: msg`[notice.stepReboot] reboot`,
  verify: msg`[notice.stepVerify] verify`,
  return: msg`[notice.stepReturn] return`,
  done: msg`[notice.stepDone] done`,
};

export function announceEnd(services: RunServices, run: UpdateRun): Promise<void> {
  const hasFailed = run.state === 'failed';
  const nodes = run.nodes.map(({ node, step }) => joinTexts([node, stepNames[step]], ': '));
  const warnings = (run.warnings ?? []).map(
    (text) => msg`[notice.updateWarning] Warning: ${textFromWire(run.warningTexts?.[text]) ?? text}`,
  );
  const advice = msg`[notice.updateAdvice] Fix the cause, then run 'ryokan cluster update resume'.`;
  return notify(services, {
    severity: hasFailed ? 'error' : warnings.length > 0 ? 'warning' : 'info',
    time: Date.now(),
    fields: { type: 'cluster-update', hostname: services.settings.node },
    ...wording(
      hasFailed
        ? msg`[notice.updateFailed] Cluster update failed`
        : msg`[notice.updateComplete] Cluster update complete`,
      [
        ...(hasFailed ? [(run.failure && textIn(run.failure, 'error')) ?? '', advice, ''] : []),
        ...warnings,
        ...nodes,
      ],
    ),
  });
}
