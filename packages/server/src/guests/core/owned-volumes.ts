/** Finds and removes the storage volumes that belong to a guest. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { isInDryRun } from '../../config-store/dry-run.ts';
import { contentOf } from '../../storage/core/config/storage-config.ts';
import type { Volume } from '../../storage/core/manager.ts';
import { isForeignVolume } from '../../storage/deletion/foreign-volumes.ts';
import type { AutomaticGround } from '../../storage/deletion/grounds.ts';
import { checkRemovals, mayBelongToOriginal } from '../../storage/deletion/guest-volumes.ts';
import {
  findVolumeUsers,
  isAttached,
  type VolumeUser,
  volumeInUseError,
} from '../../storage/deletion/volume-users.ts';
import { type ConfigProperties, salvageConfigFile } from './config/config-file.ts';
import { settleCopyUndo } from './copy/undo-names.ts';
import type { ConfigRules, GuestDisk, GuestDriver } from './driver.ts';
import type { ChangeContext, GuestServices } from './guest-services.ts';
import { type Disposal, discardVolumes, entryGuest, planDisposal, reportDisposal } from './trash/move-in.ts';

/**
 * Returns all volumes that a guest owns on the storages that are enabled on this node, except those that were set aside. Logs a warning for
 * each storage that cannot be listed.
 */
export async function volumesOfGuest(
  { storage }: Pick<GuestServices, 'storage'>,
  { volumes: { content } }: GuestDriver,
  vmid: number,
  context: Pick<ChangeContext, 'warn'>,
): Promise<Volume[]> {
  const found: Volume[] = [];
  for (const config of storage.configs()) {
    // A storage that cannot hold the guest's disks is not queried, because it may hang.
    if (!contentOf(config, [content]).includes(content)) continue;
    try {
      const summary = await storage.summary(config.storage);
      if (!summary.content.includes(content) || !summary.enabled) continue;
      found.push(...(await storage.list(config.storage, { content, vmid })));
    } catch (error) {
      context.warn(msg`[storage.skipped] storage '${config.storage}' was skipped: ${textOf(error)}`);
    }
  }
  return found.filter(({ setAside }) => !setAside);
}

/**
 * Returns the volumes that a config section refers to, including unused ones. Unlike `disksOf`, it skips devices and
 * directories of the host instead of throwing.
 */
export function volumesIn(properties: ConfigProperties, { isVolumeKey, volumeOf }: ConfigRules): GuestDisk[] {
  return Object.entries(properties).flatMap(([key, text]) => {
    const volid = isVolumeKey(key) ? volumeOf(key, text) : undefined;
    return volid === undefined ? [] : [{ key, volid }];
  });
}

/** Like `volumesIn`, but without unused volumes. */
export const attachedVolumesIn = (properties: ConfigProperties, rules: ConfigRules): GuestDisk[] =>
  volumesIn(properties, rules).filter(({ key }) => !rules.unusedKeys.includes(key));

/** Returns the IDs of the storages that hold the volumes referenced by a config. */
export function storagesIn(properties: ConfigProperties, { config }: GuestDriver): string[] {
  return [...new Set(volumesIn(properties, config).map(({ volid }) => parseVolumeId(volid).storage))];
}

export async function volumeExists(
  services: Pick<GuestServices, 'storage'>,
  volid: string,
): Promise<boolean> {
  try {
    await services.storage.info(volid);
    return true;
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found') return false;
    throw error;
  }
}

/** Removes a volume. Returns false if it did not exist. For a requested removal, use `removeGuestVolume`. */
export async function removeVolumeIfExists(
  services: Pick<GuestServices, 'storage'>,
  volid: string,
  ground: AutomaticGround,
): Promise<boolean> {
  try {
    await services.storage.remove(volid, ground);
    return true;
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found') return false;
    throw error;
  }
}

type Services = Pick<GuestServices, 'store' | 'storage' | 'settings'>;

/**
 * Returns the volumes that may be removed, and logs a warning for each of the others. A volume is kept if its storage
 * is not defined or a guest other than `vmid` has it attached. A linked clone does not count for its base image: the
 * storage refuses to remove such an image, and that must fail the removal of the template.
 */
