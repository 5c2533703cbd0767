/** Builds the summaries of a node that the Updates page and a cluster update read. */
import { textOf } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeAptReadiness, nodeAptStatus } from '@ryokan/api/methods/node/packages.ts';
import { type AnyText, withTexts } from '@ryokan/api/text.ts';
import { isCephManaged } from '../../ceph/config/documents.ts';
import { downDaemons } from '../../ceph/safety/local-state.ts';
import { nodeObjection, recoveryObstacle } from '../../ceph/safety/node-downtime.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import { bootId } from '../../network/host/trial/state.ts';
import { assertPowerControlAvailable } from '../../node/power.ts';
import type { Services } from '../../node/services.ts';
import { readOnlyReason } from './apt.ts';
import { isInstalling } from './install.ts';
import { kernelTrial } from './kernel-trial/trial.ts';
import { releaseOfImage } from './kernels.ts';
import { machinePackages } from './packages.ts';
import { bootProblem, cephProblem, rebootReasons, thisMachine, updateNeedsReboot } from './reboot.ts';
import { areListsOutdated, readRefreshState } from './refresh.ts';
import { connectedInterfaces } from './uplinks.ts';

export type UpdateStatus = ResultOf<typeof nodeAptStatus>;
export type Readiness = ResultOf<typeof nodeAptReadiness>;

export async function updateStatus(services: Services): Promise<UpdateStatus> {
  const { updates, removals, held, broken, digest } = await machinePackages.plan(services.paths);
  const lists = readRefreshState(services.paths);
  const { refreshed, error } = lists;
  const reboot = rebootReasons();
  const readOnly = readOnlyReason(services);
  const isKernelExpected = updates.some(({ Package }) => releaseOfImage(Package));
  const trial = readOnly ? undefined : kernelTrial(thisMachine(), isKernelExpected);
  return {
    updates: updates.length,
    security: updates.filter(({ Security }) => Security).length,
    removals: [...removals],
    held: [...held],
    broken: [...broken],
    digest,
    installing: isInstalling(services.paths) ? 1 : 0,
    'reboot-required': reboot ? 1 : 0,
    'reboot-expected': [...updates.map(({ Package }) => Package), ...broken].some(updateNeedsReboot) ? 1 : 0,
    'reboot-packages': reboot ?? [],
    'lists-outdated': areListsOutdated(lists) ? 1 : 0,
    ...(refreshed === undefined ? {} : { 'last-refresh': refreshed }),
    ...(trial && { 'kernel-trial': trial.state }),
    ...withTexts({ 'refresh-error': error, 'read-only': readOnly, 'kernel-notice': trial?.notice }),
  };
}

export async function readiness(services: Services): Promise<Readiness> {
  const [problem, recovery, down] = await Promise.all([
    anyCephProblem(services),
    recoveryObstacle(services).catch(textOf),
    downDaemons(services),
  ]);
  const trial = readOnlyReason(services) ? undefined : kernelTrial();
  return {
    'boot-id': bootId(),
    interfaces: readDirOrEmpty('/sys/class/net').filter((name) => /^(?:vmbr|bond)\d+$/.test(name)),
    connected: connectedInterfaces(),
    ...(down.names.length > 0 && { 'ceph-down': down.names }),
    ...(trial && { 'kernel-trial': trial.state }),
    ...withTexts({
      'kernel-notice': trial?.notice,
      'power-problem': powerProblem(services),
      'boot-problem': bootProblem(),
      'ceph-problem': problem,
      'ceph-recovery': recovery ?? down.queryError,
    }),
  };
}

/** The machine may also run daemons of a Ceph cluster that is managed by other tools. */
async function anyCephProblem(services: Services): Promise<AnyText | undefined> {
  if (isCephManaged(services.store)) return nodeObjection(services);
  return readOnlyReason(services) ? undefined : cephProblem();
}

function powerProblem(services: Services): AnyText | undefined {
  try {
    assertPowerControlAvailable(services);
    return undefined;
  } catch (error) {
    return textOf(error);
  }
}
