/** Destroys a file system (CephFS) that holds no files and has no clients. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { cephFsDestroy } from '@ryokan/api/methods/ceph/filesystems.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { cephChange, cephQuery } from '../command.ts';
import { requireCeph } from '../config/local-files.ts';
import { withCephLock } from '../lock.ts';
import { dataObjection, isImageObject } from '../pools/contents.ts';
import { deletePool } from '../pools/destroy.ts';
import {
  enabledStorages,
  managedStorages,
  readDefaultFilesystem,
  removeStorages,
} from '../pools/storages.ts';
import { changePolling, inTask } from '../pools/waiting.ts';
import { authorizeOverride, refuseOrWarn } from '../safety/ask.ts';
import { activeRanks, awaitsServer, hasActiveServer, readFilesystemMap, readFilesystems } from './read.ts';

export type FilesystemRemoval = Omit<ParamsOf<typeof cephFsDestroy>, 'node'>;

/** Throws if the file system does not exist or a storage still uses it. Only the task looks for files and clients. */
export async function checkFilesystemRemoval(
  services: CephServices,
  { name }: FilesystemRemoval,
  task?: CephTask,
) {
  requireCeph(services);
  const options = task && inTask(task);
  const [filesystems, defaultName] = await Promise.all([
    readFilesystems(options),
    readDefaultFilesystem(options),
  ]);
  const filesystem = filesystems.find((other) => other.name === name);
  if (!filesystem) throw new RyokanError('not-found', msg`[ceph.filesystemMissing] no such cephfs '${name}'`);
  const storages = managedStorages(services, 'cephfs').filter(
    ({ properties }) => (properties['fs-name'] ?? defaultName) === name,
  );
  const [enabled] = enabledStorages(storages);
  if (enabled !== undefined)
    throw new RyokanError(
      'state',
      msg`[ceph.storageEnabled] storage '${enabled}' is not disabled. Disable it first, so that the nodes unmount the file system`,
    );
  return { filesystem, storages };
}

export function destroyFilesystem(
  services: CephServices,
  task: CephTask,
  removal: FilesystemRemoval,
): Promise<void> {
  const { name, override } = removal;
  authorizeOverride(task.user, override);
  return withCephLock(services, task.signal, async (assertHeld) => {
    const { filesystem, storages } = await checkFilesystemRemoval(services, removal, task);
    // An RBD storage with a separate data pool can keep the headers of its images in the metadata pool.
    const metadataPools = removal['remove-pools'] ? [filesystem.metadata_pool] : [];
    // Clients come first, because they may have data that they have not written to the pools yet.
    const reason =
      (await clientObjection(task, name)) ??
      (await flushJournals(task, name)) ??
      (await dataObjection(filesystem.data_pools, inTask(task))) ??
      (await dataObjection(metadataPools, inTask(task), isImageObject));
    if (reason !== undefined)
      refuseOrWarn(
        msg`[ceph.unsafeToDestroy] it is not safe to destroy ${name}: ${reason}`,
        override,
        task.warn,
      );
    task.signal.throwIfAborted();
    assertHeld();
    // Ceph 18.2.5 and later want a confirmation while a metadata server is unhealthy. Older versions of Ceph reject it.
    await cephChange(['fs', 'fail', name]).catch((error: unknown) => {
      if (!String(error).includes('--yes-i-really-mean-it')) throw error;
      return cephChange(['fs', 'fail', name, '--yes-i-really-mean-it']);
    });
    await cephChange(['fs', 'rm', name, '--yes-i-really-mean-it']);
    task.log(msg`[ceph.filesystemDestroyed] destroyed the file system '${name}'`);
    if (removal['remove-storages']) await removeStorages(services, task, storages);
    if (removal['remove-pools'])
      for (const pool of [filesystem.metadata_pool, ...filesystem.data_pools]) await deletePool(task, pool);
  });
}

/** An empty file gets its object in the data pool only when the journal is flushed. Returns an objection on failure. */
async function flushJournals(task: CephTask, name: string): Promise<AnyText | undefined> {
  try {
    for (const rank of activeRanks(await readFilesystemMap(inTask(task)), name)) {
      const args = ['tell', `mds.${name}:${rank}`, 'flush', 'journal'];
      const result = await cephQuery<{ return_code: number; message: string }>(args, inTask(task));
      if (result.return_code) throw new Error(result.message);
    }
    return undefined;
  } catch (error) {
    task.signal.throwIfAborted();
    return msg`[ceph.safetyUnknown] the state of Ceph is unknown: ${textOf(error)}`;
  }
}

const unmountWaitMs = 5000;

interface Session {
  readonly id: number;
  readonly client_metadata?: { readonly hostname?: string };
}

/** Waits briefly, because the nodes unmount in the background after the storage was disabled. */
async function clientObjection(task: CephTask, name: string): Promise<AnyText | undefined> {
  let sessions: Session[] = [];
  const hasNoClients = async () => {
    sessions = await cephQuery<Session[]>(['tell', `mds.${name}:0`, 'session', 'ls'], inTask(task));
    return sessions.length === 0;
  };
  try {
    const map = await readFilesystemMap(inTask(task));
    // Clients keep their mounts and their unwritten data until a server is back.
    if (awaitsServer(map, name))
      return msg`[ceph.filesystemUnchecked] its metadata server is not active, so it may still have clients and files. Start or create a metadata server first`;
    if (!hasActiveServer(map, name)) return undefined;
    if (await waitUntil(hasNoClients, changePolling(task, unmountWaitMs))) return undefined;
  } catch (error) {
    task.signal.throwIfAborted();
    return msg`[ceph.safetyUnknown] the state of Ceph is unknown: ${textOf(error)}`;
  }
  const hosts = new Set(
    sessions.map(({ id, client_metadata }) => client_metadata?.hostname ?? `client.${id}`),
  );
  return msg`[ceph.filesystemMounted] the file system is still mounted on ${[...hosts].join(', ')}`;
}
