/** Decides whether the program of an updated application works. Only clear evidence makes the update go back. */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import type { UpdateRecord } from '../../../guests/image-update-record.ts';
import { listeningPortsOf } from '../../../guests/lxc/application/program-state.ts';
import { initProcess, isRunning } from '../../../guests/lxc/lifecycle/process.ts';
import { findServiceCheck } from '../../../guests/service-check/definition.ts';
import { runProbe } from '../../../guests/service-check/probe.ts';
import { verdictText, waitForService } from '../../../guests/service-check/wait.ts';
import { uptime, uptimeOf } from '../../../host/process/procfs.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { waitUntil } from '../../../util/wait-until.ts';

/** Ports from here on are usually chosen by the kernel, and differ at each start. */
const firstEphemeralPort = 32_768;

function portsOf({ paths }: GuestServices, vmid: number): number[] {
  const init = initProcess(paths, vmid);
  return init ? listeningPortsOf(init.pid).filter((port) => port < firstEphemeralPort) : [];
}

/** The previous program counts as broken after this many failed checks in a row. */
const failuresOfBroken = 3;
const retryMs = 2000;

/** Returns undefined without clear evidence, as for a check that cannot be run or a program that is still starting. */
async function isWorking(services: GuestServices, vmid: number, task: TaskContext) {
  const { signal } = task;
  const check = findServiceCheck(services.store, vmid);
  if (!check) return true;
  let failures = 0;
  const judge = async (): Promise<{ works?: boolean } | undefined> => {
    const { outcome } = await runProbe(services, vmid, check, signal);
    if (outcome === 'pass') return { works: true };
    const init = initProcess(services.paths, vmid);
    if (outcome === 'unknown' || !init || uptimeOf(init, uptime()) < check.startSeconds) return {};
    if (++failures === 1)
      task.log(msg`[check.repeated] the present program has failed its service check; checking again`);
    return failures < failuresOfBroken ? undefined : { works: false };
  };
  return (await waitUntil(judge, { intervalMs: retryMs, signal })).works;
}

/** Records how the previous program is doing, before it is shut down. */
export async function observeOldProgram(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
): Promise<Pick<UpdateRecord, 'wasWorking' | 'oldPorts'>> {
  if (!isRunning(services.paths, vmid)) return {};
  const wasWorking = await isWorking(services, vmid, task);
  return {
    ...(wasWorking === undefined ? {} : { wasWorking }),
    oldPorts: portsOf(services, vmid).slice(0, 100),
  };
}

/** Returns the reason to go back, or undefined. The new program has already run for `waitSeconds`. */
export async function judgeNewProgram(
  services: GuestServices,
  { vmid, waitSeconds, checkSeconds = 0, wasWorking, oldPorts = [] }: UpdateRecord,
  task: TaskContext,
): Promise<AnyText | undefined> {
  const check = findServiceCheck(services.store, vmid);
  if (!check) {
    const ports = portsOf(services, vmid);
    const missing = oldPorts.filter((port) => !ports.includes(port));
    if (missing.length > 0 && waitSeconds > 0)
      task.warn(
        msg`[check.portsMissing] the new program runs, but does not listen on these ports of the previous one yet: ${missing.join(', ')}. See its output with 'ryokan logs ${vmid}'`,
      );
    return undefined;
  }
  const seconds = Math.max(waitSeconds, checkSeconds, check.startSeconds);
  const verdict = await waitForService(services, vmid, task, { timeoutSeconds: seconds - waitSeconds });
  if (!verdict || verdict.state === 'healthy') {
    task.log(msg`[check.passed] the service check has passed`);
    return undefined;
  }
  // The cause may lie outside the image if the previous program was clearly broken too, as when a database is down.
  // A check that passed before and cannot be run now, as when the image lacks its program, has failed.
  if (wasWorking ?? verdict.state === 'unhealthy')
    return msg`[check.updateUnhealthy] after ${seconds} s, ${verdictText(verdict)}. See its output with 'ryokan logs ${vmid}'. If it needs more time, repeat the update with a longer --wait`;
  task.warn(msg`[check.updateUnconfirmed] the new image stays, but ${verdictText(verdict)}`);
  return undefined;
}
