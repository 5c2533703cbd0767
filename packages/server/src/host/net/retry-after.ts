/** Converts a Retry-After header, which holds seconds or a date, to a delay. Returns 0 if it is absent or invalid. */
export function retryAfterMs(header = ''): number {
  const delayMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return Number.isNaN(delayMs) ? 0 : Math.max(0, delayMs);
}
