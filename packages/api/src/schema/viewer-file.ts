/**
 * Formats the response of `POST …/spiceproxy` as a connection file for remote-viewer, with one line per
 * value. Browsers save it as a .vv file. See "CONNECTION FILE" in the remote-viewer man page.
 */
export function viewerFile(fields: unknown): string {
  const lines = Object.entries((fields ?? {}) as Record<string, unknown>)
    .filter(([, value]) => typeof value === 'string' || typeof value === 'number')
    .map(([key, value]) => `${key}=${String(value).replaceAll('\n', '\\n')}\n`);
  return `[virt-viewer]\n${lines.join('')}`;
}
