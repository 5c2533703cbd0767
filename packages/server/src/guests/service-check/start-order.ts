/** Holds back the next step of the start order until the services of the previous one work. */
import { textOf } from '@ryokan/api/errors.ts';
import { lxcStatusCurrent } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuStatusCurrent } from '@ryokan/api/methods/qemu/qemu.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type ClusterClient, clusterClient } from '../../cluster/rpc/cluster-client.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { every } from '../../host/every.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { guestOwner, requireGuestOwner } from '../core/guest-store.ts';
import { findServiceCheck } from './definition.ts';
import { verdictText, waitForService } from './wait.ts';

/** The user of one guest chooses its start period, and must not hold back the guests of others for long. */
const maxWaitSeconds = 600;

type Task = Pick<TaskContext, 'signal' | 'log' | 'warn'>;
/** Returns the problem, or undefined if the service works. */
type Wait = (vmid: number, timeoutSeconds: number) => Promise<AnyText | undefined>;

/** A service that does not come up causes only a warning, because later guests may not need it. */
async function waitForEach(store: ConfigStore, vmids: readonly number[], task: Task, wait: Wait) {
  const problemOf = async (vmid: number) => {
    const check = findServiceCheck(store, vmid);
    return check && wait(vmid, Math.min(check.startSeconds, maxWaitSeconds));
  };
  await Promise.all(
    vmids.map(async (vmid) => {
      const problem = await problemOf(vmid).catch(textOf);
      if (problem !== undefined && !task.signal.aborted)
        task.warn(
          msg`[check.startContinues] The start continues without the service of guest ${vmid}: ${problem}`,
        );
    }),
  );
}

const askingNode =
  (store: ConfigStore, client: Pick<ClusterClient, 'getOnce'>, task: Task): Wait =>
  async (vmid, timeoutSeconds) => {
    task.log(msg`[check.waiting] waiting up to ${timeoutSeconds} s for the service check of guest ${vmid}`);
    const { node, type } = requireGuestOwner(store, vmid);
    const method = type === 'qemu' ? qemuStatusCurrent : lxcStatusCurrent;
    const settledState = async () => {
      const { service = 'none' } = await client.getOnce(node, method, { node, vmid });
      return service !== 'starting' && service;
    };
    const state = await waitUntil(settledState, {
      intervalMs: 1000,
      timeoutMs: timeoutSeconds * 1000,
      signal: task.signal,
    });
    return state === 'healthy' || state === 'none'
      ? undefined
      : msg`[check.notPassed] its service check has not passed`;
  };

/** Waits for the verdicts that the guests' nodes report. */
export async function waitForReportedServices(
  store: ConfigStore,
  client: Pick<ClusterClient, 'getOnce'>,
  vmids: readonly number[],
  task: Task,
): Promise<void> {
  await waitForEach(store, vmids, task, askingNode(store, client, task));
  task.signal.throwIfAborted();
}

/** Waits for guests of any node, and checks the local ones itself. `isObsolete` ends the wait early. */
export async function waitForStartedServices(
  services: GuestServices,
  vmids: readonly number[],
  task: Task & Pick<TaskContext, 'user'>,
  isObsolete?: () => boolean,
): Promise<void> {
  const { store, settings } = services;
  const ended = new AbortController();
  const signal = AbortSignal.any([task.signal, ended.signal]);
  const own = { signal, log: task.log.bind(task), warn: task.warn.bind(task) };
  const watch = every('the wait for services', 1000, () => isObsolete?.() && ended.abort());
  await waitForEach(store, vmids, own, async (vmid, timeoutSeconds) => {
    if (guestOwner(store, vmid)?.node !== settings.node)
      return askingNode(
        store,
        clusterClient(services, { signal, user: task.user }),
        own,
      )(vmid, timeoutSeconds);
    const verdict = await waitForService(services, vmid, own, { timeoutSeconds });
    return verdict && verdict.state !== 'healthy' ? verdictText(verdict) : undefined;
  });
  await watch.stop();
  task.signal.throwIfAborted();
}
