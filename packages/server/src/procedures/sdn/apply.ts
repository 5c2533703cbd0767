/**
 * Applies the pending SDN configuration on all nodes. Each node loads it on trial, and it becomes the running
 * configuration only if all of them still reach each other. A node that misses the outcome reverts by itself, and
 * then catches up with the running configuration.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { nodeSdnStep, nodeSdnTrial } from '@ryokan/api/methods/sdn/node-steps.ts';
import {
  type AnyText,
  capitalized,
  joinSentences,
  joinTexts,
  msg,
  textIn,
  textsIn,
} from '@ryokan/api/text.ts';
import { quorumLoss } from '../../cluster/quorum.ts';
import { type ClusterClient, clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { NodeRefusal } from '../../cluster/rpc/node-refusal.ts';
import { withHaDisarmed } from '../../ha/pause.ts';
import { commitRunning, prepareApply, prepareSubmitted } from '../../network/sdn/config/change.ts';
import { subnetOfClient } from '../../network/sdn/config/cluster-rules.ts';
import { formatRunningConfig, readRunningOrPending } from '../../network/sdn/config/documents.ts';
import { sdnWarnings } from '../../network/sdn/config/validate.ts';
import { isOnNode, type RunningConfig } from '../../network/sdn/model.ts';
import type { Services } from '../../node/services.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { retryWhile, waitUntil } from '../../util/wait-until.ts';
import { newRunId } from './agent.ts';
import { sdnTrialSeconds } from './node-change.ts';
import { clusterNodeNames, probeVnets } from './probe.ts';

const sdnApplyLock = 'sdn-apply';
/** How long an apply waits for another network change to end. */
const busyTimeoutMs = 180_000;
/** The part of a trial that is reserved for the commit and the confirmation. */
const commitSeconds = 10;
const revertSeconds = 60;

const onNode = (node: string, text: AnyText) => joinTexts([node, text], ': ');
const isBusy = (error: unknown) => error instanceof RyokanError && error.code === 'locked';

function assertQuorum({ paths }: Services): void {
  const loss = quorumLoss(paths);
  if (loss) throw loss;
}

export function assertSdnApplicable(services: Services, lockToken: string | undefined): RunningConfig {
  assertQuorum(services);
  return prepareApply(services.store, lockToken);
}

/** The nodes confirm the trial among themselves, so they would not notice that a client behind a router is cut off. */
export function assertClientStaysConnected(
  { store, settings }: Services,
  next: RunningConfig,
  remote: string,
): void {
  const subnet = subnetOfClient(next, settings.node, remote);
  if (subnet && !subnetOfClient(readRunningOrPending(store), settings.node, remote))
    throw new RyokanError(
      'state',
      msg`[sdnNode.locksOut] the subnet ${subnet.cidr} contains your address ${remote}, so you would lose access to the node. Choose another subnet`,
    );
}

/** By default, this applies the configuration that `submitApply` has recorded. */
export async function applySdn(
  services: Services,
  task: TaskContext,
  nextConfig: () => RunningConfig = () => prepareSubmitted(services.store),
): Promise<void> {
  const { signal } = task;
  const prepare = async () => {
    assertQuorum(services);
    const apply = new ClusterApply(services, nextConfig(), task);
    await apply.check();
    return apply;
  };
  const work = async () => {
    task.progress(0, msg`[sdnNode.checking] checking the configuration on all nodes`);
    const apply = await retryWhile(isBusy, prepare, { intervalMs: 3000, timeoutMs: busyTimeoutMs, signal });
    await apply.run();
    return apply.online;
  };
  const online = await services.locks.with(sdnApplyLock, work, { timeout: busyTimeoutMs, signal });
  task.progress(0.9, msg`[sdnNode.probing] probing the VNets with full-size frames`);
  const { paths, faults, skipped } = await probeVnets(services, online);
  for (const { text, remedy } of faults) task.warn(joinTexts([text, remedy], ' '));
  for (const { text } of skipped) task.warn(text);
  if (paths > 0 && faults.length === 0)
    task.log(msg`[sdnNode.probed] full-size frames pass between the probed nodes`);
}

class ClusterApply {
  readonly online: string[] = [];
  private readonly changed: string[] = [];
  private readonly warnings: AnyText[] = [];
  private readonly id = newRunId();
  /** It has no abort signal, because an aborted apply must still be reverted. */
  private readonly client: ClusterClient;

  constructor(
    private readonly services: Services,
    private readonly config: RunningConfig,
    private readonly task: TaskContext,
  ) {
    this.client = clusterClient(services);
  }

  /** Rejects if a node refuses the configuration. Changes nothing. */
  async check(): Promise<void> {
    const checkNode = async (node: string) => {
      try {
        const result = await this.step(node, 'check');
        this.online.push(node);
        if (result.changed) this.changed.push(node);
        this.warnings.push(...textsIn(result, 'warnings').map((text) => onNode(node, text)));
      } catch (error) {
        if (isRefusal(error) || node === this.services.settings.node) throw error;
        if (lacksSdn(error) && this.config.zones.some((zone) => isOnNode(zone, node)))
          throw new RyokanError(
            'state',
            msg`[sdnNode.oldVersion] the version of Ryokan on node '${node}' does not support SDN. Update the node, or limit the zones to other nodes`,
          );
        this.warnings.push(catchesUp(node, textOf(error)));
      }
    };
    await Promise.all(clusterNodeNames(this.services).map(checkNode));
  }

