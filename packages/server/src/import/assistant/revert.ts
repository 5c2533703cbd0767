/** Goes back to the source, from any point of an import. A complete guest is disabled, but never deleted. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { guestCommand } from '../../guests/core/guest-store.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { noteText } from '../conversion/notes.ts';
import { importedVmid, releaseClaim, withClaimLock } from './claim.ts';
import { defaultShutdownSeconds, powerUnknown } from './cutover.ts';
import type { Job } from './job.ts';
import { readClaim } from './kept-copy.ts';
import { findTwins } from './plan.ts';
import type { MappedVolume } from './translate.ts';

export async function revert(job: Job): Promise<void> {
  const { services, entry } = job;
  const isPartial = readClaim(services, entry) !== undefined;
  const vmid = isPartial ? undefined : importedVmid(services, entry);
  if (entry.identity && !isPartial) await assertNoRunningReplacement(job, vmid);
  if (vmid !== undefined) await disableCopy(job, vmid);
  await job.enter('restore-source');
  await waitForShutdown(job);
  await restoreSource(job).catch((cause: unknown) => fallBackToCopy(job, vmid, cause));
  // This follows the start, because the guest here may be used again if that fails.
  if (entry.retirement) await job.source.retirement?.rejoinJobs(entry.guest, entry.retirement, job.task);
  // This comes last, so that a failed storage here does not keep the source off.
  if (isPartial) await withClaimLock(job, () => releaseClaim(job));
}

/** The user may have replaced the imported guest, for example with a restore under another VMID. */
async function assertNoRunningReplacement(job: Job, vmid: number | undefined): Promise<void> {
  const { guests } = job.environment;
  if ((vmid !== undefined && !(await guests.isStopped(vmid))) || (await job.sourcePower()) === 'on') return;
  // Unrelated clones often share a UUID, so only MAC addresses count.
  for (const twin of findTwins(job.services, await job.describe(), /^net\d+$/))
    if (twin !== vmid && !(await guests.isStopped(twin)))
      throw new RyokanError(
        'state',
        msg`[assistant.twinRuns] guest ${twin} is running here with a MAC address of '${job.entry.name}', so the source was not started. Shut that guest down, disable its automatic start, and resume the revert`,
      );
}

async function disableCopy(job: Job, vmid: number): Promise<void> {
  const { source, entry, task, targets } = job;
  // The guest here keeps running unless there is something to go back to.
  const { volumes } = await job.describe();
  const power = await job.sourcePower();
  if (source.control && power === 'unknown') throw powerUnknown(job);
  if (!(await job.environment.guests.isStopped(vmid))) {
    await job.save({ hasCopyRun: true });
    const obstacle = power === 'on' ? undefined : await startObstacle(job, volumes);
    if (obstacle)
      throw new RyokanError(
        'state',
        msg`[assistant.cannotStartSource] guest ${vmid} keeps running, because the source cannot be started from here. Correct the cause, or shut down the guest and start '${entry.name}' at the source yourself. Then resume the revert. Cause: ${obstacle}`,
      );
  }
  await job.enter('stop-copy');
  task.log(msg`[assistant.stoppingCopy] shutting down guest ${vmid}`);
  await job.environment.guests.disable(vmid, targets.timeout ?? defaultShutdownSeconds);
  task.log(
    msg`[assistant.copyDisabled] Guest ${vmid} keeps the data written since the cutover. It is locked until you run '${guestCommand(entry.type)} unlock ${vmid}'.`,
  );
}

const isBrokenLink = (error: unknown) => error instanceof RyokanError && error.code === 'unavailable';

/** The source's storage may have been switched off or reused since the cutover. */
async function startObstacle(
  { source, entry }: Job,
  volumes: readonly MappedVolume[],
): Promise<AnyText | undefined> {
  // A source omits a disk whose file is missing, and reports it this way.
  const blocker = (await source.describe(entry.guest)).notes.find(
    ({ level, key }) => level === 'blocker' && !(key === 'lock' && entry.retirement?.isLocked),
  );
  if (blocker) return noteText(blocker);
  try {
    for (const { key } of volumes) await source.probe(entry.guest, key);
  } catch (error) {
    if (isBrokenLink(error)) throw error;
    return textOf(error);
  }
  return source.control?.startObstacle(entry.guest);
}

/** The user may start the guest here again, so the source must not start by itself later. */
async function fallBackToCopy(
  { source, entry, task }: Job,
  vmid: number | undefined,
  cause: unknown,
): Promise<never> {
  if (vmid === undefined || task.signal.aborted || !(cause instanceof RyokanError) || isBrokenLink(cause))
    throw cause;
  await source.control?.disableAutostart(entry.guest);
  throw new RyokanError(
    'failed',
    msg`[assistant.sourceNotStarted] '${entry.name}' did not start at the source, and its autostart stays disabled. Correct the cause and resume the revert. To use guest ${vmid} meanwhile, check that the source is off, run '${guestCommand(entry.type)} unlock ${vmid}' and start it. Cause: ${textOf(cause)}`,
    { cause },
  );
}

/** A shutdown cannot be canceled, so a source that is still running may be about to turn off. */
async function waitForShutdown(job: Job): Promise<void> {
  const { entry, task, targets } = job;
  if (entry.shutdownRequestedMs === undefined) return;
  const elapsedMs = Math.max(0, Date.now() - entry.shutdownRequestedMs);
  const timeoutMs = (targets.timeout ?? defaultShutdownSeconds) * 1000 - elapsedMs;
  task.log(
    msg`[assistant.awaitingShutdown] waiting for '${entry.name}' to finish shutting down at the source`,
  );
  const isOff = async () => (await job.sourcePower()) === 'off';
  if (!(await waitUntil(isOff, { intervalMs: 1000, timeoutMs, signal: task.signal })))
    task.warn(
      msg`[assistant.mayShutDown] '${entry.name}' was asked to shut down but is still running. If it turns off later, start it at the source.`,
    );
  await job.save({ shutdownRequestedMs: undefined });
}

async function restoreSource({ source, entry, task }: Job): Promise<void> {
  const { guest, name, original } = entry;
  if (!original) return;
  if (!source.control)
    return task.log(msg`[assistant.startYourself] You can now start '${name}' at the source.`);
  if (entry.retirement?.isLocked) await source.retirement?.unlock(guest);
  await source.control.restoreAutostart(guest, original.autostart);
  const shouldRun = !original.wasOff || entry.hasCopyRun;
  if (!shouldRun || (await source.powerState(guest)) === 'on') return;
  task.log(msg`[assistant.startingSource] starting '${name}' at the source`);
  await source.control.start(guest);
}
