/**
 * Nodes on the first release with cluster support have no peer update stream. During an upgrade, their
 * resource rows are polled instead.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { askNode, type NodeRequest } from '../cluster/rpc/node-request.ts';
import type { NodeAddress } from '../host/net/peer-https-agent.ts';
import type { NodeNews } from './node-feed.ts';
import type { ResourceRow } from './resources.ts';

const every = 2000;
const patience = 2500;

export const olderNodeUrl = (node: string): string => `/api2/json/nodes/${node}/resources`;

/**
 * Polls the node until `isOlder` returns false. Rejects if the node does not respond. `headers` builds the
 * headers for each request.
 */
export async function pollOlderNode(
  node: NodeAddress,
  request: Pick<NodeRequest, 'url' | 'signal' | 'identity'> & { readonly signal: AbortSignal },
  headers: () => NonNullable<NodeRequest['headers']>,
  isOlder: () => boolean,
  take: (news: NodeNews) => void,
): Promise<void> {
  while (isOlder() && !request.signal.aborted) {
    const answer = await askNode(node, { ...request, method: 'GET', headers: headers(), timeout: patience });
    if (answer.status !== 200) throw new Error(`it answered ${answer.status} ${answer.reason}`);
    const { data } = JSON.parse(answer.body.toString('utf8')) as { readonly data: readonly ResourceRow[] };
    take({ all: true, rows: data, removed: [], tasks: [] });
    await sleep(every, undefined, { signal: request.signal }).catch(() => undefined);
  }
}
