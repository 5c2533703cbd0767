/** Health check for running guests that have the same MAC address. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { msg } from '@ryokan/api/text.ts';
import { withPreloadedGuests } from '../../config-store/preloaded.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { type Finding, finding, type HealthCheck } from '../../host/health-check.ts';
import { isOn } from '../../network/firewall/compile-chain.ts';
import { guestOwner, guestProperties } from '../core/guest-store.ts';
import { netDevicesOf } from './net-devices.ts';

interface Device {
  readonly vmid: number;
  readonly mac: string;
  /** The bridge and the VLAN. */
  readonly network: string;
}

const guestsPerTurn = 100;

/** `running` returns the running guests of all nodes. */
export const duplicateMacsCheck = (
  store: ConfigStore,
  running: () => readonly number[],
  hasOfflineGuests: () => boolean,
): HealthCheck => ({
  id: 'mac-addresses',
  scope: 'cluster',
  intervalMs: 60_000,
  // The guests of a silent node may still be running.
  canCheck: () => !hasOfflineGuests(),
  async run() {
    const devices: Device[] = [];
    const view = withPreloadedGuests(store);
    for (const [index, vmid] of running().entries()) {
      if (index % guestsPerTurn === 0) await nextTurn();
      devices.push(...connectedDevices(view, vmid));
    }
    return [...Map.groupBy(devices, ({ mac }) => mac)].flatMap(([mac, same]) => findingsOf(mac, same));
  },
});

/** A guest that is being created, as for a boot test, is an isolated copy. */
function connectedDevices(store: ConfigStore, vmid: number): Device[] {
  const owner = guestOwner(store, vmid);
  const properties = owner && guestProperties(store, owner.type, owner.node, vmid);
  if (!properties || properties.lock === 'create') return [];
  return netDevicesOf(properties).flatMap(({ key, mac, bridge, tag = '' }) => {
    const isDown = isOn(/(?:^|,)link_down=([^,]+)/.exec(properties[key] ?? '')?.[1], false);
    return mac && bridge && !isDown ? { vmid, mac: mac.toUpperCase(), network: `${bridge}.${tag}` } : [];
  });
}

const vmidsOf = (devices: readonly Device[]): number[] =>
  [...new Set(devices.map(({ vmid }) => vmid))].sort((a, b) => a - b);

/** Copies in separate networks are often intended, so they are only advice. */
function findingsOf(mac: string, devices: readonly Device[]): Finding[] {
  const guests = vmidsOf(devices);
  if (guests.length < 2) return [];
  const networks = [...Map.groupBy(devices, ({ network }) => network).values()];
  const isSameNetwork = networks.some((members) => vmidsOf(members).length > 1);
  const text = isSameNetwork
    ? msg`[health.duplicateMac] Several running guests have the MAC address ${mac}, and take traffic from each other.`
    : msg`[health.duplicateMacApart] Several running guests have the MAC address ${mac}, on different bridges or VLANs.`;
  const remedy = msg`[health.duplicateMacRemedy] Edit the network device of all but one of them, and clear its MAC address to get a new one.`;
  return [
    finding(`mac-${mac.replaceAll(':', '')}`, isSameNetwork ? 'warning' : 'info', text, { guests, remedy }),
  ];
}
