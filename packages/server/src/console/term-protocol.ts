/**
 * Terminal protocol of the public API. The client sends `user:ticket` and a newline, and receives `OK`. After
 * that, `0:<bytes>:<data>` sends input, `1:<columns>:<rows>:` resizes the terminal and `2` is a keepalive.
 * Output is sent as raw bytes.
 */
import { timingSafeEqual } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { guarded } from '../host/unexpected-errors.ts';
import type { ConsoleSession } from './session.ts';

/** A backend that can be resized, such as a pseudoterminal. */
export interface Resizable {
  resize(columns: number, rows: number): void;
}

const maxInput = 128 * 1024;

/**
 * Authenticates a relay connection and connects it to the session's target. Resolves when either side closes.
 */
export async function joinTerminal(socket: Socket, session: ConsoleSession): Promise<void> {
  const parser = new TerminalParser();
  if (!(await authenticated(socket, session, parser))) {
    socket.destroy();
    return;
  }
  const backend = await session.target.open(session);
  socket.write('OK');
  await relayTerminal(socket, backend, parser);
}

/**
 * Forwards the client's input and resize messages to `backend`, and the backend's output to the client.
 * Resolves when either side closes.
 */
export async function relayTerminal(
  client: Duplex,
  backend: Duplex & Partial<Resizable>,
  parser: TerminalParser,
): Promise<void> {
  parser.onData = (data) => {
    if (backend.write(data)) return;
    // The guest is not reading, so apply backpressure to the client.
    client.pause();
    backend.once('drain', () => client.resume());
  };
  parser.onResize = (columns, rows) => backend.resize?.(columns, rows);
  backend.pipe(client);
  await new Promise<void>((resolve) => {
    const end = () => {
      backend.destroy();
      client.destroy();
      resolve();
    };
    // Either side may have closed while the backend was being opened, before any listeners were attached.
    if (client.destroyed || backend.destroyed) return end();
    backend.on('error', end);
    backend.on('close', end);
    client.on('close', end);
    const take = (chunk: Buffer) => {
      if (!parser.push(chunk)) end();
    };
    client.on('data', guarded('a terminal', take, end));
    take(Buffer.alloc(0));
    client.resume();
  });
}

function authenticated(socket: Socket, session: ConsoleSession, parser: TerminalParser): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), 10_000);
    let head: Buffer = Buffer.alloc(0);
    const onData = (chunk: Buffer) => {
      head = Buffer.concat([head, chunk]);
      const end = head.indexOf(10);
      if (end < 0 && head.length < 4096) return;
      socket.off('data', onData);
      socket.pause();
      clearTimeout(timer);
      const given = head.subarray(0, Math.max(0, end));
      const wanted = Buffer.from(`${session.user}:${session.ticket}`);
      parser.rest = head.subarray(end + 1);
      resolve(given.length === wanted.length && timingSafeEqual(given, wanted));
    };
    socket.on('data', onData);
    socket.on('close', () => resolve(false));
    socket.resume();
  });
}

export class TerminalParser {
  rest: Buffer = Buffer.alloc(0);
  onData: (data: Buffer) => void = () => {};
  onResize: (columns: number, rows: number) => void = () => {};

  /** Parses a chunk. Returns false on a protocol violation. */
  push(chunk: Buffer): boolean {
    this.rest = this.rest.length > 0 ? Buffer.concat([this.rest, chunk]) : chunk;
    for (;;) {
      const kind = this.rest[0];
      if (kind === undefined) return true;
      const taken = kind === 0x32 ? 1 : kind === 0x30 ? this.input() : kind === 0x31 ? this.size() : -1;
      if (taken < 0) return false;
      if (taken === 0) return this.rest.length <= maxInput;
      this.rest = this.rest.subarray(taken);
    }
  }

  /**
   * Parses `0:<bytes>:<data>`. Returns the number of bytes consumed, 0 if the message is incomplete, or -1 if
   * it is malformed.
   */
  private input(): number {
    const head = /^0:(\d{1,6}):/.exec(this.rest.toString('latin1', 0, 10));
    if (!head) return this.rest.length < 10 ? 0 : -1;
    const start = head[0].length;
    const length = Number(head[1]);
    if (length > maxInput) return -1;
    if (this.rest.length < start + length) return 0;
    this.onData(Buffer.from(this.rest.subarray(start, start + length)));
    return start + length;
  }

  private size(): number {
    const head = /^1:(\d{1,4}):(\d{1,4}):/.exec(this.rest.toString('latin1', 0, 14));
    if (!head) return this.rest.length < 13 ? 0 : -1;
    const columns = Number(head[1]);
    const rows = Number(head[2]);
    if (columns > 0 && rows > 0) this.onResize(columns, rows);
    return head[0].length;
  }
}
