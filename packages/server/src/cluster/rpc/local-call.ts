/** The transport of `ClusterClient` to the local daemon. Tasks need it because only the daemon can start tasks. */

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { onBehalfOfHeader } from '@ryokan/api/method.ts';
import { actionHeader } from '../../config-store/action.ts';
import type { DataPaths } from '../../host/paths.ts';
import { headersOf, type NodeCall } from './node-calls.ts';
import { dataOf } from './node-refusal.ts';

export async function callOwnNode(
  { paths }: { readonly paths: Pick<DataPaths, 'daemonSocket'> },
  call: NodeCall,
  signal?: AbortSignal,
): Promise<unknown> {
  const { method, path, params, user, action } = call;
  const httpRequest = request({
    socketPath: paths.daemonSocket,
    method,
    path: `/api2/json${path}`,
    signal,
    headers: {
      ...headersOf(call),
      ...(user === undefined ? {} : { [onBehalfOfHeader]: encodeURIComponent(user) }),
      ...(action ? { [actionHeader]: encodeURIComponent(JSON.stringify(action)) } : {}),
    },
  });
  httpRequest.end(params && JSON.stringify(params));
  const [response] = (await once(httpRequest, 'response')) as [IncomingMessage];
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk as Buffer);
  const { statusCode: status = 0, statusMessage: reason = '' } = response;
  return dataOf({ status, reason, body: Buffer.concat(chunks) });
}
