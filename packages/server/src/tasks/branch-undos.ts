/** The undo steps of one of several concurrent parts of a task. They are stored with those of the task. */
import type { AnyText } from '@ryokan/api/text.ts';
import type { NodeDb } from './node-db.ts';
import type { TaskContext } from './task.ts';
import type { NumberedUndo, UndoRecords, UndoTable } from './undo.ts';

export function branchUndos(
  db: NodeDb,
  undos: UndoTable,
  upid: string,
  log: (line: AnyText) => void,
): Pick<TaskContext, 'undo' | 'keep' | 'rollBack'> {
  let own: NumberedUndo[] = [];
  const forget = (seq: number) => {
    own = own.filter((undo) => undo.seq !== seq);
  };
  const records: UndoRecords = {
    newestUndo: () => own.at(-1),
    removeUndo(seq) {
      db.removeUndo(seq);
      forget(seq);
    },
    updateUndo(seq, owner, args) {
      db.updateUndo(seq, owner, args);
      // Another owner means that the step has been deferred.
      if (owner !== upid) forget(seq);
    },
  };
  const trackNewest = () => {
    const added = db.newestUndo(upid);
    if (added) own.push(added);
  };
  return {
    undo(name, args) {
      db.addUndo(upid, undos.withGuestUid({ name, args }));
      trackNewest();
    },
    keep(next) {
      db.atomically(() => {
        for (const { seq } of own) db.removeUndo(seq);
        if (next) db.addUndo(upid, undos.withGuestUid(next));
      });
      own = [];
      if (next) trackNewest();
    },
    rollBack: () => undos.runAll(records, upid, log),
  };
}
