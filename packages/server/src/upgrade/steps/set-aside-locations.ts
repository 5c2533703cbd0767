/** Up to format 4, the record of a volume that was set aside names only its storage, which can be removed later. */
import { catalog } from '../../config-store/catalog/catalog.ts';
import { update } from '../../config-store/store.ts';
import { backendId, locationId } from '../../storage/core/config/storage-config.ts';
import type { UpgradeStep } from '../step.ts';

interface OldRecord {
  readonly storage: string;
  readonly backend: string;
  readonly name: string;
  readonly location?: string;
}

export const setAsideLocations: UpgradeStep = {
  name: 'set-aside-locations',
  changes: 'documents',
  async run({ store, storage, settings: { node } }) {
    const complete = (text: string): string => {
      const record = catalog.sharedSetAside.as<OldRecord>().inspect(text).value;
      if (!record || record.location !== undefined) return text;
      const configs = storage.configs();
      const writer =
        configs.find((config) => backendId(config, node) === record.backend) ??
        configs.find((config) => config.storage === record.storage);
      return `${JSON.stringify({ ...JSON.parse(text), location: writer ? locationId(writer) : '' })}\n`;
    };
    for (const { path, text } of [...store.list('set-aside/'), ...store.list(`nodes/${node}/set-aside/`)])
      if (complete(text) !== text)
        await update(store, path, (now) => (now === undefined ? null : complete(now)), { author: 'upgrade' });
  },
};
