/** What the tasks of a class share. */
import { RyokanError, reasonOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { lxcStatusCurrent } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuStatusCurrent } from '@ryokan/api/methods/qemu/qemu.ts';
import type { volumeDelete } from '@ryokan/api/methods/storage/storage.ts';
import { msg } from '@ryokan/api/text.ts';
import { withClusterLock } from '../cluster/cluster-lock.ts';
import type { ClusterClient } from '../cluster/rpc/cluster-client.ts';
import { configDigest } from '../config-store/digest.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { Guest } from '../guests/guest.ts';
import type { LaunchTask } from '../launch/steps.ts';
import type { LaunchClient } from '../launch/types.ts';
import type { NewPrivateNetwork } from '../network/sdn/config/private-network.ts';
import { mapConcurrent } from '../util/map-concurrent.ts';
import { loginOf, type Member } from './documents.ts';

/** `caller`, `client` and the steps of `task` all have the permissions of the task's user. */
export interface ClassRun extends LaunchClient {
  readonly services: GuestServices;
  readonly client: ClusterClient;
  readonly task: LaunchTask;
  /** Creates, removes or applies private networks in one apply, without a permission check. */
  changeNetworks(change: {
    readonly create?: readonly NewPrivateNetwork[];
    readonly remove?: readonly string[];
    readonly apply?: readonly string[];
  }): Promise<unknown>;
  /** Deletes a volume that nothing uses, without a permission check. */
  removeVolume(params: ParamsOf<typeof volumeDelete>): Promise<void>;
  /** Stops the shutdown and reboot tasks of any user, which hold the guest lock for minutes if the guest ignores them. */
  abortShutdowns(node: string, vmid: number): Promise<void>;
}

export const classLockName = (pool: string): string => `member-pools-${configDigest(pool)}`;

export const withClassLock = <T>({ services, task }: ClassRun, pool: string, work: () => Promise<T>) =>
  withClusterLock(services.store, classLockName(pool), work, {
    node: services.settings.node,
    signal: task.signal,
  });

/** Returns steps that run as tasks of their own. Unlike those of the run, they can be concurrent, and they respect HA. */
export const separateSteps = ({ client, task }: ClassRun, node: string): LaunchTask => ({
  ...task,
  async step(method, values) {
    const params: Record<string, unknown> = { ...values, node };
    const result = await client.send(node, method, params);
    if (method.task && result) await client.waitForTask(String(result), task.warn);
  },
});

export const stepsOn = (run: ClassRun, node: string): LaunchTask =>
  node === run.services.settings.node ? run.task : separateSteps(run, node);

export async function isRunning({ services, client }: ClassRun, guest: Guest): Promise<boolean> {
  const { vmid, node, driver } = guest;
  if (node === services.settings.node) return guest.isRunning();
  const params = { node, vmid };
  const { status } = await (driver.type === 'qemu'
    ? client.send(node, qemuStatusCurrent, params)
    : client.send(node, lxcStatusCurrent, params));
  return status === 'running';
}

/** Continues after the failure of a member, and returns the members for whom `work` has failed. */
export async function forEachMember(
  { task }: ClassRun,
  members: readonly Member[],
  work: (member: Member) => Promise<void>,
  concurrency = 1,
): Promise<Member[]> {
  const failed: Member[] = [];
  await mapConcurrent(members.length, concurrency, async (index) => {
    const member = members[index];
    if (!member) return;
    task.signal.throwIfAborted();
    task.progress(index / members.length, loginOf(member));
    await work(member).catch(async (error: unknown) => {
      task.signal.throwIfAborted();
      await task.rollBack();
      failed.push(member);
      task.warn(msg`[class.memberFailed] ${loginOf(member)}: ${reasonOf(error)}`);
    });
  });
  return failed;
}

export function assertNoneFailed(failed: readonly Member[], total: number): void {
  if (failed.length > 0)
    throw new RyokanError(
      'failed',
      msg`[class.someFailed] the action failed for ${failed.length} of ${total} members. Correct the causes in the task log and repeat it`,
    );
}
