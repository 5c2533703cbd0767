/** Handlers that treat a private network as one object. A node loads this file with the first such request. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import type {
  sdnPrivateCreate,
  sdnPrivateDelete,
  sdnPrivateGet,
  sdnPrivateProposal,
  sdnPrivateUpdate,
} from '@ryokan/api/methods/sdn/overview.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { poolsByVnet } from '../../../network/bridge-owners.ts';
import { authorizeVnetName, seesObject } from '../../../network/sdn/config/access.ts';
import { prepareZones } from '../../../network/sdn/config/change.ts';
import { readPendingConfig, readRunningConfig } from '../../../network/sdn/config/documents.ts';
import {
  isVnetId,
  listPrivateNetworks,
  networkProposer,
  ownerWrites,
  privateNetworkProblem,
  privateNetworksIn,
  requirePrivateNetwork,
  withChangedNetwork,
  withoutPrivateNetworks,
  withPrivateNetworks,
} from '../../../network/sdn/config/private-network.ts';
import type { SdnConfig } from '../../../network/sdn/model.ts';
import type { Services } from '../../../node/services.ts';
import { assertClientStaysConnected } from '../../../procedures/sdn/apply.ts';
import { applyPrivateNetworks, readSite } from '../../../procedures/sdn/private-networks.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { authorizePermissionChange } from '../../authorize.ts';
import { type Call, Reply } from '../../handler-table.ts';
import { sdnObjects } from './objects.ts';

const networksIn = (...configs: SdnConfig[]) =>
  configs.flatMap((config) => [...privateNetworksIn(config).values()]);

const visibleNetworks = (call: Call, ...configs: SdnConfig[]) =>
  networksIn(...configs).filter(({ vnet }) => seesObject(call, 'vnets', vnet));

function authorizeNetwork(call: Call, name: string, ...configs: SdnConfig[]) {
  const network = requirePrivateNetwork(visibleNetworks(call, ...configs), name);
  const { id } = network.zone;
  for (const path of [`/sdn/zones/${id}`, `/sdn/zones/${id}/${id}`]) call.authorize(path, ['SDN.Allocate']);
  return network;
}

/** The users of the pool gain the use of the network, and the users of its former pools lose it. */
function authorizeOwnerChange({ store }: Services, call: Call, id: string, pool: string): void {
  const path = `/sdn/zones/${id}/${id}`;
  authorizePermissionChange(path, call);
  if (pool) call.authorize(path, ['SDN.Use']);
  for (const name of [pool, ...(poolsByVnet(store).get(`${id}/${id}`) ?? [])].filter(Boolean))
    call.authorize(`/pool/${name}`, ['Pool.Allocate']);
}

/** A label also identifies its network in commands. */
function assertLabelFree(config: SdnConfig, label: string | undefined, ownId?: string): void {
  if (
    label &&
    networksIn(config).some(({ vnet }) => vnet.id !== ownId && [vnet.id, vnet.alias].includes(label.trim()))
  )
    throw new RyokanError(
      'exists',
      msg`[sdnConfig.labelTaken] a private network named '${label}' already exists`,
    );
}

export async function propose(services: Services, params: ParamsOf<typeof sdnPrivateProposal>) {
  const proposal = networkProposer(readPendingConfig(services.store), await readSite(services))(params);
  const problem = privateNetworkProblem();
  return { ...proposal, ...(problem ? withTexts({ problem }) : {}) };
}

export async function create(
  services: Services,
  call: Call,
  params: ParamsOf<typeof sdnPrivateCreate>,
): Promise<Reply> {
  const { store } = services;
  const vnet = params.vnet !== undefined && isVnetId(params.vnet) ? params.vnet : undefined;
  const label = params.label ?? (vnet ? undefined : params.vnet);
  if (!vnet && !label?.trim())
    throw new ParameterError({ vnet: msg`[sdnConfig.nameRequired] specify a name for the network` });
  if (vnet) authorizeVnetName(store, call, vnet);
  const site = await readSite(services);
  let created: ResultOf<typeof sdnPrivateCreate> | undefined;
  const { extra } = await sdnObjects(services, call, 'vnets').change(
    params,
    (pending) => {
      assertLabelFree(pending, label);
      // A concurrent request may have taken the ID, subnet or VNI.
      const result = withPrivateNetworks(pending, site, [{ ...params, vnet, label }]);
      [created] = result.created;
      return result.config;
    },
    () => (created ? ownerChange(services, call, created.vnet, params.pool) : []),
  );
  const problem = privateNetworkProblem();
  return new Reply(created, problem ? withTexts({ warnings: [problem] }) : extra);
}

function ownerChange(services: Services, call: Call, id: string, pool: string | undefined) {
  if (pool === undefined) return [];
  authorizeOwnerChange(services, call, id, pool);
  return ownerWrites(services.store, new Map([[id, pool]]));
}

export function describe({ store }: Services, call: Call, name: string): ResultOf<typeof sdnPrivateGet> {
  const { id } = requirePrivateNetwork(visibleNetworks(call, readPendingConfig(store)), name).vnet;
  const [row] = listPrivateNetworks(store).filter(({ vnet }) => vnet === id);
  const { label, subnet, mtu, domain = '', pools = [] } = row ?? {};
  const pool = pools.find((other) => call.can(`/pool/${other}`, ['Pool.Audit']));
  return {
    vnet: id,
    label,
    subnet,
    mtu,
    domain,
    pool,
    snat: row?.snat ? 1 : 0,
    pending: row?.isApplied ? 0 : 1,
  };
}

export function update(
  services: Services,
  call: Call,
  params: ParamsOf<typeof sdnPrivateUpdate>,
): Promise<Reply> {
  const removed = splitList(params.delete ?? '');
  const invalid = removed.find((key) => !['label', 'pool', 'domain'].includes(key) || key in params);
  if (invalid)
    throw new ParameterError({
      delete: msg`[sdnConfig.cannotDelete] cannot delete '${invalid}': the option is unknown, or the request also sets it`,
    });
  const settings: typeof params = { ...params, ...Object.fromEntries(removed.map((key) => [key, ''])) };
  let id = '';
  return sdnObjects(services, call, 'vnets').change(
    params,
    (pending) => {
      const network = authorizeNetwork(call, params.vnet, pending);
      id = network.vnet.id;
      if (settings.label !== network.vnet.alias) assertLabelFree(pending, settings.label, id);
      return withChangedNetwork(pending, network, settings);
    },
    () => ownerChange(services, call, id, settings.pool),
  );
}

export const remove = (
  services: Services,
  call: Call,
  params: ParamsOf<typeof sdnPrivateDelete>,
): Promise<Reply> =>
  sdnObjects(services, call, 'vnets').change(params, (pending) =>
    withoutPrivateNetworks(pending, [authorizeNetwork(call, params.vnet, pending).vnet.id]),
  );

/** A removed network is only in the running configuration. */
const bothConfigs = ({ store }: Services) => [readPendingConfig(store), readRunningConfig(store)];

export function checkApply(services: Services, call: Call, name: string): void {
  const { id } = authorizeNetwork(call, name, ...bothConfigs(services)).zone;
  assertClientStaysConnected(services, prepareZones(services.store, [id]), call.remote);
}

export const apply = (services: Services, task: TaskContext, name: string): Promise<void> =>
  applyPrivateNetworks(services, task, [
    requirePrivateNetwork(networksIn(...bothConfigs(services)), name).zone.id,
  ]);
