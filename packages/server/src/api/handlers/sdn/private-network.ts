/** Proposes and creates private networks. A node loads this file with the first such request. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { sdnPrivateCreate, sdnPrivateProposal } from '@ryokan/api/methods/sdn/overview.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { interfaces, routes } from '../../../network/bridge.ts';
import { authorizeVnetName } from '../../../network/sdn/config/access.ts';
import { readPendingConfig, readRunningConfig } from '../../../network/sdn/config/documents.ts';
import {
  proposeNetwork,
  type Site,
  standardMtu,
  withPrivateNetwork,
} from '../../../network/sdn/config/private-network.ts';
import type { Services } from '../../../node/services.ts';
import { type Call, Reply } from '../../handler-table.ts';
import { sdnObjects } from './objects.ts';

async function readSite({ store, settings }: Services): Promise<Site> {
  const members = Object.entries(readMembers(store)?.nodes ?? {})
    .filter(([, { leaving }]) => !leaving)
    .map(([node, { address }]) => ({ node, address }));
  const own = members.find(({ node }) => node === settings.node)?.address;
  const link = (await interfaces()).find(({ addresses }) => addresses.some(({ address }) => address === own));
  return {
    members,
    routes: (await routes()).map(({ destination }) => destination),
    mtu: link?.mtu ?? standardMtu,
    running: readRunningConfig(store),
  };
}

export const propose = async (services: Services, params: ParamsOf<typeof sdnPrivateProposal>) =>
  proposeNetwork(readPendingConfig(services.store), await readSite(services), params);

export async function create(
  services: Services,
  call: Call,
  params: ParamsOf<typeof sdnPrivateCreate>,
): Promise<Reply> {
  authorizeVnetName(services.store, call, params.vnet);
  const site = await readSite(services);
  let proposal = proposeNetwork(readPendingConfig(services.store), site, params);
  const { extra } = await sdnObjects(services, call, 'vnets').change(params, (config) => {
    // A concurrent request may have taken the subnet or VNI.
    proposal = proposeNetwork(config, site, params);
    return withPrivateNetwork(config, params, proposal);
  });
  return new Reply(proposal, extra);
}
