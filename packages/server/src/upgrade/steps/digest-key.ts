/** Creates the key for the digests of documents that contain secrets. */
import { randomBytes } from 'node:crypto';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { update } from '../../config-store/store.ts';
import type { UpgradeStep } from '../step.ts';

export const digestKey: UpgradeStep = {
  name: 'digest-key',
  changes: 'documents',
  async run({ store }) {
    const path = catalog.digestKey.path();
    if (!store.get(path))
      await update(store, path, (text) => text ?? `${randomBytes(32).toString('base64')}\n`);
  },
};
