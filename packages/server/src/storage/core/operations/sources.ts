/** Prepares volumes for the programs that open them, and releases them afterwards. */
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { requireVolumeChain } from '../../images/backing-chain.ts';
import { keyFile } from '../../images/disk-keys.ts';
import { ownerOf, withVolumeIdInErrors } from '../../images/volume-ids.ts';
import type { QemuBlockSource } from '../block-layers.ts';
import { isOn } from '../config/storage-config.ts';
import type { ImageSource } from '../driver.ts';
import { findStorageType } from '../registry.ts';
import { type ManagerContext, resolveVolume } from './context.ts';

export async function path(manager: ManagerContext, volid: string): Promise<string> {
  const { driver, name } = await resolveVolume(manager, volid);
  const path = driver.path(name);
  try {
    await (driver.assertExists?.(name) ?? driver.info(name));
  } catch (error) {
    // A missing volume is not an error here, and its path is still returned. A volume that resolves outside
    // the storage is rejected.
    if (error instanceof RyokanError && error.code === 'not-found') return path;
    throw error;
  }
  await driver.prepare?.(name);
  return path;
}

export async function blockSource(manager: ManagerContext, volid: string): Promise<QemuBlockSource> {
  const { driver, name } = await resolveVolume(manager, volid);
  await withVolumeIdInErrors(volid, driver.info(name));
  await driver.prepare?.(name);
  return driver.blockSource(name);
}

export async function imageSource(
  manager: ManagerContext,
  volid: string,
  snapshot?: string,
): Promise<ImageSource> {
  const { storage, driver, name } = await resolveVolume(manager, volid);
  if (snapshot !== undefined) {
    const image = await withVolumeIdInErrors(volid, driver.snapshotSource(name, snapshot));
    await requireVolumeChain(volid, image, 'any-base');
    return { ...image, ...(await keyFor(manager, volid, image.format)) };
  }
  const { content, format } = await withVolumeIdInErrors(volid, driver.info(name));
  if (content !== 'images' && content !== 'rootdir') {
    throw new RyokanError('unsupported', msg`[storage.notImage] volume '${volid}' is not a disk image`);
  }
  await driver.prepare?.(name);
  const opened = { source: driver.blockSource(name), format: format as ImageFormat };
  // The caller reads the image as root. Replication and the trash name a linked clone without its base.
  await requireVolumeChain(volid, opened, 'any-base');
  const hold = driver.isNearlyFull ? { mustWait: () => manager.mustWait(storage) } : {};
  return { ...opened, ...hold, ...(await keyFor(manager, volid, format)) };
}

async function keyFor(
  manager: ManagerContext,
  volid: string,
  format: string,
): Promise<Pick<ImageSource, 'key'>> {
  return format === 'luks' ? { key: await keyFile(manager, ownerOf(volid)) } : {};
}

export async function releaseVolumes(manager: ManagerContext, vmid: number): Promise<void> {
  for (const config of manager.configs()) {
    if (isOn(config.properties.disable) || !findStorageType(manager.types, config.type)) continue;
    try {
      // Do not activate the storage, so that an unreachable server cannot delay the stop of every guest.
      const driver = manager.drivers.withoutActivation(config);
      if (driver.release)
        await manager.options.claims?.unlessClaimed(vmid, async () => driver.release?.(vmid));
    } catch (error) {
      manager.log.warn({ storage: config.storage, vmid, problem: messageOf(error) }, 'volumes stay active');
    }
  }
}

export async function releaseClaimedVolumes(manager: ManagerContext): Promise<void> {
  try {
    for (const vmid of (await manager.options.claims?.dropAll()) ?? []) await manager.releaseVolumes(vmid);
  } catch (error) {
    manager.log.warn({ problem: messageOf(error) }, 'volumes stay active');
  }
}
