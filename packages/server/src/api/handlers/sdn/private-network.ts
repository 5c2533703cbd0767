/** Proposes and creates private networks. A node loads this file with the first such request. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { sdnPrivateCreate, sdnPrivateProposal } from '@ryokan/api/methods/sdn/overview.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { generateUniqueMac } from '../../../guests/core/config/mac-address.ts';
import { interfaces, routes } from '../../../network/bridge.ts';
import { authorizeVnetName } from '../../../network/sdn/config/access.ts';
import { readPendingConfig, readRunningConfig } from '../../../network/sdn/config/documents.ts';
import {
  proposeNetwork,
  type Site,
  standardMtu,
  withPrivateNetwork,
} from '../../../network/sdn/config/private-network.ts';
import { isFrrInstalled } from '../../../network/sdn/routing/frr.ts';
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
    unusedMac: generateUniqueMac(store),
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
  // Pending objects that cannot be applied would block every later apply.
  if (proposal.type === 'evpn' && !isFrrInstalled())
    throw new RyokanError(
      'state',
      msg(
        'sdnConfig.privateNeedsFrr',
      )`Outside access in a cluster needs FRR. On every node, install the packages 'frr' and 'frr-pythontools' and run 'systemctl disable --now frr'. Alternatively, create the network without outside access`,
    );
  const { extra } = await sdnObjects(services, call, 'vnets').change(params, (config) => {
    // A concurrent request may have taken the subnet or VNI.
    proposal = proposeNetwork(config, site, params);
    return withPrivateNetwork(config, site, params, proposal);
  });
  return new Reply(proposal, extra);
}
