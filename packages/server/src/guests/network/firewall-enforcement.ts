/** Determines whether a guest's firewall rules are in effect, and what it takes to put them into effect. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { guestFirewall as methods } from '@ryokan/api/methods/firewall/firewall.ts';
import type { Caller } from '../../access/caller.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { isEnabled, isOn, optionsOf } from '../../network/firewall/compile-chain.ts';
import {
  clusterFirewall,
  guestFirewall,
  nodeFirewall,
  readDocument,
} from '../../network/firewall/documents.ts';
import { firewallState, guardedNetDevices, loadedRules } from '../../network/firewall/guard.ts';
import type { GuestConfigFile } from '../core/config/config-file.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { guestOwner, salvageGuest, usedVmids } from '../core/guest-store.ts';
import { guestDrivers } from '../drivers.ts';
import { type NetDevice, netDevicesOf } from './net-devices.ts';

type Host = Pick<GuestServices, 'store' | 'paths' | 'settings'>;
type Enforcement = NonNullable<ResultOf<typeof methods.status>['enforcement']>;

/** Returns undefined unless the guest is on this node. */
export function firewallEnforcement(
  host: Host,
  vmid: number,
  caller: Pick<Caller, 'can'>,
): Enforcement | undefined {
  const { store, paths, settings } = host;
  const owner = guestOwner(store, vmid);
  if (!owner || owner.node !== settings.node) return undefined;
  const { file } = salvageGuest(store, owner.type, owner.node, vmid);
  const isRunning = guestDrivers[owner.type].lifecycle.isRunning(paths, vmid);
  const own = readDocument(store, guestFirewall(vmid));
  const isDatacenterOn = isEnabled(readDocument(store, clusterFirewall));
  const isSwitchedOn = isDatacenterOn && isEnabled(own);
  // After a failure, the kernel has earlier rules than those that the user sees.
  const ruleset = firewallState(paths).failure === undefined ? loadedRules(paths) : '';
  const loaded = guardedNetDevices(paths, vmid).filter(({ ifname }) =>
    ruleset.includes(`chain ${ifname}-in`),
  );
  const stateOf = ({ key, bridge, firewall }: NetDevice): Enforcement['devices'][number]['state'] => {
    if (bridge === undefined) return 'no-bridge';
    if (!firewall) return 'off';
    return isSwitchedOn && isRunning && !loaded.some((device) => device.key === key) ? 'not-loaded' : 'on';
  };
  const devices = (isRunning ? netDevicesOf(file.properties) : devicesAtNextStart(file)).map((device) => ({
    name: device.key,
    state: stateOf(device),
  }));
  const filtered = isSwitchedOn ? devices.filter(({ state }) => state === 'on').length : 0;
  const complete = isRunning ? 'active' : 'at-start';
  const options = optionsOf(own);
  return {
    state: filtered === 0 ? 'inactive' : filtered < devices.length ? 'partial' : complete,
    devices,
    policy_in: options.policy_in ?? 'DROP',
    policy_out: options.policy_out ?? 'ACCEPT',
    ...(!isDatacenterOn && caller.can('/', ['Sys.Modify'])
      ? { affected: affectedByDatacenter(host, vmid, caller) }
      : {}),
  };
}

const devicesAtNextStart = ({ properties, pending }: GuestConfigFile): NetDevice[] =>
  netDevicesOf({ ...properties, ...pending.properties }).filter(({ key }) => !(key in pending.delete));

/** Returns the nodes and the other guests whose rules lack only the datacenter's switch. */
export function affectedByDatacenter(
  { store, settings }: Host,
  vmid: number,
  caller: Pick<Caller, 'can'>,
): NonNullable<Enforcement['affected']> {
  const members = readMembers(store);
  const nodes = (members ? Object.keys(members.nodes) : [settings.node]).filter((node) =>
    isOn(optionsOf(readDocument(store, nodeFirewall(node))).enable, true),
  );
  const all = [...usedVmids(store)].filter((other) => {
    const owner = guestOwner(store, other);
    if (!owner || other === vmid || !isEnabled(readDocument(store, guestFirewall(other)))) return false;
    const { properties } = salvageGuest(store, owner.type, owner.node, other).file;
    return netDevicesOf(properties).some(({ firewall }) => firewall);
  });
  const guests = all.filter((other) => caller.can(`/vms/${other}`, ['VM.Audit'])).sort((a, b) => a - b);
  return { nodes, guests, hidden: all.length - guests.length };
}

/** Returns the config values that enable the firewall on the remaining devices. They include pending changes. */
export function filteredDeviceValues(file: GuestConfigFile): Record<string, string> {
  const unfiltered = netDevicesOf(file.properties)
    .filter(({ firewall }) => !firewall)
    .map(({ key }) => key);
  return Object.fromEntries(
    devicesAtNextStart(file)
      .filter(({ key, bridge, firewall }) => bridge !== undefined && (!firewall || unfiltered.includes(key)))
      .map(({ key }) => {
        const options = (file.pending.properties[key] ?? file.properties[key] ?? '').split(',');
        return [
          key,
          [...options.filter((option) => !option.startsWith('firewall=')), 'firewall=1'].join(','),
        ];
      }),
  );
}
