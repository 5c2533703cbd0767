/** Names of the undos of copy-undos.ts, apart from them: registering one does not need its implementation. */

/** A disk of a guest that does not run was being copied: `{ vmid, volid }`. The copy goes, unless the guest has it. */
export const settleCopyUndo = 'copy.settle';
/** A disk that was becoming a base image: `{ vmid, volid }`. When it has its new name, the configuration learns that. */
export const settleBaseUndo = 'copy.settle-base';
/** A volume that was being given to another guest: `{ from, to, vmid }`, volume ids and the owner before. */
export const settleRenameUndo = 'copy.settle-rename';
/** A volume that is being removed while the configuration names it: `{ vmid, volid }`. Once it is gone, its name goes. */
export const forgetGoneUndo = 'copy.forget-gone';
