/** Keeps a guest that is restored beside its original from taking over the original's place in the network. */
import { randomUUID } from 'node:crypto';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { generateUniqueMac } from '../../guests/core/config/mac-address.ts';
import { guestOwner, salvageGuest, usedVmids } from '../../guests/core/guest-store.ts';
import { identityOf, isSameGuest } from '../../guests/core/identity.ts';
import type { TaskLog } from '../core/strategy.ts';
import type { RestoreRequest } from './restore-request.ts';

export interface CopyIdentity {
  readonly unique: boolean;
  readonly disconnected?: readonly string[];
}

const netKeysOf = (properties: ConfigProperties): string[] =>
  Object.keys(properties).filter((key) => /^net\d+$/.test(key));

const macPattern = /(?<==)(?:[0-9A-F]{2}:){5}[0-9A-F]{2}(?=,|$)/i;
const uuidPattern = /(?<=uuid=)[^,]*/;

const macsOf = (properties: ConfigProperties): string[] =>
  netKeysOf(properties).flatMap((key) => properties[key]?.match(macPattern)?.[0].toUpperCase() ?? []);

/** A container has its addresses in `netN`, and a VM with cloud-init in `ipconfigN`. */
function staticAddressesOf(properties: ConfigProperties, key: string): string[] {
  const members = `${properties[key]},${properties[key.replace('net', 'ipconfig')]}`.split(',');
  return members.flatMap((member) => /^ip6?=(.+)\/\d+$/.exec(member)?.[1] ?? []);
}

function propertiesOf(store: ConfigStore, vmid: number): ConfigProperties {
  const owner = guestOwner(store, vmid);
  return owner ? salvageGuest(store, owner.type, owner.node, vmid).file.properties : {};
}

/** Returns the other guest on any node that the backup was made from, or that has one of its MAC addresses. */
function findOriginal(store: ConfigStore, vmid: number, saved: ConfigProperties, macs: readonly string[]) {
  const identity = identityOf(saved);
  const isOriginal = (properties: ConfigProperties) =>
    properties.lock !== 'create' && isSameGuest(identityOf(properties), identity);
  // A guest that returns to its own backup keeps its addresses, even if an earlier copy has them too.
  if (isOriginal(propertiesOf(store, vmid))) return undefined;
  for (const other of usedVmids(store)) {
    const properties = other === vmid ? undefined : propertiesOf(store, other);
    if (properties && (isOriginal(properties) || macsOf(properties).some((mac) => macs.includes(mac))))
      return { vmid: other, properties };
  }
  return undefined;
}

const restoredAsCopy = (original: number) =>
  msg`[backup.restoredAsCopy] the original still exists as guest ${original}, so the restored guest gets new MAC addresses and a new identity`;

/** Decides whether the restored guest is a copy, unless the request says so. */
export function planCopyIdentity(
  store: ConfigStore,
  { vmid, unique, changes }: Pick<RestoreRequest, 'vmid' | 'unique' | 'changes'>,
  saved: ConfigProperties,
  task: TaskLog,
): CopyIdentity {
  if (unique !== undefined) return { unique };
  const restored = { ...saved, ...changes };
  const original = findOriginal(store, vmid, saved, macsOf(restored));
  if (!original) return { unique: false };
  task.log(restoredAsCopy(original.vmid));
  const disconnected = keysToDisconnect(original, restored, changes, task);
  return { unique: true, disconnected };
}

/**
 * Returns the config from a backup for a guest that keeps its disks. While the backup's original exists as another
 * guest, this guest keeps its own MAC addresses and identifiers.
 */
export function withOwnIdentifiers(
  store: ConfigStore,
  vmid: number,
  saved: ConfigProperties,
  task: TaskLog,
): ConfigProperties {
  const original = findOriginal(store, vmid, saved, macsOf(saved));
  if (!original) return saved;
  task.log(
    msg`[backup.identifiersKept] the original still exists as guest ${original.vmid}, so guest ${vmid} keeps its own MAC addresses and identifiers`,
  );
  const values = withIdentifiersOf(store, propertiesOf(store, vmid), saved);
  return withDisconnected(values, keysToDisconnect(original, saved, {}, task));
}

/**
 * Returns the config for a guest that returns with its own disks, or undefined if no other guest has taken its place.
 * Its snapshots and pending changes get the new identifiers too, because they would bring back the old ones.
 */
export function asCopy(
  store: ConfigStore,
  vmid: number,
  file: GuestConfigFile,
  task: TaskLog,
): GuestConfigFile | undefined {
  const original = findOriginal(store, vmid, file.properties, macsOf(file.properties));
  if (!original) return undefined;
  task.log(restoredAsCopy(original.vmid));
  const disconnected = keysToDisconnect(original, file.properties, {}, task);
  const renewed = withIdentifiersOf(store, {}, file.properties);
  const renew = (section: ConfigProperties) =>
    withDisconnected(withIdentifiersOf(store, renewed, section), disconnected);
  return {
    ...file,
    properties: renew(file.properties),
    pending: { ...file.pending, properties: renew(file.pending.properties) },
    snapshots: Object.fromEntries(
      Object.entries(file.snapshots).map(([name, saved]) => [name, renew(saved)]),
    ),
  };
}

/** Returns `saved` with the MAC addresses and identifiers of `current`, and with new ones where that has none. */
function withIdentifiersOf(
  store: ConfigStore,
  current: ConfigProperties,
  saved: ConfigProperties,
): ConfigProperties {
  const values: Record<string, string> = { ...saved };
  const keep = (key: string, pattern: RegExp, generate: () => string) => {
    const text = saved[key];
    if (text !== undefined)
      values[key] = text.replace(pattern, () => current[key]?.match(pattern)?.[0] ?? generate());
  };
  for (const key of netKeysOf(saved)) keep(key, macPattern, () => generateUniqueMac(store));
  keep('smbios1', uuidPattern, randomUUID);
  keep('vmgenid', /^.+-.+$/, randomUUID);
  return values;
}

/** Returns the network devices that have an IP address of the original, and warns about each. */
function keysToDisconnect(
  original: { readonly vmid: number; readonly properties: ConfigProperties },
  restored: ConfigProperties,
  changes: ConfigProperties,
  task: TaskLog,
): string[] {
  const taken = netKeysOf(original.properties).flatMap((key) => staticAddressesOf(original.properties, key));
  return netKeysOf(restored).filter((key) => {
    const address = staticAddressesOf(restored, key).find((own) => taken.includes(own));
    if (address === undefined || key in changes) return false;
    task.warn(
      msg`[backup.copyDisconnected] ${key} is disconnected, because guest ${original.vmid} has the same address ${address}. Change the address, and then connect the network device`,
    );
    return true;
  });
}

export function withDisconnected(properties: ConfigProperties, keys: readonly string[]): ConfigProperties {
  const changed = Object.entries(properties)
    .filter(([key]) => keys.includes(key))
    .map(([key, text]) => [key, `${text.replace(/,link_down=[^,]*/, '')},link_down=1`]);
  return { ...properties, ...Object.fromEntries(changed) };
}
