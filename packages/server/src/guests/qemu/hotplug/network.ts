/** Network devices of a running guest: plugged in, taken away, moved to another network behind its back. */

import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { type QemuNet, qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Outcome, orBack, waits } from '../../core/config/hotplug-result.ts';
import { differingFields } from '../../core/config/same-value.ts';
import { addNetDevice } from '../command-line/devices/network.ts';
import { guestAccount } from '../guest-account.ts';
import type { QmpClient } from '../qmp/client.ts';
import { protectNetDevice } from '../resources/net-device-firewall.ts';
import { changeTap, makeTap, removeGuestTap, type TapGuest } from '../resources/net-device-tap.ts';
import type { LiveChange, LiveGuest } from './live-guest.ts';
import { LivePlan } from './plan.ts';
import { deviceIds, releaseDevice } from './release.ts';

/** What the guest itself sees of its network device: another value is another network device. */
const hardware = ['model', 'macaddr', 'queues', 'mtu', 'host-tunnel'] as const;
/** What the node does with the network device's packets. */
const network = ['bridge', 'tag', 'trunks', 'rate'] as const;

export async function changeNetDevice(live: LiveGuest, change: LiveChange): Promise<Outcome> {
  const { key, before, after } = change;
  if (before === undefined) return after === undefined ? 'done' : plugNetDevice(live, key, after);
  if (after === undefined) return unplugNetDevice(live, key);
  const [old, wanted] = [netDeviceOf(before), netDeviceOf(after)];
  // Without a word, the network device has the MTU of its bridge.
  const absent = live.describe({ key, value: after }).hardware === 1 ? {} : { mtu: 1 };
  const different = new Set(differingFields(qemuNetFields, old, wanted, absent));
  const differs = (fields: readonly (keyof QemuNet)[]) => fields.some((field) => different.has(field));
  const otherBackend = (old.bridge === undefined) !== (wanted.bridge === undefined);
  if (differs(hardware) || otherBackend) return replaceNetDevice(live, key, before, after);
  if (!(await deviceIds(live.qmp)).has(key))
    return waits(msg('qemu.noSuchNetworkDevice')`the running guest does not have this network device`);
  await orBack(
    async () => {
      if (differs(['firewall'])) await protectNetDevice(live, key, after);
      if (differs(network)) await changeTap(tapGuest(live), key, after);
      if (differs(['link_down'])) await setLink(live.qmp, key, !wanted.link_down);
    },
    async () => {
      if (differs(network)) await changeTap(tapGuest(live), key, before);
      if (differs(['firewall'])) await protectNetDevice(live, key, before);
    },
  );
  return 'done';
}

const netDeviceOf = (text: string): QemuNet => parsePropertyString(qemuNetFields, text);

const tapGuest = ({ services, vmid }: LiveGuest): TapGuest => ({
  services,
  vmid,
  user: guestAccount(),
});

/** Plugs or unplugs the cable, as the guest sees it. */
const setLink = (qmp: QmpClient, key: string, up: boolean) => qmp.execute('set_link', { name: key, up });

function notPluggable(live: LiveGuest, key: string, text: string): AnyText | undefined {
  if (!live.features.has('network'))
    return msg('qemu.hotplugNoNetwork')`the option 'hotplug' of this guest does not include 'network'`;
  if (netDeviceOf(text).model === 'ne2k_isa')
    return msg('qemu.isaNotPluggable')`${key} is an ISA device, which cannot be hotplugged`;
  return undefined;
}

async function plugNetDevice(live: LiveGuest, key: string, text: string): Promise<Outcome> {
  const { qmp, vmid, context } = live;
  const reason = notPluggable(live, key, text);
  if (reason !== undefined) return waits(reason);
  // What is left where an earlier plug or unplug broke off in between: the configuration knows of no network device
  // there.
  await dropNetDevice(live, key);
  context.undo('guest.unplug', { vmid, key });
  await orBack(
    async () => {
      await protectNetDevice(live, key, text);
      const tap = await makeTap(tapGuest(live), key, text);
      const guest = live.describe({ key, value: text }, tap ? { taps: { [key]: tap } } : {});
      const plan = new LivePlan();
      addNetDevice(guest, key, netDeviceOf(text), plan);
      await plan.carryOut(qmp, (line) => context.log(line));
      if (netDeviceOf(text).link_down) await setLink(qmp, key, false);
    },
    () => dropNetDevice(live, key),
  );
  return 'done';
}

async function unplugNetDevice(live: LiveGuest, key: string): Promise<Outcome> {
  const reason = notPluggable(live, key, live.properties[key] ?? '');
  if (reason !== undefined) return waits(reason);
  await dropNetDevice(live, key);
  return 'done';
}

/** Takes a network device from the guest, then its backend and its tap. No error when there is none. */
export async function dropNetDevice(live: LiveGuest, key: string): Promise<void> {
  await releaseDevice(live.qmp, key);
  await removeBackend(live, key);
}

async function removeBackend(live: LiveGuest, key: string): Promise<void> {
  // QEMU tells of network backends in text only.
  const text = await live.qmp.execute<string>('human-monitor-command', { 'command-line': 'info network' });
  const present = text.split(/\r?\n/).some((line) => line.replace(/^[\s\\]+/, '').startsWith(`${key}: `));
  if (present) await live.qmp.execute('netdev_del', { id: key });
  await removeGuestTap(live, key);
  await protectNetDevice(live, key, undefined);
}

/** Another model or address: the guest sees one network device go and another one come. */
async function replaceNetDevice(
  live: LiveGuest,
  key: string,
  before: string,
  after: string,
): Promise<Outcome> {
  const reason = notPluggable(live, key, before) ?? notPluggable(live, key, after);
  if (reason !== undefined) return waits(reason);
  await dropNetDevice(live, key);
  return orBack(
    () => plugNetDevice(live, key, after),
    () => plugNetDevice(live, key, before),
  );
}
