/** Observes the program of an application when it starts. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { handleGuestExit } from '../../core/on-exit.ts';
import { recordOutage } from '../../core/outages.ts';
import type { LxcConfig } from '../config.ts';
import { initFailure, initProcess, isRunning } from '../lifecycle/process.ts';
import { containerRuntime } from '../lifecycle/runtime.ts';
import { describeExit, restartsAfter } from './exit.ts';
import { type OutputPosition, readOutput } from './output.ts';
import { hasExited, isListening, processName } from './program-state.ts';

/** A program that runs this long has started, even if it listens on no port. */
const startWatchMs = 2000;
/** The launcher waits up to 10 s for DHCP. */
const launcherTimeoutMs = 15_000;
const pollIntervalMs = 10;
const reportedLines = 20;
const maxMessageLength = 800;

type WatchContext = Pick<ChangeContext, 'log' | 'warn' | 'signal'>;

export interface StartedApplication {
  readonly vmid: number;
  readonly config: LxcConfig;
  readonly launcherName: string;
  /** Where the output of this run begins. */
  readonly output: OutputPosition;
}

/** Rejects with the program's last lines if it exits at once. The caller must hold the guest lock. */
export async function watchStart(
  services: GuestServices,
  { vmid, config, launcherName, output }: StartedApplication,
  context: WatchContext,
): Promise<void> {
  const { paths } = services;
  const until = (timeoutMs: number, check: (pid: number) => boolean) =>
    waitUntil(
      () => {
        const init = initProcess(paths, vmid);
        return init ? check(init.pid) : !isRunning(paths, vmid);
      },
      { intervalMs: pollIntervalMs, timeoutMs, signal: context.signal },
    );
  await until(launcherTimeoutMs, (pid) => processName(pid) !== launcherName);
  await until(startWatchMs, isListening);
  const init = initProcess(paths, vmid);
  if (init && !hasExited(init.pid)) return;
  // LXC logs the exit code and the last output before its monitor process exits.
  await waitUntil(() => !isRunning(paths, vmid), {
    intervalMs: pollIntervalMs,
    timeoutMs: launcherTimeoutMs,
  });
  const failure = initFailure(paths, vmid);
  const lines = reportOutput(output, context);
  if (!isRunning(paths, vmid)) await handleGuestExit(services, containerRuntime, vmid, context);
  if (restartsAfter(config, failure)) recordOutage(services, vmid, describeExit(vmid, failure));
  throw new RyokanError(
    'failed',
    msg`[application.exitedAtStart] the program of CT ${vmid} exited right after its start (${failure ?? 'exit code 0'}): ${lines}`,
    { context: { vmid } },
  );
}

/** Writes the program's last lines to the task log, and returns their end for an error message. */
export function reportOutput(
  { path, cursor }: OutputPosition,
  { log }: Pick<WatchContext, 'log'>,
): Text | string {
  const { text } = readOutput(path, { cursor, lines: reportedLines });
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  for (const line of lines) log(`| ${line.slice(0, maxMessageLength)}`);
  const joined = lines.map((line) => line.trim()).join(' ');
  return joined.slice(-maxMessageLength) || msg`[application.noOutput] it printed nothing`;
}
