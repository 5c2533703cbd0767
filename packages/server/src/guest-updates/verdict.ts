/** Decides whether a system works after its update. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { defaultWatchSeconds } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { loadGuest } from '../guests/guest.ts';
import { findServiceCheck } from '../guests/service-check/definition.ts';
import { requireHealthyService, verdictText, waitForService } from '../guests/service-check/wait.ts';
import { listOf } from '../host/health-check.ts';
import { deadline } from '../util/deadline.ts';
import { retryWhile, waitUntil } from '../util/wait-until.ts';
import {
  findRegression,
  type Observation,
  observe,
  type RunningServices,
  restartedUnits,
  runningServices,
} from './observation.ts';
import { type GuestWork, runShell } from './packages/step.ts';

const servicesTimeout = deadline(120_000, 'cpu');
const bootTimeout = deadline(600_000, 'cpu');

/** Returns undefined if the guest has a service check, or if its user has turned checks off. */
export async function observeBefore(
  work: GuestWork,
  earlier: RunningServices | undefined,
): Promise<RunningServices | undefined> {
  const { services, vmid } = work;
  const isChosen = loadGuest(services, vmid).config.properties.check !== undefined;
  if (isChosen || findServiceCheck(services.store, vmid)) return undefined;
  return runningServices(await observe(work), earlier);
}

/** Waits until the guest accepts commands again, which a VM does once its agent has started. */
export async function waitForBoot(work: GuestWork): Promise<void> {
  const { services, vmid, task } = work;
  const isBooting = () => !task.signal.aborted && loadGuest(services, vmid).isRunning();
  const options = { intervalMs: 1000, timeoutMs: bootTimeout.ms(), signal: task.signal };
  await retryWhile(isBooting, () => runShell(work, ':'), options).catch((cause: unknown) => {
    task.signal.throwIfAborted();
    throw new RyokanError(
      'failed',
      msg`[patch.notBack] the guest has not come back after its reboot: ${textOf(cause)}`,
      { cause },
    );
  });
}

interface Problem {
  readonly reason: AnyText;
  /** Waiting cannot help. */
  readonly isFinal: boolean;
}

type Probe = () => Promise<Problem | undefined>;

/** Throws unless the guest passes its service check or, without one, still runs what it ran before, for a whole watch. */
export async function assertWorking(
  work: GuestWork,
  before: RunningServices | undefined,
  timeoutSeconds: number | undefined,
): Promise<void> {
  const { services, vmid, task } = work;
  const timeoutMs = timeoutSeconds === undefined ? servicesTimeout.ms() : timeoutSeconds * 1000;
  if (await requireHealthyService(services, vmid, task, { timeoutSeconds })) {
    await watch(work, timeoutMs, () => serviceCheckProbe(work));
    task.log(msg`[check.passed] the service check has passed`);
  } else if (before) {
    await watch(work, timeoutMs, () => observationProbe(work, before));
    task.log(msg`[patch.servicesBack] the services and ports from before the update are up`);
  }
}

function serviceCheckProbe({ services, vmid, task }: GuestWork): Probe {
  return async () => {
    const verdict = await waitForService(services, vmid, task, { timeoutSeconds: 0 });
    if (!verdict || verdict.state === 'healthy') return undefined;
    return { reason: verdictText(verdict), isFinal: !loadGuest(services, vmid).isRunning() };
  };
}

/** The probe compares the processes with those of its first call. */
function observationProbe(work: GuestWork, before: RunningServices): Probe {
  let first: Observation | undefined;
  return async () => {
    const current = await observe(work);
    first ??= current;
    const restarted = restartedUnits(before, first, current);
    const reason = msg`[patch.unitsRestart] these services keep restarting: ${listOf(restarted)}`;
    return findRegression(before, current) ?? (restarted.length > 0 ? { reason, isFinal: false } : undefined);
  };
}

/** Throws unless a watch without any problem begins within `timeoutMs`. Each watch gets a new probe. */
async function watch(work: GuestWork, timeoutMs: number, createProbe: () => Probe): Promise<void> {
  const { services, vmid, task } = work;
  const { signal } = task;
  const waiting = msg`[patch.waitsForServices] waiting for the guest's services`;
  let problem: Problem | undefined;
  const isDecided = async () => {
    const probe = createProbe();
    const findProblem = async () => {
      const found = await probe().catch((error: unknown) => {
        signal.throwIfAborted();
        return { reason: textOf(error), isFinal: !loadGuest(services, vmid).isRunning() };
      });
      task.progress(0, found ? waiting : msg`[patch.watching] checking that the services stay up`);
      return found;
    };
    problem = await waitUntil(findProblem, {
      intervalMs: 2000,
      timeoutMs: defaultWatchSeconds * 1000,
      signal,
    });
    return problem?.isFinal ?? true;
  };
  task.progress(0, waiting);
  await waitUntil(isDecided, { intervalMs: 1000, timeoutMs, signal });
  if (problem) throw new RyokanError('failed', problem.reason);
}
