/** Converts a guest to a template. Its disks become read-only base volumes. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { isInDryRun, reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import { foreignOwner } from '../../../storage/deletion/foreign-volumes.ts';
import { hasPendingChanges } from '../config/pending-at-stop.ts';
import { assertNotFollowed } from '../config/standby-mark.ts';
import type { GuestDisk, GuestDriver } from '../driver.ts';
import { guestLock } from '../guest-lock.ts';
import type { ChangeContext, GuestServices } from '../guest-services.ts';
import {
  assertGuestUnlocked,
  readGuest,
  type StoredGuest,
  tryReadGuest,
  writeGuest,
} from '../guest-store.ts';
import { assertNoOtherUser, attachedVolumesIn } from '../owned-volumes.ts';
import { heldConsequences } from '../trash/held-consequences.ts';
import { baseVolumeOf, isBaseVolume } from './base-volume.ts';
import { assertRestoreComplete } from './incomplete-disk.ts';
import { settleBaseUndo } from './undo-names.ts';
import { replaceVolume } from './volume-switch.ts';

/**
 * Returns the guest and the disks to convert, limited to `disk` if given. Throws if the guest cannot become a
 * template.
 */
export async function planTemplateConversion(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  disk?: string,
): Promise<{ guest: StoredGuest; disks: readonly GuestDisk[] }> {
  const guest = readGuest(services.store, driver.type, services.settings.node, vmid);
  const { properties, snapshots } = guest.file;
  const name = `${driver.label} ${vmid}`;
  assertGuestUnlocked(properties, driver.type);
  if (properties.template !== '1') assertNotFollowed(services.store, vmid, driver.label);
  if (Object.keys(snapshots).length > 0) {
    throw new RyokanError(
      'state',
      msg`[guest.templateWithSnapshots] unable to create template, because ${name} contains snapshots: delete them first`,
    );
  }
  if (properties.template === '1' && disk === undefined) {
    throw new RyokanError(
      'state',
      msg`[guest.alreadyTemplate] you can't convert a template to a template: ${name} is already a template`,
    );
  }
  if (driver.lifecycle.isRunning(services.paths, vmid)) {
    throw new RyokanError(
      'state',
      msg`[guest.templateRunning] you can't convert ${name} to a template while it is running: stop it first`,
    );
  }
  const disks = driver.config
    .disksOf(properties)
    .filter((candidate) => disk === undefined || candidate.key === disk);
  if (disk !== undefined && disks.length === 0) {
    throw new RyokanError('not-found', msg`[guest.diskMissing] disk '${disk}' does not exist`);
  }
  for (const candidate of disks) {
    await assertSupportsBaseImage(services, candidate);
    if (isBaseVolume(candidate.volid)) continue;
    assertNoOtherUser(services, vmid, candidate.volid);
    assertOwnDisk(vmid, candidate);
    await assertRestoreComplete(services, vmid, candidate.volid);
  }
  // A base image is read-only, so it could neither return to a state that it holds nor free it.
  if (isInDryRun())
    reportConsequences(
      heldConsequences(
        services,
        disks.map(({ volid }) => volid),
      ),
    );
  return { guest, disks };
}

/** The conversion renames a disk and makes it read-only, which would take it away from its owner. */
export function assertOwnDisk(vmid: number, { key, volid }: GuestDisk): void {
  const owner = foreignOwner(volid, vmid);
  if (owner === undefined) return;
  throw new RyokanError(
    'unsupported',
    msg`[guest.foreignBaseImage] '${key}' cannot become a base image: '${volid}' belongs to guest ${owner}. Detach the disk, or move it so that this guest gets its own copy`,
    { context: { key } },
  );
}

async function supportsBaseImage(services: GuestServices, volid: string): Promise<boolean> {
  const { format } = await services.storage.info(volid);
  const { capabilities } = await services.storage.driver(parseVolumeId(volid).storage);
  return capabilities.linkedClone.includes(format);
}

async function assertSupportsBaseImage(services: GuestServices, { key, volid }: GuestDisk): Promise<void> {
  if (await supportsBaseImage(services, volid)) return;
  const { format } = await services.storage.info(volid);
  throw new RyokanError(
    'unsupported',
    msg`[guest.noBaseImage] '${key}' cannot become a base image: its storage does not support linked clones of ${format} images. Move the disk to another storage`,
    { context: { key } },
  );
}

