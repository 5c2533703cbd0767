/** The steps that update one node. Each step can be repeated, so an update resumes at the step that it recorded last. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { clusterHealth } from '@ryokan/api/methods/cluster/cluster-health.ts';
import { nodePower } from '@ryokan/api/methods/node/node-power.ts';
import { nodeAptReadiness, nodeAptStatus, nodeAptUpgrade } from '@ryokan/api/methods/node/packages.ts';
import { nodeStorageList } from '@ryokan/api/methods/storage/storage.ts';
import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import { NodeRefusal } from '../../../cluster/rpc/node-refusal.ts';
import { bootPartitionsOutdated, brokenPackages } from '../install.ts';
import type { Readiness } from '../status.ts';
import { onNode, type RunContext, waitInRun } from './context.ts';
import { bringBack, drain, waitForTasks } from './guest-moves.ts';
import { expectsReboot, hasPackageWork, kernelWarning, needsReboot, quorumObstacle } from './plan.ts';
import { type NodeProgress, nowSeconds, type Step } from './record.ts';

/** systemd forces a reboot after 30 minutes, and a server's firmware needs several more. */
export const rebootTimeoutSeconds = 40 * 60;
/** Ceph needs time to recover from the previous node's reboot. */
const spareTimeoutSeconds = 30 * 60;
const verifyTimeoutSeconds = 10 * 60;

/** Resolves to the next step, or to `pause` if the coordinator is about to reboot. */
type StepFunction = (context: RunContext, progress: NodeProgress) => Promise<Step | 'pause'>;

export const steps: Readonly<Record<Exclude<Step, 'done'>, StepFunction>> = {
  async waiting(context, progress) {
    const { client, task, run } = context;
    const { node } = progress;
    const status = await client.get(node, nodeAptStatus, { node });
    progress.held = status.held;
    if (!hasPackageWork(status) && !needsReboot(status, run.options)) {
      if (status['reboot-required']) await warnOfPendingReboot(context, node);
      return 'done';
    }
    await waitUntilSpare(context, node);
    const readiness = await client.get(node, nodeAptReadiness, { node });
    const { interfaces, connected = [], 'ceph-down': cephDown = [] } = readiness;
    progress.expected = { interfaces, connected, cephDown, storages: await activeStorages(context, node) };
    if (!expectsReboot(status, run.options)) return 'install';
    task.log(onNode(node, msg`[updates.stepDrain] moving its guests away`));
    return 'drain';
  },

  async drain(context, progress) {
    await drain(context, progress);
    return 'install';
  },

  async install(context, progress) {
    const { client, task, run } = context;
    const { node, digest } = progress;
    if (progress.installTask === undefined) {
      // A resumed update may find guests on the node again.
      if (expectsReboot(await client.get(node, nodeAptStatus, { node }), run.options))
        await drain(context, progress);
      else await waitForTasks(context, node);
      const params = { node, digest, 'allow-removals': run.options['allow-removals'] === true };
      progress.installTask = await client.send(node, nodeAptUpgrade, params);
      await context.save();
    }
    task.log(
      onNode(node, msg`[updates.stepInstall] installing the updates in the task ${progress.installTask}`),
    );
    // The other warnings of an installation are derived from the node's status.
    await client.waitForTask(progress.installTask, (text) => {
      if (String(text) === String(bootPartitionsOutdated)) task.warn(onNode(node, bootPartitionsOutdated));
    });
    return 'reboot';
  },

  async reboot(context, progress) {
    const { client, task, run, self } = context;
    const { node } = progress;
    const currentBoot = async () => (await client.getOnce(node, nodeAptReadiness, { node }))['boot-id'];
    if (!progress.reboot) {
      if (!needsReboot(await client.get(node, nodeAptStatus, { node }), run.options)) return 'verify';
      await requestReboot(context, progress);
      if (node === self) return 'pause';
    }
    const { bootId, time = 0 } = progress.reboot ?? {};
    const notBack = msg`[updates.notBack] the node has not finished its reboot`;
    await waitInRun({ client }, rebootTimeoutSeconds - (nowSeconds() - time), async () =>
      (await currentBoot().catch(() => bootId)) === bootId ? notBack : undefined,
    );
    progress.rebooted = true;
    task.log(onNode(node, msg`[updates.stepBack] it has rebooted`));
    return 'verify';
  },

  async verify(context, progress) {
    if (progress.kernelTrial && (await checkKernelTrial(context, progress)) === 'retry') return 'reboot';
    await waitInRun(context, verifyTimeoutSeconds, () => missingPart(context, progress));
    const { node } = progress;
    const status = await context.client.get(node, nodeAptStatus, { node });
    progress.held = status.held;
    if (status.broken.length > 0) throw new RyokanError('failed', brokenPackages(status.broken));
    if (status['reboot-required']) await warnOfPendingReboot(context, node);
    // The node starts its "Start at boot" guests in a task.
    if (progress.rebooted) await waitForTasks(context, node);
    if (progress.guests.length > 0)
      context.task.log(onNode(node, msg`[updates.stepReturn] verified; bringing its guests back`));
    return 'return';
  },

  async return(context, progress) {
    await bringBack(context, progress);
    if (progress.rebooted)
      await waitInRun(context, spareTimeoutSeconds, () => cephObstacle(context, progress));
    return 'done';
  },
};

/**
 * Waits for the end of the new kernel's trial, and throws once if it has failed. A resumed update then leaves the node on
 * its old kernel, unless the user has asked for another trial or has accepted the new one.
 */
