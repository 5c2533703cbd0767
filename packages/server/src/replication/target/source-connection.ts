/** Accepts the connection over which the source node sends a replica. */
import type { Server, TLSSocket } from 'node:tls';
import { migrationAddress } from '../../transfer/endpoint.ts';
import { withSourceConnection } from '../../transfer/source-connection.ts';
import type { IncomingReplica } from '../strategy.ts';

export const replicaEndpointName = (job: string): string => `replica-${job}`;

/** See `withSourceConnection`. `host` is the address on which this node listens. */
export async function withSource<T>(
  { services, job, offer, task }: IncomingReplica,
  work: (connection: TLSSocket, server: Server, host: string) => Promise<T>,
): Promise<T> {
  const host = await migrationAddress(services, offer.source, offer.network);
  const listening = { paths: services.paths, name: replicaEndpointName(job), host, signal: task.signal };
  return withSourceConnection(listening, (connection, server) => work(connection, server, host));
}