  async run(): Promise<void> {
    const { services, task } = this;
    // These were reported when the setting was made, and Terraform takes a task with warnings for a failure.
    for (const text of sdnWarnings(this.config)) task.log(text);
    for (const text of this.warnings) task.warn(text);
    if (this.changed.length === 0) return this.commitAfterTrial();
    task.progress(0.1, msg`[sdnNode.loading] loading the configuration on trial`);
    const pause = {
      signal: task.signal,
      remoteTrialSeconds: sdnTrialSeconds(this.config) + revertSeconds,
      onRearmFailure: (error: unknown) => task.warn(textOf(error)),
    };
    await withHaDisarmed(services, pause, () => this.commitAfterTrial());
  }

  private async commitAfterTrial(): Promise<void> {
    const { services, config, task, changed } = this;
    const deadline = performance.now() + sdnTrialSeconds(config) * 1000;
    const failed = new AbortController();
    const signal = AbortSignal.any([failed.signal, task.signal]);
    try {
      // A revert must not overtake a start.
      const starts = await Promise.allSettled(changed.map((node) => this.step(node, 'start')));
      for (const start of starts) if (start.status === 'rejected') throw start.reason;
      await Promise.all(
        changed.map((node) => this.waitUntilReady(node, deadline - commitSeconds * 1000, signal)),
      );
      await commitRunning(services.store, config, { author: task.user });
    } catch (cause) {
      failed.abort();
      task.log(msg`[network.trialReverts] reverting: ${textOf(cause)}`);
      await Promise.all(changed.map((node) => this.revert(node, deadline + revertSeconds * 1000)));
      throw new RyokanError(
        'failed',
        msg`[sdnNode.reverted] the SDN changes were reverted and are still pending. ${capitalized(textOf(cause))}`,
        { cause },
      );
    }
    const failures = (await Promise.all(this.online.map((node) => this.keep(node)))).flat();
    if (failures.length > 0)
      throw new RyokanError(
        'failed',
        msg`[sdnNode.incomplete] the SDN configuration is saved, but is not fully in effect. The nodes keep trying. ${joinSentences(failures)}`,
      );
  }

  private async waitUntilReady(node: string, deadline: number, signal: AbortSignal): Promise<void> {
    let reason: AnyText = msg`[sdnNode.slow] the node did not load the configuration in time`;
    const isReady = async () => {
      const trial = await this.client
        .getOnce(node, nodeSdnTrial, { node, run: this.id })
        .catch((error: unknown) => {
          reason = textOf(error);
          return undefined;
        });
      if (!trial) return false;
      reason = textIn(trial, 'reason') ?? reason;
      return trial.state === 'loading' ? false : trial.state;
    };
    const state = await waitUntil(isReady, {
      // The node holds each request until it is ready, so only a failed request needs a pause.
      intervalMs: 20,
      maxIntervalMs: 100,
      timeoutMs: deadline - performance.now(),
      signal,
    });
    if (state !== 'ready') throw new RyokanError('failed', onNode(node, reason));
    this.task.log(onNode(node, msg`[sdnNode.loaded] loaded on trial`));
  }

  /** Returns the reason if the configuration is not in effect on the node. */
  private async keep(node: string): Promise<AnyText[]> {
    try {
      const result = await retryWhile(
        (error) => !isRefusal(error),
        () => this.step(node, 'keep'),
        { intervalMs: 1000, timeoutMs: commitSeconds * 1000 },
      );
      if (result.changed)
        throw new RyokanError('state', msg`[network.alreadyReverted] the change has been reverted already`);
      for (const text of textsIn(result, 'warnings')) this.task.warn(onNode(node, text));
      const outcome = this.changed.includes(node)
        ? msg`[sdnNode.applied] applied`
        : msg`[sdnNode.unchanged] no changes`;
      this.task.log(onNode(node, outcome));
      return [];
    } catch (error) {
      return [onNode(node, textOf(error))];
    }
  }

  /** Also waits for a node that is cut off until its trial expires, because HA must stay disarmed that long. */
  private async revert(node: string, deadline: number): Promise<void> {
    let isRequested = false;
    const hasEnded = async () => {
      if (!isRequested) await this.step(node, 'revert');
      isRequested = true;
      const trial = await this.client.getOnce(node, nodeSdnTrial, { node, run: this.id });
      return trial.state === 'ended' ? trial : undefined;
    };
    const end = await waitUntil(() => hasEnded().catch(() => undefined), {
      intervalMs: 1000,
      timeoutMs: deadline - performance.now(),
    });
    if (end)
      this.task.log(
        onNode(
          node,
          capitalized(
            msg`[network.reverted] the network change was reverted: ${textIn(end, 'reason') ?? ''}`,
          ),
        ),
      );
    else
      this.task.warn(
        onNode(
          node,
          msg`[sdnNode.revertUnknown] The node has not reported the end of its trial. Check its network.`,
        ),
      );
  }

  private step(node: string, step: 'check' | 'start' | 'keep' | 'revert') {
    return this.client.send(node, nodeSdnStep, {
      node,
      run: this.id,
      step,
      'running-config': formatRunningConfig(this.config),
    });
  }
}

const lacksSdn = (error: unknown): boolean =>
  error instanceof NodeRefusal && error.code === 'not-implemented';

/** A node that is starting is treated like one that is offline. */
const isRefusal = (error: unknown): boolean =>
  error instanceof NodeRefusal && error.code !== 'unavailable' && !lacksSdn(error);

const catchesUp = (node: string, reason: AnyText) =>
  msg`[sdnNode.catchesUp] Node '${node}' does not have the new configuration yet, and applies it by itself as soon as it can: ${reason}`;
