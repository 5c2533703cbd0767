/**
 * Decides which backups of a guest this cluster has made. A guest that is restored at a second site keeps its uid, but
 * is a new instance with its own `rtime`, which each of its backups contains. A cluster owns the backups of the instance
 * that it has, and of those that it has destroyed or replaced. No cluster ID is involved, so a guest takes its backups
 * along when its node joins or leaves.
 */
import { readMembers } from '../../cluster/members-document.ts';
import { nodeRestoredAt } from '../../config-store/backup-files.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { keptChanges } from '../../config-store/transaction.ts';
import { guestNodeAt } from '../../guests/core/claims/history.ts';
import { salvageConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, guestPath, readGuest, writeGuest } from '../../guests/core/guest-store.ts';
import {
  currentIdentity,
  type GuestIdentity,
  identityOf,
  isSameGuest,
  withNewInstance,
} from '../../guests/core/identity.ts';
import {
  adoptionOf,
  backupState,
  exemptBackups,
  inspectState,
  type Lineage,
  updateBackupState,
} from './guest-state.ts';
import { type JobRules, jobRulesAt } from './job-rules.ts';

/** `ctime` is the time of the backup, in seconds since the epoch. */
export interface Ownership {
  isOwn(identity: GuestIdentity, ctime: number): boolean;
  /** Returns true for a backup of the present guest that this cluster is not known to have made. */
  isOfOtherSite(identity: GuestIdentity, ctime: number): boolean;
}

type Site = Pick<GuestServices, 'store' | 'paths' | 'settings'>;

interface Instance {
  readonly guest: GuestIdentity;
  /** See `Lineage.own`. */
  readonly own: readonly number[];
}

const withoutUid = 0;
/** A backup's time is moved ahead of that of the previous backup, so it can be a little later than the truth. */
const timeMarginMs = 60_000;
/** Marks the point in a config's history before which it is the history of the original node. */
const takeoverAuthor = 'restore-node';

export const instanceOf = ({ rtime }: GuestIdentity): number => rtime ?? withoutUid;

/** Returns the records that every prune has to respect. */
export function pruneRecords(site: Site & Pick<GuestServices, 'storage'>) {
  const rules = new Map<string, (vmid: number) => JobRules>();
  return {
    ...exemptBackups(site.store),
    jobRulesOf(storage: string, vmid: number) {
      const rulesOf = rules.get(storage) ?? jobRulesAt(site, { kind: 'storage', storage });
      rules.set(storage, rulesOf);
      return rulesOf(vmid);
    },
    adoptionOf: (vmid: number) => adoptionOf(site.store, vmid),
    ownershipOf: (vmid: number, identities?: readonly GuestIdentity[]) => ownershipOf(site, vmid, identities),
  };
}

/**
 * `identities` are all that the caller will ask about. If they are those of the present
 * instance, the history is not searched.
 */
export async function ownershipOf(
  site: Site,
  vmid: number,
  identities?: readonly GuestIdentity[],
): Promise<Ownership> {
  const present = currentIdentity(site.store, vmid);
  const isPresent = (identity: GuestIdentity) =>
    present !== undefined && isSameGuest(present, identity) && instanceOf(present) === instanceOf(identity);
  const instances: Instance[] =
    present && identities?.every(isPresent) && !(await awaitsTakeover(site, vmid))
      ? [{ guest: present, own: [] }]
      : await ownInstances(site, vmid);
  const isOwn = (identity: GuestIdentity, ctime: number) =>
    instances.some(({ guest, own }) => {
      if (!isSameGuest(guest, identity)) return false;
      if (instanceOf(guest) === instanceOf(identity)) return true;
      // Once the guest has a uid, a backup without one comes from elsewhere, such as a Proxmox VE host.
      const isTooLate = identity.uid === undefined && ctime * 1000 > instanceOf(guest) + timeMarginMs;
      return !isTooLate && own.includes(instanceOf(identity));
    });
  return {
    isOwn,
    isOfOtherSite: (identity, ctime) =>
      present !== undefined && isSameGuest(identity, present) && !isOwn(identity, ctime),
  };
}

/** Returns undefined unless the record describes the present instance. */
function lineageOf(store: ConfigStore, vmid: number): Lineage | undefined {
  const { lineage } = backupState(store, vmid);
  return lineage?.rtime === currentIdentity(store, vmid)?.rtime ? lineage : undefined;
}

/** Call before a restore from a backup of `saved` writes the config of `restored`. */
export async function recordRestore(
  site: Site,
  vmid: number,
  restored: GuestIdentity,
  saved: GuestIdentity,
): Promise<void> {
  const { store } = site;
  const { rtime } = restored;
  if (rtime === undefined || rtime === currentIdentity(store, vmid)?.rtime) return;
  const own = await predecessors(site, vmid, restored);
  await updateBackupState(store, vmid, { lineage: { rtime, own, origins: [instanceOf(saved)] } });
}

/**
 * Returns the write that gives a guest from another host its first backup state. Its backups without a uid are those
 * of that host, which may have kept them longer than any job here.
 */
export function importedBackupState(vmid: number, imported: GuestIdentity) {
  const lineage = { rtime: instanceOf(imported), own: [], origins: [withoutUid] };
  return { path: catalog.backupState.path(vmid), text: catalog.backupState.format({ lineage }) };
}

/** Returns the present instance and all that it descends from. */
export function ancestryOf(store: ConfigStore, vmid: number): number[] {
  const { own = [withoutUid], origins = [] } = lineageOf(store, vmid) ?? {};
  return [currentIdentity(store, vmid)?.rtime ?? withoutUid, ...own, ...origins];
}

