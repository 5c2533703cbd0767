/** Finds and removes the storage volumes that belong to a guest. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { VolumeDeletionGround } from '../../storage/deletion/rule.ts';
import type { Volume } from '../../storage/manager.ts';
import { isShared } from '../../storage/storage-config.ts';
import { allProperties } from './config/config-change.ts';
import { type ConfigProperties, salvageConfigFile } from './config/config-file.ts';
import type { ConfigRules, GuestDisk, GuestDriver } from './driver.ts';
import type { ChangeContext, GuestServices } from './guest-services.ts';
import { parseGuestPath } from './guest-store.ts';

/**
 * Returns all volumes that a guest owns across all storages, except those that were set aside. Logs a warning for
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
    try {
      if (!(await storage.summary(config.storage)).content.includes(content)) continue;
      found.push(...(await storage.list(config.storage, { content, vmid })));
    } catch (error) {
      context.warn(msg('storage.skipped')`storage '${config.storage}' was skipped: ${textOf(error)}`);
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

/** Removes a volume. Returns false if it did not exist. */
export async function removeVolumeIfExists(
  services: Pick<GuestServices, 'storage'>,
  volid: string,
  ground: VolumeDeletionGround,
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

/** Returns the volumes that no guest other than `vmid` uses, and logs a warning for each of the others. */
export function withoutForeignReferences(
  services: Services,
  vmid: number,
  volids: Iterable<string>,
  context: Pick<ChangeContext, 'warn'>,
): string[] {
  return [...volids].filter((volid) => {
    const reason = findForeignReference(services, vmid, volid);
    if (reason) context.warn(reason);
    return !reason;
  });
}

/**
 * Unlike in `findReference`, a linked clone does not count as a reference to its base image. The storage refuses to
 * remove such an image, and that must fail the removal of the template. Unused disks do not count either, because
 * they are not attached.
 */
function findForeignReference(
  { store, storage, settings }: Services,
  vmid: number,
  volid: string,
): Text | undefined {
  const id = parseVolumeId(volid);
  const config = storage.configs().find((candidate) => candidate.storage === id.storage);
  const isSame = (word: string) => word.startsWith(`${id.storage}:`) && fileOf(word) === fileOf(volid);
  // On a local storage, the same volume ID on another node refers to a different volume.
  for (const { path, text } of store.list(
    config && isShared(config) ? 'nodes/' : `nodes/${settings.node}/`,
  )) {
    const guest = parseGuestPath(path);
    if (!guest || guest.vmid === vmid || !text.includes(fileOf(volid))) continue;
    const { file, problems } = salvageConfigFile(text);
    // The parser drops the lines that it cannot read, so search the raw text of a damaged config.
    const values =
      problems.length > 0
        ? [text]
        : allProperties(file)
            .flatMap((section) => Object.entries(section))
            .flatMap(([key, value]) => (/^(description|unused\d+)$/.test(key) ? [] : value));
    if (values.some((value) => value.split(/[,=\s]/).some(isSame)))
      return msg(
        'task.volumeInUse',
      )`volume '${volid}' was kept because guest ${guest.vmid} on node '${guest.node}' uses it`;
  }
  return undefined;
}

const fileOf = (volid: string): string => volid.replace(/^.*[:/]/, '');
