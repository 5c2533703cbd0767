/**
 * Client for the QEMU Machine Protocol (https://www.qemu.org/docs/master/interop/qmp-spec.html). Matches
 * responses to commands by ID, dispatches events and exposes QMP error classes.
 */

import type { Socket } from 'node:net';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { guarded } from '../../../host/unexpected-errors.ts';
import { TemporaryError } from '../../../tasks/temporary-error.ts';
import { setExtendableTimeout } from '../../../util/timeout.ts';
import type { KeepsWaiting } from '../../../util/wait-until.ts';
import { type ConnectOptions, connectUnix, readLines } from './json-socket.ts';

/**
 * A bigint is serialized as a plain JSON number of arbitrary length. Parsed responses never contain bigints.
 */
export type JsonValue = string | number | bigint | boolean | null | readonly JsonValue[] | JsonObject;
/** Members with the value undefined are omitted during serialization. */
export type JsonObject = { readonly [key: string]: JsonValue | undefined };
export type QmpArguments = JsonObject;

/** The greeting that QEMU sends when a client connects. */
export interface QmpGreeting {
  readonly version: {
    readonly qemu: { readonly major: number; readonly minor: number; readonly micro: number };
  };
  readonly capabilities: readonly string[];
}

export interface QmpEvent {
  /** Event name, such as `SHUTDOWN`, `RESET` or `BLOCK_JOB_COMPLETED`. */
  readonly event: string;
  readonly data: JsonObject;
  /** Milliseconds since the epoch, according to QEMU's clock. */
  readonly time: number;
}

export interface ExecuteOptions {
  /**
   * Runs the command even while QEMU's main loop is blocked. Few commands allow this, and the connection must have been
   * opened with the same option.
   */
  readonly outOfBand?: boolean | undefined;
  /** Timeout in ms, 10 s by default. QEMU may still execute the command after the timeout. */
  readonly timeout?: number;
  /** Replaces the connection's `forCommand`. */
  readonly keepsWaiting?: KeepsWaiting | undefined;
  readonly signal?: AbortSignal;
}

/** Extends the timeouts of a connection. Any command can be slow, because QEMU responds to none while it flushes a disk. */
export interface QmpWaiting {
  /** Applies until the connection is established. */
  readonly keepsWaiting?: KeepsWaiting | undefined;
  readonly forCommand?: (() => KeepsWaiting) | undefined;
}

type Deadline = Pick<ConnectOptions, 'timeout' | 'signal' | 'keepsWaiting'>;

export interface WaitOptions {
  /** Timeout in ms. */
  readonly timeout: number;
  readonly signal?: AbortSignal;
  readonly where?: (event: QmpEvent) => boolean;
}

/**
 * An error response to a QMP command. `qmpClass` is the error class, such as `GenericError`,
 * `CommandNotFound` or `DeviceNotFound`.
 */
export class QmpError extends RyokanError {
  readonly command: string;
  readonly qmpClass: string;
  constructor(command: string, qmpClass: string, description: string) {
    super('failed', `QEMU refused '${command}': ${description}`, { context: { command, class: qmpClass } });
    this.name = 'QmpError';
    this.command = command;
    this.qmpClass = qmpClass;
  }
}

export interface QmpClient {
  readonly greeting: QmpGreeting;
  /**
   * Runs a command and returns the `return` member of the response. Rejects with `QmpError` if QEMU returns
   * an error, with 'unavailable' if the connection closes because the VM stopped or crashed, or with 'failed'
   * on a timeout or abort.
   */
  execute<T = unknown>(command: string, args?: QmpArguments, options?: ExecuteOptions): Promise<T>;
  /** Subscribes to all future events and returns a function that unsubscribes. */
  onEvent(listener: (event: QmpEvent) => void): () => void;
  /**
   * Waits for the next event with the given name. Call this before sending the command that triggers the
   * event.
   */
  waitForEvent(name: string, options: WaitOptions): Promise<QmpEvent>;
  /** Resolves when the connection closes for any reason. Never rejects. */
  readonly closed: Promise<void>;
  close(): void;
}

const defaultTimeoutMs = 10_000;

/**
 * Connects, reads the greeting and completes capability negotiation. By default the timeout is 5 s and the
 * socket must already exist.
 */
