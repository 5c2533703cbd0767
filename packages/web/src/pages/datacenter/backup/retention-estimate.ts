/** Estimates the space that the backups of a job take once its retention is full. */

/** Assumed share of a guest's data that differs between two retained backups. */
export const changedShare = 0.1;

/** Each rule keeps its count in addition to the others, whatever the schedule. Returns 0 if all backups are kept. */
export const retainedCount = (retention: string): number =>
  [...retention.matchAll(/keep-(?!all)\w+=(\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);

/** Includes one more backup than is retained, because a job prunes after it has written the new one. */
export const estimatedBytes = (dataBytes: number, retained: number, isDeduplicated: boolean): number =>
  dataBytes * (1 + retained * (isDeduplicated ? changedShare : 1));
