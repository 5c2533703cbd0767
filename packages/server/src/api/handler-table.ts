/**
 * Maps API method definitions to their handlers. The daemon uses the table to dispatch calls, and workers use
 * it to run tasks. Both build it from the same `<area>Handlers` functions.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { Method, ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import type { Action } from '../config-store/action.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { TaskUser } from '../tasks/tasks.ts';
import type { UndoRecord } from '../tasks/undo.ts';

/** The caller, with the details of its request and connection. */
export interface Call extends Caller {
  /** Address of the client, or `local` for the Unix socket. */
  readonly remote: string;
  /** Time at which the client connected, in seconds since the node booted. Undefined for local callers. */
  readonly connectedAt?: number | undefined;
  /** The client's User-Agent and Host headers, if it sent them. */
  readonly agent?: string | undefined;
  readonly host?: string | undefined;
  /** True if the client is connected to another node, which has forwarded the request. */
  readonly isForwarded?: boolean;
  /** Session of the caller's ticket. Undefined for API tokens and for root's Unix socket. */
  readonly session?: string | undefined;
  /** If true, a login returns its ticket only in a cookie that scripts cannot read. See session-cookie.ts. */
  readonly wantsCookie?: boolean;
  /** True if the client will confirm firewall rule changes. See network/firewall/trial.ts. */
  readonly confirms?: boolean | undefined;
  /** How long the client is willing to wait for a final result. */
  readonly waitMs?: number;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
  /** Declared size of an upload, in bytes. */
  readonly uploadSize?: number | undefined;
}

export interface ReplyHeaders {
  /** Value of the Set-Cookie header. */
  readonly setCookie?: string;
  /** Closes the connection after the response, so that the client's next request uses a new connection. */
  readonly close?: boolean;
}

/**
 * A result with response headers or with extra envelope fields next to `data`, such as `total` or `changes`.
 */
export class Reply {
  readonly data: unknown;
  readonly extra: Readonly<Record<string, unknown>>;
  readonly headers: ReplyHeaders | undefined;
  constructor(data: unknown, extra: Record<string, unknown> = {}, headers?: ReplyHeaders) {
    this.data = data;
    this.extra = extra;
    this.headers = headers;
  }
}

/**
 * A pre-serialized response containing the whole JSON envelope, `{"data":…}`. If `name` is set, the same
 * buffer is reused until the data changes. See the response cache in host/ipc/response-cache.ts.
 */
export class SerializedReply {
  readonly body: Buffer;
  readonly name: string | undefined;
  constructor(body: Buffer, name?: string) {
    this.body = body;
    this.name = name;
  }
}

/**
 * An image stored in a file on the node. If the `png` format is requested, the image is the response body.
 */
export class PictureReply {
  readonly png: Buffer;
  readonly filename: string;
  constructor(png: Buffer, filename: string) {
    this.png = png;
    this.filename = filename;
  }
}

/** Binary data that is sent instead of JSON. */
export class BytesReply {
  constructor(readonly bytes: Buffer) {}
}

/** Sends a request as the caller, as part of the caller's action. Rejects with the error of the response. */
export type SendNested = (
  request: { readonly method: Method; readonly params: Readonly<Record<string, unknown>> },
  undo: Pick<Action, 'reverts' | 'isPartial'>,
) => Promise<unknown>;

/** Returned by a handler that does its work with further requests. The result of `run` is the response. */
export class NestedRequests {
  constructor(readonly run: (send: SendNested) => Promise<unknown>) {}
}

type HandlerResult<M extends Method> =
  ResultOf<M> | NestedRequests | Reply | BytesReply | SerializedReply | PictureReply;

export type CallHandler<M extends Method> = (
  params: ParamsOf<M>,
  call: Call,
) => HandlerResult<M> | Promise<HandlerResult<M>>;

// biome-ignore lint/suspicious/noConfusingVoidType: most checks change nothing and return nothing
export type TaskPreparation = readonly UndoRecord[] | void;

/**
 * Simulates a call for a dry run. It makes the same store writes as the handler, and reports other side
 * effects through config-store/dry-run.ts. If it throws, the error is reported as the reason why the call is
 * blocked. For a task, it runs after `check`.
 */
export type Plan<M extends Method> = (params: ParamsOf<M>, call: Call) => void | Promise<void>;

export interface TaskHandler<M extends Method> {
  /**
   * Runs in the daemon before the task is created. If it throws, the error is sent as the response. Returns
   * undo records for any changes it made, so that they are rolled back if the task fails.
   */
  readonly check?: (params: ParamsOf<M>, call: Call) => TaskPreparation | Promise<TaskPreparation>;
  readonly plan?: Plan<M>;
  /** Returns the ID field of the UPID if no parameter holds it. Runs after `check`. */
  readonly taskId?: (params: ParamsOf<M>) => string;
  /** Replaces the caller as the user of the task. Only for methods that are reserved for root. */
  readonly taskUser?: (params: ParamsOf<M>) => TaskUser;
  /** Runs in a worker process. If it throws, the error becomes the task's exit status. */
  readonly run: (params: ParamsOf<M>, task: TaskContext) => Promise<void>;
  /** Builds the response once the task is visible. By default the response is the UPID. */
  readonly buildResponse?: (upid: string, params: ParamsOf<M>, call: Call) => Promise<ResultOf<M>>;
}

/** Throws 'not-found' if a node-specific method is addressed to a node other than this one. */
export function assertLocalNode(
  method: Method,
  params: Readonly<Record<string, unknown>>,
  node: string,
): void {
  if (method.proxyTo === 'node' && params.node !== node)
    throw new RyokanError('not-found', msg`[node.missing] node '${String(params.node)}' does not exist`);
}

export type Entry =
  | {
      readonly kind: 'call';
      readonly method: Method;
      readonly handle: CallHandler<Method>;
      readonly plan?: Plan<Method> | undefined;
    }
  | { readonly kind: 'task'; readonly method: Method; readonly handler: TaskHandler<Method> };

export class HandlerTable {
  private readonly entries = new Map<string, Entry>();

  on<M extends Method>(method: M, handle: CallHandler<M>, { plan }: { readonly plan?: Plan<M> } = {}): void {
    this.add({
      kind: 'call',
      method,
      handle: handle as unknown as CallHandler<Method>,
      plan: plan as unknown as Plan<Method> | undefined,
    });
  }

  onTask<M extends Method>(method: M, handler: TaskHandler<M>): void {
    if (!method.task) throw new Error(`method ${method.id} is not declared as a task`);
    this.add({ kind: 'task', method, handler: handler as unknown as TaskHandler<Method> });
  }

  get(id: string): Entry | undefined {
    return this.entries.get(id);
  }

  all(): Entry[] {
    return [...this.entries.values()];
  }

  private add(entry: Entry): void {
    if (this.entries.has(entry.method.id)) throw new Error(`method ${entry.method.id} has two handlers`);
    this.entries.set(entry.method.id, entry);
  }
}
