/**
 * The node's end of a guest's network device: made at the start and when a network device is plugged in, changed while
 * it runs.
 */
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { type QemuNet, qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { deviceMtu } from '../../../network/bridge.ts';
import { configureTap, createTap, removeTap, type TapSettings, tapName } from '../../../network/tap.ts';
import { canUseVhost } from '../../../network/vhost.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import type { ResolvedTap } from '../command-line/host-input.ts';

/** The guest of a network device. */
export interface TapGuest {
  readonly services: GuestServices;
  readonly vmid: number;
  /** The user that QEMU runs as. */
  readonly user: { readonly uid: number; readonly gid: number };
}

/**
 * Makes the tap of a network device, `key` is `net0`, `text` its value in the configuration. Undefined for user
 * networking. The network device's firewall has to be in place before (net-device-firewall.ts). Rejects as
 * createTap does. Removed by removeCardTap, and by cleanUpAfter when the guest has ended.
 */
export async function makeTap(
  { services, vmid, user }: TapGuest,
  key: string,
  text: string,
): Promise<ResolvedTap | undefined> {
  const netDevice = parsePropertyString(qemuNetFields, text);
  if (netDevice.bridge === undefined) return undefined;
  const ifname = tapNameOf(vmid, key);
  await createTap(ifname, {
    ...settingsOf(netDevice, netDevice.bridge),
    uid: user.uid,
    dataDir: services.paths.root,
    mtu: netDevice.mtu,
    multiQueue: netDevice.queues !== undefined && netDevice.queues > 1,
  });
  return { ifname, vhost: canUseVhost(user), bridgeMtu: deviceMtu(netDevice.bridge) };
}

/** Carries a new value of a network device over to its tap while the guest runs: bridge, tag, trunks, rate. */
export async function changeTap({ vmid }: Pick<TapGuest, 'vmid'>, key: string, text: string): Promise<void> {
  const netDevice = parsePropertyString(qemuNetFields, text);
  if (netDevice.bridge !== undefined)
    await configureTap(tapNameOf(vmid, key), settingsOf(netDevice, netDevice.bridge));
}

/** Removes the tap of a network device that was unplugged; no error when there is none. */
export async function removeGuestTap(
  { services, vmid }: Pick<TapGuest, 'services' | 'vmid'>,
  key: string,
): Promise<void> {
  await removeTap(tapNameOf(vmid, key), services.paths.root);
}

export function tapNameOf(vmid: number, key: string): string {
  return tapName(vmid, Number(key.slice('net'.length)));
}

function settingsOf(netDevice: QemuNet, bridge: string): TapSettings {
  return { bridge, tag: netDevice.tag, trunks: netDevice.trunks, rate: netDevice.rate };
}
