/** Operations of the public API that are intentionally unsupported, each with a suggested alternative. */

const alternatives: ReadonlyArray<readonly [RegExp, string]> = [
  [
    /^\/nodes\/[^/]+\/lxc\/\d+\/spiceproxy$/,
    'containers have no SPICE display; use vncproxy for a picture of their console, termproxy for a terminal',
  ],
];

/**
 * Returns the suggested alternative to the operation at `path` (without `/api2/json`), or undefined if there
 * is none.
 */
export function suggestAlternative(path: string): string | undefined {
  return alternatives.find(([pattern]) => pattern.test(path))?.[1];
}
