/** Creates managers and metadata servers, whose only local data is their key. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { writeFileAtomic } from '../../host/files.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { hasMonitors } from '../config/documents.ts';
import { getOrCreateKeyring } from '../config/keys.ts';
import { requireCeph, syncLocalFiles, updateCephConf } from '../config/local-files.ts';
import { withCephLock } from '../lock.ts';
import { assertCephInstalled, assertNotOlderThanCluster } from '../version.ts';
import {
  alreadyExists,
  assertIdIsFree,
  createDataFolder,
  isBegun,
  isComplete,
  startAndAwaitJoin,
} from './creation.ts';
import { daemonFolder, daemonName } from './daemon.ts';
import { readMappedDaemons } from './inventory.ts';
import { enableDaemon } from './units.ts';

export interface KeyedDaemon {
  readonly type: 'mgr' | 'mds';
  readonly id: string;
}

const capabilities = {
  mgr: { mon: 'allow profile mgr', osd: 'allow *', mds: 'allow *' },
  mds: { mon: 'allow profile mds', osd: 'allow rwx', mds: 'allow *' },
} as const;

/** Throws if the daemon cannot be created on this node. It makes one round of parallel requests to Ceph. */
export async function assertCanCreateKeyedDaemon(
  services: CephServices,
  daemon: KeyedDaemon,
  signal?: AbortSignal,
): Promise<void> {
  const conf = requireCeph(services);
  const { node } = services.settings;
  assertCephInstalled(`ceph-${daemon.type}`);
  if (daemon.type === 'mds' && /^\d/.test(daemon.id))
    throw new RyokanError(
      'parameter',
      msg`[ceph.mdsNameStartsWithDigit] the ID of a metadata server cannot start with a digit. Choose another 'name'`,
    );
  if (!hasMonitors(conf))
    throw new RyokanError(
      'state',
      msg`[ceph.createMonitorFirst] Ceph has no monitor yet. Create one with 'pveceph mon create'`,
    );
  if (await isComplete(conf, daemon, node)) throw alreadyExists(daemon);
  await syncLocalFiles(services);
  const [mapped] = await Promise.all([
    readMappedDaemons(daemon.type, signal),
    assertNotOlderThanCluster(`ceph-${daemon.type}`, { signal }),
  ]);
  if (!isBegun(conf, daemon, node)) assertIdIsFree(conf, daemon, mapped);
}

/** Takes the Ceph lock. Throws 'exists' if the daemon is already complete. */
export function createKeyedDaemon(
  services: CephServices,
  daemon: KeyedDaemon,
  task: CephTask,
): Promise<void> {
  return withCephLock(services, task.signal, async () => {
    await assertCanCreateKeyedDaemon(services, daemon, task.signal);
    await buildKeyedDaemon(services, daemon, task);
  });
}

/** The caller must hold the Ceph lock and have checked the ID. */
export async function buildKeyedDaemon(
  services: CephServices,
  daemon: KeyedDaemon,
  task: CephTask,
): Promise<void> {
  const name = daemonName(daemon);
  task.log(msg`[ceph.creatingDaemon] creating ${name}`);
  await updateCephConf(services, task.user, (conf) => conf.set(name, 'host', services.settings.node));
  const keyring = await getOrCreateKeyring(name, capabilities[daemon.type], { signal: task.signal });
  if (!existsSync(daemonFolder(daemon)))
    await createDataFolder(daemon, (folder, owner) =>
      writeFileAtomic(join(folder, 'keyring'), keyring, { mode: 0o600, owner }),
    );
  await startAndAwaitJoin(daemon, task);
  await enableDaemon(daemon);
}
