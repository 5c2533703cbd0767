/**
 * Reports the guard's freezes in the resource list, the timeline and notifications. A frozen node has no quorum and its
 * guests answer nothing, so this relies only on the guard's status and a local file.
 */

import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import { type GuardStatus, isGuardRunning } from '../../cluster/fencing/guard.ts';
import type { DataPaths } from '../../host/paths.ts';
import { uptime } from '../../host/process/procfs.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import { notify } from '../../notifications/outbox.ts';
import { wording } from '../../notifications/templates/wording.ts';
import { readableTime } from '../../util/readable-time.ts';
import type { Sid } from '../env.ts';
import { sidWithName } from './failure-report.ts';
import type { HaRuntimeServices } from './services.ts';

export interface Freeze {
  /** The guard's `frozenAt`, which identifies the freeze. */
  readonly id: number;
  /** Seconds since the epoch. */
  readonly start: number;
  readonly seconds: number;
  readonly guests: readonly Sid[];
  /** `ending` lasts until it is known which guests continue. */
  readonly phase: 'frozen' | 'ending' | 'over';
}

const freezeFile = defineStateFile<Freeze, DataPaths>({
  path: (paths) => join(paths.root, 'ha-freeze.json'),
  schema: Type.Object({
    id: Type.Number(),
    start: Type.Number(),
    seconds: Type.Number(),
    guests: Type.Array(Type.String()),
    phase: Type.String(),
  }),
  onDamage: 'reset',
});

export const freezeCheckIntervalMs = 1000;
/** Covers the exit of the guests that may not continue, and the replacement of a guard that has died. */
const checksUntilOver = 3;
/** A new guard reports the guests that it has adopted as a new freeze. */
const maxAdoptionSeconds = 10;

export const freezeReason = (node: string): Text =>
  msg`[ha.freezeReason] Node '${node}' lost contact with the majority of the cluster.`;

export interface FreezeWatchParts {
  readonly services: Pick<HaRuntimeServices, 'store' | 'paths' | 'log' | 'settings'>;
  guard(): GuardStatus | undefined;
  /** Returns the HA guests that have a process on this node. */
  runningGuests(): Sid[];
  /** Returns the age of a guest's process in seconds. */
  uptimeOf(sid: Sid): number | undefined;
  onChange(freeze: Freeze): void;
}

export class FreezeWatch {
  private freeze: Freeze | undefined;
  private isLoaded = false;
  private checksSinceFrozen = 0;

  constructor(private readonly parts: FreezeWatchParts) {}

  /** Must be called every `freezeCheckIntervalMs`. Also reports a freeze that has ended while the daemon was down. */
  async check(): Promise<void> {
    this.load();
    const guard = this.parts.guard();
    // A guard that is slow to respond may still keep the guests frozen.
    if (!guard && isGuardRunning(this.parts.services.paths)) return;
    const isFrozen = guard?.phase === 'frozen';
    this.checksSinceFrozen = isFrozen ? 0 : this.checksSinceFrozen + 1;
    if (guard?.frozenAt && guard.frozenUntil) await this.follow(guard.frozenAt, guard.frozenUntil, isFrozen);
    if (this.checksSinceFrozen >= checksUntilOver) await this.conclude(guard);
  }

  private load(): void {
    if (this.isLoaded) return;
    this.isLoaded = true;
    this.freeze = freezeFile.read(this.parts.services.paths);
    if (this.freeze) this.parts.onChange(this.freeze);
  }

  private async follow(id: number, untilMs: number, isFrozen: boolean): Promise<void> {
    const bootTime = Date.now() / 1000 - uptime();
    const start = bootTime + id / 1000;
    const known = this.freeze;
    const phase = isFrozen ? 'frozen' : 'ending';
    const secondsSince = (from: number) => Math.max(1, Math.round(bootTime + untilMs / 1000 - from));
    if (known?.id === id && known.phase !== 'frozen') return;
    const isAdopted =
      known && known.phase !== 'over' && start - known.start - known.seconds < maxAdoptionSeconds;
    if (known && (known.id === id || isAdopted))
      return this.save({ ...known, id, phase, seconds: secondsSince(known.start) });
    await this.conclude();
    const freeze: Freeze = {
      id,
      start,
      seconds: secondsSince(start),
      guests: this.parts.runningGuests(),
      phase,
    };
    await Promise.all([this.save(freeze), isFrozen && this.reportStart(freeze)]);
  }

