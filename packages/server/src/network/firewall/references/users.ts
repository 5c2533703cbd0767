/** The documents that can refer to the datacenter's aliases, IP sets and security groups, and who may see them. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../../access/caller.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { readPrivileges } from '../../sdn/config/access.ts';
import { readPendingConfig, readRunningOrPending } from '../../sdn/config/documents.ts';
import { findById } from '../../sdn/model.ts';
import { clusterFirewall } from '../documents.ts';
import type { Reference } from './references.ts';

export type Documents = Pick<ConfigStore, 'get' | 'list'>;

interface Use {
  readonly path: string;
  readonly place: Reference['place'];
}

const maxListedUses = 10;

export const vmidOfFirewall = (path: string): number | undefined =>
  Number(catalog.guestFirewall.match(path)?.vmid) || undefined;

/** Returns the paths of the datacenter's document and of all node, guest and VNet documents. */
export const firewallPaths = (store: Documents): string[] => [
  clusterFirewall,
  ...[catalog.nodeFirewall, catalog.guestFirewall, catalog.vnetFirewall].flatMap((kind) =>
    kind.list(store).map(({ path }) => path),
  ),
];

/**
 * Throws if there are uses, and names those that the caller may read. The leftover file of a guest that does not exist
 * is not a use, because the API could not change it.
 */
export function assertUnused(
  store: Documents,
  caller: Pick<Caller, 'can'>,
  name: string,
  found: readonly Use[],
): void {
  const uses = found.filter(({ path }) => {
    const vmid = vmidOfFirewall(path);
    return vmid === undefined || store.get(catalog.guestClaim.path(vmid));
  });
  if (uses.length === 0) return;
  const visible = uses.flatMap(({ path, place }) => {
    const owner = visibleOwner(store, caller, path);
    return owner ? [describePlace(owner, place)] : [];
  });
  const listed = [...new Map(visible.map((text) => [String(text), text])).values()];
  const texts = [
    ...listed.slice(0, maxListedUses),
    ...(listed.length > maxListedUses
      ? [msg`[firewall.moreUses] ${listed.length - maxListedUses} more`]
      : []),
    ...(visible.length < uses.length ? [msg`[firewall.hiddenUses] rules that you may not view`] : []),
  ];
  throw new RyokanError(
    'state',
    msg`[firewall.inUse] '${name}' is in use by the firewall: ${joinTexts(texts, ', ')}. Change or remove these entries first`,
  );
}

function visibleOwner(store: Documents, caller: Pick<Caller, 'can'>, path: string): AnyText | false {
  const vmid = vmidOfFirewall(path);
  if (vmid) return caller.can(`/vms/${vmid}`, ['VM.Audit']) && msg`[firewall.ownerGuest] guest ${vmid}`;
  const node = catalog.nodeFirewall.match(path)?.node;
  if (node) return caller.can(`/nodes/${node}`, ['Sys.Audit']) && msg`[firewall.ownerNode] node ${node}`;
  const id = catalog.vnetFirewall.match(path)?.word;
  if (!id) return caller.can('/', ['Sys.Audit']) && msg`[firewall.ownerDatacenter] the datacenter`;
  const vnet = findById([...readPendingConfig(store).vnets, ...readRunningOrPending(store).vnets], id);
  const aclPath = vnet ? `/sdn/zones/${vnet.zone}/${id}` : '/sdn';
  return caller.can(aclPath, readPrivileges, true) && msg`[firewall.ownerVnet] VNet ${id}`;
}

function describePlace(owner: AnyText, place: Reference['place']): AnyText {
  if (place.kind === 'rule') return msg`[firewall.useInRule] rule ${place.pos} of ${owner}`;
  return place.kind === 'group'
    ? msg`[firewall.useInGroup] security group '${place.name}'`
    : msg`[firewall.useInSet] IP set '${place.name}' of ${owner}`;
}
