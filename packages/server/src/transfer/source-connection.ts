/** Accepts the connection over which the source node of a transfer sends its data. */
import { once } from 'node:events';
import type { Server, TLSSocket } from 'node:tls';
import type { DataPaths } from '../host/paths.ts';
import { listenForNode } from '../storage/copy/streams/node-stream.ts';
import { withTimeLimit } from '../util/timeout.ts';
import { announceTargetEndpoint, removeTargetEndpoint } from './endpoint-file.ts';

/** Timeout for the source to connect. */
const connectTimeoutMs = 60_000;

export interface Listening {
  readonly paths: DataPaths;
  /** Name under which the source asks for the endpoint. */
  readonly name: number | string;
  readonly host: string;
  readonly signal: AbortSignal;
}

/**
 * Waits for the source and passes its first connection to `work`, along with the server that accepts further
 * connections. `signal` closes both.
 */
export async function withSourceConnection<T>(
  { paths, name, host, signal }: Listening,
  work: (connection: TLSSocket, server: Server) => Promise<T>,
): Promise<T> {
  const { server, address } = await listenForNode(host);
  try {
    announceTargetEndpoint(paths, name, address);
    const connecting = { signal: withTimeLimit(signal, connectTimeoutMs) };
    const [connection] = (await once(server, 'secureConnection', connecting)) as [TLSSocket];
    connection.on('error', () => {});
    const abort = () => connection.destroy();
    signal.addEventListener('abort', abort);
    try {
      return await work(connection, server);
    } finally {
      signal.removeEventListener('abort', abort);
      connection.destroy();
    }
  } finally {
    removeTargetEndpoint(paths, name);
    server.close();
  }
}
