/** The hooks of every process that changes guest configs: the daemon, its workers and the /etc/pve file system. */

import { withTransactionHooks } from '../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { removeVnetFirewalls } from '../network/sdn/firewall/documents.ts';
import { enforceQuotas } from './core/quota/enforce.ts';
import { forgetFormerOwners } from './core/trash/former-owners.ts';
import { allocateAddresses } from './network/address-allocation.ts';

export const withGuestHooks = (store: ConfigStore): ConfigStore =>
  withTransactionHooks(store, [enforceQuotas, allocateAddresses, removeVnetFirewalls, forgetFormerOwners]);
