/**
 * Decides which files a container backup excludes. As in Proxmox VE, the wildcards are those of tar for an archive,
 * where `*` also matches `/`, and those of proxmox-backup-client for a deduplicated backup.
 */
import { posix } from 'node:path';
import { mountedVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import { type ExcludeRule, parseRule } from './changes/pxar-exclude.ts';

/**
 * Returns the patterns for temporary files and PID files, which are not needed after a restore. They are meant for the
 * root file system, so a pattern is dropped if it could match a file of a volume at one of `mountPaths`.
 */
export function standardExcludes(mountPaths: readonly string[]): string[] {
  const mounts = mountPaths.map((path) => posix.join('/', path, '/'));
  return ['/tmp/?*', '/var/tmp/?*', '/var/run/?*.pid'].filter((pattern) => {
    const folder = `${posix.dirname(pattern)}/`;
    return !mounts.some((mount) => mount.startsWith(folder) || folder.startsWith(mount));
  });
}

/**
 * A pattern that starts with `/` or `./` is anchored at the root. Any other pattern matches in every directory. A
 * pattern that ends with `/` matches the contents of a directory.
 */
const normalize = (patterns: readonly string[]): string[] =>
  patterns
    .filter((pattern) => /[^/]/.test(pattern))
    .map((pattern) => pattern.replace(/^\.\/+/, '/').replace(/(?<=[^/])\/+$/, '/?*'));

/** Converts exclude patterns to tar options. They apply to the names after them, which must start with `./`. */
export function excludeOptions(patterns: readonly string[]): string[] {
  // With `--no-anchored`, a pattern such as `.*` would match the `.` that every name starts with.
  const anchored = normalize(patterns).flatMap((pattern) => {
    if (pattern.startsWith('/')) return [`.${pattern}`];
    const name = pattern.replace(/^\*+\/(?!\?\*$)/, '');
    return [`./${name}`, `./*/${name}`];
  });
  return ['--anchored', ...anchored.map((pattern) => `--exclude=${pattern}`)];
}

/** Converts exclude patterns to the rules for a deduplicated backup. */
export const excludeRules = (patterns: readonly string[]): ExcludeRule[] =>
  normalize(patterns).map((pattern) => parseRule(Buffer.from(pattern).toString('latin1'), ''));

/** Approximates the matching of tar. In rare cases, such as a `?` in place of a `/`, tar excludes more. */
export const tarExcludeRules = (patterns: readonly string[]): ExcludeRule[] =>
  excludeOptions(patterns)
    .slice(1)
    .map((option) => parseRule(Buffer.from(option.slice('--exclude=.'.length)).toString('latin1'), ''))
    .map((rule) => ({
      ...rule,
      tokens: rule.tokens.flatMap((token) => (token === '**/' ? ['**', '/'] : token === '*' ? '**' : token)),
    }));

/** Returns the rules for a deduplicated backup (`asTree`) or for an archive. */
export const rulesFor = (options: { exclude: readonly string[]; asTree?: boolean }): ExcludeRule[] =>
  (options.asTree ? excludeRules : tarExcludeRules)(options.exclude);

/**
 * Returns anchored patterns for the `lost+found` of each volume that is mounted at or below `root`. It belongs to the
 * node, so an unprivileged container can neither read nor restore it. Any other directory of that name is user data.
 */
export async function lostAndFoundPatterns(root: string): Promise<string[]> {
  const folders = new Set(['', ...(await mountedVolumes(root)).map((point) => point.slice(root.length))]);
  // The brackets are a wildcard. Without one, a program may take the backslashes literally.
  return [...folders].map((folder) => `${folder.replace(/[\\*?[]/g, '\\$&')}/lost[+]found`);
}
