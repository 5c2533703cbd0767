/**
 * In earlier releases, the account of the VMs owned the folder of their logs, which root opens by name. Takes the folder
 * over, and removes the links and pipes that the account has left there. QEMU only needs its inherited descriptor.
 */

import { existsSync } from 'node:fs';
import { chmod, chown, lstat, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { readDirOrEmpty } from '../../host/files.ts';
import type { UpgradeStep } from '../step.ts';

export const vmLogOwner: UpgradeStep = {
  name: 'vm-log-owner',
  changes: 'files',
  isEssential: true,
  async run({ paths }) {
    const folder = join(paths.log, 'qemu');
    if (process.getuid?.() !== 0 || !existsSync(folder)) return;
    // The owner changes before the mode, which the account could otherwise change back.
    await chown(folder, 0, 0);
    await chmod(folder, 0o700);
    for (const path of readDirOrEmpty(folder).map((name) => join(folder, name))) {
      const entry = await lstat(path);
      if (entry.uid !== 0 && !entry.isFile() && !entry.isDirectory()) await rm(path);
    }
  },
};
