/**
 * The way of a volume to another node. The node that has it listens and tells the other one, through the API, where and by which key
 * (TLS-PSK): only who has the key gets a byte, and no certificate is needed.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Server, type TLSSocket } from 'node:tls';
import type { ByteSink } from './format.ts';

/** Those of migrations, which the firewall lets other nodes reach. */
const ports = { first: 60000, last: 60050 };
const identity = 'volume';
const cipher = {
  ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.2',
} as const;
const connectWithin = 10_000;

export interface StreamAddress {
  readonly host: string;
  readonly port: number;
  /** Hex. */
  readonly key: string;
}

export interface StreamOffer extends StreamAddress {
  /** Sends what `write` writes to the node that connects. Rejects when it goes before the end. */
  send(write: (sink: ByteSink) => Promise<void>, signal: AbortSignal): Promise<void>;
  close(): void;
}

/** Waits for connections of another node. `server` emits `secureConnection` for each of them. */
export async function listenForNode(
  host: string,
): Promise<{ readonly server: Server; readonly address: StreamAddress }> {
  const key = randomBytes(32);
  const pskCallback = (_socket: TLSSocket, name: string) => (name === identity ? key : null);
  const server = createServer({ ...cipher, pskCallback });
  const port = await listen(server, host);
  // A stranger's attempt is no error of the transfer.
  server.on('tlsClientError', () => {});
  return { server, address: { host, port, key: key.toString('hex') } };
}

export async function offerStream(host: string): Promise<StreamOffer> {
  const { server, address } = await listenForNode(host);
  return {
    ...address,
    async send(write, signal) {
      const [socket] = (await once(server, 'secureConnection', { signal })) as [TLSSocket];
      server.close();
      const broken = new AbortController();
      socket.on('error', (error) => broken.abort(error));
      socket.on('close', () => broken.abort(new Error('the other node closed the connection')));
      await write(
        (bytes) =>
          new Promise((resolve, reject) => {
            if (broken.signal.aborted) return reject(broken.signal.reason);
            socket.write(bytes, (error) => (error ? reject(error) : resolve()));
          }),
      );
      await new Promise<void>((resolve) => {
        socket.end(resolve);
      });
    },
    close: () => server.close(),
  };
}

async function listen(server: Server, host: string): Promise<number> {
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

/** The stream that another node offers. */
export async function openStream(
  { host, port, key }: StreamAddress,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const psk = Buffer.from(key, 'hex');
  const socket = connect({
    host,
    port,
    ...cipher,
    timeout: connectWithin,
    pskCallback: () => ({ psk, identity }),
    // Who has the key is the node that was meant.
    checkServerIdentity: () => undefined,
  });
  socket.once('timeout', () => socket.destroy(new Error('no answer')));
  await once(socket, 'secureConnect', { signal });
  socket.setTimeout(0);
  signal.addEventListener('abort', () => socket.destroy());
  return socket;
}
