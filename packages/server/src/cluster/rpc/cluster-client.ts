/** The typed client with which a node calls the API of any cluster node, including its own daemon. */
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeParams, fillPath, type Params } from '@ryokan/api/client.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { Method, ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { taskLog, taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import { parseUpid, type TaskOutcome, taskOutcome } from '@ryokan/api/schema/upid.ts';
import { type AnyText, Text, textIn } from '@ryokan/api/text.ts';
import { backoffMs } from '@ryokan/api/util/backoff.ts';
import { currentAction } from '../../config-store/action.ts';
import { callOwnNode } from './local-call.ts';
import { type CallServices, callNode, type NodeCall } from './node-calls.ts';

export type Transport = (node: string, call: NodeCall) => Promise<unknown>;

interface ClientOptions {
  /** The user or API token whose permissions apply to `send`. Omit it only for the node's own requests, which run as root@pam. */
  readonly user?: string;
  /** Records what `send` changes on this node as part of the caller's action, so that undo does not offer it separately. */
  readonly sendsSteps?: boolean;
  /** How long `get` and the wait for a task tolerate consecutive failures. Default: 60. */
  readonly retrySeconds?: number;
  /** Longest pause between two polls of a task whose node does not wait for its end. Default: `pollSeconds`. */
  readonly pollMs?: number;
  readonly signal?: AbortSignal;
  /** Replaces the timer. Rejects if the caller must give up. */
  readonly pause?: () => Promise<void>;
}

interface TaskEnd {
  readonly outcome: TaskOutcome;
  /** The exit status, which is the error message of a failed task. */
  readonly status: AnyText;
}

type Wait = Pick<NodeCall, 'waitSeconds'>;

export const pollSeconds = 2;
const minRetryMs = 500;
/** If a node responds without waiting for the task, its end is noticed at most a quarter late with this growth. */
const taskPolls = { firstMs: 25, factor: 1.25 };
const warningPrefix = 'WARN: ';

export const transportOf =
  (services: CallServices, signal?: AbortSignal): Transport =>
  (node, call) =>
    node === services.settings.node
      ? callOwnNode(services, call, signal)
      : callNode(services, node, call, signal);

export const clusterClient = (services: CallServices, options: ClientOptions = {}): ClusterClient =>
  new ClusterClient({ ...options, transport: transportOf(services, options.signal) });

/** For programs that have no config store. The local daemon forwards their requests. */
export const daemonClient = (paths: CallServices['paths'], options: ClientOptions): ClusterClient =>
  new ClusterClient({ ...options, transport: (_node, call) => callOwnNode({ paths }, call, options.signal) });

/** A request rejects with a `NodeRefusal` if the node responded with an error. Any other error leaves its effect open. */
export class ClusterClient {
  private readonly pollMs: number;

  constructor(private readonly options: ClientOptions & { readonly transport: Transport }) {
    this.pollMs = options.pollMs ?? pollSeconds * 1000;
  }

  /** Sends a request with the permissions of the client's user. It is never repeated. */
  send<M extends Method>(
    node: string,
    method: M,
    params: ParamsOf<M>,
    connection: Pick<NodeCall, 'isNext'> = {},
  ): Promise<ResultOf<M>> {
    const { transport, user, sendsSteps } = this.options;
    const step = sendsSteps && !method.task ? { action: currentAction() } : {};
    return transport(node, { ...callOf(method, params), ...connection, ...step, user }) as Promise<
      ResultOf<M>
    >;
  }

  /** Queries `node` as root@pam. Use `send` if the response must be limited to what the user may see. */
  getOnce<M extends Method>(
    node: string,
    method: M,
    params: ParamsOf<M>,
    wait: Wait = {},
  ): Promise<ResultOf<M>> {
    return this.options.transport(node, { ...callOf(method, params), ...wait }) as Promise<ResultOf<M>>;
  }

  /** Like `getOnce`, but repeats the query while it fails, because the node's daemon may be restarting. */
  async get<M extends Method>(
    node: string,
    method: M,
    params: ParamsOf<M>,
    wait?: Wait,
  ): Promise<ResultOf<M>> {
    const { retrySeconds = 60 } = this.options;
    const retryMs = Math.max(this.pollMs, minRetryMs);
    for (let waitedMs = 0; ; waitedMs += retryMs) {
      const begin = performance.now();
      try {
        return await this.getOnce(node, method, params, wait);
      } catch (error) {
        const isFinal = error instanceof RyokanError && error.code === 'parameter';
        if (isFinal || waitedMs >= retrySeconds * 1000) throw error;
      }
      waitedMs += performance.now() - begin;
      await this.pause(retryMs);
    }
  }

  /** Returns how a task has ended, or undefined if it is still running. */
  async taskEnd(node: string, upid: string, wait?: Wait): Promise<TaskEnd | undefined> {
    const { status, exitstatus = '', texts } = await this.get(node, taskStatus, { node, upid }, wait);
    if (status !== 'stopped') return undefined;
    return {
      outcome: taskOutcome(exitstatus),
      status: textIn({ status: exitstatus, texts }, 'status') ?? exitstatus,
    };
  }

  /** Rejects only if the outcome cannot be determined. The task may then still be running. */
  async waitForTaskEnd(node: string, upid: string): Promise<TaskEnd> {
    const policy = { ...taskPolls, maxMs: this.pollMs };
    for (let polls = 0; ; polls++) {
      const nextPollAt = performance.now() + backoffMs(policy, polls);
      const end = await this.taskEnd(node, upid, { waitSeconds: pollSeconds });
      if (end) return end;
      await this.pause(Math.max(0, nextPollAt - performance.now()));
    }
  }

  /** Waits for the end of a task, and rejects with its error if it has failed. `onWarning` gets each of its warnings. */
  async waitForTask(upid: string, onWarning?: (text: AnyText) => void): Promise<void> {
    const node = parseUpid(upid)?.node ?? '';
    const { outcome, status } = await this.waitForTaskEnd(node, upid);
    if (outcome === 'failed') throw new RyokanError('failed', status);
    if (onWarning && outcome === 'warning')
      for (const text of await this.warningsOf(node, upid)) onWarning(text);
  }

  pause(durationMs = this.pollMs): Promise<void> {
    return this.options.pause?.() ?? sleep(durationMs, undefined, { signal: this.options.signal });
  }

  private async warningsOf(node: string, upid: string): Promise<AnyText[]> {
    const lines = await this.get(node, taskLog, { node, upid, limit: 0, texts: true });
    return lines
      .filter(({ t }) => t.startsWith(warningPrefix))
      .map((line) => {
        const text = textIn(line, 't');
        const [inner] = text instanceof Text ? text.values : [];
        return inner instanceof Text ? inner : line.t.slice(warningPrefix.length);
      });
  }
}

function callOf({ verb: method, path: template }: Method, params: unknown): NodeCall {
  const { path, rest } = fillPath(template, params as Params);
  if (method === 'POST' || method === 'PUT') return { method, path, params: rest };
  const query = encodeParams(rest);
  return { method, path: query.size > 0 ? `${path}?${query}` : path };
}
