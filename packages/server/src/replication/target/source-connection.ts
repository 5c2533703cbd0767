/** Accepts the connection over which the source node sends a replica. */
import { once } from 'node:events';
import type { Server, TLSSocket } from 'node:tls';
import { listenForNode } from '../../storage/streams/node-stream.ts';
import { migrationAddress } from '../../transfer/endpoint.ts';
import { announceTargetEndpoint, removeTargetEndpoint } from '../../transfer/endpoint-file.ts';
import { withTimeLimit } from '../../util/timeout.ts';
import type { IncomingReplica } from '../strategy.ts';

/** Timeout for the source to connect. */
const connectTimeoutMs = 60_000;

export const replicaEndpointName = (job: string): string => `replica-${job}`;

/**
 * Waits for the source and passes its first connection to `work`, along with the server that accepts further
 * connections and its address. Aborting the task closes both.
 */
export async function withSource<T>(
  { services, job, offer, task }: IncomingReplica,
  work: (connection: TLSSocket, server: Server, host: string) => Promise<T>,
): Promise<T> {
  const { server, address } = await listenForNode(
    await migrationAddress(services, offer.source, offer.network),
  );
  try {
    announceTargetEndpoint(services.paths, replicaEndpointName(job), address);
    const signal = withTimeLimit(task.signal, connectTimeoutMs);
    const [connection] = (await once(server, 'secureConnection', { signal })) as [TLSSocket];
    connection.on('error', () => {});
    const abort = () => connection.destroy();
    task.signal.addEventListener('abort', abort);
    try {
      return await work(connection, server, address.host);
    } finally {
      task.signal.removeEventListener('abort', abort);
      connection.destroy();
    }
  } finally {
    removeTargetEndpoint(services.paths, replicaEndpointName(job));
    server.close();
  }
}
