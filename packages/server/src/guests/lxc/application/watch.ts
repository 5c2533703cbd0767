/** Observes the program of an application when it starts. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { handleGuestExit } from '../../core/on-exit.ts';
import { recordOutage } from '../../core/outages.ts';
import type { LxcConfig } from '../config.ts';
import { initFailure, initProcess, isRunning } from '../lifecycle/process.ts';
import { containerRuntime } from '../lifecycle/runtime.ts';
import { describeExit, restartsAfter } from './exit.ts';
import { hasExited, isListening, processName } from './program-state.ts';

/** A program that runs this long has started, even if it listens on no port. */
const startWatchMs = 2000;
/** The launcher waits up to 10 s for DHCP. */
const launcherTimeoutMs = 15_000;
const pollIntervalMs = 10;

type WatchContext = Pick<ChangeContext, 'log' | 'warn' | 'signal'>;

export interface StartedApplication {
  readonly vmid: number;
  readonly config: LxcConfig;
  readonly launcherName: string;
}

/** Rejects if the program exits at once. The caller must hold the guest lock. */
export async function watchStart(
  services: GuestServices,
  { vmid, config, launcherName }: StartedApplication,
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
  if (!isRunning(paths, vmid)) await handleGuestExit(services, containerRuntime, vmid, context);
  if (restartsAfter(config, failure)) recordOutage(services, vmid, describeExit(vmid, failure));
  throw new RyokanError(
    'failed',
    msg`[application.exitedAtStart] the program of CT ${vmid} exited right after its start (${failure ?? 'exit code 0'}). See its output with 'ryokan logs ${vmid}'`,
    { context: { vmid } },
  );
}
