/** Keeps the node in its applied SDN state, carries out the steps of an apply, and catches up with one that it missed. */
import { randomBytes } from 'node:crypto';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { quorumLoss } from '../../cluster/quorum.ts';
import { isMultihomed } from '../../guests/network/address-allocation.ts';
import { withHaDisarmed } from '../../ha/pause.ts';
import { applyFirewall } from '../../network/firewall/guard.ts';
import { filterWarnings } from '../../network/foreign-filters/probe.ts';
import { trialFolder, writeTrialDecision } from '../../network/host/trial/state.ts';
import { activeTrial, decideNetworkTrial, followTrial } from '../../network/host/trial/trial.ts';
import { parseRunningConfig, readRunningConfig } from '../../network/sdn/config/documents.ts';
import { dhcpReservations, isDelegatedDevice } from '../../network/sdn/ipam/state.ts';
import type { RunningConfig } from '../../network/sdn/model.ts';
import { activatePlan } from '../../network/sdn/runtime/activate.ts';
import {
  type AppliedSdn,
  appliedFile,
  isAppliedDamaged,
  readApplied,
} from '../../network/sdn/runtime/applied.ts';
import { syncDhcpServers } from '../../network/sdn/runtime/dhcp.ts';
import type { Services } from '../../node/services.ts';
import { KeyedQueue } from '../../util/keyed-queue.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { readHostAddresses } from './host-addresses.ts';
import {
  assertChangeApplicable,
  changeWarnings,
  configDigest,
  mayDisconnectNode,
  type NodeChange,
  planNodeChange,
  sdnTrialProgress,
  sdnTrialSeconds,
  startSdnTrial,
} from './node-change.ts';

/** A failed trial may have cut the node off for a minute, so it is not repeated soon. */
const retryAfterMs = 30 * 60_000;
/** A lower version number is usually a replica that lags behind. If it persists, the configuration was restored. */
const olderVersionDelayMs = 60_000;
const maxPlanAgeMs = 500;

export const newRunId = (): string => randomBytes(8).toString('hex');

export class SdnAgent {
  /** Why the rules, DHCP or routing could not be restored. */
  serviceFailure: AnyText | undefined;
  catchUpFailure: AnyText | undefined;
  private readonly queue = new KeyedQueue();
  private lastTrial: { digest: string; at: number } | undefined;
  private planned: { id: string; change: NodeChange; at: number } | undefined;
  private olderSince: number | undefined;

  constructor(private readonly services: Services) {}

  /**
   * Restores everything but the devices, which ifupdown2 creates at boot. Records a failure instead of rejecting.
   * `isActive` means that a trial has loaded the plan, which leaves only DHCP.
   */
  restore(isActive = false): Promise<void> {
    const { services } = this;
    return this.queue.run(['state'], async () => {
      try {
        if (isAppliedDamaged(services.paths.root))
          throw new RyokanError(
            'state',
            msg`[sdnNode.stateDamaged] the SDN state of the node is damaged. It is rebuilt as soon as the node has a quorum`,
          );
        const applied = {
          ...readApplied(services.paths.root),
          hostAddresses: readHostAddresses(services.store, services.membership.members?.nodes),
        };
        const results = await Promise.allSettled([
          isActive || activeTrial(services)?.sdn ? undefined : activatePlan(services.paths, applied),
          this.syncDhcp(applied),
        ]);
        for (const result of results) if (result.status === 'rejected') throw result.reason;
        this.serviceFailure = undefined;
      } catch (error) {
        this.serviceFailure = textOf(error);
      }
    });
  }

  /** Passes changed addresses to the DHCP servers, without the cost of checking the rules and devices. */
  updateReservations(): Promise<void> {
    const { root } = this.services.paths;
    return this.queue.run(['state'], async () => {
      if (isAppliedDamaged(root)) return;
      await this.syncDhcp(readApplied(root)).catch((error: unknown) => {
        this.serviceFailure = textOf(error);
      });
    });
  }

  private async syncDhcp({ plan }: AppliedSdn): Promise<void> {
    const { paths, store } = this.services;
    const reservations = plan.vnets.some(({ dhcp }) => dhcp)
      ? dhcpReservations(store, (vmid) => isMultihomed(store, vmid))
      : new Map();
    await syncDhcpServers(paths, plan, reservations, (mac) => isDelegatedDevice(store, mac));
  }

