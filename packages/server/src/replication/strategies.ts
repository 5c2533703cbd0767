/** Registry of the replication strategies. */
import type { GuestType } from '../guests/core/guest-store.ts';
import { containerReplication } from './lxc/strategy.ts';
import { vmReplication } from './qemu/strategy.ts';
import type { ReplicationStrategy } from './strategy.ts';

export const replicationStrategies: Readonly<Record<GuestType, ReplicationStrategy>> = {
  qemu: vmReplication,
  lxc: containerReplication,
};
