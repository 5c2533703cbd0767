/**
 * Implements the `guest.unplug` undo step, which removes a device that was hotplugged but never stored in the
 * config.
 */

import { qemuUsbKeys } from '@ryokan/api/schema/qemu-config.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { guestLock } from '../../core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { withQmp } from '../lifecycle/power.ts';
import { isRunning } from '../lifecycle/process.ts';
import { removeControllerOf } from './controllers.ts';
import { dropDrive } from './drive.ts';
import { createHotplugContext, type HotplugContext } from './live-guest.ts';
import { dropNetDevice } from './network.ts';
import { releaseDevice } from './release.ts';

/**
 * Unplugs the device for `key` from the running VM unless the key is now in the config. The change stays
 * pending as if it had not been attempted. Idempotent.
 */
export async function undoPlug(services: GuestServices, vmid: number, key: string): Promise<void> {
  const { store, settings, paths, log } = services;
  await guestLock(services, 'qemu', vmid, {}, async () => {
    if (!isRunning(paths, vmid)) return;
    const { file } = readGuest(store, 'qemu', settings.node, vmid);
    if (file.properties[key] !== undefined) return;
    const line = (text: AnyText) => log.info({ vmid, key }, String(text));
    const context: ChangeContext = {
      log: line,
      warn: line,
      undo: () => {},
      signal: new AbortController().signal,
    };
    await withQmp(services, vmid, async (qmp) => {
      await drop(
        await createHotplugContext(services, vmid, file.properties, qmp, context),
        key,
        file.pending.properties[key],
      );
    });
  });
}

async function drop(live: HotplugContext, key: string, pending: string | undefined): Promise<void> {
  if (/^net\d+$/.test(key)) await dropNetDevice(live, key);
  else if ((qemuUsbKeys as readonly string[]).includes(key)) {
    await releaseDevice(live.qmp, key);
    await removeControllerOf(live, key, 'xhci');
  } else await dropDrive(live, key, pending ?? 'none,media=cdrom');
}
