/** Finds and stores the pending updates of a guest on this node. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, textIn } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../guests/core/config/config-file.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { loadGuest } from '../guests/guest.ts';
import { isWindows } from '../guests/service-check/definition.ts';
import { isStack } from '../guests/stack/commands.ts';
import { isApplicationGuest } from '../launch/lxc/image-check.ts';
import type { LaunchClient } from '../launch/types.ts';
import type { TaskContext } from '../tasks/task.ts';
import { findNewerImages } from './images.ts';
import { type PendingPackages, parseReport } from './packages/report.ts';
import { type GuestWork, runStep, unsupportedSystem } from './packages/step.ts';
import { isRefusal } from './permissions.ts';
import { type Checked, failedCheck, nowSeconds, saveState } from './state.ts';

export type GuestKind = 'system' | 'application' | 'stack';

export const kindOf = (properties: ConfigProperties): GuestKind =>
  isStack(properties) ? 'stack' : isApplicationGuest(properties) ? 'application' : 'system';

export const notRunning = msg`[patch.notRunning] the guest is not running. Start it first`;

/** With `check`, refreshes the guest's package lists first. */
export async function listPackages(work: GuestWork, step: 'check' | 'list'): Promise<PendingPackages> {
  const guest = loadGuest(work.services, work.vmid);
  if (guest.driver.type === 'qemu' && isWindows(guest.config.properties)) throw unsupportedSystem();
  if (!guest.isRunning()) throw new RyokanError('state', notRunning);
  return parseReport(await runStep(work, step));
}

/** Turns a failure into a result, so that it replaces an earlier count. */
export async function attemptCheck<Found>(
  { signal }: Pick<TaskContext, 'signal'>,
  find: () => Promise<Found>,
): Promise<Checked<Found>> {
  try {
    return { found: await find(), time: nowSeconds() };
  } catch (error) {
    signal.throwIfAborted();
    if (isRefusal(error)) throw error;
    return failedCheck(textOf(error));
  }
}

/** Without a client, the images are left alone. Throws if nothing could be determined, and warns about a part. */
export async function checkGuest(
  services: GuestServices,
  vmid: number,
  client: LaunchClient | undefined,
  task: TaskContext,
): Promise<void> {
  const kind = kindOf(loadGuest(services, vmid).config.properties);
  task.concerns?.([vmid]);
  const packages =
    kind === 'application'
      ? undefined
      : await attemptCheck(task, () => listPackages({ services, vmid, task }, 'check'));
  const images =
    kind === 'system' || !client
      ? undefined
      : await attemptCheck(task, () => findNewerImages(services, client, vmid, task.signal)).catch(
          (error: unknown) => {
            // The images of a stack are known only now, and its packages have been checked.
            if (!packages || !isRefusal(error)) throw error;
            return void task.warn(textOf(error));
          },
        );
  await saveState(services.store, vmid, { ...(packages && { packages }), ...(images && { images }) });
  if (packages?.found)
    task.log(msg`[patch.packagesPending] pending package updates: ${packages.found.count}`);
  if (images?.found) task.log(msg`[patch.imagesPending] newer images: ${images.found.length}`);
  const problems = [packages, images].flatMap((part) => (part && textIn(part, 'problem')) ?? []);
  const [problem] = problems;
  if (problem && !packages?.found && !images?.found) throw new RyokanError('failed', problem);
  for (const text of problems) task.warn(text);
}