export function withoutForeignReferences(
  services: Services,
  vmid: number | undefined,
  volids: Iterable<string>,
  context: Pick<ChangeContext, 'warn'>,
): string[] {
  return [...volids].filter((volid) => {
    try {
      const user = findOtherUser(services, vmid, volid);
      if (user) context.warn(reasonToKeep(volid, user));
      return !user;
    } catch (error) {
      if (!(error instanceof RyokanError && error.code === 'not-found')) throw error;
      context.warn(notRemoved(volid, error));
      return false;
    }
  });
}

/** Throws 'state' if a guest other than `vmid` has the volume attached, and would lose it in a rename. */
export function assertNoOtherUser(services: Services, vmid: number, volid: string): void {
  const user = findOtherUser(services, vmid, volid);
  if (user) throw volumeInUseError(volid, user);
}

/** Returns a guest other than `vmid` that has the volume attached. */
export const findOtherUser = (
  services: Services,
  vmid: number | undefined,
  volid: string,
): VolumeUser | undefined =>
  findVolumeUsers(services, volid).find(
    (user) => user.vmid !== vmid && user.isSameVolume && isAttached(user),
  );

/** Like `findOtherUser`, but an unused disk counts too: a guest whose config was renamed has disks with its former VMID. */
export const findOtherHolder = (services: Services, vmid: number, volid: string): VolumeUser | undefined =>
  findVolumeUsers(services, volid).find((user) => user.vmid !== vmid && user.isSameVolume && !user.isClone);

export function reasonToKeep(volid: string, { vmid, node, path, text }: VolumeUser): Text {
  return salvageConfigFile(text).problems.length > 0
    ? msg`[task.volumeUseUnknown] volume '${volid}' was kept because the configuration '${path}' is damaged and may refer to it`
    : msg`[task.volumeInUse] volume '${volid}' was kept because guest ${vmid} on node '${node}' uses it`;
}

const notRemoved = (volid: string, error: unknown): Text =>
  msg`[storage.volumeNotRemoved] volume '${volid}' was not removed: ${textOf(error)}`;

const isCloudInitDrive = (volid: string): boolean => /-cloudinit(?:\.\w+)?$/.test(volid);

/**
 * Removes the volumes that a config change has dropped, if the guest owns them, and logs a warning for each one that
 * is kept. Each goes to the trash as its own entry. The new config must already be stored.
 */
export async function removeDroppedVolumes(
  services: Services & Pick<GuestServices, 'paths'>,
  vmid: number,
  volids: Iterable<string>,
  context: Omit<ChangeContext, 'signal'>,
  { bypassesTrash = context.bypassesTrash } = {},
): Promise<void> {
  const own: Disposal[] = [];
  const candidates = new Set([...volids].filter((volid) => !isForeignVolume(volid, vmid)));
  // The guest's own config counts too, because it may still have the volume under another name.
  for (const volid of withoutForeignReferences(services, undefined, candidates, context)) {
    const volume = await services.storage.info(volid).catch((error: unknown) => {
      const isGone = error instanceof RyokanError && error.code === 'not-found';
      context.warn(
        isGone ? msg`[storage.volumeGone] volume '${volid}' no longer exists` : notRemoved(volid, error),
      );
    });
    if (volume?.vmid !== vmid) continue;
    // A cloud-init drive is generated from the config.
    const plan = () => planDisposal(services, [volid], bypassesTrash || isCloudInitDrive(volid));
    if (isInDryRun() && !(await mayBelongToOriginal(services, volid))) {
      reportDisposal(await plan(), vmid);
      continue;
    }
    const removals = await checkRemovals(services, [volid], context).catch((error: unknown) => {
      context.warn(textOf(error));
    });
    if (removals?.length) own.push(await plan());
  }
  for (const { volid } of own.flatMap(({ deleted }) => deleted))
    context.undo(settleCopyUndo, { vmid, volid });
  for (const disposal of own)
    await discardVolumes(services, disposal, { kind: 'disk', guest: entryGuest(services, vmid) }, context);
}
