/**
 * Lets a node detect that it was removed from its cluster. After a removal, the peers no longer trust the
 * node, which looks like a network failure. The node therefore asks the peers' API whether its CA belongs to
 * a removed node.
 */

import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore, Write } from '../config-store/store.ts';
import { readTextIfPresent } from '../host/files.ts';
import type { NodeAddress } from '../host/net/peer-https-agent.ts';
import { clusterFiles, type DataPaths } from '../host/paths.ts';
import type { Members } from './members-document.ts';
import { authorityDigest } from './pki/cluster-certificates.ts';
import { requestNode } from './rpc/node-request.ts';

const timeout = 2000;

/** Returns whether the node with this CA digest was removed. A node that rejoins gets a new CA. */
export const isFormerMember = ({ removed = {} }: Members, authority: string, withGuests = false): boolean =>
  Object.values(removed).some(
    (former) => former.authority === authority && (!withGuests || former.withGuests),
  );

interface Asker {
  readonly paths: DataPaths;
  readonly settings: { readonly node: string };
}
type Nodes = Readonly<Record<string, NodeAddress>>;

/** Returns the digest of this node's CA, which identifies its present membership. */
export function ownAuthority(paths: DataPaths): string | undefined {
  const authority = readTextIfPresent(clusterFiles(paths).authority);
  return authority === undefined ? undefined : authorityDigest(authority);
}

/** Asks the other nodes whether this node was removed. Returns false if none of them responds. */
export const wasRemoved = (asker: Asker, nodes: Nodes): Promise<boolean> => askAboutRemoval(asker, nodes, '');

/** Like `wasRemoved`, but true only if the cluster has also forgotten the guests. */
export const hasLeftWithGuests = (asker: Asker, nodes: Nodes): Promise<boolean> =>
  askAboutRemoval(asker, nodes, '&with-guests=1');

async function askAboutRemoval({ paths, settings }: Asker, nodes: Nodes, query: string): Promise<boolean> {
  const authority = ownAuthority(paths);
  if (authority === undefined) return false;
  const url = `/api2/json/cluster/config/former?authority=${authority}${query}`;
  const others = Object.entries(nodes).filter(([name]) => name !== settings.node);
  const results = await Promise.all(
    others.map(async ([, node]) => {
      try {
        const { status, body } = await requestNode(node, { method: 'GET', url, timeout });
        return status === 200 && (JSON.parse(body.toString('utf8')) as { data?: unknown }).data === 1;
      } catch {
        return false;
      }
    }),
  );
  return results.includes(true);
}

const addressPath = (node: string): string => catalog.formerNode.path(node);

/** Records where a node was, for as long as this config may contain guests of that node. */
export const rememberAddress = (
  node: string,
  { address, address1, port, fingerprint }: NodeAddress,
): Write => ({
  path: addressPath(node),
  text: `${JSON.stringify({ address, address1, port, fingerprint })}\n`,
});

export function formerAddress(store: Pick<ConfigStore, 'get'>, node: string): NodeAddress | undefined {
  return catalog.formerNode.as<NodeAddress>().read(store, node);
}

/** Returns whether the node itself responds. A new machine at its address has another certificate. */
export function nodeResponds(node: NodeAddress): Promise<boolean> {
  const url = `/api2/json/cluster/config/former?authority=${'0'.repeat(64)}`;
  return requestNode(node, { method: 'GET', url, timeout }).then(
    () => true,
    () => false,
  );
}
