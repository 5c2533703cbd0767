/**
 * Bandwidth limits for volume copies. Limits are set per storage in storage.cfg
 * (`bwlimit clone=51200,default=102400`), with datacenter.cfg as the fallback. A request can specify its own
 * limit. All configured values are in KiB/s.
 */
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import type { GuestServices } from '../guest-services.ts';

export type CopyOperation = 'clone' | 'move' | 'restore' | 'migration';

/**
 * Returns a task's limit in bytes per second for copies between these storages, or undefined if unlimited.
 */
export type LimitFor = (storages: readonly string[]) => number | undefined;

export interface BandwidthRequest {
  readonly operation: CopyOperation;
  /** Source and target storages. Empty if only memory is copied. */
  readonly storages: readonly string[];
  /** Limit requested by the caller in KiB/s, or 0 for unlimited. */
  readonly requestedKib?: number | undefined;
  /** True if the caller administers all of the storages and may therefore exceed their limits. */
  readonly mayExceed?: boolean;
}

/** Returns the effective limit in bytes per second, or undefined if unlimited. */
export function bandwidthLimit(
  services: Pick<GuestServices, 'storage' | 'store'>,
  { operation, storages, requestedKib: wanted, mayExceed }: BandwidthRequest,
): number | undefined {
  const general = parseLimit(datacenterOption(services.store, 'bwlimit'), operation);
  const own = storages.map(
    (storage) => parseLimit(services.storage.config(storage).properties.bwlimit, operation) ?? general,
  );
  // Copying VM memory involves no storage, so the datacenter limit applies.
  const lowest = lowestLimit(storages.length > 0 ? own : [general]);
  const limit = wanted === undefined ? lowest : mayExceed ? wanted : lowestLimit([wanted, lowest]);
  return limit ? Math.floor(limit * 1024) : undefined;
}

/**
 * Returns the operation's limit from a string such as `clone=51200,default=102400`, or undefined if none is
 * set.
 */
function parseLimit(text: string | undefined, operation: CopyOperation): number | undefined {
  const values = new Map(
    (text ?? '')
      .split(',')
      .map((part): [string, string] => [part.replace(/=.*/, ''), part.replace(/^.*=/, '')]),
  );
  const value = values.get(operation) ?? values.get('default');
  return value === undefined || !/^\d+(\.\d+)?$/.test(value) ? undefined : Number(value);
}

/** Returns the lowest limit, ignoring 0, which means unlimited. */
function lowestLimit(limits: readonly (number | undefined)[]): number | undefined {
  const positive = limits.filter((limit) => limit !== undefined && limit > 0) as number[];
  return positive.length === 0 ? undefined : Math.min(...positive);
}
