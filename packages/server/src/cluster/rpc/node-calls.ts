/** The transport of `ClusterClient` to another node. */

import type { Params } from '@ryokan/api/client.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Action } from '../../config-store/action.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import {
  forwardingTokenHeader,
  type NodeAddress,
  type NodeIdentity,
  PeerHttpsAgent,
} from '../../host/net/peer-https-agent.ts';
import type { DataPaths } from '../../host/paths.ts';
import { readMembers } from '../members-document.ts';
import { readServedCertificate } from '../pki/served-certificate.ts';
import { assertSupported } from '../supported-release.ts';
import { ForwardingTokens } from './forwarding-token.ts';
import { dataOf } from './node-refusal.ts';
import { nodeConnectTimeoutMs, requestNode } from './node-request.ts';

export interface CallServices {
  readonly store: ConfigStore;
  readonly paths: DataPaths;
  readonly settings: { readonly node: string };
}

export interface NodeCall {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** Path relative to `/api2/json`. */
  readonly path: string;
  /**
   * Set if the call directly follows a GET. The call can then reuse the connection of the GET, because the
   * other node has not closed it yet.
   */
  readonly isNext?: boolean;
  /** Default: root@pam. */
  readonly user?: string | undefined;
  /** The action that the call is a step of. Only the local daemon receives it. */
  readonly action?: Action | undefined;
  /** Lets the node delay its response until it has a final result. A node may respond at once anyway. */
  readonly waitSeconds?: number;
  /** Parameters for the request body. */
  readonly params?: Params;
}

/** Returns the headers that a call has with either transport. */
export const headersOf = ({ params, waitSeconds }: NodeCall): Record<string, string> => ({
  ...(params ? { 'Content-Type': 'application/json' } : {}),
  ...(waitSeconds ? { Prefer: `wait=${waitSeconds}` } : {}),
});

const timeoutMs = 30_000;

/**
 * Keep-alive agents, keyed by the other node's name. Tasks poll other nodes frequently, and a TLS
 * handshake takes longer than the request itself.
 */
const agents = new Map<string, { readonly key: string; readonly agent: PeerHttpsAgent }>();

function agentFor(name: string, node: NodeAddress, identity: NodeIdentity): PeerHttpsAgent {
  const { address, address1 = '', port, fingerprint } = node;
  const key = [address, address1, port, fingerprint, identity.cert].join(' ');
  const cached = agents.get(name);
  if (cached?.key === key) return cached.agent;
  cached?.agent.destroy();
  const agent = new PeerHttpsAgent(node, { identity, connectTimeout: nodeConnectTimeoutMs, keepAlive: true });
  agents.set(name, { key, agent });
  return agent;
}

/** Rejects with 'unavailable' if the node does not respond. */
export async function callNode(
  { store, paths, settings }: CallServices,
  node: string,
  call: NodeCall,
  signal?: AbortSignal,
): Promise<unknown> {
  const { method, path, params, isNext, user = 'root@pam' } = call;
  const member = readMembers(store)?.nodes[node];
  if (!member) throw new RyokanError('not-found', msg`[cluster.noSuchNode] no such node '${node}'`);
  assertSupported(node, member);
  const url = `/api2/json${path}`;
  const identity = readServedCertificate(paths.pki);
  const response = await requestNode(member, {
    method,
    url,
    headers: {
      [forwardingTokenHeader]: new ForwardingTokens(store, paths, settings.node).issue(
        node,
        { user, remote: '' },
        method,
        url,
      ),
      ...headersOf(call),
    },
    body: params && Buffer.from(JSON.stringify(params)),
    timeout: timeoutMs,
    identity,
    // A request on a reused connection may be retried, so reuse connections only where that is safe.
    ...(method === 'GET' || isNext ? { agent: agentFor(node, member, identity) } : {}),
    ...(signal ? { signal } : {}),
  });
  return dataOf(response, node);
}
