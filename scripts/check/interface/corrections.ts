/**
 * Intentional breaking changes that fix a defect, keyed by their line from `breakingChanges`, with the reason
 * as the value. Add one only if no client can have relied on the old behavior, or if that behavior was
 * dangerous.
 */
export const corrections: Readonly<Record<string, string>> = {};
