/** The error response of a node, with its error code and its translatable message. */
import { apiError } from '@ryokan/api/client.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { joinTexts, msg } from '@ryokan/api/text.ts';
import type { NodeResponse } from './node-request.ts';

export class NodeRefusal extends RyokanError {}

/** Returns the data of a response, or throws a `NodeRefusal`. `node` is undefined for the local daemon. */
export function dataOf({ status, reason, body }: Omit<NodeResponse, 'headers'>, node?: string): unknown {
  if (status === 200) return (JSON.parse(body.toString('utf8')) as { data: unknown }).data;
  const cause = apiError(status, reason, body.toString('utf8'));
  const parameters = Object.entries(cause.texts).map((entry) => joinTexts(entry, ': '));
  const text =
    parameters.length === 0 ? textOf(cause) : joinTexts([textOf(cause), joinTexts(parameters, '; ')], ' ');
  throw new NodeRefusal(
    // The node rejected this node's token. Passing that code on would log the user out of a valid session.
    cause.code === 'unauthenticated' ? 'failed' : cause.code,
    node === undefined
      ? msg`[node.refused] the node responded: ${text}`
      : msg`[cluster.nodeRefused] node '${node}' responded: ${text}`,
    { cause },
  );
}
