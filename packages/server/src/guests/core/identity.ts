/**
 * The permanent identity of a guest: `uid` in the `meta` key of its config. Backups contain the config, so they can be
 * attributed to their guest after its VMID has been reused.
 */

import { type CreationDefault, creationDefaults } from '@ryokan/api/methods/guests/creation-defaults.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { randomId } from '../../util/random-id.ts';
import type { ConfigProperties } from './config/config-file.ts';
import { guestOwner, guestProperties, usedVmids } from './guest-store.ts';

export interface GuestIdentity {
  readonly uid: string | undefined;
  /** Config values that rarely change and differ between guests. They attribute the backups that have no uid. */
  readonly fingerprint: string;
  /** When the guest got its uid in its cluster, in ms. It tells apart the instances of one guest at several sites. */
  readonly rtime?: number | undefined;
}

/** Reads one member of a property string. Unlike the schema, this tolerates members from later versions. */
const memberOf = (text: string | undefined, name: string): string | undefined =>
  text
    ?.split(',')
    .find((member) => member.startsWith(`${name}=`))
    ?.slice(name.length + 1);

const uidOf = ({ meta }: ConfigProperties): string | undefined => memberOf(meta, 'uid');

/** Returns the members of `meta` that guest lists show. */
export function uidFields(properties: ConfigProperties): { uid?: string; rtime?: number } {
  const uid = uidOf(properties);
  const rtime = Number(memberOf(properties.meta, 'rtime'));
  return uid === undefined ? {} : { uid, ...(Number.isSafeInteger(rtime) ? { rtime } : {}) };
}

export function identityOf(properties: ConfigProperties): GuestIdentity {
  const { meta, smbios1, net0, hostname, name } = properties;
  const distinctive = memberOf(smbios1, 'uuid') ?? memberOf(net0, 'hwaddr') ?? hostname ?? name;
  return {
    uid: undefined,
    ...uidFields(properties),
    fingerprint: JSON.stringify([memberOf(meta, 'ctime'), distinctive]),
  };
}

/** Compares the uids, or the fingerprints if one of the two has no uid. */
export const isSameGuest = (a: GuestIdentity, b: GuestIdentity): boolean =>
  a.uid !== undefined && b.uid !== undefined ? a.uid === b.uid : a.fingerprint === b.fingerprint;

/** Sets members of `meta`, or removes those that are undefined. */
function withMeta(
  { meta, ...properties }: ConfigProperties,
  changes: Readonly<Record<string, string | undefined>>,
): ConfigProperties {
  const kept = (meta?.split(',') ?? []).filter(
    (member) => !Object.hasOwn(changes, member.split('=')[0] ?? ''),
  );
  const added = Object.entries(changes).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${value}`],
  );
  const members = [...kept, ...added];
  return members.length === 0 ? properties : { ...properties, meta: members.join(',') };
}

export const withoutUid = (properties: ConfigProperties): ConfigProperties =>
  withMeta(properties, { rtime: undefined, uid: undefined });

/** Returns the config without the members of `meta` that Proxmox VE may reject. */
export const withPortableMeta = (properties: ConfigProperties): ConfigProperties =>
  withMeta(withoutUid(properties), Object.fromEntries(creationDefaults.map((name) => [name, undefined])));

/** Adds a default to the values of a new guest. */
export function recordCreationDefault(values: Record<string, string>, name: CreationDefault): void {
  Object.assign(values, withMeta(values, { [name]: '1' }));
}

/** Returns a config that replaces `current`, such as that of a snapshot, with the uid of `current`. */
export const withUidOf = (current: ConfigProperties, properties: ConfigProperties): ConfigProperties =>
  withMeta(properties, { rtime: memberOf(current.meta, 'rtime'), uid: uidOf(current) });

const assignUid = (properties: ConfigProperties, uid = randomId()): ConfigProperties =>
  withMeta(properties, { rtime: String(Date.now()), uid });

/** Returns the config for a new guest or a clone. Its creation time keeps it from matching an older fingerprint. */
export const withNewIdentity = (properties: ConfigProperties): ConfigProperties =>
  assignUid(withMeta(properties, { ctime: String(Math.floor(Date.now() / 1000)) }));

/**
 * Returns the config from a backup for a guest that keeps its identity. The fingerprint of another guest is not
 * taken over, because that guest's backups without a uid would then be pruned, and be readable by this guest's users.
 */
export function withIdentityOf(current: ConfigProperties, backup: ConfigProperties): ConfigProperties {
  const properties = withUidOf(current, backup);
  if (isSameGuest(identityOf(current), identityOf(backup))) return properties;
  const ctime = memberOf(current.meta, 'ctime');
  if (ctime !== memberOf(backup.meta, 'ctime')) return withMeta(properties, { ctime });
  return withMeta(properties, { ctime: String(Math.floor(Date.now() / 1000)) });
}

/** Adds a uid to the config of an existing guest that has none. Its fingerprint stays the same. */
export const withUid = (properties: ConfigProperties): ConfigProperties =>
  uidOf(properties) === undefined ? assignUid(properties) : properties;

/** Returns the config for a new instance of the same guest, whose original may live on at another site. */
export const withNewInstance = (properties: ConfigProperties): ConfigProperties =>
  assignUid(properties, uidOf(properties));

/**
 * Returns the config of a restored guest. A guest that is replaced by its own backup keeps its uid, as does any
 * guest with `keepsUid`. Otherwise the backup's uid is used, unless another guest has it, so that retention
 * does not prune the replaced guest's backups.
 */
export function withRestoredIdentity(
  store: ConfigStore,
  current: ConfigProperties,
  restored: ConfigProperties,
  keepsUid = false,
): ConfigProperties {
  const present = identityOf(current);
  const backup = identityOf(restored);
  const { uid } = backup;
  if (present.uid !== undefined && (keepsUid || isSameGuest(present, backup)))
    return withIdentityOf(current, restored);
  return withAdoptedUid(store, restored, uid);
}

export const vmidWithUid = (store: ConfigStore, uid: string): number | undefined =>
  [...usedVmids(store)].find((vmid) => currentIdentity(store, vmid)?.uid === uid);

/** Gives a guest the uid that it had elsewhere, or a new one if it had none or another guest has it. */
export const withAdoptedUid = (
  store: ConfigStore,
  properties: ConfigProperties,
  uid: string | undefined,
): ConfigProperties =>
  assignUid(properties, uid !== undefined && vmidWithUid(store, uid) === undefined ? uid : undefined);

/** Reports ask for every guest, several times. The properties of an unchanged config are the same object. */
const identities = new WeakMap<ConfigProperties, GuestIdentity>();

/** Returns the identity of the guest that has this VMID on any node, or undefined if there is none. */
export function currentIdentity(store: ConfigStore, vmid: number): GuestIdentity | undefined {
  const owner = guestOwner(store, vmid);
  return (
    owner && identities.getOrInsertComputed(guestProperties(store, owner.type, owner.node, vmid), identityOf)
  );
}

/** Returns the time in ms at which the guest with this VMID got its uid, or 0 if that is unknown. */
export function uidTime(store: ConfigStore, vmid: number): number {
  const owner = guestOwner(store, vmid);
  const meta = owner && guestProperties(store, owner.type, owner.node, vmid).meta;
  return Number(memberOf(meta, 'rtime')) || 0;
}
