/**
 * Bidirectional RPC between two processes over a Node.js IPC channel. Function arguments are proxied, so
 * calling one in the remote process runs it in the original process and always returns a promise.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { textOfWire, type WireText } from '@ryokan/api/text.ts';
import { errorCode } from '../files.ts';

/** An IPC endpoint, implemented by both `process` and ChildProcess. */
export interface Channel {
  readonly connected: boolean;
  send?(message: object, callback: (error: Error | null) => void): boolean;
  on(event: 'message', listener: (message: unknown) => void): unknown;
}

type Target = Readonly<Record<string, (...args: never[]) => unknown>>;

interface Problem {
  readonly message: string;
  readonly code: string;
  readonly text?: WireText;
}

type Message =
  | { readonly call: number; readonly to: string | number; readonly args: readonly unknown[] }
  | { readonly reply: number; readonly value?: unknown; readonly problem?: Problem };

/** Wire representation of a function argument. */
interface FunctionMark {
  readonly $function: number;
}

const isMark = (value: unknown): value is FunctionMark =>
  typeof value === 'object' && value !== null && typeof (value as FunctionMark).$function === 'number';

export class RemoteCalls {
  private readonly waiting = new Map<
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
    const given: number[] = [];
    const result = new Promise((resolve, reject) => {
      this.waiting.set(call, { resolve, reject });
      this.send({ call, to: name, args: args.map((one) => this.pack(one, given)) }, reject);
    });
    return result.finally(() => {
      this.waiting.delete(call);
      for (const id of given) this.functions.delete(id);
    });
  }

  /** Rejects all pending calls. Call this when the other process has exited. */
  close(reason: Error): void {
    for (const { reject } of this.waiting.values()) reject(reason);
  }

  private async receive(message: Message): Promise<void> {
    if ('reply' in message) {
      const caller = this.waiting.get(message.reply);
      if (message.problem) caller?.reject(errorOf(message.problem));
      else caller?.resolve(message.value);
      return;
    }
    const { call: reply, to, args } = message;
    try {
      const work = typeof to === 'number' ? this.functions.get(to) : this.target[to];
      if (!work) throw new Error(`there is nothing to call by '${to}'`);
      const value = await (work as (...args: unknown[]) => unknown)(...args.map((one) => this.unpack(one)));
      this.send({ reply, value }, () => {});
    } catch (error) {
      this.send({ reply, problem: problemOf(error) }, () => {});
    }
  }

  private send(message: Message, onError: (error: Error) => void): void {
    if (!this.channel.connected || !this.channel.send) onError(new Error('the other process has ended'));
    else this.channel.send(message, (error) => error && onError(error));
  }

  private pack(value: unknown, given: number[]): unknown {
    if (typeof value === 'function') {
      const id = ++this.next;
      given.push(id);
      this.functions.set(id, value as (...args: unknown[]) => unknown);
      return { $function: id };
    }
    return eachEntry(value, (one) => this.pack(one, given));
  }

  private unpack(value: unknown): unknown {
    if (!isMark(value)) return eachEntry(value, (one) => this.unpack(one));
    const call = (...args: unknown[]) => this.call(value.$function, args);
    return (...args: unknown[]) => {
      const result = call(...args);
      // Callers do not await notification callbacks, so avoid an unhandled rejection.
      result.catch(() => {});
      return result;
    };
  }
}

function eachEntry(value: unknown, change: (value: unknown) => unknown): unknown {
  if (Array.isArray(value)) return value.map(change);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, change(one)]));
}

function problemOf(error: unknown): Problem {
  const message = error instanceof Error ? error.message : String(error);
  if (!(error instanceof RyokanError)) return { message, code: errorCode(error) };
  return { message, code: `ryokan:${error.code}`, ...(error.text ? { text: error.text.toJSON() } : {}) };
}

function errorOf({ message, code, text }: Problem): Error {
  const [, own] = /^ryokan:(.+)$/.exec(code) ?? [];
  if (own !== undefined) return new RyokanError(own as RyokanError['code'], textOfWire(text) ?? message);
  return Object.assign(new Error(message), { code });
}