/**
 * Call before a backup or an adoption. Completes a pending takeover, and records the predecessors of a guest that an
 * earlier release has restored, before the config history forgets them.
 */
export async function settleOwnership(site: Site, vmid: number): Promise<void> {
  const { store } = site;
  if (await awaitsTakeover(site, vmid))
    await takeOverGuest(store, vmid, nodeRestoredAt(site.paths.root) ?? 0);
  const guest = currentIdentity(store, vmid);
  if (guest?.rtime === undefined || lineageOf(store, vmid) || inspectState(store, vmid).damage) return;
  const own = await predecessors(site, vmid, guest);
  if (own.some((rtime) => rtime !== withoutUid))
    await updateBackupState(store, vmid, { lineage: { rtime: guest.rtime, own } });
}

/** A restored cluster member cannot change any config at its first start, and may get the guests of lost nodes later. */
async function awaitsTakeover({ store, paths, settings }: Site, vmid: number): Promise<boolean> {
  const restoredAtMs = nodeRestoredAt(paths.root);
  const guest = restoredAtMs === undefined ? undefined : currentIdentity(store, vmid);
  if (!restoredAtMs || !guest || instanceOf(guest) >= restoredAtMs) return false;
  const members = readMembers(store);
  if (!members) return true;
  const node = await guestNodeAt(store, vmid, restoredAtMs);
  return node !== undefined && (node === settings.node || !members.nodes[node]);
}

/** Makes a guest from before `restore-node` a new instance, which owns none of the backups of the original node. */
export async function takeOverGuest(store: ConfigStore, vmid: number, restoredAtMs: number): Promise<void> {
  const owner = guestOwner(store, vmid);
  if (!owner) return;
  const guest = readGuest(store, owner.type, owner.node, vmid);
  const original = identityOf(guest.file.properties);
  if (instanceOf(original) >= restoredAtMs) return;
  const properties = withNewInstance(guest.file.properties);
  const { rtime } = identityOf(properties);
  if (rtime === undefined) return;
  const lineage = { rtime, own: [], origins: ancestryOf(store, vmid) };
  // The config comes last, so that an interrupted takeover is repeated. A damaged state already stops all retention.
  if (!inspectState(store, vmid).damage)
    await updateBackupState(store, vmid, { lineage, adopted: undefined });
  await writeGuest(store, guest, { ...guest.file, properties }, takeoverAuthor, { recordsFact: true });
}

async function predecessors(site: Site, vmid: number, successor: GuestIdentity): Promise<number[]> {
  const rtimes = (await ownInstances(site, vmid))
    .filter(({ guest }) => isSameGuest(guest, successor))
    .flatMap(({ guest, own }) => [instanceOf(guest), ...own]);
  return [...new Set(rtimes)].filter((rtime) => rtime !== successor.rtime);
}

async function ownInstances(site: Site, vmid: number): Promise<Instance[]> {
  if (await awaitsTakeover(site, vmid)) return [];
  const { store, paths } = site;
  const restoredAtMs = nodeRestoredAt(paths.root) ?? 0;
  const ended = (await endedInstances(store, vmid)).filter((guest) => instanceOf(guest) >= restoredAtMs);
  // The state is removed with its guest, so that of an ended instance is only in the history.
  const states = ended.length > 0 ? await store.history(catalog.backupState.path(vmid), keptChanges) : [];
  const lineages = [
    backupState(store, vmid).lineage,
    ...states.map(({ text }) => catalog.backupState.inspect(text ?? '{}').value?.lineage),
  ];
  return [currentIdentity(store, vmid) ?? [], ended].flat().map((guest) => ({
    guest,
    own: lineages.find((lineage) => lineage?.rtime === instanceOf(guest))?.own ?? [withoutUid],
  }));
}

/** Returns the instances that were destroyed or replaced here. One that has moved to another node has not ended. */
async function endedInstances(store: ConfigStore, vmid: number): Promise<GuestIdentity[]> {
  const claims = await store.history(catalog.guestClaim.path(vmid), keptChanges);
  const removals = new Set(claims.filter(({ text }) => text === null).map(({ revision }) => revision));
  const present = guestOwner(store, vmid);
  const ended: { readonly guest: GuestIdentity; readonly time: number }[] = [];
  let takeoverMs = 0;
  for (const claim of new Set(claims.flatMap(({ text }) => text?.trim() ?? []))) {
    const [type, node = ''] = claim.split(' ');
    // The guests of a node that is no longer in this cluster were removed only from this side.
    if (present && node !== present.node && !readMembers(store)?.nodes[node]) continue;
    const changes = await store.history(guestPath(type === 'lxc' ? 'lxc' : 'qemu', node, vmid), keptChanges);
    let guest: GuestIdentity | undefined;
    for (const { text, revision, time, author } of changes.toReversed()) {
      const properties = text === null ? undefined : salvageConfigFile(text).file.properties;
      if (properties?.lock === 'create') continue;
      const next = properties && identityOf(properties);
      if (author === takeoverAuthor) takeoverMs = Math.max(takeoverMs, time);
      const hasEnded = next ? guest && isReplaced(guest, next) : removals.has(revision);
      if (guest && hasEnded) ended.push({ guest, time });
      guest = next;
    }
  }
  return ended.filter(({ time }) => time > takeoverMs).map(({ guest }) => guest);
}

/** A guest that merely gets its first uid stays the same instance. */
const isReplaced = (guest: GuestIdentity, next: GuestIdentity): boolean =>
  guest.rtime !== next.rtime && (guest.uid !== undefined || !isSameGuest(guest, next));
