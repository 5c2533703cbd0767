/**
 * Intentional breaking changes that fix a defect. The key is the line from `breakingChanges`, and the value
 * is the reason. Add an entry only if no client can have relied on the old behavior, or if that behavior was
 * dangerous.
 */
export const corrections: Readonly<Record<string, string>> = {
  'DELETE /nodes/{node}/replication/{id}/arrival: result is undefined now, not null':
    'Only nodes call this operation, and older nodes ignore the result. It is still null unless the copy was kept.',
  'pct restore: --live-restore is gone': 'The API rejected this option for containers, so it never worked.',
};
