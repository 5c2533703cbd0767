import type { Stats } from 'node:fs';

/**
 * Returns a string that changes with every write to a file, on any host, because no program can set the change time.
 * Returns undefined while the timestamp is so recent that another write could get the same one.
 */
export function fileVersion({
  ino,
  size,
  ctimeMs,
}: Pick<Stats, 'ino' | 'size' | 'ctimeMs'>): string | undefined {
  const resolutionMs = ctimeMs % 1000 === 0 ? 2000 : 20;
  return Math.abs(Date.now() - ctimeMs) <= resolutionMs ? undefined : `${ino} ${size} ${ctimeMs}`;
}
