/** Names of the undos of undos.ts, apart from them: registering one does not need its implementation. */

/** A guest that was about to leave this node: `{ vmid, paused }`, 1 when it was paused before. */
export const settleDepartureUndo = 'migration.settle-departure';
/** A guest that was about to arrive: `{ vmid }`. */
export const endArrivalUndo = 'migration.end-arrival';
/** A container that was about to leave this node: `{ vmid, running, volids }`; what it leaves here, separated by blanks. */
export const settleContainerUndo = 'migration.settle-container';
/** A container that is this node's and has not started here yet: `{ vmid }`. */
export const finishContainerUndo = 'migration.finish-container';
