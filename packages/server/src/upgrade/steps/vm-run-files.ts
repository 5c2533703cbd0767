/** A VM that an early release has started lacks the files in /run/qemu-server that scripts for Proxmox VE use. */
import { join } from 'node:path';
import { readDirOrEmpty } from '../../host/files.ts';
import { readPidFile } from '../../host/process/pidfile.ts';
import { publishVmFiles } from '../../host/standard-paths.ts';
import type { UpgradeStep } from '../step.ts';

export const vmRunFiles = (root = '/'): UpgradeStep => ({
  name: 'vm-run-files',
  changes: 'files',
  async run({ paths }) {
    for (const name of readDirOrEmpty(paths.qemuRun).filter((file) => /^\d+\.pid$/.test(file))) {
      const running = readPidFile(join(paths.qemuRun, name));
      if (running) publishVmFiles(paths, Number.parseInt(name, 10), running.pid, root);
    }
  },
});
