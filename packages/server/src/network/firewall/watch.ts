/** The daemon's part of the firewall: rules follow the documents, and come back when others have flushed them. */
import { messageOf } from '@ryokan/api/errors.ts';
import { membersPath } from '../../cluster/members-document.ts';
import { datacenterOptionsPath } from '../../config-store/documents/datacenter-options.ts';
import type { Logger } from '../../host/log.ts';
import { nodeFirewall } from './documents.ts';
import { applyFirewall, checkFirewall, type FirewallHost, firewallState } from './guard.ts';
import { firewallTrialRest, revertFirewallTrial } from './trial.ts';

/** How long changes are gathered (ms): a client that sets ten rules causes one transaction. */
const gatherTime = 100;
/** How often the kernel's tables are looked at (ms). Nothing tells of a flush. */
const checkEvery = 30_000;

export class FirewallWatch {
  readonly #host: FirewallHost;
  readonly #log: Logger;
  readonly #onChange: () => void;
  readonly #stops: (() => void)[] = [];
  #timer: NodeJS.Timeout | undefined;
  #trial: NodeJS.Timeout | undefined;
  #working: Promise<void> = Promise.resolve();
  #told = '';

  /** `onChange` hears when problems come or go. */
  constructor(host: FirewallHost, log: Logger, onChange: () => void) {
    this.#host = host;
    this.#log = log;
    this.#onChange = onChange;
  }

  /** Puts the rules in place, and follows the documents from now on. Never rejects: a node without rules still serves. */
  async open(): Promise<void> {
    const { store, settings } = this.#host;
    for (const prefix of ['firewall/', nodeFirewall(settings.node), membersPath, datacenterOptionsPath]) {
      this.#stops.push(store.watch(prefix, () => this.#schedule()));
    }
    // Rules that locked everybody out before a restart are not loaded again.
    if (firewallTrialRest(this.#host) === 0) await this.#apply(() => revertFirewallTrial(this.#host));
    await this.#apply(() => applyFirewall(this.#host));
    const look = async () => {
      if (firewallTrialRest(this.#host) === 0) await revertFirewallTrial(this.#host);
      await checkFirewall(this.#host);
    };
    const check = setInterval(() => void this.#apply(look), checkEvery);
    check.unref();
    this.#stops.push(() => clearInterval(check));
  }

  /** Resolves when no more transaction of this process is under way. */
  async close(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop();
    clearTimeout(this.#timer);
    clearTimeout(this.#trial);
    await this.#working;
  }

  #schedule(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      void this.#apply(() => applyFirewall(this.#host));
    }, gatherTime);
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

  /** Changes that nobody confirms go at their time. */
  #followTrial(): void {
    clearTimeout(this.#trial);
    const rest = firewallTrialRest(this.#host);
    // What cannot be reverted now, without a quorum for instance, is tried again by the next check.
    if (rest === undefined || rest === 0) return;
    this.#trial = setTimeout(() => void this.#apply(() => revertFirewallTrial(this.#host)), rest + 50);
  }

  #tell(): void {
    const { problems, failure, log } = firewallState(this.#host.paths);
    const told = JSON.stringify([problems, failure, log]);
    if (told === this.#told) return;
    this.#told = told;
    for (const { text } of problems)
      this.#log.warn({ reason: String(text) }, 'a firewall document is broken');
    this.#onChange();
  }
}
