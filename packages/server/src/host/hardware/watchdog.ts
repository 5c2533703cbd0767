/**
 * Watchdogs of this machine (kernel documentation, watchdog/watchdog-api). There may be several, and their numbers change
 * between boots, so they are told apart by their identity.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../files.ts';
import { run } from '../process/exec.ts';

export interface Watchdog {
  /** `/dev/watchdog0` */
  readonly path: string;
  /** `iTCO_wdt` */
  readonly identity: string;
}

const software = /^Software Watchdog$/i;

/** Hardware first: the software one cannot reset a kernel that hangs. `root`: of /sys. */
export function watchdogs(root = '/sys/class/watchdog'): Watchdog[] {
  let names: string[];
  try {
    names = readdirSync(root).sort();
  } catch {
    return [];
  }
  const found = names.map((name) => ({
    path: `/dev/${name}`,
    identity: (readTextIfPresent(join(root, name, 'identity')) ?? '').trim(),
  }));
  const rank = ({ identity }: Watchdog) => Number(software.test(identity));
  return found.sort((a, b) => rank(a) - rank(b));
}

/**
 * The watchdog for HA. `wanted`: an identity or a path. Without one the best that there is; the kernel's own, whose module is loaded,
 * where there is no hardware.
 */
export async function demandWatchdog(wanted: string | undefined): Promise<Watchdog> {
  const watchdog = await chooseWatchdog(wanted);
  if (watchdog) return watchdog;
  throw new RyokanError(
    'unsupported',
    msg(
      'ha.noWatchdog',
    )`This node has no watchdog, so it cannot run HA guests. Load the driver of its hardware or the module softdog`,
  );
}

async function chooseWatchdog(wanted: string | undefined): Promise<Watchdog | undefined> {
  if (wanted?.startsWith('/')) return { path: wanted, identity: wanted };
  const fits = () => watchdogs().find(({ identity }) => wanted === undefined || identity === wanted);
  const present = fits();
  if (present || (wanted !== undefined && !software.test(wanted))) return present;
  await run('modprobe', ['softdog'], { okCodes: [0, 1] }).catch(() => undefined);
  return fits();
}
