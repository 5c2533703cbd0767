/** The first boot's access to the node and to time. */
import { messageOf } from '@ryokan/api/errors.ts';
import type { Method, ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { daemonClient } from '@ryokan/server/cluster/rpc/cluster-client.ts';
import { readSettings } from '@ryokan/server/host/node-settings.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import type { Run } from '../install/machine.ts';

export interface Context {
  readonly run: Run;
  /** Calls the node's API. Unlike the arguments of `run`, the parameters are not in the process list. */
  readonly call: <M extends Method>(method: M, params: ParamsOf<M>) => Promise<ResultOf<M>>;
  readonly log: (line: string) => void;
  /** Monotonic, because the clock may be stepped during the first boot. */
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
}

export const nodeCall =
  (paths: DataPaths): Context['call'] =>
  (method, params) =>
    daemonClient(paths, { user: 'root@pam' }).send(readSettings(paths).node, method, params);

export async function query<Data>({ run }: Context, path: string): Promise<Data> {
  return JSON.parse((await run('pvesh', ['get', path, '--output-format', 'json'])).stdout) as Data;
}

const retryIntervalMs = 10_000;

/** Repeats `attempt` until it succeeds. After `seconds`, rejects with its last error. */
export async function retry<Value>(
  { log, nowMs, sleep }: Context,
  seconds: number,
  attempt: () => Promise<Value>,
): Promise<Value> {
  const endMs = nowMs() + seconds * 1000;
  let reported = '';
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (nowMs() >= endMs) throw error;
      if (messageOf(error) !== reported) log(`will try again: ${messageOf(error)}`);
      reported = messageOf(error);
      await sleep(retryIntervalMs);
    }
  }
}
