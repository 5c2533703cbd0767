/**
 * Manages the host-side tap device of a VM's network device. The tap is created at start or on hotplug and
 * can be reconfigured while the VM runs.
 */

import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { type QemuNet, qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { run } from '../../../host/process/exec.ts';
import { deviceAttribute, deviceMtu } from '../../../network/bridge.ts';
import { waitForVnet } from '../../../network/sdn/runtime/guest-port.ts';
import {
  assertBridgeExists,
  configureTap,
  createTap,
  removeTap,
  type TapSettings,
  tapName,
} from '../../../network/tap.ts';
import { canUseVhost } from '../../../network/vhost.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import type { ResolvedTap } from '../command-line/host-input.ts';
import { confinedQemu } from '../confinement/vm-process.ts';
import { vmGroupId } from '../guest-account.ts';
import { isRunning } from '../lifecycle/process.ts';

/** The VM that a tap device belongs to. */
export interface TapGuest {
  readonly services: GuestServices;
  readonly vmid: number;
  /** The user that QEMU runs as. */
  readonly user: { readonly uid: number; readonly gid: number };
}

/**
 * Creates the tap for the network device `key` (such as `net0`) with the config value `text`. Returns
 * undefined for user-mode networking. The device's firewall rules must already be loaded
 * (net-device-firewall.ts). Rejects with the errors of `createTap`.
 *
 * The tap is removed by `removeVmTap`, or by `cleanUpAfter` when the VM exits.
 */
export async function createVmTap(
  { services, vmid, user }: TapGuest,
  key: string,
  text: string,
): Promise<ResolvedTap | undefined> {
  const netDevice = parsePropertyString(qemuNetFields, text);
  if (netDevice.bridge === undefined) return undefined;
  await waitForVnet(services, netDevice.bridge, vmid);
  const ifname = tapNameOf(vmid, key);
  // A QEMU that is not confined lacks the group of its VM.
  const isUnconfined = isRunning(services.paths, vmid) && !confinedQemu(services.paths, vmid);
  await createTap(ifname, {
    ...settingsOf(netDevice, netDevice.bridge),
    ...(isUnconfined ? { uid: user.uid } : { gid: vmGroupId(vmid) }),
    dataDir: services.paths.root,
    mtu: netDevice.mtu,
    multiQueue: netDevice.queues !== undefined && netDevice.queues > 1,
  });
  return { ifname, vhost: canUseVhost(user), bridgeMtu: deviceMtu(netDevice.bridge) };
}

/** Applies the bridge, tag, trunks and rate of a new config value to the tap of a running VM. */
export async function changeTap(
  { services, vmid }: Pick<TapGuest, 'services' | 'vmid'>,
  key: string,
  text: string,
): Promise<void> {
  const netDevice = parsePropertyString(qemuNetFields, text);
  if (netDevice.bridge === undefined) return;
  await waitForVnet(services, netDevice.bridge, vmid);
  const name = tapNameOf(vmid, key);
  assertBridgeExists(netDevice.bridge);
  const mtu = deviceMtu(netDevice.bridge);
  // A bridge follows its smallest port, so this guest would lower the MTU for all others.
  if ((netDevice.mtu ?? 1) === 1 && Number(deviceAttribute(name, 'mtu')) < mtu)
    await run('ip', ['link', 'set', 'dev', name, 'mtu', String(mtu)]);
  await configureTap(name, settingsOf(netDevice, netDevice.bridge));
}

/** Removes the tap of an unplugged network device. Does nothing if the tap does not exist. */
export async function removeVmTap(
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
