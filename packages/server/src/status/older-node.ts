/**
 * Nodes on the first release with cluster support have no peer update stream. During an upgrade, their
 * resource rows are polled instead.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type NodeRequest, requestNode } from '../cluster/rpc/node-request.ts';
import type { NodeAddress } from '../host/net/peer-https-agent.ts';
import type { PeerUpdate } from './node-feed.ts';
import type { ResourceRow } from './resource-row.ts';

const pollIntervalMs = 2000;

export const olderNodeUrl = (node: string): string => `/api2/json/nodes/${node}/resources`;

/**
 * Polls the node until `isOlder` returns false. Rejects if the node does not respond. `headers` builds the
 * headers for each request.
 */
export async function pollOlderNode(
  node: NodeAddress,
  request: Pick<NodeRequest, 'url' | 'timeout' | 'identity'> & { readonly signal: AbortSignal },
  headers: () => NonNullable<NodeRequest['headers']>,
  isOlder: () => boolean,
  onUpdate: (update: PeerUpdate) => void,
): Promise<void> {
  while (isOlder() && !request.signal.aborted) {
    const response = await requestNode(node, { ...request, method: 'GET', headers: headers() });
    if (response.status !== 200) throw new Error(`it answered ${response.status} ${response.reason}`);
    const { data } = JSON.parse(response.body.toString('utf8')) as { readonly data: readonly ResourceRow[] };
    onUpdate({ all: true, rows: data, removed: [], tasks: [] });
    await sleep(pollIntervalMs, undefined, { signal: request.signal }).catch(() => undefined);
  }
}
