/**
 * Misbehaving HTTP clients that send slowly, stop partway, send less than they announced, or send far too
 * much. They use a raw TLS socket, because an HTTP library would correct the errors that these tests depend
 * on.
 */
import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';
import { sleep } from './wait.ts';

export interface RawConnection {
  readonly socket: TLSSocket;
  /** Returns all data received so far. */
  received(): string;
  /** Resolves with all received data once the server closes the connection. Rejects after `seconds`. */
  closed(seconds: number): Promise<string>;
}

/** Opens a TLS connection to the node. A socket error, such as a reset, is treated as a close. */
export async function openRaw(port: number, host = '127.0.0.1'): Promise<RawConnection> {
  const socket = connect({ port, host, rejectUnauthorized: false, ALPNProtocols: ['http/1.1'] });
  const chunks: Buffer[] = [];
  await once(socket, 'secureConnect');
  const end = new Promise<void>((resolve) => socket.once('close', () => resolve()));
  socket.on('error', () => {});
  socket.on('data', (chunk: Buffer) => chunks.push(chunk));
  const received = (): string => Buffer.concat(chunks).toString('latin1');
  return {
    socket,
    received,
    closed: async (seconds) => {
      let timer: NodeJS.Timeout | undefined;
      const limit = new Promise<never>((_resolve, reject) => {
        timer = setTimeout(
          () => reject(new Error(`the server kept the connection for ${seconds} s`)),
          seconds * 1000,
        );
      });
      await Promise.race([end, limit]).finally(() => {
        clearTimeout(timer);
        socket.destroy();
      });
      return received();
    },
  };
}

/**
 * Builds the request line and headers. The headers may declare any length, regardless of what the client
 * sends afterward.
 */
export function requestHead(
  method: string,
  path: string,
  headers: Readonly<Record<string, string | number>> = {},
): string {
  const lines = Object.entries({ Host: 'localhost', ...headers }).map(
    ([name, value]) => `${name}: ${value}\r\n`,
  );
  return `${method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n`;
}

/**
 * Sends `total` zero bytes in 1 MiB chunks, stopping early if the server closes the connection. Returns the
 * number of bytes sent. The server may have read fewer bytes, because the kernel buffers some of them.
 */
export async function sendZeros(connection: RawConnection, total: number): Promise<number> {
  const zeros = Buffer.alloc(1024 * 1024);
  const { socket } = connection;
  let sent = 0;
  while (sent < total && socket.writable) {
    const part = zeros.subarray(0, Math.min(zeros.length, total - sent));
    sent += part.length;
    // The callback runs when the chunk has been written, and also when the write fails because the server
    // closed the connection.
    await new Promise<void>((resolve) => socket.write(part, () => resolve()));
  }
  return sent;
}

/**
 * Sends `text` at one byte every `interval` milliseconds, stopping early if the server closes the connection.
 * Returns the number of bytes sent.
 */
export async function sendSlowly(connection: RawConnection, text: string, interval: number): Promise<number> {
  let sent = 0;
  for (const byte of Buffer.from(text)) {
    if (!connection.socket.writable) return sent;
    connection.socket.write(Buffer.from([byte]));
    sent++;
    await sleep(interval);
  }
  return sent;
}
