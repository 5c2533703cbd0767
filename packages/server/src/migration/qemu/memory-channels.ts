/** Chooses the number of parallel connections for a guest's memory, which QEMU calls multifd channels. */

import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { parallelConnections } from '../../transfer/connection-settings.ts';

/** Earlier versions of QEMU can crash when a migration is canceled while its channels connect. */
const minQemuMajor = 10;
/**
 * In bytes per second. One connection reaches this rate, and keeps to a lower limit more exactly, because QEMU counts
 * a channel's packet of 512 KiB only after sending it.
 */
const ratePerChannel = 256 * 1024 ** 2;

/** Returns the number of channels that this node can use, or 1 for a single connection without multifd. */
export function memoryChannels(
  { greeting }: Pick<QmpClient, 'greeting'>,
  rateLimit?: number,
  cores?: number,
): number {
  if (greeting.version.qemu.major < minQemuMajor) return 1;
  const forCores = parallelConnections(cores);
  return rateLimit ? Math.min(forCores, Math.ceil(rateLimit / ratePerChannel)) : forCores;
}

/** Must be called on both nodes with the same number. QEMU keeps the setting of an earlier migration otherwise. */
export async function setMemoryChannels(qmp: QmpClient, channels: number): Promise<void> {
  await Promise.all([
    qmp.execute('migrate-set-capabilities', {
      capabilities: [{ capability: 'multifd', state: channels > 1 }],
    }),
    qmp.execute('migrate-set-parameters', { 'multifd-channels': channels }),
  ]);
}

export async function hasMemoryChannels(qmp: QmpClient): Promise<boolean> {
  const all = await qmp.execute<{ capability: string; state: boolean }[]>('query-migrate-capabilities');
  return all.some(({ capability, state }) => capability === 'multifd' && state);
}
