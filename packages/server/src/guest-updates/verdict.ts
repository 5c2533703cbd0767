/** Decides whether a system works after its update. */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { loadGuest } from '../guests/guest.ts';
import { findServiceCheck } from '../guests/service-check/definition.ts';
import { requireHealthyService } from '../guests/service-check/wait.ts';
import { listOf } from '../host/health-check.ts';
import { deadline } from '../util/deadline.ts';
import { retryWhile, waitUntil } from '../util/wait-until.ts';
import {
  findRegression,
  observe,
  type RunningServices,
  restartedUnits,
  runningServices,
} from './observation.ts';
import { type GuestWork, runShell } from './packages/step.ts';

/** A service that an upgrade has just restarted must stay up for this long. */
const settleMs = 3000;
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

/** Throws unless the guest passes its service check or, without one, still runs what it ran before. */
export async function assertWorking(
  work: GuestWork,
  before: RunningServices | undefined,
  timeoutSeconds: number | undefined,
): Promise<void> {
  const { services, vmid, task } = work;
  if (await requireHealthyService(services, vmid, task, { timeoutSeconds })) {
    await sleep(settleMs, undefined, { signal: task.signal });
    await requireHealthyService(services, vmid, { ...task, log: () => {} }, { timeoutSeconds });
    return task.log(msg`[check.passed] the service check has passed`);
  }
  if (!before) return;
  const timeoutMs = timeoutSeconds === undefined ? servicesTimeout.ms() : timeoutSeconds * 1000;
  const reason = await waitForServices(work, before, timeoutMs);
  if (reason) throw new RyokanError('failed', reason);
  task.log(msg`[patch.servicesBack] the services and ports from before the update are up`);
}

/** Returns the reason if they do not return in time. */
async function waitForServices(
  work: GuestWork,
  before: RunningServices,
  timeoutMs: number,
): Promise<AnyText | undefined> {
  const { services, vmid, task } = work;
  task.progress(0, msg`[patch.waitsForServices] waiting for the guest's services`);
  const judge = async () => {
    const first = await observe(work);
    const early = findRegression(before, first);
    if (early) return early;
    await sleep(settleMs, undefined, { signal: task.signal });
    const second = await observe(work);
    const restarted = restartedUnits(before, first, second);
    const reason = msg`[patch.unitsRestart] these services keep restarting: ${listOf(restarted)}`;
    return findRegression(before, second) ?? (restarted.length > 0 ? { reason, isFinal: false } : undefined);
  };
  let reason: AnyText | undefined;
  const isDecided = async () => {
    const problem = await judge().catch((error: unknown) => {
      task.signal.throwIfAborted();
      return { reason: textOf(error), isFinal: !loadGuest(services, vmid).isRunning() };
    });
    reason = problem?.reason;
    return problem?.isFinal ?? true;
  };
  await waitUntil(isDecided, { intervalMs: 1000, timeoutMs, signal: task.signal });
  return reason;
}
