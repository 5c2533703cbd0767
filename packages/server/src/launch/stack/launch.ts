/** The parts of a launch that are special for the image with Docker. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { loadGuest, withLockedGuest } from '../../guests/guest.ts';
import { removeNewGuest } from '../create.ts';
import type { LaunchTask } from '../steps.ts';
import type { LaunchClient, LaunchRequest } from '../types.ts';
import { deploy } from './deploy.ts';
import { configureEngine } from './engine.ts';
import { waitForCommands } from './way-back.ts';

/** Sets up a guest that has just been started. Removes it again if the request turns out to be invalid. */
export async function launchStack(
  services: GuestServices,
  client: LaunchClient,
  request: LaunchRequest,
  vmid: number,
  task: LaunchTask,
): Promise<void> {
  if (request.image !== stackImage) return;
  const stack = { services, vmid, signal: task.signal };
  const { type } = loadGuest(services, vmid).driver;
  if (type === 'qemu') task.log(msg`[stack.waitingForVm] waiting for the VM to boot`);
  await waitForCommands(stack);
  if (request.compose === undefined) return configureEngine(stack, task);
  try {
    await deploy(stack, client, request, task);
  } catch (error) {
    if (!(error instanceof ParameterError)) throw error;
    // No service has run, so the guest has nothing but the files of the request.
    await withLockedGuest(services, { type, vmid }, task, (guest) => guest.stop());
    await removeNewGuest(services, type, vmid, task);
    throw error;
  }
}
