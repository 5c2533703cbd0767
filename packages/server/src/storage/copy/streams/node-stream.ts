/**
 * Transport for sending a volume to another node. The source node listens and passes its address and a
 * pre-shared key to the target node through the API. With TLS-PSK, only a peer that has the key receives any
 * data, and no certificate is needed.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { Server as TcpServer } from 'node:net';
import { connect, createServer, type Server, type TLSSocket } from 'node:tls';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { migrationPorts as ports } from '../../../host/net/ports.ts';
import type { ByteSink } from './format.ts';

const identity = 'volume';
const cipher = {
  ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.2',
} as const;
const connectTimeoutMs = 10_000;
/** Idle time before the kernel starts to probe the peer. Node.js then sends 10 probes, one per second. */
const keepAliveDelayMs = 10_000;
/** Maximum time without any traffic while data waits to be sent. */
const stallTimeoutMs = 10 * 60_000;
const stallError = (): Error =>
  new Error(`the other node has accepted no data for ${stallTimeoutMs / 60_000} minutes`);

export interface StreamAddress {
  readonly host: string;
  readonly port: number;
  /** Hex-encoded pre-shared key. */
  readonly key: string;
}

export interface StreamOffer extends StreamAddress {
  /**
   * Waits for a node to connect and sends it the output of `write`. Rejects if the node disconnects early.
   */
  send(write: (sink: ByteSink) => Promise<void>, signal: AbortSignal): Promise<void>;
  close(): void;
}

/** Listens for connections from another node. `server` emits `secureConnection` for each of them. */
export async function listenForNode(
  host: string,
): Promise<{ readonly server: Server; readonly address: StreamAddress }> {
  const key = randomBytes(32);
  const pskCallback = (_socket: TLSSocket, name: string) => (name === identity ? key : null);
  const server = createServer({ ...cipher, pskCallback });
  server.on('secureConnection', closeWhenPeerIsGone);
  const port = await listenOnFreePort(server, host);
  // A failed handshake by an unknown client must not fail the transfer.
  server.on('tlsClientError', () => {});
  return { server, address: { host, port, key: key.toString('hex') } };
}

export async function offerStream(host: string): Promise<StreamOffer> {
  const { server, address } = await listenForNode(host);
  // The other node can connect as soon as it has the address, which may be before `send` is called.
  let waiting: TLSSocket | undefined;
  server.once('secureConnection', (socket) => {
    waiting = socket;
  });
  return {
    ...address,
    async send(write, signal) {
      signal.throwIfAborted();
      const socket = waiting ?? ((await once(server, 'secureConnection', { signal }))[0] as TLSSocket);
      waiting = undefined;
      server.close();
      const broken = new AbortController();
      socket.on('error', (error) => broken.abort(error));
      signal.addEventListener('abort', () => socket.destroy(), { signal: broken.signal });
      socket.on('close', () => broken.abort(new Error('the other node closed the connection')));
      await write(
        (bytes) =>
          new Promise((resolve, reject) => {
            if (broken.signal.aborted) return reject(broken.signal.reason);
            socket.write(bytes, (error) => (error ? reject(error) : resolve()));
          }),
      ).catch((error: unknown) => {
        // Otherwise, the other node would wait forever for the rest of the stream.
        socket.destroy();
        throw error;
      });
      await new Promise<void>((resolve) => {
        socket.end(resolve);
      });
    },
    close() {
      waiting?.destroy();
      server.close();
    },
  };
}

/** Returns the migration port on which `server` listens. */
export async function listenOnFreePort(server: TcpServer, host: string): Promise<number> {
  for (let port = ports.first; port <= ports.last; port++) {
    server.listen(port, host);
    try {
      await once(server, 'listening');
      return port;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    }
  }
  throw new Error(`all ports from ${ports.first} to ${ports.last} are in use`);
}

export const noResponseError = (host: string, port: number, cause?: unknown): RyokanError =>
  new RyokanError(
    'failed',
    msg`[storage.streamNoResponse] the node at ${host} does not respond on port ${port}. Check the network and the firewall between the nodes`,
    { cause },
  );

/** Connects to a stream that another node offers. */
export async function openStream(
  { host, port, key }: StreamAddress,
  signal: AbortSignal,
): Promise<TLSSocket> {
  signal.throwIfAborted();
  const psk = Buffer.from(key, 'hex');
  const socket = connect({
    host,
    port,
    ...cipher,
    timeout: connectTimeoutMs,
    pskCallback: () => ({ psk, identity }),
    // The pre-shared key already authenticates the server.
    checkServerIdentity: () => undefined,
  });
  const giveUp = () => socket.destroy(noResponseError(host, port));
  socket.once('timeout', giveUp);
  const abort = () => socket.destroy();
  signal.addEventListener('abort', abort);
  socket.once('close', () => signal.removeEventListener('abort', abort));
  await once(socket, 'secureConnect', { signal });
  socket.off('timeout', giveUp);
  closeWhenPeerIsGone(socket);
  return socket;
}

/**
 * TCP keep-alive detects a dead peer only while no data is in flight, so the stall timeout covers the sending side.
 * A connection that is merely idle stays open, because either node may be busy with its disks for a long time.
 */
function closeWhenPeerIsGone(socket: TLSSocket): void {
  // Readers and writers receive the error too. This listener covers the time in which there is neither.
  socket.on('error', () => {});
  // rsync exchanges many small messages, each of which could wait 40 ms for a delayed ACK.
  socket.setNoDelay();
  socket.setKeepAlive(true, keepAliveDelayMs);
  socket.setTimeout(stallTimeoutMs);
  socket.on('timeout', () => {
    if (socket.writableLength > 0) socket.destroy(stallError());
  });
}
