/** A TCP relay between a store and etcd that simulates network failures. */
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

export interface FaultyRelay {
  /** URL to connect to instead of the target's URL. */
  readonly endpoint: string;
  /** Closes all connections and drops new ones until `restore` is called. */
  cut(): void;
  /** Resumes relaying, to a different target if one is given. */
  restore(target?: string): void;
  /** Drops the response to the next request that contains `part` and closes its connection. */
  dropResponseTo(part: string): void;
  /** Returns the number of dropped responses. */
  readonly lost: () => number;
  close(): void;
}

export async function startRelay(target: string): Promise<FaultyRelay> {
  const relay = new Relay(new URL(target));
  await once(relay.server, 'listening');
  const { port } = relay.server.address() as { port: number };
  return {
    endpoint: `http://127.0.0.1:${port}`,
    cut: () => relay.cut(),
    restore: (other) => relay.restore(other),
    dropResponseTo: (part) => relay.dropResponseTo(part),
    lost: () => relay.lost,
    close: () => {
      relay.cut();
      relay.server.close();
    },
  };
}

class Relay {
  readonly server: Server;
  lost = 0;
  readonly #sockets = new Set<Socket>();
  #target: URL;
  #open = true;
  #losing: string | undefined;

  constructor(target: URL) {
    this.#target = target;
    this.server = createServer((client) => this.#relay(client)).listen(0, '127.0.0.1');
  }

  cut(): void {
    this.#open = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  restore(target?: string): void {
    if (target) this.#target = new URL(target);
    this.#open = true;
  }

  dropResponseTo(part: string): void {
    this.#losing = part;
  }

  #relay(client: Socket): void {
    if (!this.#open) {
      client.destroy();
      return;
    }
    const server = connect(Number(this.#target.port), this.#target.hostname);
    let losing = false;
    client.on('data', (data) => {
      if (this.#losing !== undefined && data.includes(this.#losing)) {
        losing = true;
        this.#losing = undefined;
      }
      server.write(data);
    });
    server.on('data', (data) => {
      if (!losing) {
        client.write(data);
        return;
      }
      this.lost++;
      client.destroy();
    });
    for (const [socket, other] of [[client, server] as const, [server, client] as const]) {
      this.#sockets.add(socket);
      socket.on('error', () => {});
      socket.on('close', () => {
        this.#sockets.delete(socket);
        other.destroy();
      });
    }
  }
}
