/**
 * Names of the undos in undos.ts. They are kept separate so that a task can register an undo without
 * importing its implementation.
 */

/**
 * Undo for an outgoing VM migration, with arguments `{ vmid, paused }`. `paused` is 1 if the VM was already
 * paused.
 */
export const recoverMigrationSourceUndo = 'migration.settle-departure';
/** Undo for an incoming migration, with argument `{ vmid }`. */
export const cleanUpMigrationTargetUndo = 'migration.end-arrival';
/** Undo for an outgoing container migration, with arguments `{ vmid, running }`. */
export const settleContainerUndo = 'migration.settle-container';
/** Undo for a container that this node has taken over but not started yet, with argument `{ vmid }`. */
export const finishContainerUndo = 'migration.finish-container';
/**
 * Undo for the source volumes of an outgoing migration, with arguments `{ type, vmid, volids }` and, once the target's
 * task has started, its `upid`. `volids` is separated by spaces.
 */
export const releaseSourceUndo = 'migration.release-source';
