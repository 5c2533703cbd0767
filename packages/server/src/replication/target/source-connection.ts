/** Accepts the connection over which the source node sends a replica. */
import { once } from 'node:events';
import type { Server, TLSSocket } from 'node:tls';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { migrationAddress } from '../../migration/source-lock.ts';
import { listenForNode } from '../../storage/streams/node-stream.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { announceTargetEndpoint, removeTargetEndpoint } from '../../transfer/endpoint-file.ts';
import { withTimeLimit } from '../../util/timeout.ts';

/** Timeout for the source to connect. */
const connectTimeoutMs = 60_000;

export const replicaEndpointName = (job: string): string => `replica-${job}`;

/**
 * Waits for the source and passes its first connection to `work`, along with the server that accepts further
 * connections. Aborting the task closes both.
 */
export async function withSource<T>(
  services: GuestServices,
  { job, network }: { readonly job: string; readonly network?: string | undefined },
  task: TaskContext,
  work: (connection: TLSSocket, server: Server) => Promise<T>,
): Promise<T> {
  const { server, address } = await listenForNode(migrationAddress(services, network));
  try {
    announceTargetEndpoint(services.paths, replicaEndpointName(job), address);
    const signal = withTimeLimit(task.signal, connectTimeoutMs);
    const [connection] = (await once(server, 'secureConnection', { signal })) as [TLSSocket];
    connection.on('error', () => {});
    const abort = () => connection.destroy();
    task.signal.addEventListener('abort', abort);
    try {
      return await work(connection, server);
    } finally {
      task.signal.removeEventListener('abort', abort);
      connection.destroy();
    }
  } finally {
    removeTargetEndpoint(services.paths, replicaEndpointName(job));
    server.close();
  }
}