/**
 * Undo for a template conversion, with arguments `{ vmid, disk }`. `disk` is the requested disk, or '' for
 * all disks. The undo completes an interrupted conversion, because a guest cannot start once any of its disks
 * is a base image.
 */
export const finishTemplateUndo = 'copy.finish-template';

export async function finishTemplate(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  disk: string | undefined,
): Promise<void> {
  const guest = tryReadGuest(services, driver.type, vmid);
  if (!guest || guest.file.properties.template === '1') return;
  const disks = driver.config
    .disksOf(guest.file.properties)
    .filter(({ key }) => disk === undefined || key === disk);
  if (!disks.some(({ volid }) => isBaseVolume(volid))) return;
  await convert(services, driver, { guest, disks }, 'undo', { log: () => {}, undo: () => {} });
}

export async function makeTemplate(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  disk: string | undefined,
  author: string,
  context: ChangeContext,
): Promise<void> {
  await guestLock(services, driver.type, vmid, context, async () => {
    await driver.lifecycle.applyPending(services, vmid, context);
    const plan = await planTemplateConversion(services, driver, vmid, disk);
    if (hasPendingChanges(plan.guest.file))
      throw new RyokanError(
        'state',
        msg`[guest.templatePending] ${`${driver.label} ${vmid}`} has pending changes, which never apply to a template. Revert them, or start and stop the guest once`,
      );
    context.undo(finishTemplateUndo, { vmid, disk: disk ?? '' });
    await convert(services, driver, plan, author, context);
  });
}

/**
 * Converts the new disks `keys` of a guest that was created as a template, so that it can have linked clones. A disk
 * whose storage has no base images stays as it is and serves full clones.
 */
export async function convertNewTemplateDisks(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  keys: readonly string[],
  task: ChangeContext & { readonly user: string },
): Promise<void> {
  await guestLock(services, driver.type, vmid, task, () =>
    convertTemplateDisks(services, driver, vmid, ({ key }) => keys.includes(key), task),
  );
}

/**
 * Undo that completes the conversion of a template's restored disks. Arguments: `{ vmid, volumes }`, with one volume ID
 * per line.
 */
export const convertRestoredUndo = 'copy.convert-restored';

/** Like `convertNewTemplateDisks`, for a caller that holds the guest lock. */
export async function convertTemplateDisks(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  isNew: (disk: GuestDisk) => boolean,
  task: Pick<ChangeContext, 'log' | 'undo'> & { readonly user: string } = {
    user: 'undo',
    log() {},
    undo() {},
  },
): Promise<void> {
  const guest = tryReadGuest(services, driver.type, vmid);
  if (guest?.file.properties.template !== '1') return;
  const disks: GuestDisk[] = [];
  for (const disk of attachedVolumesIn(guest.file.properties, driver.config))
    if (isNew(disk) && (await supportsBaseImage(services, disk.volid))) disks.push(disk);
  if (disks.length > 0) await convert(services, driver, { guest, disks }, task.user, task);
}

/**
 * Converts the disks to base volumes and marks the guest as a template. The config is updated right after
 * each disk is renamed.
 */
async function convert(
  services: GuestServices,
  driver: GuestDriver,
  { guest, disks }: { readonly guest: StoredGuest; readonly disks: readonly GuestDisk[] },
  author: string,
  context: Pick<ChangeContext, 'log' | 'undo'>,
): Promise<void> {
  let stored = guest;
  for (const { key, volid } of disks) {
    if (isBaseVolume(volid)) continue;
    context.undo(settleBaseUndo, { vmid: guest.vmid, volid });
    const base = skipInDryRun(`converts '${volid}' ('${key}') to a base image`)
      ? baseVolumeOf(volid)
      : await services.storage.makeBase(volid);
    const file = replaceVolume(driver.config, stored.file, volid, base);
    stored = await writeGuest(services.store, stored, file, author);
    context.log(msg`[guest.baseMade] converted '${key}' to the base image '${base}'`);
  }
  const properties = { ...stored.file.properties, template: '1' };
  await writeGuest(services.store, stored, { ...stored.file, properties }, author);
}
