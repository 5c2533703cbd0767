/** Handlers for private networks and the diagram. */
import {
  sdnPrivateCreate,
  sdnPrivateDelete,
  sdnPrivateGet,
  sdnPrivateProposal,
  sdnPrivateUpdate,
  sdnTopology,
} from '@ryokan/api/methods/sdn/overview.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';

const load = () => import('./private-network.ts');

export function sdnOverviewHandlers(table: HandlerTable, services: Services): void {
  table.on(sdnPrivateProposal, async (params) => (await load()).propose(services, params));
  table.on(sdnPrivateCreate, async (params, call) => (await load()).create(services, call, params));
  table.on(sdnPrivateGet, async ({ vnet }, call) => (await load()).describe(services, call, vnet));
  table.on(sdnPrivateUpdate, async (params, call) => (await load()).update(services, call, params));
  table.on(sdnPrivateDelete, async (params, call) => (await load()).remove(services, call, params));
  table.on(sdnTopology, async (_params, call) => {
    const { readTopology } = await import('../../../procedures/sdn/topology.ts');
    return readTopology(services, call);
  });
}
