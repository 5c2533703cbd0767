/**
 * Carries the data of an increment's records over parallel connections through a tunnel, while their headers stay on the
 * main connection. The n-th record with data uses connection n modulo their number. The sockets are read and written on
 * the thread pool, so the data never passes through the main thread.
 */
import { once } from 'node:events';
import { closeSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { callOnThreadPool, type NativeFunction, nativeLibrary } from '../../host/native/ffi.ts';
import type { DataPaths } from '../../host/paths.ts';
import { streamTruncatedError } from '../../storage/streams/format.ts';
import { stallError, stallTimeoutMs } from '../../storage/streams/node-stream.ts';
import type { TunnelSocket } from '../../transfer/tunnel.ts';
import { waitUntil } from '../../util/wait-until.ts';

/** MSG_WAITALL and MSG_NOSIGNAL */
const transferFlags = 0x100 | 0x4000;
/** F_DUPFD_CLOEXEC and F_SETFL */
const [duplicate, setFlags] = [1030, 4];
/** SHUT_RDWR */
const bothDirections = 2;
/** A little longer than the source's tunnel tries to connect. */
const acceptTimeoutMs = 90_000;

const libc = nativeLibrary('libc.so.6', (library) => ({
  send: library.func('intptr_t send(int socket, void *data, size_t length, int flags)') as NativeFunction,
  recv: library.func('intptr_t recv(int socket, void *data, size_t length, int flags)') as NativeFunction,
  fcntl: library.func('int fcntl(int file, int command, int value)'),
  shutdown: library.func('int shutdown(int socket, int how)'),
}));

/** Only root may use the socket, because guests' processes must not be able to change a replica. */
export const dataSocket = (paths: DataPaths, job: string): TunnelSocket => ({
  path: join(paths.run, `${job}.data`),
  uid: 0,
  gid: 0,
});

/** A socket with blocking calls, which run one after the other. */
class Connection {
  private last: Promise<void> = Promise.resolve();
  private isClosed = false;

  private constructor(private readonly descriptor: number) {}

  /** Takes the socket from Node.js, which would close its descriptor while a thread still uses it. */
  static async from(socket: Socket): Promise<Connection> {
    const { fcntl } = await libc();
    // Node.js has no public API for the descriptor of a socket.
    const original = (socket as { _handle?: { fd?: number } | null })._handle?.fd ?? -1;
    const descriptor = Number(fcntl(original, duplicate, 0));
    socket.destroy();
    if (descriptor < 0) throw streamTruncatedError();
    fcntl(descriptor, setFlags, 0);
    return new Connection(descriptor);
  }

  /** After a failure, all later transfers fail too. */
  transfer(call: 'send' | 'recv', data: Buffer): Promise<void> {
    this.last = this.last.then(async () => {
      const { [call]: work, shutdown } = await libc();
      let hasStalled = false;
      const onStall = () => {
        hasStalled = true;
        shutdown(this.descriptor, bothDirections);
      };
      for (let rest = data; rest.length > 0; ) {
        if (this.isClosed) throw streamTruncatedError();
        // A receiver may wait for long, because the source can be busy with its disks.
        const timer = call === 'send' ? setTimeout(onStall, stallTimeoutMs) : undefined;
        const count = Number(
          await callOnThreadPool(work, this.descriptor, rest, rest.length, transferFlags).finally(() =>
            clearTimeout(timer),
          ),
        );
        if (hasStalled) throw stallError();
        if (count <= 0) throw streamTruncatedError();
        rest = rest.subarray(count);
      }
    });
    return this.last;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    (await libc()).shutdown(this.descriptor, bothDirections);
    await this.last.catch(() => {});
    closeSync(this.descriptor);
  }
}

export class DataConnections {
  private readonly opened: Promise<Connection>[] = [];
  private ordered: Promise<readonly Connection[]> | undefined;
  private readonly closed = new AbortController();
  private transfers = 0;
  private closing: Promise<unknown> | undefined;

  private constructor(
    readonly count: number,
    /** Returns the connections in their order. It is called for the first record with data, which many runs lack. */
    private readonly establish: (self: DataConnections) => Promise<readonly Connection[]>,
  ) {}

  /** For the source. Each connection begins with its number, because the tunnel may deliver them in any order. */
  static connect(count: number, openSocket: () => Promise<string>): DataConnections {
    return new DataConnections(count, async (self) => {
      const path = await openSocket();
      for (let number = 0; number < count; number++) {
        const socket = connect(path);
        await once(socket, 'connect');
        await (await self.adopt(socket)).transfer('send', Buffer.of(number));
      }
      return Promise.all(self.opened);
    });
  }

  /** For the target. */
  static async accept(count: number, path: string, signal: AbortSignal): Promise<DataConnections> {
    const connections = new DataConnections(count, async ({ opened, closed }) => {
      const options = {
        intervalMs: 2,
        timeoutMs: acceptTimeoutMs,
        signal: AbortSignal.any([signal, closed.signal]),
      };
      if (!(await waitUntil(() => opened.length >= count, options))) throw streamTruncatedError();
      const ordered: Connection[] = [];
      for (const connection of await Promise.all(opened)) {
        const number = Buffer.alloc(1);
        await connection.transfer('recv', number);
        ordered[number.readUInt8()] = connection;
      }
      return ordered;
    });
    const server = createServer(
      { pauseOnConnect: true },
      (socket) => void connections.adopt(socket).catch(() => {}),
    );
    await once(server.listen({ path, signal: connections.closed.signal }), 'listening');
    return connections;
  }

  /** Sends or fills the data of the next record. Calls may be concurrent. */
  async transfer(call: 'send' | 'recv', data: Buffer): Promise<void> {
    const number = this.transfers++ % this.count;
    this.ordered ??= this.establish(this);
    const connection = (await this.ordered)[number];
    if (!connection) throw streamTruncatedError();
    await connection.transfer(call, data);
  }

  /** Fails the transfers when the main connection closes, which is how a node learns that the other one is gone. */
  closeWith(main: Pick<Socket, 'once'>): void {
    main.once('close', () => void this.close());
  }

  /** Fails the transfers in progress. */
  async close(): Promise<void> {
    this.closed.abort();
    // A second caller must also wait until no thread uses its buffers.
    this.closing ??= Promise.allSettled(
      this.opened.splice(0).map(async (connection) => (await connection).close()),
    );
    await this.closing;
  }

  private adopt(socket: Socket): Promise<Connection> {
    socket.on('error', () => {});
    if (this.closed.signal.aborted) {
      socket.destroy();
      return Promise.reject(streamTruncatedError());
    }
    const connection = Connection.from(socket);
    this.opened.push(connection);
    return connection;
  }
}
