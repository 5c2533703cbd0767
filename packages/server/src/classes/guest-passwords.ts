/** Passes a member's new password on to her guests, and warns about each guest that may keep the old one. */
import { reasonOf } from '@ryokan/api/errors.ts';
import { qemuConfigSet } from '@ryokan/api/methods/qemu/qemu.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Guest, loadGuest } from '../guests/guest.ts';
import { setContainerPassword } from '../launch/lxc/login.ts';
import type { Member } from './documents.ts';
import type { ClassImages } from './images.ts';
import { otherGuests, ownGuests } from './ownership.ts';
import { type ClassRun, isRunning } from './run.ts';

export async function replaceGuestPasswords(
  run: ClassRun,
  images: ClassImages,
  member: Member,
  password: string,
): Promise<void> {
  const { services, task } = run;
  const { user } = member.record;
  const warn = (vmid: number, reason: AnyText) =>
    task.warn(
      msg`[class.passwordKept] guest ${vmid} may still accept the old password of ${user}: ${reason}`,
    );
  for (const { vmid, image } of ownGuests(services.store, member)) {
    try {
      const { setsLogin, request } = await images.planOf(image);
      // An application has no login.
      if (!request.password) continue;
      const reason = setsLogin ? await setPassword(run, loadGuest(services, vmid), password) : changeInside;
      task.keep();
      if (reason) warn(vmid, reason);
      else task.log(msg`[class.passwordSet] guest ${vmid} has the new password of ${user}`);
    } catch (error) {
      task.signal.throwIfAborted();
      await task.rollBack();
      warn(vmid, reasonOf(error));
    }
  }
  for (const vmid of otherGuests(services.store, member)) warn(vmid, changeInside);
}

const changeInside = msg`[class.passwordNotManaged] the class cannot set its password. Change it inside the guest`;

/** Returns the reason if the old password is still valid. */
async function setPassword(run: ClassRun, guest: Guest, password: string): Promise<AnyText | undefined> {
  const { services, client, task } = run;
  const { vmid, node, driver } = guest;
  const { template, unprivileged, ostype, cipassword } = guest.config.properties;
  // The volumes of a template may be the base of other guests.
  if (template === '1') return changeInside;
  if (driver.type === 'lxc') {
    // Root in a privileged container can become root on the node.
    if (unprivileged !== '1' || node !== services.settings.node) return changeInside;
    if (ostype === 'unmanaged') return changeInside;
    await setContainerPassword(services, vmid, password, task);
    return undefined;
  }
  if (cipassword === undefined) return changeInside;
  await client.send(node, qemuConfigSet, { node, vmid, cipassword: password });
  return (await isRunning(run, guest))
    ? msg`[class.passwordAtNextStart] cloud-init sets the new one at the next start. Shut the VM down and start it again`
    : undefined;
}
