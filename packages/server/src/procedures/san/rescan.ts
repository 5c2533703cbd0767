/** Brings the nodes' view of the SAN up to date. */
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type SanLun, sanLuns, sanRescan } from '@ryokan/api/methods/storage/san.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ClusterClient } from '../../cluster/rpc/cluster-client.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import type { Services } from '../../node/services.ts';
import { applyMultipath, growMap } from '../../storage/hardware/san/apply.ts';
import { restrictAutoActivation } from '../../storage/hardware/san/auto-activation.ts';
import { enabledStorages, targetOf, wantedWwids } from '../../storage/hardware/san/configured.ts';
import { dropStalePartitions } from '../../storage/hardware/san/contents.ts';
import { ensureMap } from '../../storage/hardware/san/multipathd.ts';
import {
  blockFolder,
  controllerFolder,
  hasUsablePath,
  readControllers,
  readSanDevices,
  readSessions,
} from '../../storage/hardware/san/topology.ts';
import { waitForUdev } from '../../storage/tools/udev.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { deadline } from '../../util/deadline.ts';

/** Makes the kernel look for new LUNs and read the sizes of the known ones. Skips connections that are down. */
export async function scanBuses(): Promise<void> {
  const working = readSessions().filter(({ state }) => state === 'LOGGED_IN');
  const hosts = [
    ...['fc_host', 'sas_host'].flatMap((kind) => readDirOrEmpty(`/sys/class/${kind}`)),
    ...readDirOrEmpty('/sys/class/iscsi_host').filter((host) =>
      working.some(({ name }) => readDirOrEmpty(`/sys/class/iscsi_host/${host}/device`).includes(name)),
    ),
  ];
  const files = [
    ...hosts.map((host) => `/sys/class/scsi_host/${host}/scan`),
    ...readSanDevices()
      .flatMap(({ multipath, paths }) => (multipath === 'native' ? [] : paths))
      .flatMap(({ device, isUsable }) => (isUsable ? join(blockFolder(device), 'device/rescan') : [])),
    ...readControllers().flatMap(({ name, state }) =>
      state === 'live' ? join(controllerFolder(name), 'rescan_controller') : [],
    ),
  ];
  if (files.length === 0) return;
  await restrictAutoActivation();
  // These writes can block, so a child process makes them. Only `scan` reads the text: any channel, target and LUN.
  await run('tee', files, { input: '- - -\n', timeout: deadline(60_000, 'load'), okCodes: [0, 1] });
  await waitForUdev();
}

/** A failure is a warning, because one broken array must not hold up the work on another. */
export async function rescan(services: Services, task: TaskContext): Promise<void> {
  const warn = (error: unknown) => task.warn(textOf(error));
  // Another node may just have added a storage or a multipath entry.
  await services.membership.catchUp().catch(warn);
  // With the WWIDs on the allow-list before the login, LVM never activates a volume on a single path.
  await applyMultipath(services).catch(warn);
  for (const { storage } of enabledStorages(services).filter(targetOf))
    await services.storage.driver(storage).catch(warn);
  task.progress(0.5);
  await scanBuses().catch(warn);
  const luns = readSanDevices().filter(hasUsablePath);
  const wanted = wantedWwids(services, luns);
  for (const lun of luns) {
    if (wanted.includes(lun.wwid)) await ensureMap(lun.wwid).catch(warn);
    await growMap(lun).catch(warn);
    await dropStalePartitions(lun).catch(warn);
  }
  task.log(msg`[san.rescanned] LUNs with a working path: ${luns.length}`);
}

export type SanClient = Pick<ClusterClient, 'send' | 'getOnce' | 'waitForTask'>;

/** Names the node in the error of `work`. */
export const onNode = <T>(node: string, work: () => Promise<T>): Promise<T> =>
  work().catch((cause: unknown) => {
    throw new RyokanError('failed', msg`[san.onNode] node '${node}': ${textOf(cause)}`, { cause });
  });

/** Rescans on all `nodes`, and returns the LUNs that each one sees. */
export function surveyNodes(client: SanClient, nodes: readonly string[], task: TaskContext) {
  const survey = async (node: string): Promise<{ node: string; luns: SanLun[] }> => {
    const upid = await client.send(node, sanRescan, { node });
    await client.waitForTask(upid, (text) => task.warn(msg`[san.onNode] node '${node}': ${text}`));
    return { node, luns: await client.getOnce(node, sanLuns, { node }) };
  };
  return Promise.all(nodes.map((node) => onNode(node, () => survey(node))));
}
