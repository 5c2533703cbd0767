/** Implements `qm enroll-efi-keys`, which updates the Secure Boot certificates of an existing VM. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { bitLockerWarning } from '@ryokan/api/methods/qemu/windows-advice.ts';
import { msg } from '@ryokan/api/text.ts';
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import { assertNoBaseVolume } from '../../core/copy/base-volume.ts';
import { guestLock } from '../../core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { assertGuestUnlocked, readGuest, type StoredGuest, writeGuest } from '../../core/guest-store.ts';
import { assertNoOtherUser } from '../../core/owned-volumes.ts';
import { claimForStart } from '../../core/start-without-quorum.ts';
import { vmConfigRules } from '../config-rules.ts';
import { type DriveValue, formatDrive, parseDrive, refersToVolume } from '../drive-value.ts';
import { isRunning } from '../lifecycle/process.ts';
import { updateCertificates } from './certificate-update.ts';

/** Returns the VM and its EFI disk. Throws if the disk must not be written to. */
export function requireWritableEfiDisk(
  services: GuestServices,
  vmid: number,
): { guest: StoredGuest; drive: DriveValue } {
  const guest = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const { efidisk0, template } = guest.file.properties;
  assertGuestUnlocked(guest.file.properties);
  if (isRunning(services.paths, vmid))
    throw new RyokanError(
      'state',
      msg(
        'qemu.enrollRunning',
      )`VM ${vmid} is running. If it uses BitLocker, suspend the protection. Then shut the VM down and try again`,
    );
  if (template === '1')
    throw new RyokanError(
      'state',
      msg('qemu.enrollTemplate')`VM ${vmid} is a template. Enroll the certificates in a clone of it`,
    );
  if (efidisk0 === undefined)
    throw new RyokanError(
      'state',
      msg('qemu.enrollNoDisk')`VM ${vmid} has no EFI disk configured. Add one with pre-enrolled-keys=1`,
    );
  const drive = parseDrive('efidisk0', efidisk0);
  if (!refersToVolume(drive) || isForeignVolume(drive.file, vmid))
    throw new RyokanError(
      'state',
      msg(
        'qemu.enrollForeign',
      )`efidisk0: '${drive.file}' is not a volume of VM ${vmid}. Copy it with import-from first`,
    );
  assertNoBaseVolume(vmConfigRules, vmid, { efidisk0 });
  assertNoOtherUser(services, vmid, drive.file);
  return { guest, drive };
}

export function enrollEfiKeys(
  services: GuestServices,
  vmid: number,
  author: string,
  context: ChangeContext,
): Promise<void> {
  return guestLock(services, 'qemu', vmid, { signal: context.signal }, async () => {
    requireWritableEfiDisk(services, vmid);
    // Like a start, this writes to the disk. The node must still own the VM, and a replica must be promoted first.
    await claimForStart(services, vmConfigRules, vmid, false);
    await services.beforeStart(vmid, context);
    const { guest, drive } = requireWritableEfiDisk(services, vmid);
    const update = await updateCertificates(services, drive, context);
    for (const name of update.added)
      context.log(msg('qemu.certificateEnrolled')`efidisk0: enrolled '${name}'`);
    if (update.added.length > 0) context.log(bitLockerWarning);
    if (update.skipped.length > 0)
      context.warn(
        msg(
          'qemu.certificatesSkipped',
        )`efidisk0: skipped ${update.skipped.join(', ')}, because the disk does not have the corresponding certificates of 2011`,
      );
    else context.log(msg('qemu.certificatesCurrent')`efidisk0 has all of Microsoft's certificates of 2023`);
    const properties = { ...guest.file.properties, efidisk0: formatDrive('efidisk0', update.drive) };
    await writeGuest(services.store, guest, { ...guest.file, properties }, author);
  });
}
