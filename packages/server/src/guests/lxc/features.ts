/**
 * Reports which features the storages of a container's volumes support, using the same checks as the
 * operations themselves.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import { assertLinkable, withoutHostMounts } from '../core/copy/clone.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { containerConfigRules } from './config-rules.ts';
import { assertContainerCopyable } from './copy/clone.ts';
import { lxcDriver } from './driver.ts';
import { assertContainerSupportsSnapshots, assertVolumeSupportsSnapshots } from './snapshot/operations.ts';

export type ContainerFeature = 'snapshot' | 'clone' | 'copy';

/**
 * Returns undefined if all volumes support the feature, or else a message that names the volume and a remedy.
 * With `snapname`, checks that snapshot instead of the current state.
 */
export async function missingFeature(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
  feature: ContainerFeature,
  snapname?: string,
): Promise<AnyText | undefined> {
  try {
    if (feature === 'snapshot') {
      await assertContainerSupportsSnapshots(services, properties);
      return undefined;
    }
    const disks = containerConfigRules.disksOf(withoutHostMounts(lxcDriver, properties).properties);
    if (feature === 'clone') {
      for (const disk of disks) await assertLinkable(services, lxcDriver, disk, snapname);
    } else if (snapname === undefined) await assertContainerCopyable(services, vmid, properties);
    else for (const disk of disks) await assertVolumeSupportsSnapshots(services, disk);
    return undefined;
  } catch (error) {
    if (error instanceof RyokanError && ['unsupported', 'state'].includes(error.code)) return textOf(error);
    throw error;
  }
}
