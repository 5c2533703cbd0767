/** Undo steps that revert a backup's changes to a guest if its task fails or dies. See tasks/undo.ts. */

import type { AnyText } from '@ryokan/api/text.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import type { UndoTable } from '../tasks/undo.ts';
import { snapshotUndo } from './core/new-backup.ts';
import type { BackupServices } from './core/services.ts';
import { dropGuest, dropGuestUndo } from './restore/temporary-guest.ts';
import { backupStrategies } from './strategies.ts';
import { releaseGuest, unlockUndo } from './take/guest-lock.ts';
import { restartAfterBackup, restartAfterBackupUndo } from './take/restart-guest.ts';

export function backupUndos(undos: UndoTable, services: BackupServices): void {
  const { log, store } = services;
  const toLog = (vmid: number) => ({
    log: (line: AnyText) => log.info({ vmid, line: String(line) }, 'after a backup'),
    warn: (line: AnyText) => log.warn({ vmid, line: String(line) }, 'after a backup'),
  });
  undos.on(unlockUndo, async (args) => {
    const vmid = Number(args.vmid);
    if (guestOwner(store, vmid)) await releaseGuest(services, vmid);
  });
  undos.on(dropGuestUndo, (args, context) =>
    dropGuest(services, Number(args.vmid), toLog(Number(args.vmid)), context),
  );
  undos.onLocal(snapshotUndo, async ({ storage, name }) => {
    const { datastore } = await services.storage.driver(String(storage));
    await datastore?.dropUnfinished(String(name));
  });
  undos.on(restartAfterBackupUndo, (args) =>
    restartAfterBackup(services, Number(args.vmid), toLog(Number(args.vmid))),
  );
  for (const strategy of Object.values(backupStrategies)) strategy.registerUndos?.(undos, services, toLog);
}
