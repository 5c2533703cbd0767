/**
 * Builds the directory listings of the API from the method definitions, so that a listing cannot miss a child
 * path.
 */
import { allMethods, type Method } from '@ryokan/api/method.ts';

/**
 * Returns one row for each literal path segment directly below the method's path. `key` is the name of the
 * column that holds the segment.
 */
export function childrenOf<K extends string>({ path }: Method, key: K): Record<K, string>[] {
  const own = segments(path);
  const names = new Set<string>();
  for (const other of allMethods()) {
    const parts = segments(other.path);
    const next = parts[own.length];
    if (next === undefined || next.startsWith('{')) continue;
    if (own.every((part, i) => parts[i] === part)) names.add(next);
  }
  return [...names].sort().map((name) => ({ [key]: name }) as Record<K, string>);
}

const segments = (path: string): string[] => path.split('/').filter(Boolean);
