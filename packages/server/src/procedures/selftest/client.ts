/** The self-test's access to the API. It waits for a task for as long as the task's node responds. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { Method, ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { nodesList } from '@ryokan/api/methods/node/nodes.ts';
import { taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type ClusterClient, clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { NodeRefusal } from '../../cluster/rpc/node-refusal.ts';
import type { Services } from '../../node/services.ts';
import { deadline } from '../../util/deadline.ts';
import { waitUntil } from '../../util/wait-until.ts';

type OnNode<M extends Method> = ParamsOf<M> & { readonly node: string };

const polling = { intervalMs: 100, maxIntervalMs: 3000 };
/** Each step of a guest takes seconds. A guest that hangs must fail its check, so that the other checks still run. */
const silenceLimit = deadline(5 * 60_000, 'cpu');

export class SelftestClient {
  private readonly client: ClusterClient;
  private readonly self: string;

  /** `signal` aborts waits but no request, because the cleanup must not overtake a request that creates a guest. */
  constructor(
    services: Services,
    private readonly signal?: AbortSignal,
    private readonly onWarning?: (text: AnyText) => void,
  ) {
    this.client = clusterClient(services);
    this.self = services.settings.node;
  }

  /** Polls a guest until `check` has a result. Rejects if that takes too long after the last call of `onProgress`. */
  async waitFor<T>(check: (onProgress: () => void) => Promise<T | false | undefined>): Promise<T> {
    const timeoutMs = silenceLimit.ms();
    let progressAtMs = performance.now();
    const onProgress = () => {
      progressAtMs = performance.now();
    };
    const result = await waitUntil<T>(() => check(onProgress), {
      ...polling,
      timeoutMs,
      keepsWaiting: () => performance.now() - progressAtMs < timeoutMs,
      signal: this.signal,
    });
    if (result !== undefined) return result;
    throw new RyokanError(
      'failed',
      msg`[selftest.guestHangs] the guest made no progress for ${timeoutMs / 60_000} minutes`,
    );
  }

  nodes(): Promise<ResultOf<typeof nodesList>> {
    return this.client.get(this.self, nodesList, {});
  }

  /** Sends a request once. */
  send<M extends Method>(method: M, params: OnNode<M>): Promise<ResultOf<M>> {
    this.signal?.throwIfAborted();
    return this.client.send(params.node, method, params);
  }

  /** Sends an idempotent request, and repeats it for a while if an online node does not respond. */
  async call<M extends Method>(method: M, params: OnNode<M>): Promise<ResultOf<M>> {
    const endMs = performance.now() + silenceLimit.ms();
    const { result } = await this.poll<{ result: ResultOf<M> }>(async () => {
      try {
        return { result: await this.send(method, params) };
      } catch (error) {
        if (
          error instanceof NodeRefusal ||
          performance.now() > endMs ||
          !(await this.mayBeOnline(params.node))
        )
          throw error;
        return undefined;
      }
    });
    return result;
  }

  /** Runs a task to its end and returns its UPID. Rejects if the task fails. */
  async task<M extends Method>(method: M, params: OnNode<M>): Promise<string> {
    const upid = String(await this.send(method, params));
    await this.waitForEnd(params.node, upid);
    await this.client.waitForTask(upid, this.onWarning).catch((cause: unknown) => {
      throw new RyokanError('failed', msg`[selftest.taskFailed] ${textOf(cause)} (task ${upid})`, { cause });
    });
    return upid;
  }

  async waitForEnd(node: string, upid: string): Promise<void> {
    await this.poll(async () => (await this.call(taskStatus, { node, upid })).status === 'stopped');
  }

  private poll<T>(check: () => Promise<T | false | undefined>): Promise<T> {
    return waitUntil<T>(check, { ...polling, signal: this.signal });
  }

  private async mayBeOnline(name: string): Promise<boolean> {
    return (
      name === this.self ||
      (await this.nodes()).some(({ node, status }) => node === name && status !== 'offline')
    );
  }
}
