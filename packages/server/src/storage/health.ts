/** Health check for storages that are filling up. Guests on a full thin pool lose writes. */
import { daysUntilFull } from '@ryokan/api/forecast.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import type { StorageConfig } from './driver.ts';
import type { StorageManager } from './manager.ts';

/** Returns a storage's measurements (`time`, `total`, `used`, `metadata`) in a time frame, oldest first. */
export type UsageHistory = (
  storage: string,
  timeframe: 'hour' | 'month',
) => readonly Readonly<Record<string, number>>[];

/** Used fraction of a storage at which a warning is shown. */
const nearlyFull = 0.8;

export const storageUsageCheck = (
  storage: Pick<StorageManager, 'configs'>,
  history: UsageHistory,
): HealthCheck => ({
  id: 'storage-usage',
  run: () => storage.configs().flatMap((config) => usageWarnings(config, history)),
});

function usageWarnings({ storage: name, properties }: StorageConfig, history: UsageHistory): Finding[] {
  const { total = 0, used = 0, metadata = 0 } = history(name, 'hour').at(-1) ?? {};
  const ofMetadata = metadata < nearlyFull ? [] : [metadataWarning(name, metadata, properties)];
  if (total === 0 || used / total < nearlyFull) return ofMetadata;
  const percent = Math.floor((used / total) * 100);
  const days = daysUntilFull(
    history(name, 'month').map((point) => ({ time: point.time ?? 0, used: point.used ?? 0 })),
    total - used,
  );
  const text =
    days === undefined
      ? msg(
          'node.storageNearlyFull',
        )`Storage '${name}' is ${percent} % full. Delete volumes that are no longer needed, or enlarge it.`
      : msg(
          'node.storageFullIn',
        )`Storage '${name}' is ${percent} % full and will be full in about ${Math.round(days)} days. Delete volumes that are no longer needed, or enlarge it.`;
  return [finding(`storage-${name}`, used / total >= 0.95 ? 'danger' : 'warning', text), ...ofMetadata];
}

function metadataWarning(
  name: string,
  share: number,
  { vgname = '', thinpool = '' }: Readonly<Record<string, string>>,
): Finding {
  const text = msg(
    'node.metadataNearlyFull',
  )`The thin pool of storage '${name}' has used ${Math.floor(share * 100)} % of its metadata space. When it is full, guests cannot write. Enlarge it: lvextend --poolmetadatasize +1G ${vgname}/${thinpool}`;
  return finding(`storage-${name}-metadata`, share >= 0.95 ? 'danger' : 'warning', text);
}
