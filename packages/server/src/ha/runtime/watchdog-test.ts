/**
 * Tests that a watchdog really resets the machine. A watchdog is trusted only after this test, because BIOS
 * settings can disable it and only a real test reveals that. The test writes a marker file and stops feeding
 * the watchdog. The daemon finds the marker after the next boot. Until the reset, the marker is rewritten with the
 * elapsed time, because some devices take twice as long as they claim.
 */
import { rm, stat } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { testWatchdogCommand } from '../../cluster/fencing/guard.ts';
import { limits } from '../../cluster/fencing/keys.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { softdogIdentity, type Watchdog } from '../../host/hardware/watchdog.ts';
import { changeSettings, readSettings } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';
import { launch } from '../../host/process/launch.ts';
import { recordUnexpected } from '../../host/unexpected-errors.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { HaRuntimeServices } from './services.ts';

interface TestMarker {
  readonly identity: string;
  readonly boot: string;
  /** The machine was reset before this time had passed, or the next write would have replaced the value. */
  readonly seconds?: number;
}

const recordIntervalMs = 100;
/** The running measurement, which must end before its marker is removed. */
let measurement: { readonly stop: AbortController; readonly done: Promise<void> } | undefined;

const markerFile = (paths: DataPaths): string => join(paths.root, 'watchdog-test.json');
const bootId = (): string => (readTextIfPresent('/proc/sys/kernel/random/boot_id') ?? '').trim();

/**
 * Returns whether this is the fake watchdog of `./ryokan lab`, which is a socket. In the lab, HA needs no
 * further setup.
 */
export const isLabWatchdog = async ({ path }: Watchdog): Promise<boolean> => (await stat(path)).isSocket();

/** Throws 'state' if the watchdog has never reset this machine in a test. */
export function assertWatchdogTested(
  { paths, settings }: Pick<HaRuntimeServices, 'paths' | 'settings'>,
  { identity }: Watchdog,
): void {
  if (readSettings(paths).testedWatchdog === identity) return;
  throw new RyokanError(
    'state',
    msg`[ha.watchdogUntested] the watchdog '${identity}' of node '${settings.node}' has never been tested, so the node cannot run HA guests. 'pvenode test-watchdog' resets the node once to prove that it works`,
  );
}

/** Returns how long the watchdog takes to reset this node. */
export function watchdogSeconds(paths: DataPaths): number {
  const { testedWatchdog, watchdogSeconds: measured } = readSettings(paths);
  const isExact = testedWatchdog === undefined || softdogIdentity.test(testedWatchdog);
  // The margin of the silence limit covers the rounding.
  return Math.max(limits.watchdog, Math.round(measured ?? limits.watchdog * (isExact ? 1 : 2)));
}

async function recordElapsedTime(paths: DataPaths, marker: TestMarker, signal: AbortSignal): Promise<void> {
  const begin = performance.now();
  let slowestMs = 0;
  let previous = begin;
  const record = async () => {
    const now = performance.now();
    slowestMs = Math.max(slowestMs, now - previous);
    previous = now;
    await writeFileAtomic(
      markerFile(paths),
      JSON.stringify({ ...marker, seconds: (now - begin + 2 * slowestMs) / 1000 }),
    );
  };
  await waitUntil(() => signal.aborted || record().then(() => false), { intervalMs: recordIntervalMs });
}

interface TestOptions {
  readonly command?: readonly string[];
  /** How long the caller waits for a failure to arm the watchdog. */
  readonly armMs?: number;
  /** A later reset does not count, because it has another cause, such as a power failure. */
  readonly resetMs?: number;
}

/** Makes the watchdog reset this machine within seconds. All guests must be stopped first. */
export async function testWatchdog(
  paths: DataPaths,
  { path, identity }: Watchdog,
  { command = testWatchdogCommand(path), armMs = 1000, resetMs = 60_000 }: TestOptions = {},
): Promise<void> {
  const marker: TestMarker = { identity, boot: bootId() };
  await cancelWatchdogTest(paths);
  await writeFileAtomic(markerFile(paths), JSON.stringify(marker));
  const stop = new AbortController();
  // A marker that is no longer updated would report too short a time.
  const done = recordElapsedTime(paths, marker, stop.signal)
    .catch(() => rm(markerFile(paths), { force: true }))
    .catch((error: unknown) => recordUnexpected(error, 'the watchdog test'));
  measurement = { stop, done };
  const guardEnd = runGuard(command);
  const failure = await Promise.race([guardEnd, sleep(armMs, undefined, { ref: false })]);
  if (failure !== undefined) {
    await cancelWatchdogTest(paths);
    throw new RyokanError(
      'failed',
      msg`[ha.watchdogNotArmed] failed to arm the watchdog '${identity}': ${failure}. Stop any program that uses it, or select another one with 'ryokan up --watchdog NAME'`,
    );
  }
  Promise.race([guardEnd, sleep(resetMs, undefined, { ref: false })])
    .then(() => cancelWatchdogTest(paths))
    .catch((error: unknown) => recordUnexpected(error, 'the watchdog test'));
}

/** Resolves to the error output when the guard exits, which it does only if it cannot arm the watchdog. */
function runGuard([program = '', ...args]: readonly string[]): Promise<string> {
  const guard = launch(program, args, { stderr: 'pipe', env: process.env }).child;
  let output = '';
  (guard.stderr as Socket).unref().on('data', (bytes) => {
    output += bytes;
  });
  return new Promise((resolve) => {
    guard.on('error', ({ message }) => resolve(message)).on('close', () => resolve(output.trim()));
  });
}

/**
 * Runs at daemon startup and marks the watchdog as tested if a test has reset the machine. A clean shutdown
 * removes the marker, so it does not count as a reset.
 */
export async function concludeWatchdogTest({
  paths,
  log,
}: Pick<HaRuntimeServices, 'paths' | 'log'>): Promise<void> {
  const text = readTextIfPresent(markerFile(paths));
  if (text === undefined) return;
  const { identity, boot, seconds } = JSON.parse(text) as TestMarker;
  if (boot === bootId()) return cancelWatchdogTest(paths);
  await changeSettings(paths, { testedWatchdog: identity, watchdogSeconds: seconds });
  await rm(markerFile(paths), { force: true });
  log.info({ watchdog: identity, seconds }, 'the watchdog has reset this node in its test');
}

/** Removes the test marker, so that a reboot for another reason does not count as a reset. */
export async function cancelWatchdogTest(paths: DataPaths): Promise<void> {
  measurement?.stop.abort();
  await measurement?.done;
  await rm(markerFile(paths), { force: true });
}
