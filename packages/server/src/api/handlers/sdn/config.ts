/** Handlers for zones, VNets, subnets, IPAM and DNS entries, and for the pending state of the SDN configuration. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { sdnDns, sdnIpams } from '@ryokan/api/methods/sdn/addresses.ts';
import { sdnIndex, sdnLock, sdnPending, sdnRollback, sdnUnlock } from '@ryokan/api/methods/sdn/apply.ts';
import { sdnSubnets, sdnVnets, sdnZones } from '@ryokan/api/methods/sdn/networks.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { generateUniqueMac } from '../../../guests/core/config/mac-address.ts';
import { authorizeVnet, authorizeVnetName, readPrivileges } from '../../../network/sdn/config/access.ts';
import { readPendingConfig } from '../../../network/sdn/config/documents.ts';
import { missingObject } from '../../../network/sdn/config/problem.ts';
import { findById } from '../../../network/sdn/model.ts';
import type { Services } from '../../../node/services.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { urlReach } from '../../policy/url-policy.ts';
import { collection } from './collection.ts';
import { routingConfigHandlers } from './routing-config.ts';

export function sdnConfigHandlers(table: HandlerTable, services: Services): void {
  pendingHandlers(table, services);
  zoneHandlers(table, services);
  vnetHandlers(table, services);
  subnetHandlers(table, services);
  serverHandlers(table, services);
  routingConfigHandlers(table, services);
}

function pendingHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const load = () => import('../../../network/sdn/config/change.ts');
  const isApplying = () =>
    services.tasks.list({ source: 'active', typefilter: 'reloadnetworkall' }).rows.length > 0;
  table.on(sdnIndex, () => childrenOf(sdnIndex, 'id'));
  table.on(sdnPending, async (_params, call) =>
    (await import('./objects.ts')).describePending(services, call),
  );
  table.on(sdnLock, async (params, call) =>
    (await load()).lockSdn(store, call.user, params['allow-pending'] ?? false, isApplying()),
  );
  table.on(sdnUnlock, async ({ 'lock-token': lockToken, force }, call) => {
    await (await load()).unlockSdn(store, { author: call.user, lockToken }, force);
    return null;
  });
  table.on(sdnRollback, async ({ 'lock-token': lockToken, 'release-lock': releaseLock }, call) => {
    await (await load()).rollBackSdn(store, { author: call.user, lockToken, releaseLock }, isApplying());
    return null;
  });
}

function zoneHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const on = collection(table, services, 'zones');
  on(sdnZones.list, (zones, params) => zones.list(params, { type: params.type }));
  on(sdnZones.get, (zones, params) => zones.get(params.zone, params));
  // The gateways of an EVPN zone need the same MAC address on all nodes, or guests lose them in a migration.
  on(sdnZones.create, (zones, { zone: id, type, ...params }) =>
    zones.create({ id, type }, type === 'evpn' ? { mac: generateUniqueMac(store), ...params } : params),
  );
  on(sdnZones.update, (zones, { zone: id, ...params }) => {
    const removed = splitList(params.delete ?? '');
    if (!removed.includes('mac') || findById(readPendingConfig(store).zones, id)?.type !== 'evpn')
      return zones.update(id, params);
    return zones.update(id, {
      mac: generateUniqueMac(store),
      ...params,
      delete: removed.filter((key) => key !== 'mac').join(','),
    });
  });
  on(sdnZones.remove, (zones, params) => zones.remove(params.zone, params));
}

function vnetHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const on = collection(table, services, 'vnets');
  on(sdnVnets.list, (vnets, params) => vnets.list(params));
  on(sdnVnets.get, (vnets, params, call) =>
    vnets.get(authorizeVnet(store, call, params.vnet, readPrivileges).id, params),
  );
  on(sdnVnets.create, (vnets, params, call) => {
    authorizeVnetName(store, call, params.vnet);
    return vnets.create({ id: params.vnet, type: 'vnet' }, params);
  });
  on(sdnVnets.update, (vnets, params, call) => {
    const { id, zone } = authorizeVnet(store, call, params.vnet, ['SDN.Allocate']);
    if (params.zone && params.zone !== zone) call.authorize(`/sdn/zones/${params.zone}`, ['SDN.Allocate']);
    return vnets.update(id, params);
  });
  on(sdnVnets.remove, (vnets, params, call) =>
    vnets.remove(authorizeVnet(store, call, params.vnet, ['SDN.Allocate']).id, params),
  );
}

function subnetHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const on = collection(table, services, 'subnets');
  /** The permission on the VNet in the path must not extend to the subnets of other VNets. */
  const ownSubnet = ({ vnet, subnet }: { vnet: string; subnet: string }, call: Call): string => {
    authorizeVnet(store, call, vnet, ['SDN.Allocate']);
    if (findById(readPendingConfig(store).subnets, subnet)?.vnet !== vnet)
      throw new RyokanError('not-found', missingObject('subnets', subnet));
    return subnet;
  };
  on(sdnSubnets.list, (subnets, params, call) =>
    subnets.list(params, { vnet: authorizeVnet(store, call, params.vnet, readPrivileges).id }),
  );
  on(sdnSubnets.get, (subnets, params, call) => {
    authorizeVnet(store, call, params.vnet, readPrivileges);
    return subnets.get(params.subnet, params);
  });
  on(sdnSubnets.create, (subnets, params, call) => {
    const { zone } = authorizeVnet(store, call, params.vnet, ['SDN.Allocate']);
    return subnets.create({ id: `${zone}-${params.subnet.replace('/', '-')}`, type: 'subnet' }, params);
  });
  on(sdnSubnets.update, (subnets, params, call) => subnets.update(ownSubnet(params, call), params));
  on(sdnSubnets.remove, (subnets, params, call) => subnets.remove(ownSubnet(params, call), params));
}

function serverHandlers(table: HandlerTable, services: Services): void {
  /** Nodes connect later, without a caller, so the entry records which addresses the author of its URL may use. */
  const reach = (url: string | undefined, call: Call) => ({
    'url-reach': url && urlReach(services, call.user),
  });
  const onIpam = collection(table, services, 'ipams');
  onIpam(sdnIpams.list, (ipams, { type }) => ipams.list({}, { type }));
  onIpam(sdnIpams.get, (ipams, { ipam }) => ipams.get(ipam));
  onIpam(sdnIpams.create, (ipams, { ipam: id, type, ...params }, call) =>
    ipams.create({ id, type }, { ...params, ...reach(params.url, call) }),
  );
  onIpam(sdnIpams.update, (ipams, params, call) =>
    ipams.update(params.ipam, { ...params, ...reach(params.url, call) }),
  );
  onIpam(sdnIpams.remove, (ipams, params) => ipams.remove(params.ipam, params));
  const onDns = collection(table, services, 'dns');
  onDns(sdnDns.list, (servers) => servers.list({}));
  onDns(sdnDns.get, (servers, { dns }) => servers.get(dns));
  onDns(sdnDns.create, (servers, { dns: id, type, ...params }, call) =>
    servers.create(
      { id, type },
      { reversemaskv6: params.reversev6mask, ...params, ...reach(params.url, call) },
    ),
  );
  onDns(sdnDns.update, (servers, params, call) =>
    servers.update(params.dns, { ...params, ...reach(params.url, call) }),
  );
  onDns(sdnDns.remove, (servers, params) => servers.remove(params.dns, params));
}
