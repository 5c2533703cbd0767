/** A socket proxy that applies backpressure while the target storage is low on space. */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { type MustWait, pausableInput } from '../../host/process/pause-when-full.ts';

/**
 * Proxies connections from `path` to `upstream`, and resolves once it is listening. Aborting `signal` closes
 * connections that are being held back.
 */
export async function listenWithBackpressure(
  path: string,
  upstream: string,
  mustWait: MustWait,
  signal: AbortSignal,
): Promise<Server> {
  rmSync(path, { force: true });
  const server = createServer((from) => {
    const to = connect(upstream);
    endTogether(from, to);
    to.pipe(from);
    // Keep the socket open after its input ends, so that responses can still be delivered.
    const bytes = from.iterator({ destroyOnReturn: false });
    pipeline(pausableInput(bytes, mustWait, signal), to).catch(() => from.destroy());
  });
  server.listen(path);
  await once(server, 'listening');
  return server;
}

function endTogether(client: Socket, other: Socket): void {
  client.on('error', () => {}).on('close', () => other.destroy());
  other.on('error', () => {}).on('close', () => client.end());
}
