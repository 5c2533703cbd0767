/** "Save as image": copies a guest into a new template, and resets the identity in the copy. */
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { imageSave } from '@ryokan/api/methods/guests/launch.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import type { Caller } from '../../access/caller.ts';
import { addToPool } from '../../access/pools.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { LimitFor } from '../../guests/core/copy/bandwidth.ts';
import { cloneGuest } from '../../guests/core/copy/clone.ts';
import { convertNewTemplateDisks } from '../../guests/core/copy/template.ts';
import type { CloneRequest, GuestDriver } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { loadGuest } from '../../guests/guest.ts';
import { withoutStaticAddresses } from '../../guests/network/clone-addresses.ts';
import type { ImageSource } from '../../storage/core/driver.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { tinyFolder } from '../builders/provide.ts';
import { type Outcome, resetDiskIdentity } from '../identity/disk.ts';
import { resetContainerIdentity } from '../lxc/identity.ts';
import { listOffers, templatesNamed } from '../offers.ts';
import { usablePools } from '../places.ts';

type SaveRequest = ParamsOf<typeof imageSave>;

export const cloneRequestOf = ({ vmid, newid, name, storage, description }: SaveRequest): CloneRequest => ({
  vmid,
  newid,
  name,
  hostname: name,
  storage,
  description,
  full: true,
  mayFreeze: true,
});

/** A limited user's image goes into the pool of the guest if possible, so that the user can see it. */
export function imagePool(services: GuestServices, caller: Caller, { vmid, newid, pool }: SaveRequest) {
  if (pool !== undefined || caller.can(`/vms/${newid}`, ['VM.Allocate'])) return pool;
  const usable = usablePools(services, caller);
  const { pools } = readUserConfig(services.store);
  return usable.find((id) => pools.get(id)?.vms.has(vmid)) ?? usable[0];
}

/** Throws if a launch of `name` would not mean the new image. */
export async function assertImageNameFree(
  services: GuestServices,
  caller: Caller,
  name: string,
): Promise<void> {
  const { offers } = await listOffers(services, caller);
  const rivals = (await templatesNamed(services, caller, name)).filter(({ level }) => level !== 'supervised');
  const isTaken = offers.some(
    ({ image }) => image === name || rivals.some(({ offer }) => offer.image === image),
  );
  if (isTaken || /^\d+$/.test(name))
    throw new ParameterError({
      name: msg`[launch.imageNameTaken] '${name}' is already the name of an image or a template, or is a number. Choose another name, or remove the earlier image`,
    });
}

/** The VMID `newid` must be claimed. A failure leaves nothing behind. */
export async function saveImage(
  services: GuestServices,
  request: SaveRequest,
  limitFor: LimitFor,
  task: TaskContext,
): Promise<void> {
  const { vmid, newid, name, pool } = request;
  const { driver } = loadGuest(services, vmid);
  const tiny = driver.type === 'qemu' ? await tinyFolder(services, task) : undefined;
  await cloneGuest(services, driver, cloneRequestOf(request), limitFor, task, async (copy) => {
    task.progress(1, msg`[launch.resettingIdentity] resetting the identity`);
    const { protection: _protection, onboot: _onboot, ...properties } = withoutStaticAddresses(copy, task);
    if (tiny !== undefined) await resetVmIdentity(services, driver, properties, tiny, task);
    else {
      await resetContainerIdentity(services, newid, properties, task);
      report([{ place: 'rootfs', state: 'reset' }], task);
    }
    return { ...properties, template: '1' };
  });
  task.keep();
  if (pool !== undefined) await addToPool(services.store, pool, newid, task.user);
  const keys = loadGuest(services, newid)
    .disks()
    .map(({ key }) => key);
  await convertNewTemplateDisks(services, driver, newid, keys, task);
  task.log(msg`[launch.saved] saved as template ${newid}. Launch it with 'ryokan launch ${name} NAME'`);
}

async function resetVmIdentity(
  services: GuestServices,
  driver: GuestDriver,
  properties: ConfigProperties,
  tiny: string,
  task: TaskContext,
): Promise<void> {
  const images = new Map<string, ImageSource>();
  for (const { key, volid } of driver.config.disksOf(properties))
    if (!/^(?:efidisk|tpmstate)/.test(key)) images.set(key, await services.storage.imageSource(volid));
  const options = { tiny, run: services.paths.run, signal: task.signal, undo: task.undo };
  report(await resetDiskIdentity(images, options), task);
}

/** Beside a system that was reset, a file system of another format most likely holds only data. */
function report(outcomes: readonly Outcome[], task: TaskContext): void {
  const isReset = outcomes.some(({ state }) => state === 'reset');
  for (const outcome of outcomes) {
    const { place } = outcome;
    if (outcome.state === 'reset')
      task.log(
        msg`[launch.identityReset] ${place}: reset the machine ID, the SSH host keys and the cloud-init state`,
      );
    else {
      const text = msg`[launch.fileSystemNotReset] ${place}: the file system was not reset: ${outcome.reason}`;
      if (isReset && outcome.state === 'unsupported') task.log(text);
      else task.warn(text);
    }
  }
  if (!isReset)
    task.warn(
      msg`[launch.identityKept] The identity was not reset, because no Linux system could be changed. All guests from this image have the same machine ID and, without cloud-init, the same SSH host keys. Reset them inside a clone, for example with 'cloud-init clean --machine-id' or Sysprep, and convert that clone to a template`,
    );
}
