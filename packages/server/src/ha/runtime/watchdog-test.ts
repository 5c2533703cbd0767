/**
 * A watchdog counts only after it has really reset its machine: BIOS settings can keep it from doing so, and nothing but a try shows that.
 * The test stops feeding it, and the next boot finds what the test has left behind.
 */
import { spawn } from 'node:child_process';
import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { testWatchdogCommand } from '../../cluster/fencing/guard.ts';
import type { Services } from '../../guests/core/services.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import type { Watchdog } from '../../host/hardware/watchdog.ts';
import { changeSettings, readSettings } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';

interface Trial {
  readonly identity: string;
  readonly boot: string;
}

const trialFile = (paths: DataPaths): string => join(paths.root, 'watchdog-test.json');
const bootId = (): string => (readTextIfPresent('/proc/sys/kernel/random/boot_id') ?? '').trim();

/** That of ./ryokan lab is a socket: there, high availability works without further steps. */
export const isOfLab = async ({ path }: Watchdog): Promise<boolean> => (await stat(path)).isSocket();

/** Throws 'state' for a watchdog that has never reset this machine. */
export function demandTested(
  { paths, settings }: Pick<Services, 'paths' | 'settings'>,
  { identity }: Watchdog,
): void {
  if (readSettings(paths).testedWatchdog === identity) return;
  throw new RyokanError(
    'state',
    msg(
      'ha.watchdogUntested',
    )`The watchdog '${identity}' of node '${settings.node}' has never been tested, so the node cannot run HA guests. 'pvenode test-watchdog' resets the node once to prove that it works`,
  );
}

/** Lets the watchdog reset this machine within seconds. All of its guests have to be stopped. */
export async function testWatchdog(paths: DataPaths, { path, identity }: Watchdog): Promise<void> {
  const trial: Trial = { identity, boot: bootId() };
  await writeFileAtomic(trialFile(paths), JSON.stringify(trial));
  const [program, ...args] = testWatchdogCommand(path) as [string, ...string[]];
  spawn(program, args, { detached: true, stdio: 'ignore', cwd: '/' })
    .on('error', () => {})
    .unref();
}

/** After the start of the daemon: has a test reset the machine? An orderly shutdown has taken the trial back. */
export async function concludeTest({ paths, log }: Pick<Services, 'paths' | 'log'>): Promise<void> {
  const text = readTextIfPresent(trialFile(paths));
  if (text === undefined) return;
  const { identity, boot } = JSON.parse(text) as Trial;
  if (boot === bootId()) return;
  await changeSettings(paths, { testedWatchdog: identity });
  await rm(trialFile(paths), { force: true });
  log.info({ watchdog: identity }, 'the watchdog has reset this node in its test');
}

/** The daemon ends in order, so that the machine may be about to do the same. */
export const forgetTest = (paths: DataPaths): Promise<void> => rm(trialFile(paths), { force: true });