export async function connectQmp(
  socketPath: string,
  options: Partial<ConnectOptions> & Pick<ExecuteOptions, 'outOfBand'> & QmpWaiting = {},
): Promise<QmpClient> {
  const timeout = options.timeout ?? 5_000;
  const started = Date.now();
  const socket = await connectUnix(socketPath, { ...options, timeout });
  const connection = new Connection(socket, socketPath);
  const { signal, keepsWaiting } = options;
  const limit = { timeout: Math.max(1, timeout - (Date.now() - started)), signal, keepsWaiting };
  try {
    connection.greeting = await connection.waitForGreeting(limit);
    await connection.execute('qmp_capabilities', options.outOfBand ? { enable: ['oob'] } : {}, limit);
    connection.forCommand = options.forCommand;
    return connection;
  } catch (error) {
    connection.close();
    throw error;
  }
}

interface Waiter {
  readonly command: string;
  resolve(value: unknown): void;
  reject(error: Error): void;
}

/** One line received from QEMU, which is a greeting, a response or an event. */
interface Message {
  readonly QMP?: QmpGreeting;
  readonly id?: number;
  readonly return?: unknown;
  readonly error?: { readonly class: string; readonly desc: string };
  readonly event?: string;
  readonly data?: JsonObject;
  readonly timestamp?: { readonly seconds: number; readonly microseconds: number };
}

class Connection implements QmpClient {
  greeting: QmpGreeting = { version: { qemu: { major: 0, minor: 0, micro: 0 } }, capabilities: [] };
  readonly closed: Promise<void>;
  forCommand: QmpWaiting['forCommand'];
  private readonly waiting = new Map<number, Waiter>();
  private readonly listeners = new Set<(event: QmpEvent) => void>();
  private onGreeting: ((greeting: QmpGreeting) => void) | undefined;
  private receivedGreeting: QmpGreeting | undefined;
  private lastId = 0;
  private ended = false;
  private readonly socket: Socket;
  private readonly path: string;

  constructor(socket: Socket, path: string) {
    this.socket = socket;
    this.path = path;
    // Ignore the error, which is typically a reset by an exiting QEMU. The 'close' event follows and rejects
    // all pending commands.
    socket.on('error', () => {});
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        this.ended = true;
        for (const waiter of this.waiting.values()) waiter.reject(this.connectionClosedError(waiter.command));
        this.waiting.clear();
        resolve();
      });
    });
    readLines(socket, (line) => this.receive(line));
  }

  /** Waits for the greeting, which may already have arrived right after connecting. */
  waitForGreeting(limit: Deadline): Promise<QmpGreeting> {
    if (this.receivedGreeting) return Promise.resolve(this.receivedGreeting);
    const greeting = new Promise<QmpGreeting>((resolve, reject) => {
      this.onGreeting = resolve;
      void this.closed.then(() => reject(this.connectionClosedError('greeting')));
    });
    return withDeadline(
      greeting,
      limit,
      `QEMU did not greet on '${this.path}'; is another client connected?`,
    );
  }

  execute<T>(command: string, args: QmpArguments = {}, options: ExecuteOptions = {}): Promise<T> {
    if (this.ended) return Promise.reject(this.connectionClosedError(command));
    const id = ++this.lastId;
    const answer = new Promise<T>((resolve, reject) => {
      this.waiting.set(id, { command, resolve: resolve as (value: unknown) => void, reject });
    });
    const verb = options.outOfBand ? 'exec-oob' : 'execute';
    this.socket.write(`${jsonText({ [verb]: command, arguments: args, id })}\n`);
    const { timeout = defaultTimeoutMs, signal, keepsWaiting = this.forCommand?.() } = options;
    const limit = { timeout, signal, keepsWaiting };
    return withDeadline(answer, limit, `QEMU did not answer '${command}'`, TemporaryError).finally(() =>
      this.waiting.delete(id),
    );
  }

  onEvent(listener: (event: QmpEvent) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  waitForEvent(name: string, options: WaitOptions): Promise<QmpEvent> {
    let stop: (() => void) | undefined;
    const event = new Promise<QmpEvent>((resolve, reject) => {
      stop = this.onEvent((candidate) => {
        if (candidate.event === name && (options.where?.(candidate) ?? true)) resolve(candidate);
      });
      void this.closed.then(() => reject(this.connectionClosedError(`event ${name}`)));
    });
    return withDeadline(event, options, `no event ${name} from QEMU`).finally(() => stop?.());
  }

  close(): void {
    this.socket.destroy();
  }

  private receive(line: string): void {
    let message: Message;
    try {
      message = JSON.parse(line) as Message;
    } catch (cause) {
      // Close the connection, because the rest of the stream cannot be trusted either.
      this.socket.destroy(new Error(`not JSON from QEMU: ${line.slice(0, 100)}`, { cause }));
      return;
    }
    if (message.event !== undefined) this.publish(message, message.event);
    else if (message.QMP) {
      this.receivedGreeting = message.QMP;
      this.onGreeting?.(message.QMP);
    } else this.handleResponse(message);
  }

  private publish(message: Message, name: string): void {
    const { seconds = 0, microseconds = 0 } = message.timestamp ?? {};
    const event: QmpEvent = {
      event: name,
      data: message.data ?? {},
      time: seconds * 1000 + Math.floor(microseconds / 1000),
    };
    for (const listener of [...this.listeners]) guarded(`the event ${name} of QEMU`, listener)(event);
  }

  private handleResponse(message: Message): void {
    // Ignore unmatched responses. A response has no ID if QEMU could not parse the request, and an unknown ID
    // if the caller has stopped waiting.
    const waiter = message.id === undefined ? undefined : this.waiting.get(message.id);
    if (!waiter) return;
    if (message.error) waiter.reject(new QmpError(waiter.command, message.error.class, message.error.desc));
    else waiter.resolve(message.return);
  }

  private connectionClosedError(what: string): RyokanError {
    return new RyokanError(
      'unavailable',
      msg`[qemu.connectionEnded] the connection to QEMU was closed while waiting for ${what}: the guest has stopped`,
      {
        context: { path: this.path },
      },
    );
  }
}

