/**
 * Backup strategies by guest type. The shared backup code accesses vm/ and container/ only through this
 * table.
 */
import type { GuestType } from '../guests/core/guest-store.ts';
import { containerStrategy } from './container/strategy.ts';
import { type BackupSource, guestTypeOf } from './core/source.ts';
import type { BackupStrategy } from './core/strategy.ts';
import { vmStrategy } from './vm/strategy.ts';

export const backupStrategies: Readonly<Record<GuestType, BackupStrategy>> = {
  qemu: vmStrategy,
  lxc: containerStrategy,
};

/** Returns the strategy that can read a backup, given as a source or as a volume ID. */
export const strategyFor = (source: BackupSource): BackupStrategy => backupStrategies[guestTypeOf(source)];
