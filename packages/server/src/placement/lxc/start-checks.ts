/** Checks of the config and host paths of a container that has never started on this node. */
import { stat } from 'node:fs/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { deviceFields, lxcDeviceKeys, lxcVolumeKeys } from '@ryokan/api/schema/lxc-config.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { Guest } from '../../guests/guest.ts';
import { requireLxcConfig } from '../../guests/lxc/config.ts';
import { assertIdmapValid } from '../../guests/lxc/ids.ts';
import { requireHostDevice } from '../../guests/lxc/lifecycle/start-host.ts';
import { readVolume, volumeKind } from '../../guests/lxc/volumes/volume-value.ts';
import { errorCode } from '../../host/files.ts';
import { assertVolumeOutsideStateDir } from '../../storage/core/config/allowed-directories.ts';

/** `key` is absent for the check of the whole config. */
function check(name: string, assert: (services: GuestServices) => unknown, key?: string) {
  const run = async (services: GuestServices) => {
    try {
      return void (await assert(services));
    } catch (error) {
      if (error instanceof RyokanError) return textOf(error);
      throw error;
    }
  };
  return { name, run, ...(key === undefined ? {} : { key }) };
}

async function assertMountable(services: GuestServices, path: string): Promise<void> {
  await assertVolumeOutsideStateDir(services, path);
  await stat(path).catch((error: unknown) => {
    throw errorCode(error) === 'ENOENT'
      ? new RyokanError('not-found', msg`[ha.pathMissing] '${path}' does not exist`)
      : error;
  });
}

export function containerStartChecks({ vmid, config: { properties } }: Guest) {
  const config = check(`ct:${vmid}`, () => assertIdmapValid(requireLxcConfig(properties, vmid), vmid));
  // A hook script may create the paths itself.
  if (properties.hookscript) return [config];
  const mounts = lxcVolumeKeys.flatMap((key) => {
    const value = properties[key] === undefined ? undefined : readVolume(key, properties[key]);
    if (!value || volumeKind(value) === 'volume') return [];
    return check(`path:${value.volume}`, (services) => assertMountable(services, value.volume), key);
  });
  const devices = lxcDeviceKeys.flatMap((key) => {
    const path = readPropertyString(deviceFields, properties[key] ?? '').value?.path;
    return path === undefined ? [] : check(`device:${path}`, () => requireHostDevice(key, path));
  });
  return [config, ...mounts, ...devices];
}
