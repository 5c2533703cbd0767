/**
 * Intentional breaking changes that fix a defect. The key is the line from `breakingChanges`, and the value
 * is the reason. Add an entry only if no client can have relied on the old behavior, or if that behavior was
 * dangerous.
 */
export const corrections: Readonly<Record<string, string>> = {};
