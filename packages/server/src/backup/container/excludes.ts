/** Builds the tar options that exclude files from a container backup. */

/** Temporary files and PID files, which are not needed after a restore. */
export const standardExcludes: readonly string[] = ['/tmp/?*', '/var/tmp/?*', '/var/run/?*.pid'];

/**
 * Converts exclude patterns to tar options. A pattern that starts with `/` is anchored at the root. Any other
 * pattern matches in every directory. A pattern that ends with `/` matches the contents of a directory.
 */
export function excludeOptions(given: readonly string[]): string[] {
  // tar compares names without a trailing slash, so the pattern would match nothing.
  const patterns = given.map((pattern) => pattern.replace(/(?<=[^/])\/+$/, '/?*'));
  const isAnchored = (pattern: string) => pattern.startsWith('/');
  const anchored = patterns.filter(isAnchored).map((pattern) => `--exclude=.${pattern}`);
  const names = patterns.filter((pattern) => !isAnchored(pattern)).map((pattern) => `--exclude=${pattern}`);
  return ['--no-anchored', '--exclude=lost+found', ...names, '--anchored', ...anchored];
}
