/**
 * HTTPS load generator. Each connection repeats the same GET request as soon as the previous response is
 * complete. It implements only the minimum of HTTP, to take as little CPU as possible away from the server
 * under test.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type TLSSocket } from 'node:tls';
import type { Role } from './lib/children.ts';

export interface LoadRequest {
  /** Defaults to 127.0.0.1. */
  readonly host?: string;
  readonly port: number;
  /** Request path, including the query string. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly connections: number;
  /** Duration in ms. Requests still in flight at the end are completed and counted. */
  readonly duration: number;
  /**
   * Requests per second across all connections. Each request has a scheduled start time and its latency is
   * measured from that time, including any wait for a free connection. If omitted, each connection sends its
   * next request as soon as it receives a response.
   */
  readonly rate?: number;
}

export interface LoadResult {
  /** Latency of each request in ms, from the first byte sent to the last byte received. */
  readonly latencies: number[];
  /** Time from the first request to the last response, in ms. */
  readonly elapsed: number;
  /** Size of one response body in bytes. */
  readonly bodySize: number;
}

export function loadRole(): Role {
  return (message) => generate(message as LoadRequest);
}

async function generate(request: LoadRequest): Promise<LoadResult> {
  const sockets = await Promise.all(Array.from({ length: request.connections }, () => openTls(request)));
  const text = requestText(request);
  const clients = sockets.map((socket) => new Client(socket, text));
  try {
    // Exclude the first request on each connection, because the server sets up its per-connection state then.
    await Promise.all(clients.map((client) => client.exchange()));
    const latencies: number[] = [];
    const startedAt = performance.now();
    let next = 0;
    const paced = async (client: Client, rate: number) => {
      for (;;) {
        const due = startedAt + (next++ * 1000) / rate;
        if (due - startedAt >= request.duration) return;
        const early = due - performance.now();
        if (early > 0) await sleep(early);
        await client.exchange();
        latencies.push(performance.now() - due);
      }
    };
    const unpaced = async (client: Client) => {
      while (performance.now() - startedAt < request.duration) latencies.push(await client.exchange());
    };
    const { rate } = request;
    await Promise.all(clients.map((client) => (rate ? paced(client, rate) : unpaced(client))));
    const elapsed = performance.now() - startedAt;
    return { latencies, elapsed, bodySize: clients[0]?.bodySize ?? 0 };
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}

function openTls({ host = '127.0.0.1', port }: LoadRequest): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, rejectUnauthorized: false }, () => resolve(socket));
    socket.setNoDelay(true);
    socket.once('error', reject);
  });
}

function requestText({ port, path, headers }: LoadRequest): Buffer {
  const lines = [`GET ${path} HTTP/1.1`, `Host: 127.0.0.1:${port}`, 'Accept: */*'];
  for (const [name, value] of Object.entries(headers)) lines.push(`${name}: ${value}`);
  return Buffer.from(`${lines.join('\r\n')}\r\n\r\n`);
}

const headEnd = Buffer.from('\r\n\r\n');

/**
 * A connection with one request in flight at a time. Accepts only responses with status 200 and a
 * Content-Length.
 */
class Client {
  bodySize = 0;
  private head: Buffer | undefined;
  /** Number of body bytes not yet received. */
  private missing = 0;
  private sent = 0;
  private settle: { resolve(latency: number): void; reject(error: Error): void } | undefined;

  constructor(
    private readonly socket: TLSSocket,
    private readonly request: Buffer,
  ) {
    socket.on('data', (chunk: Buffer) => this.receive(chunk));
    socket.on('error', (error) => this.settle?.reject(error));
    socket.on('close', () => this.settle?.reject(new Error('the server closed the connection')));
  }

  /** Sends the request and resolves with the time in ms until the response was complete. */
  exchange(): Promise<number> {
    return new Promise((resolve, reject) => {
      this.settle = { resolve, reject };
      this.head = Buffer.alloc(0);
      this.sent = performance.now();
      this.socket.write(this.request);
    });
  }

  private receive(chunk: Buffer): void {
    if (this.head === undefined) this.missing -= chunk.length;
    else {
      const received = this.head.length === 0 ? chunk : Buffer.concat([this.head, chunk]);
      const end = received.indexOf(headEnd);
      if (end < 0) {
        this.head = received;
        return;
      }
      this.head = undefined;
      this.bodySize = this.bodyLength(received.toString('latin1', 0, end));
      this.missing = this.bodySize - (received.length - end - headEnd.length);
    }
    if (this.missing > 0) return;
    const { settle } = this;
    this.settle = undefined;
    settle?.resolve(performance.now() - this.sent);
  }

  private bodyLength(head: string): number {
    const length = /^content-length: (\d+)$/im.exec(head)?.[1];
    if (!head.startsWith('HTTP/1.1 200 ') || length === undefined) {
      this.settle?.reject(new Error(`an answer that was not expected: ${head.split('\r\n')[0]}`));
    }
    return Number(length ?? 0);
  }
}
