/** Converts the undo records that the interrupted tasks of formats 1 to 4 have left. */
import { existsSync } from 'node:fs';
import { releaseSourceUndo, settleContainerUndo } from '../../migration/undo-names.ts';
import { NodeDb } from '../../tasks/node-db.ts';
import type { UndoRecord } from '../../tasks/undo.ts';
import type { UpgradeStep } from '../step.ts';

/** Returns the records that replace one, oldest first. */
function converted({ name, args }: UndoRecord): UndoRecord[] {
  // No snapshot has -1 volumes, so the snapshot counts as partly removed.
  if (name === 'snapshot.end-removal' && args.parts === undefined)
    return [{ name, args: { ...args, parts: -1 } }];
  if (name === settleContainerUndo && args.volids)
    return [
      { name: releaseSourceUndo, args: { type: 'lxc', vmid: Number(args.vmid), volids: args.volids } },
      { name, args: { vmid: Number(args.vmid), running: Number(args.running) } },
    ];
  return [{ name, args }];
}

export const undoRecords: UpgradeStep = {
  name: 'undo-records',
  changes: 'files',
  async run({ paths }) {
    if (!existsSync(paths.nodeDb)) return;
    const db = new NodeDb(paths.nodeDb);
    try {
      db.convertUndos(converted);
    } finally {
      db.close();
    }
  },
};
