/** Hotplugs options for which only some changes can be applied to a running VM. */

import { type QemuAgent, storedAgentFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { type HotplugOutcome, staysPending } from '../../core/config/hotplug-result.ts';
import { hasPluggableMemory } from '../command-line/devices/memory.ts';
import { hasSameUsbControllers } from '../command-line/devices/usb.ts';
import { optionOf } from '../config.ts';
import type { HotplugChange, HotplugContext } from './live-guest.ts';

/**
 * Applies a change to `agent`. Changing the channel requires a restart, but other settings, such as freezing
 * file systems for backups, apply immediately.
 */
export function changeAgent(live: HotplugContext, { key, before, after }: HotplugChange): HotplugOutcome {
  const channel = (value: string | undefined) => {
    const agent: Partial<QemuAgent> =
      optionOf(live.describe({ key, value }).config, 'agent', storedAgentFields) ?? {};
    return agent.enabled ? (agent.type ?? 'virtio') : 'none';
  };
  return channel(before) === channel(after)
    ? 'done'
    : staysPending(msg`[qemu.agentChannel] the channel of the guest agent is created when the guest starts`);
}

/** Applies a change to `hotplug`, unless a start would then create other memory modules or USB controllers. */
export function changeHotplug(live: HotplugContext, { key, before, after }: HotplugChange): HotplugOutcome {
  const [old, wanted] = [live.describe({ key, value: before }), live.describe({ key, value: after })];
  if (hasPluggableMemory(old) !== hasPluggableMemory(wanted))
    return staysPending(
      msg`[qemu.memoryLayoutChanges] this changes the memory modules, which are laid out when the guest starts`,
    );
  return hasSameUsbControllers(old, wanted)
    ? 'done'
    : staysPending(
        msg`[qemu.usbControllersChange] this changes the USB controllers, which are created when the guest starts`,
      );
}
