/** Rejects feature flags that have outlived the releases which need them. */
import { productVersion } from '@ryokan/api/version.ts';
import { activeFlags, retiredFlags } from '@ryokan/server/cluster/features.ts';

/** `flags` maps each flag to the release that removes it. */
export function flagProblems(flags: Readonly<Record<string, string>>, version: string): string[] {
  return Object.entries(flags).flatMap(([flag, removedIn]) => {
    if (!/^\d+\.\d+\.\d+$/.test(removedIn)) return `'${flag}' must name the release that removes it`;
    const hasExpired = version.localeCompare(removedIn, 'en', { numeric: true }) >= 0;
    return hasExpired ? `'${flag}' has expired with release ${removedIn}` : [];
  });
}

export async function checkFeatureFlags(): Promise<string | undefined> {
  const problems = [activeFlags, retiredFlags].flatMap((flags) => flagProblems(flags, productVersion));
  return (
    problems.map((problem) => `packages/server/src/cluster/features.ts: ${problem}`).join('\n') || undefined
  );
}
