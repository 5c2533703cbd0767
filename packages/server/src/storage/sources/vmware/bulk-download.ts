/**
 * Downloads a large range of a file into reused buffers. The HTTP client of Node.js allocates two buffers for every TLS
 * record, which takes more than twice as much processor time. This path accepts only the expected response, and leaves
 * all others, such as errors and chunked encoding, to that client.
 */
import { validateHeaderValue } from 'node:http';
import type { Socket } from 'node:net';
import { every } from '../../../host/every.ts';
import type { Connector } from '../../../host/net/connector.ts';
import { ByteReader } from '../../../util/byte-reader.ts';

export interface BulkRequest {
  /** Must be URL-encoded. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly offset: number;
  readonly length: number;
  readonly silenceTimeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

const bufferBytes = 1024 ** 2;
const maxQueuedBuffers = 2;
const maxHeadBytes = 16 * 1024;

/** Lets a socket read directly into buffers, and yields each one when it is full or the connection has ended. */
class Receiver {
  private readonly free: Buffer[] = [];
  private readonly queue: Buffer[] = [];
  private buffer: Buffer = Buffer.allocUnsafeSlow(bufferBytes);
  private filled = 0;
  private received = 0;
  private hasEnded = false;
  private wake = () => {};

  /** The server may go idle after the head and after the body, so data near these points is yielded at once. */
  constructor(private readonly bodyBytes: number) {}

  readonly onread = {
    buffer: () => this.buffer.subarray(this.filled),
    callback: (count: number): boolean => {
      this.filled += count;
      const isUrgent = this.received <= maxHeadBytes || this.received + count >= this.bodyBytes;
      this.received += count;
      if (this.filled === bufferBytes || isUrgent) this.enqueue();
      // TLS still delivers the records that it has buffered, so the queue can grow slightly beyond the limit.
      return this.queue.length < maxQueuedBuffers;
    },
  };

  /** A connection through a proxy cannot read into the buffers, and emits its data instead. */
  private copy(socket: Socket, data: Buffer): void {
    for (let offset = 0; offset < data.length;) {
      const count = data.copy(this.onread.buffer(), 0, offset);
      offset += count;
      if (!this.onread.callback(count)) socket.pause();
    }
  }

  private enqueue(): void {
    const data = this.buffer.subarray(0, this.filled);
    // A server that sends tiny records must not occupy a whole buffer with each.
    if (data.length < bufferBytes) this.queue.push(Buffer.from(data));
    else {
      this.queue.push(this.buffer);
      this.buffer = this.free.pop() ?? Buffer.allocUnsafeSlow(bufferBytes);
    }
    this.filled = 0;
    this.wake();
  }

  /** Each chunk is valid until the next one is requested. */
  async *chunks(socket: Socket, silenceTimeoutMs: number): AsyncGenerator<Buffer> {
    const end = () => {
      this.hasEnded = true;
      this.enqueue();
    };
    socket.once('end', end).once('close', end);
    socket.on('data', (data: Buffer) => this.copy(socket, data));
    for (;;) {
      const chunk = this.queue.shift();
      if (chunk) {
        socket.resume();
        yield chunk;
        if (chunk.length === bufferBytes) this.free.push(chunk);
      } else if (this.hasEnded) return;
      else await this.waitForData(socket, silenceTimeoutMs);
    }
  }

  private async waitForData(socket: Socket, silenceTimeoutMs: number): Promise<void> {
    let { filled } = this;
    const timer = every('the timeout of a download', silenceTimeoutMs, () => {
      if (this.filled === filled) socket.destroy(new Error('ETIMEDOUT'));
      filled = this.filled;
    });
    await new Promise<void>((resolve) => {
      this.wake = resolve;
    });
    await timer.stop();
  }
}

async function hasExpectedHead(bytes: ByteReader, { offset, length }: BulkRequest): Promise<boolean> {
  let head = '';
  while (!head.endsWith('\r\n\r\n')) {
    const byte = await bytes.read(1);
    if (byte.length === 0 || head.length > maxHeadBytes) return false;
    head += byte.toString('latin1').toLowerCase();
  }
  const valuesOf = (name: string) =>
    head
      .split('\r\n')
      .flatMap((line) => (line.startsWith(`${name}:`) ? line.slice(name.length + 1).trim() : []));
  return (
    head.startsWith('http/1.1 206 ') &&
    valuesOf('transfer-encoding').length === 0 &&
    valuesOf('content-length').join() === String(length) &&
    valuesOf('content-range')
      .join()
      .startsWith(`bytes ${offset}-${offset + length - 1}/`)
  );
}

/**
 * Yields the whole range and returns true, or yields nothing and returns false if the response is another one. Each
 * chunk is valid until the next one is requested.
 */
export async function* downloadInBulk(
  connector: Connector,
  request: BulkRequest,
): AsyncGenerator<Buffer, boolean> {
  const { path, offset, length, signal } = request;
  const headers = {
    ...request.headers,
    range: `bytes=${offset}-${offset + length - 1}`,
    connection: 'close',
  };
  for (const [name, value] of Object.entries(headers)) validateHeaderValue(name, value);
  const receiver = new Receiver(length);
  const socket = await connector.open(signal, receiver.onread);
  const abort = () => socket.destroy();
  signal?.addEventListener('abort', abort);
  try {
    socket.on('error', () => {});
    signal?.throwIfAborted();
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
    socket.write([`GET ${path} HTTP/1.1`, ...lines, '', ''].join('\r\n'), 'latin1');
    const bytes = new ByteReader(receiver.chunks(socket, request.silenceTimeoutMs));
    const isExpected = await hasExpectedHead(bytes, request);
    const end = bytes.position + length;
    if (isExpected) yield* bytes.pieces(length);
    if (socket.errored && bytes.position < end) throw socket.errored;
    if (isExpected && bytes.position < end) throw new Error('ECONNRESET');
    return isExpected;
  } finally {
    signal?.removeEventListener('abort', abort);
    socket.destroy();
  }
}
