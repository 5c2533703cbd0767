/**
 * Tracks console sessions. Creating a session returns a ticket and a port number. The port is only an
 * identifier, and nothing listens on it. A WebSocket client that presents both receives a token. The token
 * connects the client to the console's target through the relay socket.
 */

import { randomBytes } from 'node:crypto';
import { connect, createServer, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { AccessControl } from '../access/access-control.ts';
import { listenOn, openToGateway } from '../host/ipc/unix-socket.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import type { ConsoleCaller, ConsoleSession, ConsoleTarget } from './session.ts';
import { SpiceTickets } from './spice-tickets.ts';

const authorizationCheck =
  (caller: ConsoleCaller, path: string, { privileges }: ConsoleTarget) =>
  () =>
    caller.isStillValid() &&
    caller.can(path, privileges ?? [path.startsWith('/nodes/') ? 'Sys.Console' : 'VM.Console']);

const firstPort = 5900;
const lastPort = 5999;
/** Time in ms after which a console is closed if no client has connected. */
const unusedTimeoutMs = 40_000;

export class ConsoleSessions {
  readonly spice = new SpiceTickets();
  private readonly sessions = new Map<number, { session: ConsoleSession; timer: NodeJS.Timeout }>();
  private readonly tokens = new Map<string, ConsoleSession>();
  private readonly open = new Set<ConsoleSession>();
  private readonly holders = new Map<string, ConsoleSession>();
  private server: Server | undefined;
  private nextPort = firstPort;

  constructor(private readonly access: AccessControl) {}

  /** Listens on the relay socket and makes it accessible to the gateway user. */
  async listen(path: string): Promise<void> {
    this.server = createServer((socket) => this.accept(socket));
    await listenOn(this.server, path);
    openToGateway(path);
  }

  close(): void {
    this.server?.close();
  }

  create(caller: ConsoleCaller, path: string, target: ConsoleTarget, onEnd: () => void): ConsoleSession {
    const { user } = caller;
    const port = this.freePort();
    const ticket = this.access.consoleTicket(user, path, port);
    const session: ConsoleSession = {
      port,
      user,
      path,
      target,
      onEnd,
      ticket,
      isStillAuthorized: authorizationCheck(caller, path, target),
    };
    const timer = setTimeout(() => this.drop(port), unusedTimeoutMs);
    timer.unref();
    this.sessions.set(port, { session, timer });
    return session;
  }

  /**
   * Validates the ticket and port. Returns a single-use token for the relay socket that expires after a few
   * seconds.
   */
  admit(caller: ConsoleCaller, path: string, port: number, ticket: string): string {
    const { user } = caller;
    const entry = this.sessions.get(port);
    if (
      !entry ||
      entry.session.path !== path ||
      entry.session.user !== user ||
      !this.access.checkConsoleTicket(ticket, user, path, port)
    ) {
      throw new RyokanError(
        'forbidden',
        msg`[console.invalidTicket] the console ticket is invalid or has already been used. Open the console again`,
      );
    }
    clearTimeout(entry.timer);
    this.sessions.delete(port);
    entry.session.isStillAuthorized = authorizationCheck(caller, path, entry.session.target);
    return this.tokenFor(entry.session);
  }

  /**
   * Returns a relay token that connects `caller` to `target`. Throws 'forbidden' if the caller's session has
   * ended or the console permission was revoked.
   */
  tunnel(caller: ConsoleCaller, path: string, target: ConsoleTarget): string {
    const isStillAuthorized = authorizationCheck(caller, path, target);
    if (!isStillAuthorized())
      throw new RyokanError(
        'forbidden',
        msg`[console.sessionEnded] the session that opened this console has ended. Log in again`,
      );
    const { user } = caller;
    return this.tokenFor({ port: 0, user, path, ticket: '', target, onEnd: () => {}, isStillAuthorized });
  }

  /**
   * Returns a relay token for a socket of a cross-cluster tunnel. No permission is checked here, because the
   * tunnel's own ticket has already authorized the caller.
   */
  crossClusterTunnel({ user, isStillValid }: ConsoleCaller, target: ConsoleTarget): string {
    const session = {
      port: 0,
      user,
      path: '',
      ticket: '',
      target,
      onEnd: () => {},
      isStillAuthorized: isStillValid,
    };
    return this.tokenFor(session);
  }

  private tokenFor(session: ConsoleSession): string {
    const token = randomBytes(24).toString('base64url');
    this.tokens.set(token, session);
    setTimeout(() => {
      if (this.tokens.delete(token)) session.onEnd();
    }, 10_000).unref();
    return token;
  }

  /** Closes a console, regardless of its state. */
  end(session: ConsoleSession): void {
    const waiting = this.sessions.get(session.port);
    if (waiting?.session === session) {
      clearTimeout(waiting.timer);
      this.drop(session.port);
    }
    for (const [token, tokenSession] of this.tokens) if (tokenSession === session) this.tokens.delete(token);
    session.socket?.destroy();
  }

  /**
   * Closes consoles whose owner is no longer logged in or has lost the permission. Call this after sessions
   * or permissions change.
   */
  checkLogins(): void {
    const waiting = [...this.sessions.values()].map(({ session }) => session);
    for (const session of [...waiting, ...this.open]) if (!session.isStillAuthorized()) this.end(session);
    for (const [token, session] of this.tokens) {
      if (!session.isStillAuthorized() && this.tokens.delete(token)) session.onEnd();
    }
  }

  /**
   * Gives this session sole use of an exclusive backend. The previous client is notified and disconnected.
   * Waiting for that client to leave would look like a hang to the user.
   */
  private takeOver(session: ConsoleSession): void {
    const { exclusive } = session.target;
    if (exclusive === undefined) return;
    const before = this.holders.get(exclusive)?.socket;
    this.holders.set(exclusive, session);
    session.socket?.once('close', () => {
      if (this.holders.get(exclusive) === session) this.holders.delete(exclusive);
    });
    if (before?.destroyed !== false) return;
    before.end(`\r\n[${session.user} has opened this console. This connection was closed.]\r\n`, () =>
      before.destroy(),
    );
  }

  private freePort(): number {
    for (let tries = firstPort; tries <= lastPort; tries++) {
      const port = this.nextPort;
      this.nextPort = port === lastPort ? firstPort : port + 1;
      if (!this.sessions.has(port)) return port;
    }
    throw new RyokanError(
      'failed',
      msg`[console.tooMany] too many consoles are being opened at the same time. Try again in a minute`,
    );
  }

  private drop(port: number): void {
    const entry = this.sessions.get(port);
    this.sessions.delete(port);
    entry?.session.onEnd();
  }

  /** Reads the token from the first line of a relay connection. All later bytes are console data. */
  private accept(socket: Socket): void {
    socket.on('error', () => socket.destroy());
    let head: Buffer = Buffer.alloc(0);
    const onData = (chunk: Buffer) => {
      head = Buffer.concat([head, chunk]);
      const end = head.indexOf(10);
      if (end < 0) {
        if (head.length > 256) socket.destroy();
        return;
      }
      socket.off('data', onData);
      socket.pause();
      const token = head.subarray(0, end).toString();
      const session = this.tokens.get(token);
      this.tokens.delete(token);
      if (!session) return void socket.destroy();
      if (head.length > end + 1) socket.unshift(head.subarray(end + 1));
      this.join(socket, session).catch((error: unknown) => {
        recordUnexpected(error, 'a console');
        socket.destroy();
      });
    };
    socket.on('data', onData);
  }

  private async join(socket: Socket, session: ConsoleSession): Promise<void> {
    const { target } = session;
    session.socket = socket;
    this.open.add(session);
    socket.once('close', () => this.open.delete(session));
    this.takeOver(session);
    let backend: Duplex;
    try {
      if (target.terminal) {
        const { joinTerminal } = await import('./term-protocol.ts');
        await joinTerminal(socket, session);
        return session.onEnd();
      }
      backend = await target.open(session);
    } catch {
      socket.destroy();
      return session.onEnd();
    }
    // Either side may have closed before the listeners below are attached.
    if (socket.destroyed || backend.destroyed) {
      socket.destroy();
      backend.destroy();
      return session.onEnd();
    }
    backend.on('error', () => socket.destroy());
    backend.on('close', () => socket.destroy());
    socket.on('close', () => {
      backend.destroy();
      session.onEnd();
    });
    socket.pipe(backend);
    backend.pipe(socket);
    socket.resume();
  }
}

/**
 * Returns a target that connects to a Unix socket. A terminal target is a serial port and is therefore
 * exclusive.
 */
export function unixTarget(path: string, terminal: boolean): ConsoleTarget {
  return { terminal, open: () => connect(path), ...(terminal ? { exclusive: path } : {}) };
}
