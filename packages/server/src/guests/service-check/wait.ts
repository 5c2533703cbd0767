/** Lets a task wait for the service of a guest that it has started or changed. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { loadGuest } from '../guest.ts';
import { findServiceCheck } from './definition.ts';
import { runProbe } from './probe.ts';
import type { Verdict } from './types.ts';

type Waiter = Pick<TaskContext, 'signal' | 'log'> & Partial<Pick<TaskContext, 'progress'>>;

interface WaitLimit {
  /** Default: the start period of the check. With 0, the check runs once. */
  readonly timeoutSeconds?: number | undefined;
}

/**
 * Repeats the check of a local guest until it passes, the guest stops or the time is up. Returns undefined if the guest
 * has no check. Needs neither the daemon nor the guest lock.
 */
export async function waitForService(
  services: GuestServices,
  vmid: number,
  task: Waiter,
  limit: WaitLimit = {},
): Promise<Verdict | undefined> {
  const check = findServiceCheck(services.store, vmid);
  if (!check) return undefined;
  const { timeoutSeconds = check.startSeconds } = limit;
  const { signal } = task;
  const [guest, began, timeoutMs] = [loadGuest(services, vmid), performance.now(), timeoutSeconds * 1000];
  const note = msg`[check.waiting] waiting up to ${timeoutSeconds} s for the service check of guest ${vmid}`;
  if (timeoutMs > 0) task.log(note);
  let verdict: Verdict = { state: 'unknown' };
  const isDecided = async () => {
    if (timeoutMs > 0) task.progress?.(Math.min(1, (performance.now() - began) / timeoutMs), note);
    const result = await runProbe(services, vmid, check, signal);
    const hasStopped = !guest.isRunning();
    if (hasStopped) verdict = { state: 'unhealthy', reason: msg`[check.stopped] the guest has stopped` };
    else if (result.outcome === 'pass') verdict = { state: 'healthy' };
    else verdict = { state: result.outcome === 'fail' ? 'unhealthy' : 'unknown', reason: result.reason };
    return hasStopped || result.outcome === 'pass';
  };
  await waitUntil(isDecided, { intervalMs: 250, maxIntervalMs: 2000, timeoutMs, signal });
  return verdict;
}

/** Describes a verdict other than `healthy`. */
export const verdictText = ({ state, reason = '' }: Verdict): Text =>
  state === 'unknown'
    ? msg`[check.notRun] the health of the service is unknown, because its check could not be run: ${reason}`
    : msg`[check.failed] the service is unhealthy: ${reason}`;

/** Like `waitForService`, but throws unless the service is healthy. Returns false if the guest has no check. */
export async function requireHealthyService(...args: Parameters<typeof waitForService>): Promise<boolean> {
  const verdict = await waitForService(...args);
  if (verdict && verdict.state !== 'healthy') throw new RyokanError('failed', verdictText(verdict));
  return verdict !== undefined;
}
