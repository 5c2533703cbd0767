/** Formats seconds since the epoch as `2027-01-31 08:00 UTC`, which reads the same on every node. */
export const readableTime = (seconds: number): string =>
  `${new Date(seconds * 1000).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