  async step(
    step: 'check' | 'start' | 'keep' | 'revert',
    id: string,
    configText: string,
  ): Promise<{ isChanged: boolean; warnings: AnyText[] }> {
    const { services } = this;
    const isOnTrial = activeTrial(services)?.sdn === id;
    if (step === 'revert') {
      if (isOnTrial) writeTrialDecision(trialFolder(services), 'revert');
      return { isChanged: isOnTrial, warnings: [] };
    }
    if (step === 'keep' && isOnTrial) {
      await decideNetworkTrial(services, 'keep');
      await this.startServices(true);
      return {
        isChanged: false,
        warnings: await filterWarnings(readApplied(services.paths.root).plan.vnets),
      };
    }
    const config = parseRunningConfig(configText);
    const change = await this.plan(id, config);
    if (step === 'keep') {
      if (change.needsTrial) return { isChanged: true, warnings: [] };
      await this.record(change);
      await this.startServices();
      return { isChanged: false, warnings: [] };
    }
    if (step === 'start') await this.start(id, change, config);
    else if (change.needsTrial || change.conflicts.length > 0 || activeTrial(services)?.sdn)
      assertChangeApplicable(services, change);
    return { isChanged: change.needsTrial, warnings: changeWarnings(change) };
  }

  /** The steps of an apply usually follow each other at once, and then share their plan. */
  private async plan(id: string, config: RunningConfig): Promise<NodeChange> {
    const { planned } = this;
    this.planned = undefined;
    if (planned?.id === id && performance.now() - planned.at < maxPlanAgeMs) return planned.change;
    const change = await planNodeChange(this.services, config);
    this.planned = { id, change, at: performance.now() };
    return change;
  }

  /** Applies the running configuration if the node does not have it yet. Records a failure instead of rejecting. */
  async catchUp(signal: AbortSignal): Promise<void> {
    const { services } = this;
    if (quorumLoss(services.paths) || activeTrial(services)) return;
    try {
      const config = readRunningConfig(services.store);
      // A missing document does not prove that the networks were removed.
      if ((config.version === 0 && !this.hasJoinedSinceApply()) || !this.isDue(config)) return;
      const change = await planNodeChange(services, config);
      if (change.needsTrial) await this.applyAlone(change, config, signal);
      else await this.record(change);
      await this.restore();
      this.catchUpFailure = undefined;
    } catch (error) {
      this.catchUpFailure = textOf(error);
    }
  }

  /** A join replaces the node's SDN configuration with that of the cluster, even if the cluster has none. */
  private hasJoinedSinceApply(): boolean {
    const { version, nodeAddresses } = readApplied(this.services.paths.root);
    const nodes = Object.keys(this.services.membership.members?.nodes ?? {});
    return version > 0 && nodeAddresses.length === 0 && nodes.length > 1;
  }

  private isDue(config: RunningConfig): boolean {
    const applied = readApplied(this.services.paths.root);
    const digest = configDigest(this.services, config);
    const now = performance.now();
    const isOlder = config.version < applied.version && !this.hasJoinedSinceApply();
    this.olderSince = isOlder ? (this.olderSince ?? now) : undefined;
    if (digest === applied.digest) {
      this.catchUpFailure = undefined;
      return false;
    }
    if (this.olderSince !== undefined && now - this.olderSince < olderVersionDelayMs) return false;
    return this.lastTrial?.digest !== digest || now - this.lastTrial.at > retryAfterMs;
  }

  private async applyAlone(change: NodeChange, config: RunningConfig, signal: AbortSignal): Promise<void> {
    const { services } = this;
    assertChangeApplicable(services, change);
    const apply = async () => {
      // Another apply may have begun or ended while HA was being disarmed.
      if (activeTrial(services) || readApplied(services.paths.root).digest !== change.old.digest) return;
      const id = newRunId();
      // A start that fails counts too, or HA would be disarmed again in every round.
      this.lastTrial = { digest: change.next.digest, at: performance.now() };
      await this.start(id, change, config);
      const progress = () => sdnTrialProgress(services, id);
      await waitUntil(() => ['ready', 'ended'].includes(progress().state), { intervalMs: 200, signal });
      if (progress().state === 'ended') throw new RyokanError('failed', progress().reason ?? '');
      await decideNetworkTrial(services, 'keep');
      this.lastTrial = undefined;
      services.log.info({ version: config.version }, 'caught up with the SDN configuration');
    };
    await (mayDisconnectNode(change) ? withHaDisarmed(services, { signal }, apply) : apply());
  }

  private async start(id: string, change: NodeChange, config: RunningConfig): Promise<void> {
    const { services } = this;
    await this.queue.run(['state'], () => startSdnTrial(services, id, change, sdnTrialSeconds(config)));
    // Following the trial replaces its process if that is killed.
    void followTrial(services, () => {}, new AbortController().signal)
      .then(() => applyFirewall(services))
      .catch((error: unknown) => services.log.warn({ err: error }, 'the cleanup after an SDN trial failed'));
  }

  private async startServices(isActive = false): Promise<void> {
    await this.restore(isActive);
    if (this.serviceFailure !== undefined) throw new RyokanError('failed', this.serviceFailure);
  }

  /** Stores a new version that leaves the node's network as it is. */
  private record({ old, next }: NodeChange): Promise<void> {
    const { root } = this.services.paths;
    return this.queue.run(['state'], async () => {
      if (!activeTrial(this.services)?.sdn && readApplied(root).digest === old.digest)
        await appliedFile.write(root, next);
    });
  }
}
