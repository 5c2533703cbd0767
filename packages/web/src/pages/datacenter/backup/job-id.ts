/** The IDs of jobs that users name themselves. */

export const isJobId = (id: string): boolean => /^[a-z][\w-]{1,63}$/i.test(id);

/** Returns an ID such as `snapshots-2`. */
export function unusedJobId(stem: string, used: readonly string[], number = 1): string {
  const id = `${stem.replace(/[^\w-]/g, '-').slice(0, 60)}-${number}`;
  return used.includes(id) ? unusedJobId(stem, used, number + 1) : id;
}
