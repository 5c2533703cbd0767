/** Polls the UPS units of the node and starts the shutdown before their batteries are empty. It needs no quorum. */
import { textOf } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeUps } from '@ryokan/api/methods/node/sensors.ts';
import { withTexts } from '@ryokan/api/text.ts';
import type { Finding } from '../../host/health-check.ts';
import { isFindingOf, upsFindings } from './findings.ts';
import type { UpsReading } from './nut.ts';
import {
  guestSeconds,
  hasFlag,
  secondsLeft,
  stateOf,
  type UpsSettings,
  type UpsUnit,
  withReading,
} from './unit.ts';

export interface UpsParts {
  settings(): UpsSettings | undefined;
  read(source: string): Promise<UpsReading>;
  nowSeconds(): number;
  /** Number of online nodes that would start the same shutdown and take precedence. */
  rank(): number;
  isShuttingDown(): boolean;
  /** Has no effect while an earlier shutdown command is running. */
  shutDown(scope: 'cluster' | 'node', guestSeconds: number): void;
  /** Sets whether NUT may switch the UPS off and on again after this machine has halted. Never throws. */
  requestPowerCycle(isWanted: boolean): void;
  onFindingsChanged(): void;
}

export const upsPollMs = 5000;
/** Two polls must agree, because some models report a low battery for a moment when they switch over. */
const confirmationSeconds = 4;
/** The time for the shutdown of a preceding node to reach this node. */
const turnSeconds = 15;
const maxTurns = 2;
const retrySeconds = 60;
/** A node that still runs this long after the UPS has recovered is not going to power off. */
const maxHaltSeconds = 300;

export class UpsWatch {
  private units: readonly UpsUnit[] = [];
  private polling: Promise<void> | undefined;
  private critical: { readonly since: number; readonly guestSeconds: number; startedAt?: number } | undefined;
  private findingsKey = '';
  private lastCriticalAt = Number.NEGATIVE_INFINITY;
  private wantsPowerCycle: boolean | undefined;

  constructor(private readonly parts: UpsParts) {}

  async round(): Promise<void> {
    await this.poll();
    const settings = this.parts.settings();
    this.shutDownIfDue(settings);
    this.updatePowerCycle();
    // Only an outage is urgent. An immediate round also announces storages and nodes that are still starting.
    const key = this.findingsOf(settings)
      .filter(({ id }) => id.startsWith('ups-power-'))
      .map(({ id, severity }) => `${id} ${severity}`)
      .join();
    if (key !== this.findingsKey) this.parts.onFindingsChanged();
    this.findingsKey = key;
  }

  async findings(): Promise<Finding[]> {
    return this.findingsOf(await this.polledSettings());
  }

  /** Findings take a while to reappear after a restart, so only a reading on mains power can resolve them. */
  canResolve(id: string): boolean {
    return this.units
      .filter((unit) => isFindingOf(unit, id))
      .every(({ reading, onBatterySince }) => reading && onBatterySince === undefined);
  }

  async status(): Promise<ResultOf<typeof nodeUps>> {
    const settings = await this.polledSettings();
    if (!settings) return [];
    const now = this.parts.nowSeconds();
    return this.units.map((unit) => {
      const { source, reading, failure } = unit;
      const state = stateOf(unit, settings, now);
      const runtime = state === 'unknown' ? undefined : secondsLeft(unit, now);
      const row = { source, state, ...(runtime === undefined ? {} : { runtime }) };
      if (failure || !reading) return { ...row, ...withTexts({ error: failure?.text }) };
      const { flags, model, chargePercent: charge, loadPercent: load } = reading;
      return {
        ...row,
        status: flags.join(' '),
        ...(model ? { model } : {}),
        ...(charge === undefined ? {} : { charge }),
        ...(load === undefined ? {} : { load }),
      };
    });
  }

  private findingsOf(settings: UpsSettings | undefined): Finding[] {
    return settings ? this.units.flatMap((unit) => upsFindings(unit, settings, this.parts.nowSeconds())) : [];
  }

  /** Waits for a poll only if the sources are new, so that a silent server does not delay requests. */
  private async polledSettings(): Promise<UpsSettings | undefined> {
    const settings = this.parts.settings();
    if (settings && settings.source !== this.units.map(({ source }) => source).join(';')) await this.poll();
    return settings;
  }

  private poll(): Promise<void> {
    const sources = this.parts.settings()?.source.split(';') ?? [];
    this.polling ??= Promise.all(sources.map((source) => this.readUnit(source))).then((units) => {
      this.units = units;
      this.polling = undefined;
    });
    return this.polling;
  }

  private async readUnit(source: string): Promise<UpsUnit> {
    const unit: UpsUnit = this.units.find((known) => known.source === source) ?? { source };
    try {
      return withReading(unit, await this.parts.read(source), this.parts.nowSeconds());
    } catch (error) {
      return {
        ...unit,
        failure: { since: unit.failure?.since ?? this.parts.nowSeconds(), text: textOf(error) },
      };
    }
  }

  /** The request outlasts the outage only during its shutdown, so that a later reboot does not cut the power. */
  private updatePowerCycle(): void {
    const now = this.parts.nowSeconds();
    const isOutage = this.units.some(({ onBatterySince }) => onBatterySince !== undefined);
    const isContinuing = this.wantsPowerCycle === true && this.parts.isShuttingDown();
    // The estimated runtime rises while the guests stop.
    if (this.critical || (isContinuing && isOutage)) this.lastCriticalAt = now;
    const isWanted =
      this.critical !== undefined || (isContinuing && now - this.lastCriticalAt < maxHaltSeconds);
    if (isWanted !== this.wantsPowerCycle) this.parts.requestPowerCycle(isWanted);
    this.wantsPowerCycle = isWanted;
  }

  private shutDownIfDue(settings: UpsSettings | undefined): void {
    const now = this.parts.nowSeconds();
    // A redundant unit that is switched off supplies nothing. One that cannot be read may well be working.
    const supplies = this.units.filter((unit) => !hasFlag(unit, 'OFF') || hasFlag(unit, 'OB'));
    const isDue =
      settings &&
      supplies.length > 0 &&
      supplies.every((unit) => stateOf(unit, settings, now) === 'critical');
    if (!settings || !isDue || settings.shutdown === 'none') {
      this.critical = undefined;
      return;
    }
    const seconds = guestSeconds(supplies, settings, now);
    this.critical ??= { since: now, guestSeconds: seconds };
    const { since, startedAt } = this.critical;
    // Two shutdowns would compete for the guests. This node takes over if the other one does not end in time.
    const delay = this.parts.isShuttingDown()
      ? this.critical.guestSeconds + 3 * turnSeconds
      : confirmationSeconds + Math.min(this.parts.rank(), maxTurns) * turnSeconds;
    if (now - since < delay || (startedAt !== undefined && now - startedAt < retrySeconds)) return;
    this.parts.shutDown(settings.shutdown, seconds);
    this.critical.startedAt = now;
  }
}
