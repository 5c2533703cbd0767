/** Lists what a reset or a removal deletes, and what it keeps. `deletion.ts` deletes nothing but this list. */
import { tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { currentIdentity, type GuestIdentity } from '../guests/core/identity.ts';
import { chargedVolumes } from '../guests/core/quota/charged-volumes.ts';
import { isUnfinished, statedSizes } from '../guests/core/quota/footprint.ts';
import { readQuotas } from '../guests/core/quota/quotas.ts';
import { chargedGuest } from '../guests/core/quota/usage.ts';
import { guestsByBridge } from '../network/sdn/config/cluster-rules.ts';
import { type Member, parentOf, type StoredClass } from './documents.ts';
import { isGroupOfOtherClass, ownGroupOf } from './enrollment.ts';
import { membersWithNetwork } from './networks.ts';
import { accountsOfClass, guestsInPool, isCreatedAccount, otherGuests, ownGuests } from './ownership.ts';

export interface Selection {
  /** These lose everything. */
  readonly leaving?: readonly Member[];
  /** These lose the guests of the plan's images. */
  readonly resetting?: readonly Member[];
  /** These lose the guests of the images that the plan no longer has. */
  readonly pruning?: readonly Member[];
  /** Leaving members also lose the guests that the class has not created. */
  readonly includesOtherGuests?: boolean | undefined;
  readonly endsClass?: boolean;
}

interface Item {
  readonly id: string;
  readonly name?: string | undefined;
  readonly kept: boolean;
}

interface OfGuest extends Item {
  readonly member: Member;
  readonly vmid: number;
  /** The identity of the guest that had the VMID when the list was made. */
  readonly identity: GuestIdentity | undefined;
}

/** `replacedFrom` is the image from which a reset creates the successor. */
export type GuestHolding = OfGuest & { readonly kind: 'guest'; readonly replacedFrom: string | undefined };
export type VolumeHolding = OfGuest & { readonly kind: 'volume'; readonly node: string };

interface OtherHolding extends Item {
  readonly kind: 'network' | 'account' | 'pool' | 'group';
  /** Undefined for the group and the pool of the class. */
  readonly member?: Member;
  readonly keptBecause?: Text | undefined;
}

export type Holding = GuestHolding | VolumeHolding | OtherHolding;

export const poolKept = (pool: string) =>
  msg`[class.poolKept] Pool '${pool}' is kept, because it has content that the class has not created. Remove that and repeat the action, or use the option 'other-guests'`;

const creationKept = (pool: string, vmid: number) =>
  msg`[class.creationKept] Pool '${pool}' is kept, because guest ${vmid} is still being created in it. Wait for that task, and repeat the action`;

const networkKept = (pool: string, vmid: number) =>
  msg`[class.networkKept] Pool '${pool}' is kept, because guest ${vmid} uses its network. Have that guest disconnected, and repeat the action`;

/** Each member's guests and volumes are in the order in which they can be deleted. */
export function listHoldings(store: ConfigStore, target: StoredClass, selection: Selection): Holding[] {
  const { leaving = [], resetting = [], pruning = [], includesOtherGuests, endsClass } = selection;
  const charges = Map.groupBy(chargedVolumes(store), ({ pool }) => pool);
  // Only the quota record identifies a spare volume. Another volume with the same VMID can be an administrator's.
  const volumes = (member: Member, isWanted: (vmid: number) => boolean) =>
    (charges.get(member.pool) ?? []).flatMap(({ vmid, volid: id, node }): VolumeHolding[] =>
      id !== undefined && vmid !== undefined && isWanted(vmid) && !isAttached(store, vmid, id)
        ? [{ kind: 'volume', id, node, member, vmid, identity: currentIdentity(store, vmid), kept: false }]
        : [],
    );
  const abandoned = (member: Member) => volumes(member, (vmid) => !guestOwner(store, vmid));
  const guest = (member: Member, vmid: number, kept: boolean, replacedFrom?: string): Holding[] => {
    const properties = chargedGuest(store, vmid)?.file.properties;
    const name = properties?.name ?? properties?.hostname;
    const identity = currentIdentity(store, vmid);
    return [
      { kind: 'guest', id: String(vmid), name, member, vmid, identity, kept, replacedFrom },
      ...volumes(member, (id) => id === vmid && !kept),
    ];
  };
  const isPlanned = ({ image }: { readonly image: string }) => target.plan.images.includes(image);
  const data = [
    ...resetting.flatMap((member) => [
      ...abandoned(member),
      ...ownGuests(store, member)
        .filter(isPlanned)
        .flatMap(({ vmid, image }) => guest(member, vmid, false, image)),
    ]),
    ...pruning.flatMap((member) =>
      ownGuests(store, member).flatMap((record) =>
        isPlanned(record) ? [] : guest(member, record.vmid, false),
      ),
    ),
    ...leaving.flatMap((member) => {
      // Not every storage names the base volume of a linked clone, so the guests that are probably newer go first.
      const others = otherGuests(store, member).toReversed();
      const vmids = clonesFirst(store, [...others, ...ownGuests(store, member).map(({ vmid }) => vmid)]);
      const isKept = (vmid: number) =>
        others.includes(vmid) && (!includesOtherGuests || isBeingCreated(store, vmid));
      return [...abandoned(member), ...vmids.flatMap((vmid) => guest(member, vmid, isKept(vmid)))];
    }),
  ];
  const list = [...data, ...listEnrollments(store, target, leaving, data)];
  if (!endsClass) return list;
  const config = readUserConfig(store);
  const kept = list.some((item) => item.kind === 'pool' && item.kept);
  const group = ownGroupOf(config, target);
  if (group !== undefined)
    list.push({ kind: 'group', id: group, kept: kept || isGroupOfOtherClass(store, target, group) });
  const keepsPool = kept || (config.pools.has(target.pool) && !isPoolRemovable(store, target));
  return [...list, { kind: 'pool', id: target.pool, kept: keepsPool }];
}

/** Lists the networks, accounts and pools. A member keeps them while something that is not deleted needs them. */
function listEnrollments(
  store: ConfigStore,
  target: StoredClass,
  members: readonly Member[],
  data: readonly Holding[],
): Holding[] {
  const [accounts, networks] = [accountsOfClass(store, target), membersWithNetwork(store, members)];
  const parents = new Set([...readUserConfig(store).pools.keys()].map(parentOf));
  const deleted = new Set(data.flatMap((item) => (item.kind === 'guest' && !item.kept ? item.vmid : [])));
  const connected = networks.size > 0 ? guestsByBridge(store) : undefined;
  return members.flatMap((member) => {
    const { pool, record } = member;
    const network = networks.has(member) ? record.network : undefined;
    const stranded = connected?.get(network ?? '')?.find(({ vmid }) => network && !deleted.has(vmid));
    const remaining = otherGuests(store, member).filter((vmid) => !deleted.has(vmid));
    const unfinished = remaining.find((vmid) => isBeingCreated(store, vmid));
    const hasContent = parents.has(pool) || remaining.length > 0;
    const contentKept = unfinished === undefined ? poolKept(pool) : creationKept(pool, unfinished);
    const keptBecause = hasContent ? contentKept : stranded && networkKept(pool, stranded.vmid);
    const kept = keptBecause !== undefined;
    const items: Holding[] = network === undefined ? [] : [{ kind: 'network', id: network, member, kept }];
    if (isCreatedAccount(store, member))
      items.push({
        kind: 'account',
        id: record.user,
        name: record.name,
        member,
        kept: kept || !accounts.has(member),
      });
    return [...items, { kind: 'pool', id: pool, member, kept, keptBecause }];
  });
}

/** Such a guest is locked, and has no identity yet by which it could be recognized at its deletion. */
function isBeingCreated(store: ConfigStore, vmid: number): boolean {
  const guest = chargedGuest(store, vmid);
  return guest?.record.pool !== undefined && isUnfinished(guest.file);
}

export function isAttached(store: ConfigStore, vmid: number, volid: string): boolean {
  const file = chargedGuest(store, vmid)?.file;
  return file !== undefined && statedSizes(file).has(volid);
}

/** Returns true if the class has created its pool, and the pool has no ceiling and no content but the members' pools. */
export function isPoolRemovable(store: ConfigStore, { pool, plan, members }: StoredClass): boolean {
  const { pools } = readUserConfig(store);
  const ofMembers = new Set(members.map((member) => member.pool));
  const { storages = [], networks = [] } = pools.get(pool) ?? {};
  return (
    plan.ownsPool === true &&
    [...storages, ...networks].length === 0 &&
    readQuotas(store).get(pool)?.ceiling === undefined &&
    guestsInPool(store, pool).length === 0 &&
    [...pools.keys()].every((id) => parentOf(id) !== pool || ofMembers.has(id))
  );
}

/** Returns the VMIDs of the templates whose base volumes the guest uses. */
function templatesOf(store: ConfigStore, vmid: number): number[] {
  const file = chargedGuest(store, vmid)?.file;
  return [...(file ? statedSizes(file).keys() : [])].flatMap((volid) => {
    const name = tryParseVolumeName(volid.slice(volid.indexOf(':') + 1));
    return name?.kind === 'image' && name.base ? name.base.vmid : [];
  });
}

/** Orders the guests so that each linked clone is deleted before its template, which can be a linked clone too. */
function clonesFirst(store: ConfigStore, vmids: readonly number[]): number[] {
  const ordered: number[] = [];
  const visited = new Set<number>();
  const templates = new Map(vmids.map((vmid) => [vmid, templatesOf(store, vmid)]));
  const visit = (vmid: number) => {
    if (visited.has(vmid)) return;
    visited.add(vmid);
    for (const clone of vmids) if (templates.get(clone)?.includes(vmid)) visit(clone);
    ordered.push(vmid);
  };
  for (const vmid of vmids) visit(vmid);
  return ordered;
}
