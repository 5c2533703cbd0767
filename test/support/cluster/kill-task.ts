/** Kills the worker of a task at a chosen point, without any help from the product. */
import { type NodeStore, openConfigStore } from '../../../packages/server/src/config-store/config-store.ts';
import { guestOwner } from '../../../packages/server/src/guests/core/guest-store.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { signalProcess } from '../../../packages/server/src/host/process/terminate.ts';
import { sleep } from '../node/wait.ts';
import type { ClusterNode } from './cluster.ts';

/**
 * Starts a task with `command` on `node`, lets its worker run in slices of a few milliseconds, and kills it as soon as
 * `isReached` is true for the config of `observer`. On a loaded machine, the task may get further, or even end.
 */
export async function killTaskWhen(
  node: ClusterNode,
  command: readonly string[],
  observer: ClusterNode,
  isReached: (store: NodeStore) => boolean,
): Promise<void> {
  const store = openConfigStore(dataPaths(observer.data).configDb);
  const upid = await node.cli(...command, '--detach');
  const pid = Number.parseInt(upid.split(':')[2] ?? '', 16);
  const startTime = Number.parseInt(upid.split(':')[3] ?? '', 16);
  const signal = (name: NodeJS.Signals) => signalProcess({ pid, startTime }, name);
  const deadline = performance.now() + 100_000;
  try {
    for (;;) {
      signal('SIGSTOP');
      await sleep(15);
      if (isReached(store)) return;
      if (performance.now() > deadline) throw new Error(`${upid} has not reached the point of the kill`);
      signal('SIGCONT');
      await sleep(3);
    }
  } finally {
    signal('SIGKILL');
    await store.close();
  }
}

/** Kills the source's task of a migration as soon as the target owns the guest. */
export const killAfterHandover = (
  source: ClusterNode,
  target: ClusterNode,
  program: 'qm' | 'pct',
  vmid: number,
  ...options: string[]
) =>
  killTaskWhen(
    source,
    [program, 'migrate', String(vmid), target.name, ...options],
    target,
    (store) => guestOwner(store, vmid)?.node === target.name,
  );
