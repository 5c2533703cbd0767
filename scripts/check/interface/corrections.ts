/**
 * Changes of the interface that correct what was wrong, each as `breakingChanges` names it, with the reason. Nobody can have
 * relied on the old behaviour, or it was a danger.
 */
export const corrections: Readonly<Record<string, string>> = {};
