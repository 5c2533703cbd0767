/** Goes back to the source, from any point of an import. A complete guest is disabled, but never deleted. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { guestCommand } from '../../guests/core/guest-store.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { importedVmid, readClaim, removeClaim, withClaimLock } from './claim.ts';
import { defaultShutdownSeconds, powerUnknown } from './cutover.ts';
import type { Job } from './job.ts';

export async function revert(job: Job): Promise<void> {
  const { services, entry } = job;
  const isPartial = readClaim(services, entry) !== undefined;
  const vmid = isPartial ? undefined : importedVmid(services, entry);
  if (vmid !== undefined) await disableCopy(job, vmid);
  await job.enter('restore-source');
  await waitForShutdown(job);
  await restoreSource(job);
  // This comes last, so that a failed storage here does not keep the source off.
  if (isPartial) await withClaimLock(job, () => removeClaim(job));
}

async function disableCopy(job: Job, vmid: number): Promise<void> {
  const { source, entry, task, targets } = job;
  // The guest here keeps running unless there is something to go back to.
  await job.describe();
  const power = await job.sourcePower();
  if (source.control && power === 'unknown') throw powerUnknown(job);
  if (!(await job.environment.guests.isStopped(vmid))) {
    await job.save({ hasCopyRun: true });
    const obstacle = power === 'on' ? undefined : await source.control?.startObstacle(entry.guest);
    if (obstacle)
      throw new RyokanError(
        'state',
        msg(
          'assistant.cannotStartSource',
        )`Guest ${vmid} keeps running, because the source cannot be started from here. Correct the cause, or shut down the guest and start '${entry.name}' at the source yourself. Then resume the revert. Cause: ${obstacle}`,
      );
  }
  await job.enter('stop-copy');
  task.log(msg('assistant.stoppingCopy')`shutting down guest ${vmid}`);
  await job.environment.guests.disable(vmid, targets.timeout ?? defaultShutdownSeconds);
  task.log(
    msg(
      'assistant.copyDisabled',
    )`Guest ${vmid} keeps the data written since the cutover. It is locked until you run '${guestCommand(entry.type)} unlock ${vmid}'.`,
  );
}

/** A shutdown cannot be canceled, so a source that is still running may be about to turn off. */
async function waitForShutdown(job: Job): Promise<void> {
  const { entry, task, targets } = job;
  if (entry.shutdownRequestedMs === undefined) return;
  const elapsedMs = Math.max(0, Date.now() - entry.shutdownRequestedMs);
  const timeoutMs = (targets.timeout ?? defaultShutdownSeconds) * 1000 - elapsedMs;
  task.log(
    msg('assistant.awaitingShutdown')`waiting for '${entry.name}' to finish shutting down at the source`,
  );
  const isOff = async () => (await job.sourcePower()) === 'off';
  if (!(await waitUntil(isOff, { intervalMs: 1000, timeoutMs, signal: task.signal })))
    task.warn(
      msg(
        'assistant.mayShutDown',
      )`'${entry.name}' was asked to shut down but is still running. If it turns off later, start it at the source.`,
    );
  await job.save({ shutdownRequestedMs: undefined });
}

async function restoreSource({ source, entry, task }: Job): Promise<void> {
  const { guest, name, original } = entry;
  if (!original) return;
  if (!source.control)
    return task.log(msg('assistant.startYourself')`You can now start '${name}' at the source.`);
  await source.control.restoreAutostart(guest, original.autostart);
  const shouldRun = !original.wasOff || entry.hasCopyRun;
  if (!shouldRun || (await source.powerState(guest)) === 'on') return;
  task.log(msg('assistant.startingSource')`starting '${name}' at the source`);
  await source.control.start(guest);
}
