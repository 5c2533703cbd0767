/** Up to format 4, `qm set --unused0` stored the size of the volume, which makes the value invalid. */
import { update } from '../../config-store/store.ts';
import { parseGuestPath } from '../../guests/core/guest-store.ts';
import type { UpgradeStep } from '../step.ts';

const withoutSizes = (text: string): string => text.replace(/^(unused\d+:.*?),size=[^,\s]*/gm, '$1');

export const unusedDiskSizes: UpgradeStep = {
  name: 'unused-disk-sizes',
  changes: 'documents',
  async run({ store }) {
    for (const { path, text } of store.list('nodes/'))
      if (parseGuestPath(path) && withoutSizes(text) !== text)
        await update(store, path, (now) => (now === undefined ? null : withoutSizes(now)), {
          author: 'upgrade',
        });
  },
};