  private async conclude(guard?: GuardStatus): Promise<void> {
    const { freeze } = this;
    if (!freeze || freeze.phase === 'over') return;
    // No frozen guest survives a reboot, after which `frozenAt` is 0. In phase `stopping`, guests run only to shut down.
    const hasEndedAll = guard?.frozenAt === 0 || guard?.phase === 'stopping';
    const running = hasEndedAll ? [] : this.parts.runningGuests();
    // HA may already have restarted a guest that was killed at the thaw. Its process is younger than the freeze.
    const secondsSinceFreeze = Math.floor(uptime() - freeze.id / 1000);
    const isSameInstance = (sid: Sid) => (this.parts.uptimeOf(sid) ?? 0) >= secondsSinceFreeze;
    const guests = freeze.guests.filter((sid) => running.includes(sid) && isSameInstance(sid));
    await Promise.all([this.save({ ...freeze, guests, phase: 'over' }), this.reportEnd(freeze, guests)]);
  }

  /** The freeze is shown even if the disk is stalled or full. */
  private save(freeze: Freeze): Promise<void> {
    this.freeze = freeze;
    this.parts.onChange(freeze);
    return freezeFile.write(this.parts.services.paths, freeze);
  }

  private async reportStart({ start, guests }: Freeze): Promise<void> {
    const { log, settings } = this.parts.services;
    for (const sid of guests)
      log.error(
        { part: 'ha' },
        `'${sid}' is frozen, because its node lost contact with the majority of the cluster`,
      );
    if (guests.length === 0) return;
    await this.notify(
      'error',
      'FREEZE',
      msg`[notice.frozen] HA has frozen the guests of node '${settings.node}'`,
      [
        msg`[notice.frozenSince] Frozen since ${readableTime(start)}: ${this.listOf(guests)}`,
        msg`[notice.frozenAdvice] They continue when the node reconnects, unless another node has taken them over. Check the cluster network and the other nodes.`,
      ],
    );
  }

  private async reportEnd({ start, seconds, guests }: Freeze, continuing: readonly Sid[]): Promise<void> {
    const { log, settings } = this.parts.services;
    for (const sid of guests) {
      const outcome = continuing.includes(sid) ? 'continues' : 'was then stopped on this node';
      log.warn({ part: 'ha' }, `'${sid}' was frozen for ${seconds} s and ${outcome}`);
    }
    if (guests.length === 0) return;
    const stopped = guests.filter((sid) => !continuing.includes(sid));
    const subject = msg`[notice.thawed] The HA guests of node '${settings.node}' were frozen for ${seconds} s`;
    await this.notify('warning', 'THAW', subject, [
      msg`[notice.freezeBegan] The freeze began at ${readableTime(start)}.`,
      ...(continuing.length > 0
        ? [msg`[notice.thawedGuests] These guests continue: ${this.listOf(continuing)}`]
        : []),
      ...(stopped.length > 0
        ? [msg`[notice.unthawedGuests] These guests were stopped on this node: ${this.listOf(stopped)}`]
        : []),
    ]);
  }

  private listOf(sids: readonly string[]): string {
    return sids.map((sid) => sidWithName(this.parts.services.store, sid)).join(', ');
  }

  private notify(
    severity: 'error' | 'warning',
    prefix: string,
    subject: Text,
    lines: AnyText[],
  ): Promise<void> {
    const { services } = this.parts;
    const { node } = services.settings;
    return notify(services, {
      severity,
      time: Date.now(),
      fields: { type: 'fencing', hostname: node },
      data: { 'failed-node': node, 'fence-prefix': prefix, 'fence-status': String(subject) },
      ...wording(subject, [freezeReason(node), ...lines]),
    });
  }
}
