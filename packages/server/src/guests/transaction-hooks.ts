/** The hooks of every process that changes guest configs: the daemon, its workers and the /etc/pve file system. */
import { withTransactionHooks } from '../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { enforceQuotas } from './core/quota/enforce.ts';

export const withGuestHooks = (store: ConfigStore): ConfigStore =>
  withTransactionHooks(store, [enforceQuotas]);
