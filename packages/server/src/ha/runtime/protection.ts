/**
 * Keeps this node's guard process running as long as the cluster has HA guests, and tells it which. A node without HA guests of its own
 * needs it as well: its heartbeat process measures how long the others are silent. Nothing is killed or reset there.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import {
  askGuard,
  endGuard,
  type GuardStatus,
  guardStatus,
  isGuardRunning,
  startGuard,
} from '../../cluster/fencing/guard.ts';
import { limits } from '../../cluster/fencing/keys.ts';
import { type HeartbeatSettings, heartbeatSettings } from '../../cluster/fencing/settings.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import type { Services } from '../../guests/core/services.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { demandWatchdog } from '../../host/hardware/watchdog.ts';
import { recordUnexpected } from '../../host/unexpected-errors.ts';
import { acceptSingleLink, demandSecondLink, hasOneLink } from '../single-link.ts';
import { resetReason } from './reset-reason.ts';
import { demandTested, isOfLab } from './watchdog-test.ts';

const every = 1000;

export class Protection {
  private status: GuardStatus | undefined;
  /** What the running guard was told; undefined: nothing yet. */
  private listed: string | undefined;
  /** HA needs no guard here until it is asked for again. */
  private released = false;
  private problem = '';
  private missing: AnyText | undefined;
  private isAccepted = false;
  private closed = false;
  private working: Promise<void> = Promise.resolve();

  constructor(private readonly services: Services) {}

  open(): void {
    void this.run();
  }

  /** The guard goes on without the daemon. */
  close(): void {
    this.closed = true;
  }

  /** HA guests may run here. */
  get isHeld(): boolean {
    return this.status?.phase === 'alive';
  }

  /** The guard as it was a second ago; undefined while none runs. */
  get guard(): GuardStatus | undefined {
    return this.status;
  }

  /** Why HA guests cannot run on this node. */
  get obstacle(): AnyText | undefined {
    return this.missing;
  }

  async hold(): Promise<boolean> {
    this.released = false;
    if (!this.isHeld)
      await this.exclusively(() => this.round()).catch((error: unknown) => this.complain(error));
    return this.isHeld;
  }

  /** `guestsStay`: HA guests go on running without a guard, and nobody may take them over. */
  async release(guestsStay: boolean): Promise<void> {
    this.released = true;
    await this.exclusively(() => this.end(guestsStay ? 'open' : 'fenced'));
  }

  private async run(): Promise<void> {
    while (!this.closed) {
      await this.exclusively(() => this.round()).catch((error: unknown) => this.complain(error));
      await sleep(every, undefined, { ref: false });
    }
  }

  private exclusively(work: () => Promise<void>): Promise<void> {
    const next = this.working.then(work);
    this.working = next.catch(() => {});
    return next;
  }

  private complain(error: unknown): void {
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
      // The guard cannot end without the cluster, as after a forced leave, and would keep killing the guests on its old list.
      this.listed = undefined;
      await askGuard(paths, 'guests');
      await this.end('open');
    }
    if (guests.size === 0 || this.released) {
      this.missing = undefined;
      return;
    }
    await this.writeSettings();
    if (!isGuardRunning(paths)) {
      this.listed = undefined;
      const watchdog = await demandWatchdog(settings.watchdog);
      if (!(await isOfLab(watchdog))) {
        demandTested(this.services, watchdog);
        demandSecondLink(store);
      }
      startGuard(paths, settings.controlGroup, watchdog.path);
    }
    const words = [...guests.keys()].map((vmid) => `${vmid}${this.needsReset(vmid) ? '!' : ''}`);
    const list = ['guests', ...words].join(' ');
    if (list !== this.listed && (await askGuard(paths, list)) === 'ok') this.listed = list;
    this.status = await guardStatus(paths);
    this.missing = undefined;
    this.keepAcceptance();
    this.problem = this.status?.problem || this.problem;
  }

  /** A cluster that was armed by an earlier release goes on after its next reboot, too. */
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

  /** The heartbeat process reads them every second. */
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
