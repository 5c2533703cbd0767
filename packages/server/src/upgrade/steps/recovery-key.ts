/** Issues the node recovery key of a new installation, so that every backup of its configuration has the same key. */
import { sealingKey } from '../../backup/keep/node-config/recovery-key.ts';
import type { UpgradeStep } from '../step.ts';

export const firstRecoveryKey: UpgradeStep = {
  name: 'first-recovery-key',
  changes: 'documents',
  async run({ store }, { isNewInstallation }) {
    if (isNewInstallation) await sealingKey(store);
  },
};
