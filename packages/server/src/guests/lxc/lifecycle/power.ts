/** Stops and shuts down containers. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import type { ProcessId } from '../../../host/process/pidfile.ts';
import { killAndWait, signalProcess, waitForExit, waitForSlowExit } from '../../../host/process/terminate.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { ShutdownOptions } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { preStop } from '../../core/hookscript.ts';
import { handleGuestExit } from '../../core/on-exit.ts';
import { endOutage } from '../../core/outages.ts';
import { handlesSignal, hasExited } from '../application/program-state.ts';
import { containerCgroup } from '../cgroup.ts';
import { lxcRunPaths } from '../run-paths.ts';
import { initProcess, isRunning, monitorProcess } from './process.ts';
import { containerRuntime } from './runtime.ts';

/** Timeout for a killed container to exit. */
const killTimeoutMs = 15_000;
/** Exit code of lxc-stop if the container is not running. */
const notRunningExitCode = 2;
const defaultShutdownTimeoutSeconds = 60;
const signalIntervalMs = 10_000;
/** Docker's default stop timeout. */
const handlerTimeoutMs = 10_000;

/** Returns the arguments that select a local container in LXC's tools. */
export const lxcContainerArgs = (services: GuestServices, vmid: number): string[] => [
  ...['--name', String(vmid)],
  ...['--lxcpath', services.paths.lxcRun],
];

export function requireRunningContainer(services: GuestServices, vmid: number): ProcessId {
  const process = monitorProcess(services.paths, vmid);
  if (!process)
    throw new RyokanError('state', msg`[lxc.notRunning] CT ${vmid} not running`, { context: { vmid } });
  return process;
}

/** Kills all processes of the container. Succeeds if it is not running. The caller must hold the guest lock. */
export async function stopContainer(services: GuestServices, vmid: number, task: TaskContext): Promise<void> {
  if (!isRunning(services.paths, vmid)) {
    endOutage(services, vmid);
    task.log(msg`[lxc.isNotRunning] CT ${vmid} is not running`);
    return;
  }
  await preStop(services, vmid, task);
  await kill(services, vmid, task);
}

/** Kills the container and cleans up after it. The caller must hold the guest lock. */
export async function kill(
  services: GuestServices,
  vmid: number,
  task: Pick<TaskContext, 'log' | 'warn'>,
): Promise<void> {
  const monitor = requireRunningContainer(services, vmid);
  const init = initProcess(services.paths, vmid);
  const cgroup = containerCgroup(vmid, services.settings.controlGroup);
  if (init && cgroup.frozen()) {
    // Send the signal before thawing. A frozen process cannot die until it is thawed, and this order ensures
    // that it runs no more code.
    signalProcess(init, 'SIGKILL');
    cgroup.thaw();
  }
  await run('lxc-stop', [...lxcContainerArgs(services, vmid), '--kill'], { timeout: killTimeoutMs }).catch(
    () => {},
  );
  if (!(await waitForSlowExit(monitor, killTimeoutMs))) {
    task.warn(msg`[lxc.killing] LXC did not exit in time; killing it`);
    if (init) signalProcess(init, 'SIGKILL');
    if (!(await killAndWait(monitor, killTimeoutMs))) {
      throw new RyokanError(
        'failed',
        msg`[lxc.killFailed] the processes of CT ${vmid} cannot be killed. Check whether its storage responds`,
      );
    }
  }
  await handleGuestExit(services, containerRuntime, vmid, task);
}

/**
 * The kernel drops a signal for which PID 1 has no handler, where it would end any other process. An application that
 * is still starting gets the signal again once it has a handler. Otherwise it is killed, as Docker does.
 */
async function killUnlessHandled(
  init: ProcessId,
  stopSignal: number,
  timeoutMs: number,
  send: () => Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  const check = () => hasExited(init.pid) || handlesSignal(init.pid, stopSignal);
  if (await waitUntil(check, { intervalMs: 50, timeoutMs, signal })) await send().catch(() => {});
  else signalProcess(init, 'SIGKILL');
}

/**
 * Returns false if the container still runs after the timeout. The signal is repeated, because init drops one that it
 * has no handler for: it may still be starting, or LXC took it for systemd while it briefly blocked all signals.
 */
async function signalUntilExit(
  services: GuestServices,
  vmid: number,
  monitor: ProcessId,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  // Waiting here instead of in lxc-stop lets the task be canceled.
  const send = () =>
    run('lxc-stop', [...lxcContainerArgs(services, vmid), '--nokill', '--nowait'], {
      okCodes: [0, notRunningExitCode],
      timeout: killTimeoutMs,
    });
  // Applications have a configured signal, and many take a second one as an order to quit without cleaning up.
  const files = lxcRunPaths(services.paths, vmid);
  const config = await readFile(files.config, 'utf8').catch(() => undefined);
  const mayRepeat = config !== undefined && !/^lxc\.signal\.halt\b/m.test(config);
  const init = existsSync(files.application) ? initProcess(services.paths, vmid) : undefined;
  const stopSignal = Number([...(config ?? '').matchAll(/^lxc\.signal\.halt = (.*)$/gm)].at(-1)?.[1]);
  const wasHandled = !init || !stopSignal || handlesSignal(init.pid, stopSignal);
  await send();
  const deadline = performance.now() + timeoutMs;
  if (!wasHandled)
    await killUnlessHandled(init, stopSignal, Math.min(timeoutMs / 2, handlerTimeoutMs), send, signal);
  while (mayRepeat && deadline - performance.now() > signalIntervalMs) {
    if (await waitForExit(monitor, signalIntervalMs, signal)) return true;
    // lxc-stop can fail while the container exits.
    await send().catch(() => {});
  }
  return waitForExit(monitor, Math.max(0, deadline - performance.now()), signal);
}

/** Shuts the container down by sending its init the appropriate signal. The caller must hold the guest lock. */
export async function shutDown(
  services: GuestServices,
  vmid: number,
  options: ShutdownOptions,
  task: TaskContext,
): Promise<void> {
  const monitor = monitorProcess(services.paths, vmid);
  if (!monitor) {
    endOutage(services, vmid);
    task.log(msg`[lxc.isNotRunning] CT ${vmid} is not running`);
    return;
  }
  await preStop(services, vmid, task);
  const cgroup = containerCgroup(vmid, services.settings.controlGroup);
  if (cgroup.frozen()) {
    task.log(msg`[lxc.resumingToShutDown] the container is suspended; resuming it so that it can shut down`);
    cgroup.thaw();
  }
  const timeout = options.timeout ?? defaultShutdownTimeoutSeconds;
  if (await signalUntilExit(services, vmid, monitor, timeout * 1000, task.signal))
    return handleGuestExit(services, containerRuntime, vmid, task);
  if (options.forceStop) {
    task[options.warnIfForced ? 'warn' : 'log'](
      msg`[lxc.stoppingAfterTimeout] the container did not shut down within ${timeout} s; stopping it`,
    );
    return kill(services, vmid, task);
  }
  throw new RyokanError(
    'failed',
    msg`[lxc.shutdownTimeout] CT ${vmid} did not shut down within ${timeout} s. Stop it, or check its console`,
    { context: { vmid } },
  );
}
