/** Recognizes a service that keeps exiting. Such a service is up most of the time, so its present state does not show it. */

/** One start of a container. */
export interface Start {
  /** Docker's count of the automatic restarts up to this one. */
  readonly restarts: number;
  readonly timeMs: number;
}

const restartsOfLoop = 3;
/** How long a container that has been restarted must stay up, even if its earlier runs were much shorter. */
export const minStableSeconds = 60;
/** A service with longer runs may exit on purpose, as a periodic job does. */
const maxLoopRunSeconds = 600;

/** Docker keeps only the time of the latest start. This file has the earlier ones that were seen since the boot. */
const startsFile = '/run/stack-starts';

/** Part of a script. Reads Docker's inspections of the containers, and prints their earlier starts and then the present ones. */
export const recordStarts = String.raw`{
  starts=$(sed -nE 's/^\{"Id":"([0-9a-f]+)".*"StartedAt":"([^"]+)".*"RestartCount":([0-9]+).*/\1 \3 \2/p')
  starts=$(cat ${startsFile} 2>/dev/null || :; printf '%s\n' "$starts"); printf '%s\n' "$starts"
  printf '%s\n' "$starts" | awk '!seen[$0]++' | tail -n 500 >${startsFile}.$$ && mv ${startsFile}.$$ ${startsFile} || :
}`;

/** Returns the starts by container ID, the present one last. */
export function parseStarts(lines: readonly string[]): Map<string, Start[]> {
  const starts = new Map<string, Start[]>();
  for (const line of lines) {
    const [id = '', restarts, time = ''] = line.split(' ');
    starts.getOrInsert(id, []).push({ restarts: Number(restarts) || 0, timeMs: Date.parse(time) });
  }
  return starts;
}

/** A loop has ended once the container has been up twice as long as in its recent runs. */
export function isInRestartLoop(starts: readonly Start[], uptimeSeconds: number): boolean {
  const latest = starts.at(-1);
  if (!latest || latest.restarts < restartsOfLoop) return false;
  const earlier = starts.findLast(({ restarts }) => restarts < latest.restarts);
  const runSeconds = earlier
    ? (latest.timeMs - earlier.timeMs) / 1000 / (latest.restarts - earlier.restarts)
    : 0;
  return runSeconds <= maxLoopRunSeconds && uptimeSeconds < Math.max(minStableSeconds, 2 * runSeconds);
}
