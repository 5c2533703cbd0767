/**
 * Keeps this node's guard process running while the cluster has HA guests, and sends the guard the list of
 * those guests. Even a node that runs no HA guests needs the guard, because the guard's heartbeat process
 * measures how long the other nodes have been silent. On such a node, the guard never kills or resets
 * anything.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import {
  endGuard,
  type GuardStatus,
  guardStatus,
  isGuardRunning,
  sendGuardRequest,
  startGuard,
} from '../../cluster/fencing/guard.ts';
import { limits } from '../../cluster/fencing/keys.ts';
import { type HeartbeatSettings, heartbeatSettings } from '../../cluster/fencing/settings.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { requireWatchdog } from '../../host/hardware/watchdog.ts';
import { recordUnexpected } from '../../host/unexpected-errors.ts';
import { acceptSingleLink, assertSecondLink, hasOneLink } from '../single-link.ts';
import { resetReason } from './reset-reason.ts';
import type { HaRuntimeServices } from './services.ts';
import { assertWatchdogTested, isLabWatchdog } from './watchdog-test.ts';

const pollIntervalMs = 1000;

export class Protection {
  private status: GuardStatus | undefined;
  /** Guest list last sent to the running guard, or undefined if none has been sent yet. */
  private listed: string | undefined;
  /** True if the protection was released. No guard is started until `hold` is called again. */
  private released = false;
  private problem = '';
  private missing: AnyText | undefined;
  private isAccepted = false;
  private closed = false;
  private working: Promise<void> = Promise.resolve();

  constructor(private readonly services: HaRuntimeServices) {}

  open(): void {
    void this.run();
  }

  /** Stops the polling loop. The guard process keeps running without the daemon. */
  close(): void {
    this.closed = true;
  }

  /** Whether the node is protected, so that HA guests may run here. */
  get isHeld(): boolean {
    return this.status?.phase === 'alive';
  }

  /** Status of the guard, up to one second old. Undefined if no guard is running. */
  get guard(): GuardStatus | undefined {
    return this.status;
  }

  /** Reason why HA guests cannot run on this node. */
  get blockingReason(): AnyText | undefined {
    return this.missing;
  }

  async hold(): Promise<boolean> {
    this.released = false;
    if (!this.isHeld)
      await this.exclusively(() => this.round()).catch((error: unknown) => this.reportError(error));
    return this.isHeld;
  }

  /**
   * Stops the guard. If `keepGuestsRunning` is true, HA guests keep running without it, and no other node may
   * take them over.
   */
  async release(keepGuestsRunning: boolean): Promise<void> {
    this.released = true;
    await this.exclusively(() => this.end(keepGuestsRunning ? 'open' : 'fenced'));
  }

  private async run(): Promise<void> {
    while (!this.closed) {
      await this.exclusively(() => this.round()).catch((error: unknown) => this.reportError(error));
      await sleep(pollIntervalMs, undefined, { ref: false });
    }
  }

  private exclusively(work: () => Promise<void>): Promise<void> {
    const next = this.working.then(work);
    this.working = next.catch(() => {});
    return next;
  }

  private reportError(error: unknown): void {
    if (!(error instanceof RyokanError)) return recordUnexpected(error, 'the protection of HA guests');
    this.missing = textOf(error);
    const text = messageOf(error);
    if (text !== this.problem) this.services.log.warn({ reason: text }, 'HA guests cannot run on this node');
    this.problem = text;
  }

  private async round(): Promise<void> {
    const { store, paths, settings } = this.services;
    const guests = haGuests(store);
    if (guests.size === 0 && isGuardRunning(paths)) {
      // The guard cannot stop without the cluster, for example after a forced leave. Clear its guest list, or
      // it would keep killing those guests.
      this.listed = undefined;
      await sendGuardRequest(paths, 'guests');
      await this.end('open');
    }
    if (guests.size === 0 || this.released) {
      this.missing = undefined;
      return;
    }
    await this.writeSettings();
    if (!isGuardRunning(paths)) {
      this.listed = undefined;
      const watchdog = await requireWatchdog(settings.watchdog);
      if (!(await isLabWatchdog(watchdog))) {
        assertWatchdogTested(this.services, watchdog);
        assertSecondLink(store);
      }
      startGuard(paths, settings.controlGroup, watchdog.path);
    }
    const words = [...guests.keys()].map((vmid) => `${vmid}${this.needsReset(vmid) ? '!' : ''}`);
    const list = ['guests', ...words].join(' ');
    if (list !== this.listed && (await sendGuardRequest(paths, list)) === 'ok') this.listed = list;
    this.status = await guardStatus(paths);
    this.missing = undefined;
    this.keepAcceptance();
    this.problem = this.status?.problem || this.problem;
  }

  /**
   * If the cluster has a single network and the guard is already running, records that the single-network
   * risk is accepted. A cluster on which an earlier release armed HA then stays armed after its next reboot.
   */
  private keepAcceptance(): void {
    const { store, log } = this.services;
    if (this.isAccepted || !this.isHeld || !hasOneLink(store)) return;
    this.isAccepted = true;
    acceptSingleLink(store, 'ha').catch((error: unknown) =>
      log.warn({ reason: messageOf(error) }, 'the single network was not noted as accepted'),
    );
  }

  private needsReset(vmid: number): boolean {
    const { store, settings } = this.services;
    return guestOwner(store, vmid)?.node === settings.node && resetReason(this.services, vmid) !== undefined;
  }

  private async end(how: 'fenced' | 'open'): Promise<void> {
    if (!(await endGuard(this.services.paths, how)))
      throw new RyokanError('state', msg('ha.guardStays')`The guard of this node's HA guests cannot end now`);
    this.status = undefined;
    this.listed = undefined;
  }

  /** Writes the settings file, which the heartbeat process reads every second. */
  private async writeSettings(): Promise<void> {
    const { membership, paths, settings } = this.services;
    const { endpoints, connection } = membership.link;
    const next: HeartbeatSettings = { node: settings.node, endpoints, connection, beat: limits };
    const text = JSON.stringify(next);
    const file = heartbeatSettings(paths);
    if (endpoints.length > 0 && readTextIfPresent(file) !== text)
      await writeFileAtomic(file, text, { mode: 0o600 });
  }
}
