/**
 * Bidirectional RPC between two processes over a Node.js IPC channel. Function arguments are proxied, so
 * calling one in the remote process runs it in the original process and always returns a promise.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { textFromWire, type WireText } from '@ryokan/api/text.ts';
import { errorCode } from '../files.ts';

/** An IPC endpoint, implemented by both `process` and ChildProcess. */
export interface Channel {
  readonly connected: boolean;
  send?(message: object, callback: (error: Error | null) => void): boolean;
  on(event: 'message', listener: (message: unknown) => void): unknown;
}

type Target = Readonly<Record<string, (...args: never[]) => unknown>>;

interface SerializedError {
  readonly message: string;
  readonly code: string;
  readonly text?: WireText;
}

type Message =
  | { readonly call: number; readonly to: string | number; readonly args: readonly unknown[] }
  | { readonly reply: number; readonly value?: unknown; readonly problem?: SerializedError };

/** Wire representation of a function argument. */
interface FunctionRef {
  readonly $function: number;
}

const isFunctionRef = (value: unknown): value is FunctionRef =>
  typeof value === 'object' && value !== null && typeof (value as FunctionRef).$function === 'number';

export class RemoteCalls {
  private readonly pending = new Map<
    number,
    { resolve(value: unknown): void; reject(error: unknown): void }
  >();
  private readonly functions = new Map<number, (...args: unknown[]) => unknown>();
  private next = 0;

  /** `target` holds the functions that the other process may call by name. */
  constructor(
    private readonly channel: Channel,
    private readonly target: Target = {},
  ) {
    channel.on('message', (message) => void this.receive(message as Message));
  }

  /** Calls a function in the other process and resolves to its result. Errors keep their code and text. */
  call(name: string | number, args: readonly unknown[]): Promise<unknown> {
    const call = ++this.next;
    const callbackIds: number[] = [];
    const result = new Promise((resolve, reject) => {
      this.pending.set(call, { resolve, reject });
      this.send({ call, to: name, args: args.map((arg) => this.pack(arg, callbackIds)) }, reject);
    });
    return result.finally(() => {
      this.pending.delete(call);
      for (const id of callbackIds) this.functions.delete(id);
    });
  }

  /** Rejects all pending calls. Call this when the other process has exited. */
  close(reason: Error): void {
    for (const { reject } of this.pending.values()) reject(reason);
  }

  private async receive(message: Message): Promise<void> {
    if ('reply' in message) {
      const caller = this.pending.get(message.reply);
      if (message.problem) caller?.reject(deserializeError(message.problem));
      else caller?.resolve(message.value);
      return;
    }
    const { call: reply, to, args } = message;
    try {
      const work = typeof to === 'number' ? this.functions.get(to) : this.target[to];
      if (!work) throw new Error(`there is nothing to call by '${to}'`);
      const value = await (work as (...args: unknown[]) => unknown)(...args.map((arg) => this.unpack(arg)));
      this.send({ reply, value }, () => {});
    } catch (error) {
      this.send({ reply, problem: serializeError(error) }, () => {});
    }
  }

  private send(message: Message, onError: (error: Error) => void): void {
    if (!this.channel.connected || !this.channel.send) onError(new Error('the other process has ended'));
    else this.channel.send(message, (error) => error && onError(error));
  }

  private pack(value: unknown, callbackIds: number[]): unknown {
    if (typeof value === 'function') {
      const id = ++this.next;
      callbackIds.push(id);
      this.functions.set(id, value as (...args: unknown[]) => unknown);
      return { $function: id };
    }
    return mapEntries(value, (entry) => this.pack(entry, callbackIds));
  }

  private unpack(value: unknown): unknown {
    if (!isFunctionRef(value)) return mapEntries(value, (entry) => this.unpack(entry));
    const call = (...args: unknown[]) => this.call(value.$function, args);
    return (...args: unknown[]) => {
      const result = call(...args);
      // Callers do not await notification callbacks, so avoid an unhandled rejection.
      result.catch(() => {});
      return result;
    };
  }
}

function mapEntries(value: unknown, change: (value: unknown) => unknown): unknown {
  if (Array.isArray(value)) return value.map(change);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, entry]) => [key, change(entry)]));
}

function serializeError(error: unknown): SerializedError {
  const message = error instanceof Error ? error.message : String(error);
  if (!(error instanceof RyokanError)) return { message, code: errorCode(error) };
  return { message, code: `ryokan:${error.code}`, ...(error.text ? { text: error.text.toJSON() } : {}) };
}

function deserializeError({ message, code, text }: SerializedError): Error {
  const [, ryokanCode] = /^ryokan:(.+)$/.exec(code) ?? [];
  if (ryokanCode !== undefined)
    return new RyokanError(ryokanCode as RyokanError['code'], textFromWire(text) ?? message);
  return Object.assign(new Error(message), { code });
}
