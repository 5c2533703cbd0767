/** Handlers for the state of fabrics and EVPN zones on this node. */
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  nodeSdnFabricIndex,
  nodeSdnFabricInterfaces,
  nodeSdnFabricNeighbors,
  nodeSdnFabricRoutes,
  nodeSdnIpVrf,
  nodeSdnMacVrf,
} from '@ryokan/api/methods/sdn/status.ts';
import { msg } from '@ryokan/api/text.ts';
import { authorizeVnet } from '../../../network/sdn/config/access.ts';
import { readRunningConfig } from '../../../network/sdn/config/documents.ts';
import { requireObject } from '../../../network/sdn/config/objects.ts';
import { readApplied } from '../../../network/sdn/runtime/applied.ts';
import type { Services } from '../../../node/services.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';

const status = () => import('../../../network/sdn/routing/status.ts');

export function routingStateHandlers(table: HandlerTable, services: Services): void {
  const member = (fabric: string) =>
    requireObject(
      'fabricNodes',
      readRunningConfig(services.store).fabricNodes,
      `${fabric}_${services.settings.node}`,
    );
  const requireEvpn = (key: 'zone' | 'name', id: string) => {
    const vnet = readApplied(services.paths.root).plan.vnets.find((other) => other.vrf && other[key] === id);
    if (!vnet)
      throw new RyokanError('not-found', msg`[sdnRouting.notEvpn] '${id}' does not use EVPN on this node`);
    return vnet;
  };
  table.on(nodeSdnFabricIndex, () => childrenOf(nodeSdnFabricIndex, 'subdir'));
  table.on(nodeSdnFabricInterfaces, async ({ fabric }) => (await status()).fabricInterfaces(member(fabric)));
  table.on(nodeSdnFabricRoutes, async ({ fabric }) => (await status()).fabricRoutes(member(fabric)));
  table.on(nodeSdnFabricNeighbors, async ({ fabric }) =>
    (await status()).fabricNeighbors(services.paths, member(fabric)),
  );
  table.on(nodeSdnIpVrf, async ({ zone }) => (await status()).zoneRoutes(requireEvpn('zone', zone).zone));
  table.on(nodeSdnMacVrf, async ({ vnet }, call) => {
    authorizeVnet(services.store, call, vnet, ['SDN.Audit', 'SDN.Allocate']);
    return (await status()).learnedAddresses(services.paths, requireEvpn('name', vnet).tag ?? 0);
  });
}
