/** Tracks one UPS and decides when it can no longer be relied on. All times are in seconds of a monotonic clock. */
import type { AnyText } from '@ryokan/api/text.ts';
import type { UpsReading } from './nut.ts';

export interface UpsSettings {
  readonly source: string;
  readonly shutdown: 'cluster' | 'node' | 'none';
  readonly timeout: number;
  readonly reserve: number;
  readonly after?: number | undefined;
}

export interface UpsUnit {
  readonly source: string;
  /** The last successful reading, and its time. */
  readonly reading?: UpsReading | undefined;
  readonly readAt?: number | undefined;
  readonly onBatterySince?: number | undefined;
  readonly failure?: { readonly since: number; readonly text: AnyText } | undefined;
}

export type UpsState = 'online' | 'battery' | 'critical' | 'unknown';

/** A restart of the NUT server or of its driver takes less than this. */
const maxSilenceSeconds = 60;
/** A self-test runs on battery for about ten seconds. */
export const minOutageSeconds = 15;
/** The final replication and the power-off of the nodes follow the guests. */
const powerOffSeconds = 60;

export const hasFlag = ({ reading }: UpsUnit, flag: string): boolean =>
  reading?.flags.includes(flag) ?? false;

export const isSilent = ({ failure }: UpsUnit, now: number): boolean =>
  failure !== undefined && now - failure.since >= maxSilenceSeconds;

export function withReading({ source, onBatterySince }: UpsUnit, reading: UpsReading, now: number): UpsUnit {
  // A calibration drains the battery on purpose, while mains power is available.
  const isOnBattery = reading.flags.includes('OB') && !reading.flags.includes('CAL');
  return { source, reading, readAt: now, onBatterySince: isOnBattery ? (onBatterySince ?? now) : undefined };
}

/** Keeps counting down if the UPS cannot be read during an outage, for example because a switch has lost power. */
export function secondsLeft(
  { reading, readAt = 0, onBatterySince }: UpsUnit,
  now: number,
): number | undefined {
  const runtime = reading?.runtimeSeconds;
  if (runtime === undefined || onBatterySince === undefined) return runtime;
  return Math.max(0, Math.round(runtime - (now - readAt)));
}

export function stateOf(unit: UpsUnit, { timeout, reserve, after }: UpsSettings, now: number): UpsState {
  // FSD announces that the NUT server is going to switch the UPS off, even if mains power has returned.
  if (hasFlag(unit, 'FSD')) return 'critical';
  if (unit.onBatterySince === undefined) return unit.reading && !unit.failure ? 'online' : 'unknown';
  const left = secondsLeft(unit, now);
  // The reserve bridges a self-test or a flicker, which would otherwise shut down every node on a small UPS.
  const margin = now - unit.onBatterySince < minOutageSeconds ? powerOffSeconds : reserve;
  const isRunningOut = left === undefined ? isSilent(unit, now) : left <= timeout + margin;
  const isOverdue = after !== undefined && now - unit.onBatterySince >= after;
  return hasFlag(unit, 'LB') || isRunningOut || isOverdue ? 'critical' : 'battery';
}

/** Most models signal a low battery about two minutes before it is empty. */
const lowBatterySeconds = 120;
const minGuestSeconds = 10;

/** Returns the time for the guests, which is less than the timeout if the battery would not last that long. */
export function guestSeconds(units: readonly UpsUnit[], { timeout }: UpsSettings, now: number): number {
  const estimates = units.map((unit) => {
    const left = secondsLeft(unit, now);
    if (hasFlag(unit, 'FSD')) return Math.min(left ?? lowBatterySeconds, lowBatterySeconds);
    return left ?? (hasFlag(unit, 'LB') ? lowBatterySeconds : Number.POSITIVE_INFINITY);
  });
  return Math.floor(Math.min(timeout, Math.max(minGuestSeconds, Math.max(...estimates) - powerOffSeconds)));
}
