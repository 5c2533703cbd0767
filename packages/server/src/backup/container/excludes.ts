/** Builds the tar options that exclude files from a container backup. */

/** Temporary files and PID files, which are not needed after a restore. */
export const standardExcludes: readonly string[] = ['/tmp/?*', '/var/tmp/?*', '/var/run/?*.pid'];

/**
 * Converts exclude patterns to tar options. A pattern that starts with `/` is anchored at the root. Any other
 * pattern matches in every directory.
 */
export function excludeOptions(patterns: readonly string[]): string[] {
  const isAnchored = (pattern: string) => pattern.startsWith('/');
  const anchored = patterns.filter(isAnchored).map((pattern) => `--exclude=.${pattern}`);
  const names = patterns.filter((pattern) => !isAnchored(pattern)).map((pattern) => `--exclude=${pattern}`);
  return ['--no-anchored', '--exclude=lost+found', ...names, '--anchored', ...anchored];
}
