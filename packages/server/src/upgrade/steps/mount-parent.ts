/**
 * Earlier releases created /mnt/pve with mode 0750, so QEMU could not open the files of any storage below it. Any other
 * mode or group was chosen by the administrator and stays.
 */
import { lstatSync } from 'node:fs';
import { chmod } from 'node:fs/promises';
import { ownsMachine } from '../../host/node-settings.ts';
import { isWithin } from '../../storage/core/config/relative-paths.ts';
import type { UpgradeStep } from '../step.ts';

export const mountParentMode = (parent = '/mnt/pve'): UpgradeStep => ({
  name: 'mount-parent-mode',
  changes: 'files',
  async run({ paths, storage }) {
    const stats = lstatSync(parent, { throwIfNoEntry: false });
    if (!stats || (stats.mode & 0o7777) !== 0o750 || stats.gid !== process.getgid?.()) return;
    // Network storages have a default path below the folder.
    const isUsed = storage
      .configs()
      .some(({ type, properties: { path } }) =>
        path === undefined ? mountedTypes.includes(type) : isWithin(path, parent),
      );
    if (isUsed || ownsMachine(paths)) await chmod(parent, 0o751);
  },
});

const mountedTypes = ['nfs', 'cifs', 'cephfs'];
