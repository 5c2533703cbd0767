/**
 * Carries the data of an increment's records over parallel TLS connections, while their headers stay on the main
 * connection. The n-th record with data uses connection n modulo their number.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { streamTruncatedError } from '../storage/copy/streams/format.ts';
import {
  listenOnFreePort,
  noResponseError,
  type StreamAddress,
} from '../storage/copy/streams/node-stream.ts';
import { withTimeLimit } from '../util/timeout.ts';
import { connectTls, createTlsServer, handshakeTimeoutMs, TlsConnection } from './tls-connection.ts';

export interface DataAddress extends StreamAddress {
  readonly connections: number;
}

export class DataConnections {
  private readonly opened: TlsConnection[] = [];
  private ordered: Promise<readonly TlsConnection[]> | undefined;
  private readonly closed = new AbortController();
  private transfers = 0;
  private closing: Promise<unknown> | undefined;

  private constructor(
    readonly count: number,
    /** Returns the connections in their order. It is called for the first record with data, which many runs lack. */
    private readonly establish: (self: DataConnections) => Promise<readonly TlsConnection[]>,
  ) {}

  /** For the source. */
  static connect({ connections, ...address }: DataAddress): DataConnections {
    const establish = async (self: DataConnections) => {
      const ordered: TlsConnection[] = [];
      for (let number = 0; number < connections; number++) {
        const connection = self.adopt(await connectTo(address, self.closed.signal));
        // The target may finish the handshakes in another order.
        await connection.transfer('send', Buffer.of(number));
        ordered.push(connection);
      }
      return ordered;
    };
    return new DataConnections(connections, establish);
  }

  /** For the target. Listens on a free migration port of `host`. */
  static async accept(
    count: number,
    host: string,
  ): Promise<{ connections: DataConnections; address: DataAddress }> {
    const key = randomBytes(32).toString('hex');
    const server = createTlsServer(key);
    const port = await listenOnFreePort(server, host);
    const numbered = new Map<number, TlsConnection>();
    const authenticate = async (connection: TlsConnection) => {
      const number = Buffer.alloc(1);
      try {
        await connection.transfer('receive', number);
      } catch {
        return connection.close();
      }
      if (numbered.set(number.readUInt8(), connection).size === count) server.close().emit('complete');
    };
    // The source gives up if it cannot connect, and its main connection then closes.
    const connections = new DataConnections(count, async ({ closed }) => {
      if (numbered.size < count)
        await once(server, 'complete', closed).catch(() => Promise.reject(streamTruncatedError()));
      return Array.from({ length: count }, (_, number) => numbered.get(number) ?? []).flat();
    });
    const sockets = new Set<Socket>();
    server.on('connection', (socket: Socket) =>
      sockets.add(socket.on('close', () => sockets.delete(socket))),
    );
    server.on('secureConnection', (socket) => void authenticate(connections.adopt(socket)));
    // Anyone can connect to the port, which must not fail the transfer.
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    server.on('error', () => {});
    connections.closed.signal.addEventListener('abort', () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    });
    return { connections, address: { host, port, key, connections: count } };
  }

  /**
   * Sends or fills the data of the next record. Calls may be concurrent. There is no time limit, because either node can
   * be busy with its disks or wait for free space. A peer that is gone closes the main connection.
   */
  async transfer(call: 'send' | 'receive', data: Buffer): Promise<void> {
    const number = this.transfers++ % this.count;
    this.ordered ??= this.establish(this);
    const connection = (await this.ordered)[number];
    if (!connection) throw streamTruncatedError();
    await connection.transfer(call, data);
  }

  /** Fails the transfers when the main connection closes, which is how a node learns that the other one is gone. */
  closeWith(main: Pick<Socket, 'once' | 'closed'>): void {
    if (main.closed) void this.close();
    else main.once('close', () => void this.close());
  }

  /** Fails the transfers in progress. */
  async close(): Promise<void> {
    this.closed.abort();
    // A second caller must also wait until no transfer uses its buffer.
    this.closing ??= Promise.all(this.opened.map((connection) => connection.close()));
    await this.closing;
  }

  private adopt(socket: TLSSocket): TlsConnection {
    const connection = new TlsConnection(socket);
    this.opened.push(connection);
    if (this.closed.signal.aborted) socket.destroy();
    return connection;
  }
}

async function connectTo(address: StreamAddress, closed: AbortSignal): Promise<TLSSocket> {
  const socket = connectTls(address);
  let isConnected = false;
  socket.once('connect', () => {
    isConnected = true;
  });
  try {
    await once(socket, 'secureConnect', { signal: withTimeLimit(closed, handshakeTimeoutMs) });
    return socket;
  } catch (cause) {
    socket.destroy();
    if (closed.aborted) throw streamTruncatedError();
    if (!isConnected) throw noResponseError(address.host, address.port, cause);
    throw new Error('the TLS handshake with the other node has failed', { cause });
  }
}
