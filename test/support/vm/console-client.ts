/** Client for the console protocols of the public API, over a real WebSocket. */
import { once } from 'node:events';
import { type RawData, WebSocket } from 'ws';
import type { ApiSession } from '../node/api-session.ts';
import { waitFor } from '../node/wait.ts';

/** Response of `vncproxy` and `termproxy`. */
export interface ConsoleProxyResponse {
  readonly user: string;
  readonly ticket: string;
  readonly port: number | string;
  readonly upid: string;
  readonly password?: string;
}

/**
 * Opens the WebSocket for a `vncproxy` or `termproxy` response. `path` is the API path of the guest or node.
 */
export async function openWebSocket(
  session: ApiSession,
  path: string,
  proxy: ConsoleProxyResponse,
): Promise<WebSocket> {
  const query = new URLSearchParams({ port: String(proxy.port), vncticket: proxy.ticket });
  const url = `${session.client.url.replace(/^http/, 'ws')}/api2/json${path}/vncwebsocket?${query}`;
  const socket = new WebSocket(url, 'binary', { headers: { ...session.headers }, rejectUnauthorized: false });
  await once(socket, 'open');
  return socket;
}

const bytesOf = (data: RawData): Buffer =>
  Array.isArray(data) ? Buffer.concat(data) : Buffer.isBuffer(data) ? data : Buffer.from(data);

export class Terminal {
  readonly #socket: WebSocket;
  #output = '';

  constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on('message', (data: RawData) => {
      this.#output += bytesOf(data).toString('latin1');
    });
  }

  /** All output received so far, including the protocol's initial `OK`. */
  get output(): string {
    return this.#output;
  }

  /** Sends `text` as keyboard input. */
  type(text: string): void {
    this.#socket.send(`0:${Buffer.byteLength(text)}:${text}`);
  }

  resize(columns: number, rows: number): void {
    this.#socket.send(`1:${columns}:${rows}:`);
  }

  /**
   * Waits until the output after offset `from` matches `pattern`. Returns the offset of the end of the match.
   */
  async waitForOutput(pattern: RegExp, timeout: number, from = 0): Promise<number> {
    return waitFor(
      () => {
        const match = pattern.exec(this.#output.slice(from));
        return match ? from + match.index + match[0].length : undefined;
      },
      { timeout, what: () => `${pattern} on the terminal; its last output:\n${this.#output.slice(-1500)}` },
    );
  }

  /**
   * Types a line and waits for `pattern` in the output that follows. Returns the output up to the end of the
   * match.
   */
  async runCommand(line: string, pattern: RegExp, timeout = 30): Promise<string> {
    const from = this.#output.length;
    this.type(`${line}\r`);
    const to = await this.waitForOutput(pattern, timeout, from);
    return this.#output.slice(from, to);
  }

  close(): void {
    this.#socket.close();
  }
}

/**
 * Opens a terminal with `termproxy`: the serial port of a VM (`…/qemu/100`), the console of a container or
 * the shell of a node. If another client of the same user has already called `termproxy`, pass its response
 * as `proxyResponse`.
 */
export async function openTerminal(
  session: ApiSession,
  path: string,
  proxyResponse?: ConsoleProxyResponse,
): Promise<Terminal> {
  const proxy = proxyResponse ?? (await session.call<ConsoleProxyResponse>('POST', `${path}/termproxy`));
  const socket = await openWebSocket(session, path, proxy);
  const terminal = new Terminal(socket);
  socket.send(`${proxy.user}:${proxy.ticket}\n`);
  await terminal.waitForOutput(/^OK/, 10);
  return terminal;
}

/**
 * Connects to a guest's display with `vncproxy`. Returns the server's RFB greeting, including the trailing
 * newline.
 */
export async function rfbGreeting(session: ApiSession, path: string, method = 'vncproxy'): Promise<string> {
  const proxy = await session.call<ConsoleProxyResponse>('POST', `${path}/${method}`, { websocket: true });
  const socket = await openWebSocket(session, path, proxy);
  let greeting = '';
  socket.on('message', (data: RawData) => {
    greeting += bytesOf(data).toString('latin1');
  });
  try {
    await waitFor(() => greeting.length >= 12, { timeout: 10, what: 'the RFB greeting' });
    return greeting;
  } finally {
    socket.close();
  }
}
