/**
 * Reads from a Unix socket into one large reused buffer, which reduces system calls and avoids an allocation
 * per chunk.
 */
import { connect, type Socket } from 'node:net';

const bufferSize = 1024 ** 2;

export interface ChunkedSocket {
  readonly socket: Socket;
  /** Incoming data. Each chunk is overwritten by the next. */
  readonly chunks: AsyncIterable<Buffer>;
}

/** Connects to the socket. Rejects if nothing is listening. */
export async function connectInChunks(path: string): Promise<ChunkedSocket> {
  const buffer = Buffer.allocUnsafe(bufferSize);
  let waiting: PromiseWithResolvers | undefined;
  let arrived: Buffer | undefined;
  let end: { readonly error?: Error } | undefined;
  const settle = () => {
    if (!waiting || !(arrived || end)) return;
    const { resolve, reject } = waiting;
    waiting = undefined;
    if (arrived) resolve({ done: false, value: arrived });
    else if (end?.error) reject(end.error);
    else resolve({ done: true, value: undefined });
    arrived = undefined;
  };
  const socket = connect({
    path,
    onread: {
      buffer,
      callback(count) {
        arrived = buffer.subarray(0, count);
        settle();
        // Pause the socket until this chunk has been consumed.
        return false;
      },
    },
  });
  socket.on('error', (error) => {
    end ??= { error };
    settle();
  });
  for (const event of ['end', 'close'])
    socket.on(event, () => {
      end ??= {};
      settle();
    });
  await new Promise<void>((resolve, reject) => {
    socket.once('connect', resolve).once('error', reject);
  });
  const next = () =>
    new Promise<IteratorResult<Buffer, undefined>>((resolve, reject) => {
      waiting = { resolve, reject };
      settle();
      if (waiting) socket.resume();
    });
  return { socket, chunks: { [Symbol.asyncIterator]: () => ({ next }) } };
}

interface PromiseWithResolvers {
  resolve(result: IteratorResult<Buffer, undefined>): void;
  reject(error: Error): void;
}
