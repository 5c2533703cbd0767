/** Creates, removes and applies private networks without touching the pending changes of other users. */
import { isDeepStrictEqual } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { interfaces, routes } from '../../network/bridge.ts';
import { changeSdn, prepareZones } from '../../network/sdn/config/change.ts';
import { readHost } from '../../network/sdn/config/cluster-rules.ts';
import { readPendingConfig, readRunningConfig } from '../../network/sdn/config/documents.ts';
import {
  type NewPrivateNetwork,
  ownerWrites,
  privateNetworkProblem,
  privateNetworksIn,
  type Site,
  standardMtu,
  withoutPrivateNetworks,
  withPrivateNetworks,
} from '../../network/sdn/config/private-network.ts';
import type { Services } from '../../node/services.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { applySdn } from './apply.ts';

export async function readSite({ store, settings }: Services): Promise<Site> {
  const members = Object.entries(readMembers(store)?.nodes ?? {})
    .filter(([, { leaving }]) => !leaving)
    .map(([node, { address }]) => ({ node, address }));
  const own = members.find(({ node }) => node === settings.node)?.address;
  const links = await interfaces();
  return {
    members,
    routes: (await routes()).map(({ destination }) => destination),
    interfaces: links.map(({ name }) => name),
    mtu: links.find(({ addresses }) => addresses.some(({ address }) => address === own))?.mtu ?? standardMtu,
    running: readRunningConfig(store),
  };
}

/** Does nothing if the networks have no pending changes. */
export async function applyPrivateNetworks(
  services: Services,
  task: TaskContext,
  ids: readonly string[],
): Promise<void> {
  const { store } = services;
  const running = privateNetworksIn(readRunningConfig(store));
  const pending = privateNetworksIn(readPendingConfig(store));
  const changed = ids.filter((id) => !isDeepStrictEqual(running.get(id), pending.get(id)));
  if (changed.length > 0) await applySdn(services, task, () => prepareZones(store, changed));
}

export interface PrivateNetworksChange {
  /** A network whose ID is given and that exists with the same label is only applied, so a request can be repeated. */
  readonly create?: readonly NewPrivateNetwork[];
  /** IDs that no private network has are skipped. */
  readonly remove?: readonly string[];
  /** Further networks whose pending changes are applied. */
  readonly apply?: readonly string[];
}

/** Replaces the characters that an alias cannot have. */
const asLabel = (text = '') =>
  text
    .replace(/[\p{Cc}\u2028\u2029"$%`\\]/gu, ' ')
    .slice(0, 256)
    .trim();

/** Stores the change in one transaction and applies it once. Returns the IDs for `create`. The caller checks permissions. */
export async function changePrivateNetworks(
  services: Services,
  task: TaskContext,
  { create = [], remove = [], apply = [] }: PrivateNetworksChange,
): Promise<string[]> {
  const { store, settings } = services;
  const problem = create.length > 0 ? privateNetworkProblem() : undefined;
  if (problem) throw new RyokanError('unsupported', problem);
  const requests = create.map((request) => ({ ...request, label: asLabel(request.label) }));
  let ids: string[] = [];
  if (create.length + remove.length > 0) {
    const [site, host] = [await readSite(services), await readHost(store, settings.node)];
    const owners = () =>
      new Map(requests.flatMap(({ pool }, index) => (pool ? [[ids[index] ?? '', pool]] : [])));
    await changeSdn(
      store,
      { author: task.user, host },
      (pending) => {
        const remaining = withoutPrivateNetworks(pending, remove);
        const existing = privateNetworksIn(remaining);
        const missing = requests.filter(({ vnet = '', label }) => {
          const network = existing.get(vnet);
          return !network || (network.vnet.alias ?? '') !== label;
        });
        const { config, created } = withPrivateNetworks(remaining, site, missing);
        const newIds = new Map(missing.map((request, index) => [request, created[index]?.vnet]));
        ids = requests.map((request) => newIds.get(request) ?? request.vnet ?? '');
        return config;
      },
      () => ownerWrites(store, owners()),
    );
  }
  await applyPrivateNetworks(services, task, [...ids, ...remove, ...apply]);
  return ids;
}
