/**
 * Finds the host's watchdog devices (see watchdog/watchdog-api in the kernel documentation). Device numbers
 * can change between boots, so watchdogs are distinguished by their identity string.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../files.ts';
import { run } from '../process/exec.ts';

export interface Watchdog {
  /** Device path, such as `/dev/watchdog0`. */
  readonly path: string;
  /** Identity reported by the driver, such as `iTCO_wdt`. */
  readonly identity: string;
}

export const softdogIdentity = /^Software Watchdog$/i;

/**
 * Lists the watchdogs in the sysfs directory `root`. Hardware watchdogs come first, because the software
 * watchdog cannot reset a hung kernel.
 */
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
  const rank = ({ identity }: Watchdog) => Number(softdogIdentity.test(identity));
  return found.sort((a, b) => rank(a) - rank(b));
}

/**
 * Returns the watchdog for HA, or throws if there is none. `wanted` is an identity or a device path. By
 * default, prefers a hardware watchdog and falls back to loading the softdog module.
 */
export async function requireWatchdog(wanted: string | undefined): Promise<Watchdog> {
  const watchdog = await chooseWatchdog(wanted);
  if (watchdog) return watchdog;
  throw new RyokanError(
    'unsupported',
    msg`[ha.noWatchdog] this node has no watchdog, so it cannot run HA guests. Load the driver of its hardware or the module softdog`,
  );
}

/** Like `requireWatchdog`, but loads no kernel module. */
export function findWatchdog(wanted: string | undefined): Watchdog | undefined {
  if (wanted?.startsWith('/')) return { path: wanted, identity: wanted };
  return watchdogs().find(({ identity }) => wanted === undefined || identity === wanted);
}

async function chooseWatchdog(wanted: string | undefined): Promise<Watchdog | undefined> {
  const present = findWatchdog(wanted);
  if (present || (wanted !== undefined && !softdogIdentity.test(wanted))) return present;
  await run('modprobe', ['softdog'], { okCodes: [0, 1] }).catch(() => undefined);
  return findWatchdog(wanted);
}
