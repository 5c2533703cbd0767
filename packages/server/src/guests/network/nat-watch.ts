/**
 * Keeps the NAT bridge working while the daemon runs. The default route may appear late or move to another
 * interface, reloading nftables.service flushes all rules, and writing net.ipv4.ip_forward resets forwarding.
 * It also gives the DNS server the names of the guests, so that one guest cannot claim the name of another by DHCP,
 * and frees the leases of the network devices that are gone.
 */
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '@ryokan/api/errors.ts';
import type { Change, ConfigStore, Doc } from '../../config-store/store.ts';
import { every } from '../../host/every.ts';
import {
  type NatName,
  natBridge,
  natBridgeNeedsRepair,
  natNamesFile,
  restoreNatBridge,
  withNatLock,
} from '../../network/nat-bridge.ts';
import { dnsLabel } from '../../network/sdn/compiler/dnsmasq.ts';
import { salvageConfigFile } from '../core/config/config-file.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { guestOwner, parseGuestPath, salvageGuest } from '../core/guest-store.ts';
import { netDevicesOf } from './net-devices.ts';

const checkIntervalMs = 15_000;

interface Place {
  readonly node: string;
  readonly bridge: string;
}

/** The names in each config, by its path. */
export type ParsedNames = Map<string, { readonly key: string; readonly names: readonly NatName[] }>;

function namesIn({ path, text }: Doc, bridge: string): NatName[] {
  const vmid = parseGuestPath(path)?.vmid;
  if (vmid === undefined || !text.includes(`bridge=${bridge}`)) return [];
  const { properties } = salvageConfigFile(text).file;
  const hostname = properties.name ?? properties.hostname;
  return (properties.template === '1' ? [] : netDevicesOf(properties)).flatMap((device) =>
    device.bridge === bridge && device.mac
      ? [{ vmid, mac: device.mac, ...(hostname ? { hostname } : {}) }]
      : [],
  );
}

/**
 * A guest keeps its place, and with it its name, until it is renamed or leaves the bridge. A caller that passes the same
 * `parsed` again saves the parsing of the unchanged configs.
 */
export function natNames(
  store: Pick<ConfigStore, 'list'>,
  { node, bridge }: Place,
  previous: readonly NatName[],
  parsed: ParsedNames = new Map(),
): NatName[] {
  const claimOf = ({ vmid, hostname }: NatName) => `${vmid} ${dnsLabel(hostname)}`;
  const places = new Map(previous.map((name, index) => [claimOf(name), index]));
  const placeOf = (name: NatName) => places.get(claimOf(name)) ?? previous.length;
  const formerNames = new Map(previous.map((name) => [`${claimOf(name)} ${name.mac}`, name.formerName]));
  const withFormerName = (name: NatName): NatName => {
    const formerName = formerNames.get(`${claimOf(name)} ${name.mac}`);
    return formerName && name.hostname ? { ...name, formerName } : name;
  };
  const earlier = new Map(parsed);
  parsed.clear();
  for (const doc of store.list(`nodes/${node}/`)) {
    const [key, known] = [`${bridge} ${doc.revision}`, earlier.get(doc.path)];
    const entry = known?.key === key ? known : { key, names: namesIn(doc, bridge) };
    if (entry.names.length > 0) parsed.set(doc.path, entry);
  }
  return [...parsed.values()]
    .flatMap(({ names }) => names.map((name) => ({ name, place: placeOf(name) })))
    .sort((a, b) => a.place - b.place || a.name.vmid - b.name.vmid)
    .map(({ name }) => withFormerName(name));
}

/** Returns whether a change of a document can alter `names`. Most cannot, and then no other config needs to be parsed. */
export function changesNames(
  { path, doc }: Pick<Change, 'path' | 'doc'>,
  place: Place,
  names: readonly NatName[],
): boolean {
  const vmid = parseGuestPath(path)?.vmid;
  const own = names.filter((name) => name.vmid === vmid);
  return !isDeepStrictEqual(natNames({ list: () => (doc ? [doc] : []) }, place, own), own);
}

/** A guest that is being restored, or whose config is damaged, may still have a device that its config does not show. */
function mayHideDevices(store: ConfigStore, node: string, vmid: number): boolean {
  const owner = guestOwner(store, vmid);
  if (owner?.node !== node) return false;
  const { file, problems } = salvageGuest(store, owner.type, node, vmid);
  return file.properties.lock !== undefined || problems.length > 0;
}

/** Restores the bridge and starts watching it. Never rejects. Returns a function that stops watching. */
export async function watchNatBridge(
  host: Pick<GuestServices, 'paths' | 'store' | 'settings' | 'locks' | 'log'>,
): Promise<() => Promise<void>> {
  const { store, settings, log } = host;
  let lastFailure = '';
  /** The bridge, identified by its MAC address, for which the names are current. */
  let namedBridge: string | undefined;
  let known: { readonly place: Place; readonly names: NatName[] } | undefined;
  const parsed: ParsedNames = new Map();
  /** The devices that have left the configs, and whose leases have not been freed yet. */
  let departed: NatName[] = [];
  const updateNames = async () => {
    const bridge = natBridge(host);
    if (!bridge || namedBridge === bridge.mac) return false;
    namedBridge = bridge.mac;
    const previous = natNamesFile.read(host);
    const place = { node: settings.node, bridge: bridge.name };
    const names = natNames(store, place, previous ?? [], parsed);
    known = { place, names };
    if (isDeepStrictEqual(names, previous)) return false;
    await natNamesFile.write(host, names);
    // A restored copy has the MAC address of its original, and with it the same lease.
    const used = new Set(names.map(({ mac }) => mac.toUpperCase()));
    departed = [...departed, ...(previous ?? [])].filter(({ mac }) => !used.has(mac.toUpperCase()));
    return true;
  };
  const restore = async (isNeeded: (hasChanges: boolean) => boolean | Promise<boolean>) => {
    try {
      const hasNewNames = await updateNames();
      const released = departed.filter(({ vmid }) => !mayHideDevices(store, settings.node, vmid));
      const hasChanges = hasNewNames || released.length > 0;
      if (!(await isNeeded(hasChanges))) return;
      departed = departed.filter((device) => !released.includes(device));
      const result = await withNatLock(host, () =>
        restoreNatBridge(
          host,
          released.map(({ mac }) => mac),
        ),
      );
      if (result && !hasChanges) log.info({ bridge: result.bridge.name }, 'restored the NAT bridge');
      lastFailure = '';
    } catch (error) {
      namedBridge = undefined;
      if (messageOf(error) !== lastFailure) log.error({ err: error }, 'the NAT bridge could not be restored');
      lastFailure = messageOf(error);
    }
  };
  await restore(() => natBridge(host) !== undefined);
  let checkedAt = performance.now();
  const round = every('the NAT bridge', checkIntervalMs, () =>
    restore((hasChanges) => {
      // A round that a guest's change has started must run no program unless a name or lease has changed.
      if (hasChanges || performance.now() - checkedAt < checkIntervalMs / 2) return hasChanges;
      checkedAt = performance.now();
      return natBridgeNeedsRepair(host);
    }),
  );
  const unwatch = store.watch(`nodes/${settings.node}/`, (changes) => {
    const matters = (change: Change) =>
      parseGuestPath(change.path) &&
      (!known || departed.length > 0 || changesNames(change, known.place, known.names));
    if (!changes.some(matters)) return;
    namedBridge = undefined;
    round.trigger();
  });
  return () => {
    unwatch();
    return round.stop();
  };
}
