/** Pure functions for the `.vv` files that launch a SPICE viewer. */

/**
 * Returns the contents of a connection file for remote-viewer, which is one section of `key=value` lines. See
 * remote-viewer(1) in virt-viewer.
 */
export function viewerFile(values: Readonly<Record<string, unknown>>): string {
  const lines = Object.entries(values).map(
    ([key, value]) => `${key}=${String(value).replaceAll('\n', '\\n')}`,
  );
  return ['[virt-viewer]', ...lines, ''].join('\n');
}

/**
 * Returns true if the `vga` config value selects a SPICE display, as in `qxl`, `qxl2,memory=64` or
 * `type=qxl`.
 */
export function hasSpice(vga: unknown): boolean {
  return /^(?:type=)?qxl/.test(String(vga ?? ''));
}