async function checkKernelTrial(context: RunContext, progress: NodeProgress): Promise<'retry' | undefined> {
  const { client, task } = context;
  const { node } = progress;
  let readiness: Readiness | undefined;
  // The node is offline for a while if it returns to the old kernel.
  await waitInRun(context, rebootTimeoutSeconds, async () => {
    readiness = await client.getOnce(node, nodeAptReadiness, { node });
    return readiness['kernel-trial'] === 'running' ? textIn(readiness, 'kernel-notice') : undefined;
  });
  const state = readiness?.['kernel-trial'];
  const notice = (readiness && textIn(readiness, 'kernel-notice')) ?? '';
  if (progress.kernelTrial === 'expected' && state === 'failed') {
    progress.kernelTrial = 'failed';
    throw new RyokanError(
      'failed',
      msg`[updates.trialStopsUpdate] the new kernel does not work. ${notice}. If you resume, the node keeps the old kernel, unless you run 'pvenode updates retry-kernel' on it first`,
    );
  }
  if (state === 'failed') task.warn(onNode(node, notice));
  if (progress.kernelTrial !== 'failed' || (state !== 'pending' && state !== 'accepted')) return undefined;
  progress.reboot = undefined;
  progress.kernelTrial = undefined;
  return 'retry';
}

/** Returns what Ceph has not regained after the node's reboot. */
async function cephObstacle(
  { client }: RunContext,
  { node, expected }: NodeProgress,
): Promise<AnyText | undefined> {
  const readiness = await client.getOnce(node, nodeAptReadiness, { node });
  const lost = (readiness['ceph-down'] ?? []).filter((name) => expected?.cephDown.includes(name) === false);
  if (lost.length === 0) return textIn(readiness, 'ceph-recovery');
  return msg`[updates.lostCephDaemons] these Ceph daemons have not returned from the reboot: ${lost.join(', ')}. Start or destroy them`;
}

/** Asks for a reboot, unless the node would not come back from it intact. */
async function warnOfPendingReboot({ client, task }: RunContext, node: string): Promise<void> {
  const problem = textIn(await client.get(node, nodeAptReadiness, { node }), 'boot-problem');
  task.warn(
    onNode(node, problem ?? msg`[updates.rebootRequired] A reboot is required to complete an update`),
  );
}

async function requestReboot(context: RunContext, progress: NodeProgress): Promise<void> {
  const { client, task } = context;
  const { node } = progress;
  await requireBootable(context, node);
  // The guests are still there if the reboot was not expected. A guest or a backup may also have started during the
  // installation, and another node may fail during the drain.
  do {
    await waitUntilSpare(context, node);
    await drain(context, progress);
  } while (await spareObstacle(context, node).catch(textOf));
  // The waits can take hours. A reboot during that time must not be mistaken for the requested one.
  const readiness = await requireBootable(context, node);
  progress.reboot = { bootId: readiness['boot-id'], time: nowSeconds() };
  progress.kernelTrial = readiness['kernel-trial'] === 'pending' ? 'expected' : undefined;
  const warning = kernelWarning(readiness);
  if (warning) task.warn(onNode(node, warning));
  await context.save();
  task.log(onNode(node, msg`[updates.stepReboot] rebooting`));
  await client.send(node, nodePower, { node, command: 'reboot' }).catch((error: unknown) => {
    // The shutdown may have cut off the response. Only a refusal proves that the node does not reboot.
    if (error instanceof NodeRefusal) throw error;
  });
}

/** Throws if the node's newest kernel is incomplete. */
async function requireBootable({ client }: RunContext, node: string): Promise<Readiness> {
  const readiness = await client.get(node, nodeAptReadiness, { node });
  const problem = textIn(readiness, 'boot-problem');
  if (problem) throw new RyokanError('state', problem);
  return readiness;
}

/** Waits until the cluster and Ceph can do without the node. */
async function waitUntilSpare(context: RunContext, node: string): Promise<void> {
  if (context.run.options.reboot === 'never') return;
  await waitInRun(context, spareTimeoutSeconds, () => spareObstacle(context, node));
}

const spareObstacle = async (context: RunContext, node: string): Promise<AnyText | undefined> =>
  (await quorumObstacle(context, node)) ??
  textIn(await context.client.getOnce(node, nodeAptReadiness, { node }), 'ceph-problem');

async function activeStorages({ client }: RunContext, node: string): Promise<string[]> {
  return (await client.get(node, nodeStorageList, { node }))
    .filter(({ active }) => active)
    .map(({ storage }) => storage);
}

/** Returns what the node has not regained yet. */
async function missingPart(
  context: RunContext,
  { node, expected }: NodeProgress,
): Promise<AnyText | undefined> {
  const { client } = context;
  const { quorate, members } = await client.getOnce(node, clusterHealth, {});
  if (!quorate || members.some(({ name, online }) => name === node && !online))
    return msg`[updates.notInCluster] the node has not rejoined the cluster`;
  const { interfaces, connected } = await client.getOnce(node, nodeAptReadiness, { node });
  const lostInterface = expected?.interfaces.find((name) => !interfaces.includes(name));
  if (lostInterface) return msg`[updates.lostInterface] the network interface ${lostInterface} is missing`;
  const lostLink = connected && expected?.connected?.find((name) => !connected.includes(name));
  if (lostLink) return msg`[updates.lostLink] the network interface ${lostLink} has no port with a link`;
  // A storage that was disabled or removed in the meantime is no longer expected.
  const lostStorage = (await client.getOnce(node, nodeStorageList, { node })).find(
    ({ storage, enabled, active }) => enabled && !active && expected?.storages.includes(storage),
  );
  return lostStorage && msg`[updates.lostStorage] the storage '${lostStorage.storage}' is not active`;
}
