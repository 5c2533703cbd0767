/** Predicts whether the guests that a reset deletes can be created again. It reserves nothing. */

import { RyokanError, reasonOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { newConfigFile } from '../guests/core/config/config-file.ts';
import { isLinkable } from '../guests/core/copy/clone.ts';
import { withSize } from '../guests/core/copy/clone-size.ts';
import { planCopy, spaceForCopy } from '../guests/core/copy/volume-copy.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { assertGuestUnlocked, guestOwner } from '../guests/core/guest-store.ts';
import { assertRoomForReplacements } from '../guests/core/quota/enforce.ts';
import { chargedGib, type Footprint, footprintOf, statedSizes } from '../guests/core/quota/footprint.ts';
import { type Guest, loadGuest } from '../guests/guest.ts';
import { bootDiskOf, changesStorage } from '../launch/create.ts';
import type { LaunchPlan } from '../launch/plan.ts';
import { noSpace } from '../storage/images/image-names.ts';
import { evictableBytes } from '../storage/trash/trash.ts';
import type { Member, StoredClass } from './documents.ts';
import type { Holding } from './holdings.ts';
import type { ClassImages } from './images.ts';
import { type ClassRun, isRunning } from './run.ts';

const gib = 1024 ** 3;

/** Bytes by storage. */
type Space = Map<string, number>;

const addSpace = (space: Space, storage: string, bytes: number) =>
  space.set(storage, (space.get(storage) ?? 0) + bytes);

export async function assertImagesUsable(images: ClassImages, { plan }: StoredClass): Promise<void> {
  for (const image of plan.images)
    await images.prepare(image).catch((cause: unknown) => {
      if (!(cause instanceof RyokanError)) throw cause;
      throw new RyokanError(
        'state',
        msg`[class.imageUnusable] nothing was deleted, because the image '${image}' is gone or cannot be used. Restore it, or give the class another image. The reason is: ${reasonOf(cause)}`,
        { cause },
      );
    });
}

/** `holdings` are the guests and volumes of the member that are about to be deleted. */
export async function assertReplaceable(
  run: ClassRun,
  images: ClassImages,
  member: Member,
  holdings: readonly Holding[],
): Promise<void> {
  const { services, task } = run;
  const guests = holdings.flatMap((item) => (item.kind === 'guest' ? item : []));
  const replaced = new Set(guests.map(({ vmid }) => vmid));
  const created: Footprint[] = [];
  const needed: Space = new Map();
  const assertFits = (next: Footprint) =>
    assertRoomForReplacements(services.store, member.pool, [...created, next], replaced);
  try {
    for (const image of guests.flatMap(({ replacedFrom }) => replacedFrom ?? [])) {
      const [plan, template] = [await images.prepare(image), await images.templateOf(image)];
      const footprint = plannedFootprint(plan, template);
      assertFits(footprint);
      created.push(footprint);
      if (template) await assertTemplateAvailable(run, template);
      await addNeededSpace(services, plan, template, needed);
    }
    await assertSpaceAfterDeletion(services, needed, holdings);
  } catch (cause) {
    task.signal.throwIfAborted();
    throw new RyokanError(
      'state',
      msg`[class.notReplaceable] nothing was deleted, because the new guests could not be created: ${reasonOf(cause)}`,
      { cause },
    );
  }
}

/** Throws if the template is locked, or if its node does not respond. */
async function assertTemplateAvailable(run: ClassRun, template: Guest): Promise<void> {
  const { driver, config } = template;
  // The creation waits for a backup of the template.
  if (config.properties.lock !== 'backup') assertGuestUnlocked(config.properties, driver.type);
  // A clone does not need the permission to query the status.
  if (run.caller.can(`/vms/${template.vmid}`, ['VM.Audit'])) await isRunning(run, template);
}

/** Returns the bytes by which the class enlarges the boot disk of the template, or the size of a new disk. */
function diskGrowth({ disk = 0 }: LaunchPlan, template: Guest | undefined): number {
  const size = template && statedSizes(template.config).get(bootDiskOf(template)?.volid ?? '');
  return template && size === undefined ? 0 : Math.max(0, disk * gib - (size ?? 0));
}

function plannedFootprint(plan: LaunchPlan, template: Guest | undefined): Footprint {
  const properties = withSize(template?.config.properties ?? {}, plan);
  const footprint = footprintOf(plan.offer.type, newConfigFile(properties));
  return { ...footprint, disk: footprint.disk + chargedGib(diskGrowth(plan, template)) };
}

/** Throws if the template cannot be cloned. The size of an unpacked archive or image file is not known in advance. */
async function addNeededSpace(
  services: GuestServices,
  plan: LaunchPlan,
  template: Guest | undefined,
  needed: Space,
): Promise<void> {
  const addGrowth = async (storage: string) => {
    const { thin } = (await services.storage.driver(storage)).capabilities;
    addSpace(needed, storage, thin ? 0 : diskGrowth(plan, template));
  };
  if (!template) return plan.storage === undefined ? undefined : addGrowth(plan.storage);
  // Only the template's node can read its volumes.
  if (template.node !== services.settings.node) return;
  const { driver } = template;
  let isLinked = !changesStorage(template, plan.storage);
  for (const disk of template.disks()) isLinked &&= await isLinkable(services, driver, disk);
  for (const disk of template.disks()) {
    const copy = isLinked ? undefined : await planCopy(services, driver, disk, { storage: plan.storage });
    const { storage } = copy ?? parseVolumeId(disk.volid);
    addSpace(needed, storage, copy ? await spaceForCopy(services, copy) : 0);
    if (disk.key === bootDiskOf(template)?.key) await addGrowth(storage);
  }
}

async function assertSpaceAfterDeletion(
  services: GuestServices,
  needed: Space,
  holdings: readonly Holding[],
): Promise<void> {
  const volumesOf = (item: Holding) => {
    if (item.kind !== 'guest') return item.id;
    if (!guestOwner(services.store, item.vmid)) return [];
    const { driver, config } = loadGuest(services, item.vmid);
    return [...driver.config.ownedVolumes(item.vmid, config)];
  };
  for (const [storage, bytes] of needed) {
    const driver = await services.storage.driver(storage);
    let freed = 0;
    for (const volid of holdings.flatMap(volumesOf)) {
      if (parseVolumeId(volid).storage !== storage) continue;
      // A volume that is missing or on another node frees nothing here.
      const { size = 0, used = 0 } = (await services.storage.info(volid).catch(() => undefined)) ?? {};
      freed += driver.capabilities.thin ? used : Math.max(size, used);
    }
    await driver.assertAcceptsVolumes?.(freed + evictableBytes(services, storage));
    const available = (await services.storage.availableBytes(storage)) + freed;
    if (bytes > available) throw noSpace('the disk', storage, bytes, available);
  }
}
