/** The part of a file system that backups and replication leave to the guests and the node. */

const reserveFraction = 0.05;
const maxReserveBytes = 2 * 1024 ** 3;
const maxReserveInodes = 1000;

/** Returns the reserve in bytes. */
export const reserveOf = ({ blocks, bsize }: { readonly blocks: number; readonly bsize: number }): number =>
  Math.min(Math.floor(blocks * bsize * reserveFraction), maxReserveBytes);

/** Returns the free inodes beyond the reserve. A file system without a limit, such as btrfs, reports no inodes. */
export const spareInodes = ({ files, ffree }: { readonly files: number; readonly ffree: number }): number =>
  files === 0 ? Infinity : ffree - Math.min(files * reserveFraction, maxReserveInodes);
