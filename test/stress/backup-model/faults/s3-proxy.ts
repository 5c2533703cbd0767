/**
 * An HTTP proxy in front of the S3 server. It injects error responses, and keeps a copy of the objects that the
 * server has acknowledged, so that the oracle can read the bucket without the product's S3 client.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export interface S3Fault {
  readonly status: 403 | 503;
  /** Only requests whose URL matches are counted and failed. */
  readonly pattern: RegExp;
  /** Number of requests that succeed first. */
  readonly after: number;
  /** Number of requests that fail. */
  readonly count: number;
  /** The server carries out the request, and only the response is replaced. */
  readonly isApplied: boolean;
}

const errorCodes = { 403: 'AccessDenied', 503: 'SlowDown' } as const;

export class S3Proxy {
  readonly objects = new Map<string, Buffer>();
  private readonly pending = new Set<Promise<unknown>>();
  private fault: S3Fault | undefined;
  private matched = 0;
  private held: { readonly pattern: RegExp; readonly released: Promise<void>; count: number } | undefined;
  private firstFailed: string | undefined;

  private readonly server = createServer((incoming, response) => {
    const work = this.handle(incoming, response)
      .catch(() => response.destroy())
      .finally(() => this.pending.delete(work));
    this.pending.add(work);
  });

  private constructor(
    private readonly upstream: string,
    private readonly bucket: string,
  ) {}

  static async start(upstream: string, bucket: string): Promise<S3Proxy> {
    const proxy = new S3Proxy(upstream, bucket);
    await once(proxy.server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  arm(fault: S3Fault): void {
    [this.fault, this.matched, this.firstFailed] = [fault, 0, undefined];
  }

  /** Returns the first request that was failed, if any. */
  disarm(): string | undefined {
    this.fault = undefined;
    return this.firstFailed;
  }

  /** Delays the next `count` requests that match, such as `DELETE /bucket/key`, until `release` is called. */
  hold(pattern: RegExp, count: number): { isReached(): boolean; release(): void } {
    let resume = () => {};
    const released = new Promise<void>((resolve) => {
      resume = resolve;
    });
    const held = { pattern, released, count };
    this.held = held;
    return {
      isReached: () => held.count < count,
      release: () => {
        this.held = undefined;
        resume();
      },
    };
  }

  /** Waits for the requests that a killed process has left behind. */
  async drain(): Promise<void> {
    await Promise.all(this.pending);
  }

  close(): void {
    this.server.close().closeAllConnections();
  }

  private async handle(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url = '', headers } = incoming;
    const body = await buffer(incoming);
    if (this.held?.pattern.test(`${method} ${url}`) && this.held.count-- > 0) await this.held.released;
    const fault = this.faultFor(method, url);
    if (!fault || fault.isApplied) {
      const outgoing = request(this.upstream, { method, path: url, headers }).end(body);
      const [result] = (await once(outgoing, 'response')) as [IncomingMessage];
      const status = result.statusCode ?? 500;
      const content = await buffer(result);
      if (status < 300) this.record(method, url, body);
      if (!fault) return void response.writeHead(status, result.headers).end(content);
    }
    response.writeHead(fault.status).end(`<Error><Code>${errorCodes[fault.status]}</Code></Error>`);
  }

  private faultFor(method: string, url: string): S3Fault | undefined {
    const { fault } = this;
    if (!fault?.pattern.test(url)) return undefined;
    const position = this.matched++ - fault.after;
    if (position < 0 || position >= fault.count) return undefined;
    this.firstFailed ??= `${method} ${url.slice(0, 90)}`;
    return fault;
  }

  private record(method: string, url: string, body: Buffer): void {
    const key = decodeURIComponent(url.split('?')[0] ?? '').slice(`/${this.bucket}/`.length);
    if (method === 'PUT') this.objects.set(key, body);
    if (method === 'DELETE') this.objects.delete(key);
  }
}
