/** Parses and formats volume sizes in the config format, such as `32G`. */

/** Formats a byte count using the largest unit that divides it evenly. */
export function formatSize(bytes: number): string {
  for (const [unit, factor] of [
    ['T', 1024 ** 4],
    ['G', 1024 ** 3],
    ['M', 1024 ** 2],
    ['K', 1024],
  ] as const) {
    if (bytes >= factor && bytes % factor === 0) return `${bytes / factor}${unit}`;
  }
  return String(bytes);
}

/**
 * Converts a size such as `32G`, `512M` or `10` (no unit means bytes) to bytes. Returns undefined for invalid
 * input.
 */
export function parseSize(text: string): number | undefined {
  const match = /^(\d+(?:\.\d+)?)([KMGT]?)$/.exec(text);
  if (!match) return undefined;
  const factor = { '': 1, K: 1024, M: 1024 ** 2, G: 1024 ** 3, T: 1024 ** 4 }[
    match[2] as '' | 'K' | 'M' | 'G' | 'T'
  ];
  return Math.round(Number(match[1]) * factor);
}
