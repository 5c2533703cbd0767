/** The grounds on which data may be deleted. docs/deletion.md explains them. */

/** A request covers any volume. Only protection and immutability, which the drivers enforce, take precedence. */
export type AutomaticGround = Exclude<VolumeDeletionGround, 'requested'>;

export type VolumeDeletionGround = Exclude<(typeof deletionGrounds)[number], 'complete-scan'>;

/**
 * - `requested`: the user asked to remove or replace this object, or the guest, disk or snapshot that refers to it.
 * - `retention`: a retention rule for the backup's own guest has expired it.
 * - `created-by-task`: the deleting task created the object, and nothing uses it.
 * - `own-copy`: the object is an unchanged replica, or the source of a completed migration.
 * - `complete-scan`: an error-free scan of all references found none. This applies only to chunks.
 */
export const deletionGrounds = [
  'requested',
  'retention',
  'created-by-task',
  'own-copy',
  'complete-scan',
] as const;
