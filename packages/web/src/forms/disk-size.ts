/** Returns a default size in GiB, reduced if the node would refuse it because it exceeds the free space. */
export function fittingDiskSize(defaultGib: string, freeBytes = Number.POSITIVE_INFINITY): string {
  const freeGib = freeBytes / 1024 ** 3;
  // The margin covers what other guests write until the disk is created.
  const reducedGib = Math.floor(0.9 * freeGib);
  return freeGib < Number(defaultGib) && reducedGib > 0 ? String(reducedGib) : defaultGib;
}
