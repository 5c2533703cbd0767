/** The self-test's access to the API. It has no time limits: it waits for as long as a node is online. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { Method, ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { nodesList } from '@ryokan/api/methods/node/nodes.ts';
import { taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type ClusterClient, clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { NodeRefusal } from '../../cluster/rpc/node-refusal.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { Services } from '../services.ts';

type OnNode<M extends Method> = ParamsOf<M> & { readonly node: string };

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

  waitFor<T>(check: () => Promise<T | false | undefined>): Promise<T> {
    return waitUntil<T>(check, { intervalMs: 100, maxIntervalMs: 3000, signal: this.signal });
  }

  nodes(): Promise<ResultOf<typeof nodesList>> {
    return this.client.get(this.self, nodesList, {});
  }

  /** Sends a request once. */
  send<M extends Method>(method: M, params: OnNode<M>): Promise<ResultOf<M>> {
    this.signal?.throwIfAborted();
    return this.client.send(params.node, method, params);
  }

  /** Sends an idempotent request, and repeats it until the node responds or is offline. */
  async call<M extends Method>(method: M, params: OnNode<M>): Promise<ResultOf<M>> {
    const { result } = await this.waitFor<{ result: ResultOf<M> }>(async () => {
      try {
        return { result: await this.send(method, params) };
      } catch (error) {
        if (error instanceof NodeRefusal || !(await this.isOnline(params.node))) throw error;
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
      throw new RyokanError('failed', msg('selftest.taskFailed')`${textOf(cause)} (task ${upid})`, { cause });
    });
    return upid;
  }

  async waitForEnd(node: string, upid: string): Promise<void> {
    await this.waitFor(async () => (await this.call(taskStatus, { node, upid })).status === 'stopped');
  }

  private async isOnline(name: string): Promise<boolean> {
    return (
      name === this.self ||
      (await this.nodes()).some(({ node, status }) => node === name && status === 'online')
    );
  }
}
