/**
 * Keeps the kernel's firewall rules in sync with the documents, and restores them if another program flushes
 * them. Runs in the daemon.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import { membersPath } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { datacenterOptionsPath } from '../../config-store/documents/datacenter-options.ts';
import { every } from '../../host/every.ts';
import type { Logger } from '../../host/log.ts';
import { cephConfPath } from './ceph-peers.ts';
import { nodeFirewall } from './documents.ts';
import { applyFirewall, checkFirewall, firewallState } from './guard.ts';
import type { FirewallHost } from './node-facts.ts';
import { firewallTrialRemainingMs, revertFirewallTrial } from './trial.ts';

/** Time in ms for which changes are batched, so that setting ten rules causes only one transaction. */
const batchDelayMs = 100;
/** Interval in ms for polling the kernel's tables, because the daemon gets no notification of a flush. */
const checkIntervalMs = 30_000;
/** Limits how long the node's warnings wait while starting guests hold the firewall lock. */
const settleTimeoutMs = 10_000;

export class FirewallWatch {
  readonly #host: FirewallHost;
  readonly #log: Logger;
  readonly #onChange: () => void;
  readonly #stops: (() => void)[] = [];
  #timer: NodeJS.Timeout | undefined;
  #trial: NodeJS.Timeout | undefined;
  #working: Promise<void> = Promise.resolve();
  #lastReported = '';

  /** `onChange` is called when the set of problems changes. */
  constructor(host: FirewallHost, log: Logger, onChange: () => void) {
    this.#host = host;
    this.#log = log;
    this.#onChange = onChange;
  }

  /**
   * Loads the rules and starts watching the documents. Never rejects, because the node can operate without
   * rules.
   */
  async open(): Promise<void> {
    const { store, settings } = this.#host;
    const sdn = [catalog.sdnRunning, catalog.sdnAllocations, catalog.vnetFirewall].map(
      ({ prefix }) => prefix,
    );
    const inputs = [...sdn, membersPath, datacenterOptionsPath, cephConfPath];
    for (const prefix of ['firewall/', nodeFirewall(settings.node), ...inputs]) {
      this.#stops.push(store.watch(prefix, () => this.#schedule()));
    }
    // Revert an expired trial first. Its rules may have caused a lockout before the restart and must not be
    // loaded again.
    if (firewallTrialRemainingMs(this.#host) === 0) await this.#apply(() => revertFirewallTrial(this.#host));
    await this.#apply(() => applyFirewall(this.#host));
    const periodicCheck = async () => {
      if (firewallTrialRemainingMs(this.#host) === 0) await revertFirewallTrial(this.#host);
      await checkFirewall(this.#host);
    };
    this.#stops.push(every('the firewall check', checkIntervalMs, () => this.#apply(periodicCheck)).stop);
  }

  /** Stops watching and resolves once this process has no transaction in progress. */
  async close(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop();
    clearTimeout(this.#timer);
    this.#timer = undefined;
    clearTimeout(this.#trial);
    await this.#working;
  }

  /** Resolves once the state reflects the changes so far, or after `settleTimeoutMs`. */
  async settle(): Promise<void> {
    if (this.#timer) this.#applyChanges();
    await Promise.race([this.#working, sleep(settleTimeoutMs, undefined, { ref: false })]);
  }

  #schedule(): void {
    this.#timer ??= setTimeout(() => this.#applyChanges(), batchDelayMs);
  }

  #applyChanges(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    void this.#apply(() => applyFirewall(this.#host));
  }

  #apply(work: () => Promise<unknown>): Promise<void> {
    this.#working = this.#working.then(async () => {
      try {
        await work();
      } catch (error) {
        this.#log.error({ reason: messageOf(error) }, 'the firewall');
      }
      this.#tell();
      this.#followTrial();
    });
    return this.#working;
  }

  /** Schedules the revert of an unconfirmed trial for its deadline. */
  #followTrial(): void {
    clearTimeout(this.#trial);
    const remainingMs = firewallTrialRemainingMs(this.#host);
    // If a revert fails, for example without quorum, the next periodic check retries it.
    if (remainingMs === undefined || remainingMs === 0) return;
    this.#trial = setTimeout(() => void this.#apply(() => revertFirewallTrial(this.#host)), remainingMs + 50);
  }

  #tell(): void {
    const { problems, failure, log } = firewallState(this.#host.paths);
    const serialized = JSON.stringify([problems, failure, log]);
    if (serialized === this.#lastReported) return;
    this.#lastReported = serialized;
    for (const { text } of problems)
      this.#log.warn({ reason: String(text) }, 'a firewall document is broken');
    this.#onChange();
  }
}
