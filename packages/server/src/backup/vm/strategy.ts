/** Backups of VMs: disk images in a VMA archive or in a datastore. */

import { withGuestLockForUndo } from '../../guests/core/guest-lock.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { stopFleecing, stopFleecingUndo } from '../../guests/qemu/point-in-time/fleecing.ts';
import type { BackupStrategy } from '../core/strategy.ts';
import { vmBootTester } from './boot-tester.ts';
import { prepareVmDifferential } from './differential/prepare.ts';
import { vmRestorer } from './restore-vm.ts';
import { stopLiveRestore, stopLiveRestoreUndo } from './stop-live-restore.ts';
import { vmFiles } from './vm-files.ts';
import { readVmaHeader, readVmaPieces } from './vma/reader.ts';
import { vmWriter } from './writer.ts';

export const vmStrategy: BackupStrategy = {
  driver: qemuDriver,
  nameKey: 'name',
  writer: vmWriter,
  restorer: vmRestorer,
  prepareDifferential: prepareVmDifferential,
  bootTester: vmBootTester,
  files: vmFiles,
  async readToEnd(bytes) {
    for await (const _piece of readVmaPieces(bytes, await readVmaHeader(bytes)));
  },
  registerUndos(undos, services, logFor) {
    undos.onLocal(stopFleecingUndo, (args) => {
      const vmid = Number(args.vmid);
      return withGuestLockForUndo(services, 'qemu', vmid, () => stopFleecing(services, vmid, logFor(vmid)));
    });
    undos.onLocal(stopLiveRestoreUndo, (args) => {
      const vmid = Number(args.vmid);
      return withGuestLockForUndo(services, 'qemu', vmid, () =>
        stopLiveRestore(services, vmid, logFor(vmid)),
      );
    });
  },
};
