/**
 * Names of the undos in copy-undos.ts. They are kept separate so that a task can register an undo without
 * importing its implementation.
 */

/**
 * Undo for copying a disk of a stopped guest, with arguments `{ vmid, volid }`. Removes the copy unless the
 * guest's config references it.
 */
export const settleCopyUndo = 'copy.settle';
/**
 * Undo for converting a disk to a base image, with arguments `{ vmid, volid }`. Updates the config if the
 * volume has already been renamed.
 */
export const settleBaseUndo = 'copy.settle-base';
/**
 * Undo for reassigning a volume, with arguments `{ from, to, vmid }`: the old and new volume IDs and the
 * previous owner.
 */
export const settleRenameUndo = 'copy.settle-rename';
/**
 * Undo for removing a volume that the config still references, with arguments `{ vmid, volid }`. Drops the
 * reference if the volume no longer exists.
 */
export const dropMissingVolumeUndo = 'copy.forget-gone';
/**
 * Undo for a config write that decides which data a guest has, with arguments `{ vmid }`. A write that fails for lack
 * of a quorum may still have reached the other nodes. The undo only waits for the quorum, and the guest cannot
 * start while it is deferred.
 */
export const awaitQuorumUndo = 'guest.await-quorum';
