/** Lets tasks call the local daemon. This is needed because only the daemon can start tasks. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { NodeCall } from './node-calls.ts';

/** Names the user on whose behalf root calls the daemon's socket. The value is percent-encoded. */
export const onBehalfOfHeader = 'ryokan-on-behalf-of';

/** Rejects with 'failed' and the daemon's error message if the daemon rejects the call. */
export async function callOwnNode<T>(
  { paths }: { readonly paths: Pick<DataPaths, 'daemonSocket'> },
  { method, path, params, user }: NodeCall,
  signal: AbortSignal,
): Promise<T> {
  const httpRequest = request({
    socketPath: paths.daemonSocket,
    method,
    path: `/api2/json${path}`,
    signal,
    headers: {
      ...(params ? { 'Content-Type': 'application/json' } : {}),
      ...(user === undefined ? {} : { [onBehalfOfHeader]: encodeURIComponent(user) }),
    },
  });
  httpRequest.end(params && JSON.stringify(params));
  const [response] = (await once(httpRequest, 'response')) as [IncomingMessage];
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk as Buffer);
  if (response.statusCode !== 200)
    throw new RyokanError('failed', msg('node.refused')`The node responded: ${response.statusMessage ?? ''}`);
  return (JSON.parse(Buffer.concat(chunks).toString('utf8')) as { data: T }).data;
}
