/** Permissions on SDN objects whose ACL path depends on the configuration. */
import { forbidden, RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import type { Caller } from '../../../access/caller.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import { findById, type SdnObject, type Vnet } from '../model.ts';
import { type Options, readPendingConfig, readRunningConfig } from './documents.ts';
import type { KindName } from './kinds.ts';
import { missingObject } from './problem.ts';

export const readPrivileges: readonly Privilege[] = ['SDN.Audit', 'SDN.Allocate'];

/** Returns a pending or running VNet on which the caller has one of the privileges. */
export function authorizeVnet(
  store: StoreView,
  caller: Pick<Caller, 'can'>,
  id: string,
  privileges: readonly Privilege[],
): Vnet {
  const vnet = findById(readPendingConfig(store).vnets, id) ?? findById(readRunningConfig(store).vnets, id);
  // Clients with permissions on only one zone rely on this error to detect that a VNet is gone.
  if (!vnet) throw new RyokanError('not-found', missingObject('vnets', id));
  authorizeOn(caller, vnet, privileges);
  return vnet;
}

/** A name that is still applied in another zone belongs to that zone, whose guests are connected to it. */
export function authorizeVnetName(store: StoreView, caller: Pick<Caller, 'can'>, id: string): void {
  const applied = findById(readRunningConfig(store).vnets, id);
  if (applied) authorizeOn(caller, applied, ['SDN.Allocate']);
}

function authorizeOn(
  caller: Pick<Caller, 'can'>,
  { zone, id }: Vnet,
  privileges: readonly Privilege[],
): void {
  const path = `/sdn/zones/${zone}/${id}`;
  if (!caller.can(path, privileges, true)) throw forbidden(path, privileges);
}

const aclPaths: Readonly<Record<KindName, (object: Options) => string>> = {
  zones: ({ id }) => `zones/${id}`,
  vnets: ({ zone, id }) => `zones/${zone}/${id}`,
  subnets: ({ zone, vnet }) => `zones/${zone}/${vnet}`,
  controllers: ({ id }) => `controllers/${id}`,
  fabrics: ({ id }) => `fabrics/${id}`,
  fabricNodes: ({ fabric_id }) => `fabrics/${fabric_id}`,
  prefixLists: ({ id }) => `prefix-lists/${id}`,
  routeMaps: (entry) => `route-maps/${entry['route-map-id']}`,
  ipams: ({ id }) => `ipams/${id}`,
  dns: ({ id }) => `dns/${id}`,
};

export function seesObject(caller: Pick<Caller, 'can'>, kind: KindName, object: SdnObject): boolean {
  const options: Options = { ...object };
  if (kind === 'fabricNodes' && !caller.can(`/nodes/${options.node_id}`, ['Sys.Audit', 'Sys.Modify'], true))
    return false;
  return caller.can(`/sdn/${aclPaths[kind](options)}`, readPrivileges, true);
}
