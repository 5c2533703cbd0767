/** Chooses the next step. */
import { backupStorages } from '../model.ts';
import type { Simulation } from '../simulation.ts';
import { backUp, copy, repairChunk } from './back-up.ts';
import { backupJob } from './backup-jobs.ts';
import { configure, create, destroy, move, resize, start } from './guests.ts';
import { loseObjects } from './loss.ts';
import { changeKey, collect, protect, prune, removeBackup, renameArchive, verify } from './maintenance.ts';
import { bootTest, restore } from './restore.ts';
import { snapshotJob } from './snapshot-jobs.ts';
import { deleteSnapshot, rollBack, snapshot } from './snapshots.ts';
import { runOutOfSpace } from './space.ts';
import type { Step } from './step.ts';
import { deleteEntry, removeDisk, undo } from './trash.ts';
import { shareDatastores } from './two-sites.ts';
import { write } from './write.ts';

const steps: readonly (readonly [step: Step, weight: number, ...actionKinds: string[]])[] = [
  [create, 6, 'create', 'reuse VMID'],
  [write, 11, 'write'],
  [start, 7, 'start', 'stop'],
  [snapshot, 4, 'snapshot'],
  [snapshotJob, 5, 'snapshot job'],
  [rollBack, 4, 'roll back'],
  [deleteSnapshot, 1, 'delete snapshot'],
  [resize, 2, 'resize'],
  [move, 3, 'move'],
  [configure, 3, 'configure'],
  [destroy, 4, 'destroy'],
  [removeDisk, 2, 'remove disk'],
  [undo, 9, ...['guest', 'disk', 'restore', 'rollback'].map((kind) => `undo (${kind})`)],
  [deleteEntry, 2, 'delete entry'],
  [backupJob, 1, 'backup job'],
  [backUp, 14, ...backupStorages.map((storage) => `back up (${storage})`)],
  [copy, 4, 'copy'],
  [repairChunk, 1, 'repair chunk'],
  [verify, 5, 'verify'],
  [protect, 1, 'protect'],
  [renameArchive, 2, 'rename archive'],
  [prune, 4, 'prune'],
  [removeBackup, 1, 'remove backup'],
  [collect, 2, 'collect'],
  [changeKey, 3, 'change key', 'refuse key'],
  [restore, 7, 'restore', 'restore over guest'],
  [bootTest, 2, 'boot test'],
  [runOutOfSpace, 0, 'back up after full'],
  [loseObjects, 0, 'back up after loss'],
  [shareDatastores, 0, 'collect at one site', 'back up at two sites'],
];

const weighted = steps.flatMap(([step, weight]) => Array.from({ length: weight }, () => step));

/** The kinds of action that a long run must have completed at least once. */
export const actionKinds = steps.flatMap(([, , ...kinds]) => kinds);

/** Limits the time that the checks after each step take. */
const maxBackups = 30;
/** Keeps the storages so empty that no entry has to give up its space. */
const maxTrashEntries = 10;

/** Half of the choices aim at `wantedKinds`. The others create what those steps need, such as a snapshot to delete. */
export function chooseStep({ model, random }: Simulation, wantedKinds: readonly string[]): Step {
  if (model.guests.size < 2) return random.pick([create, create, restore]);
  if (model.trash.size > maxTrashEntries) return deleteEntry;
  const wanted = steps.filter(([, , ...kinds]) => kinds.some((kind) => wantedKinds.includes(kind)));
  if (wanted.length > 0 && random.chance(0.5)) return random.pick(wanted)[0];
  return model.backups.size > maxBackups ? removeBackup : random.pick(weighted);
}