/**
 * Waits for the next matching event, for `timeoutMs` to elapse or for the signal to abort, whichever comes
 * first. Used between polls of an operation that emits no progress events. Call this before polling so that
 * no event is missed, and call `cancel` if no further wait is needed.
 */
export function nextEvent(
  qmp: QmpClient,
  name: string,
  timeoutMs: number,
  signal?: AbortSignal,
  where: (data: JsonObject) => boolean = () => true,
): { readonly happened: Promise<void>; cancel(): void } {
  let cancel = () => {};
  const happened = new Promise<void>((resolve) => {
    const done = () => {
      clearTimeout(timer);
      stop();
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, timeoutMs);
    const stop = qmp.onEvent(({ event, data }) => {
      if (event === name && where(data)) done();
    });
    signal?.addEventListener('abort', done, { once: true });
    cancel = done;
  });
  return { happened, cancel };
}

/** Like `JSON.stringify`, but supports bigint. */
export const jsonText = (value: JsonValue | undefined): string =>
  JSON.stringify(value, (_, member: unknown) =>
    typeof member === 'bigint' ? JSON.rawJSON(String(member)) : member,
  );

/** Returns the result of `promise`, or rejects with 'failed' after `timeout` ms or when `signal` aborts. */
export function withDeadline<T>(
  promise: Promise<T>,
  limit: Deadline,
  what: string,
  TimeoutError: typeof RyokanError = RyokanError,
): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    const cancelTimeout = setExtendableTimeout(
      () => settle(new TimeoutError('failed', `${what} within ${limit.timeout} ms`)),
      limit.timeout,
      limit.keepsWaiting,
    );
    const onAbort = (): void =>
      settle(new RyokanError('failed', `${what}: aborted`, { cause: limit.signal?.reason }));
    function settle(error?: Error): void {
      cancelTimeout();
      limit.signal?.removeEventListener('abort', onAbort);
      if (error) reject(error);
    }
    limit.signal?.addEventListener('abort', onAbort, { once: true });
    promise.then(
      (value) => {
        settle();
        resolve(value);
      },
      (error: Error) => settle(error),
    );
    if (limit.signal?.aborted) onAbort();
  });
}
