/** Helpers of the oracle, which imports no product code so that it cannot share the product's mistakes. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import type { Content, Contents } from '../model.ts';

/** Returns the output of a program. Throws if the program fails. */
export const runTool = (
  program: string,
  args: readonly string[],
  options: { readonly cwd?: string; readonly input?: Buffer } = {},
): Buffer =>
  execFileSync(program, args, {
    ...options,
    stdio: 'pipe',
    maxBuffer: 2 ** 28,
    timeout: 60_000,
    env: { ...process.env, LC_ALL: 'C' },
  });

export const hashOf = (data: Buffer): string => createHash('sha1').update(data).digest('hex');

/** Wraps a function that reads a file, so that it only runs again after the file has changed. */
export function cachedByFile<T>(read: (path: string) => T): (path: string) => T {
  const cache = new Map<string, { readonly version: string; readonly value: T }>();
  return (path) => {
    const { ino, size, mtimeNs, ctimeNs } = statSync(path, { bigint: true });
    const version = `${ino} ${size} ${mtimeNs} ${ctimeNs}`;
    const known = cache.get(path);
    if (known?.version === version) return known.value;
    const value = read(path);
    cache.set(path, { version, value });
    return value;
  };
}

/** Describes the first few differences. */
export function contentDifferences(label: string, expected: Content, found: Content): string[] {
  return [...new Set([...expected.keys(), ...found.keys()])]
    .filter((key) => expected.get(key) !== found.get(key))
    .slice(0, 3)
    .map((key) => `${label} ${JSON.stringify(key)}: expected ${expected.get(key)}, found ${found.get(key)}`);
}

export function volumeDifferences(label: string, expected: Contents, found: Contents): string[] {
  return Object.keys({ ...expected, ...found }).flatMap((key) => {
    const [wanted, actual] = [expected[key], found[key]];
    if (wanted && actual) return contentDifferences(`${label} ${key}`, wanted, actual);
    return [`${label} ${key} is ${wanted ? 'missing' : 'unexpected'}`];
  });
}
