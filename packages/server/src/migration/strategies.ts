/** Registry of the migration strategies. */
import type { GuestType } from '../guests/core/guest-store.ts';
import { containerMigration } from './lxc/strategy.ts';
import { vmMigration } from './qemu/strategy.ts';
import type { MigrationStrategy } from './strategy.ts';

export const migrationStrategies: Readonly<Record<GuestType, MigrationStrategy>> = {
  qemu: vmMigration,
  lxc: containerMigration,
};
