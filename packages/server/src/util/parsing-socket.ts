/**
 * A Unix socket that reads straight into the buffers of a parser. Its data is not copied, and needs no promise or
 * allocation per chunk.
 */
import { connect, type Socket } from 'node:net';

/** Yields the buffer for the next bytes of the stream, and is resumed once that buffer is full. */
export type Parser<Result = void> = Generator<Buffer, Result, void>;

export function* nextBytes(length: number): Parser<Buffer> {
  const bytes = Buffer.allocUnsafe(length);
  yield bytes;
  return bytes;
}

/** An exception of the parser destroys the socket with that error. The parser must yield before it uses the socket. */
export function connectWithParser(path: string, parser: Parser<never>): Socket {
  let unfilled = parser.next().value;
  const callback = (count: number): boolean => {
    unfilled = unfilled.subarray(count);
    try {
      while (unfilled.length === 0) unfilled = parser.next().value;
    } catch (error) {
      socket.destroy(error instanceof Error ? error : new Error(String(error)));
    }
    return true;
  };
  const socket = connect({ path, onread: { buffer: () => unfilled, callback } });
  return socket;
}
