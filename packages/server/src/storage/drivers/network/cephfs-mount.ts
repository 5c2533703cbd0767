/** Mounts a Ceph file system with the kernel client, or with ceph-fuse if the kernel has none. */

import { existsSync, readFileSync } from 'node:fs';
import { release } from 'node:os';
import { dirname, join } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir } from '../../../host/files.ts';
import type { Mount } from '../../../host/mount-table.ts';
import { assertNotUsedByConfined } from '../../../host/process/confine.ts';
import { run } from '../../../host/process/exec.ts';
import { claimPidFile, readPidFile, releasePidFile } from '../../../host/process/pidfile.ts';
import { runTool } from '../../../host/process/tools.ts';
import { KeyedQueue } from '../../../util/keyed-queue.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { isOn, mountPointOf } from '../../core/config/storage-config.ts';
import type { DriverHost, StorageConfig } from '../../core/driver.ts';
import { CephClient } from '../../tools/ceph.ts';
import { assertSameCluster, queryFsid, recordCluster } from './cephfs-cluster.ts';
import { mountAt, mountTimeout, NetworkMount, trimTrailingSlashes } from './network-mount.ts';

type Properties = StorageConfig['properties'];
type Login = Pick<CephClient, 'user' | 'configurationPath'>;

/** Shorter than the timeout of the program, so that the client gives up by itself and reports why. */
const clientTimeoutSeconds = () => Math.floor((mountTimeout.ms() * 2) / 3000);

export function cephFsMount(config: StorageConfig, host: DriverHost): NetworkMount {
  const { storage, properties } = config;
  const client = new CephClient(config, host);
  const point = mountPointOf(config);
  const limit = { timeout: mountTimeout };
  let fsid = '';
  return new NetworkMount({
    storage,
    source: sourceOf(properties),
    point,
    isOwn: (mount) => isMountOf(properties, mount),
    async assertCurrent() {
      assertNoLoginOptions(properties);
      await assertSameCluster(config, host);
    },
    async assertReachable() {
      assertNotSuspended(storage, host);
      assertNoLoginOptions(properties);
      fsid = await queryFsid(config, host);
    },
    attach: () =>
      withMountLock(pidFileOf(storage, host, 'mount'), async () => {
        assertNotSuspended(storage, host);
        if (await mountAt(point)) throw new Error(`${point} was mounted by another process`);
        await recordCluster(config, host, fsid);
        if (!isOn(properties.fuse) && kernelHasCephFs())
          await runTool('mount.ceph', kernelArguments(properties, client, point), limit);
        // The process must survive the worker that starts it.
        else
          await runTool('ceph-fuse', fuseArguments(properties, client, point), {
            ...limit,
            ownProcessGroup: true,
          });
      }),
  });
}

const pidFileOf = (storage: string, host: DriverHost, purpose: 'mount' | 'suspended'): string =>
  join(dirname(host.runFolder), `${storage}+${purpose}.pid`);

/** Unmounts the storage. No process can mount it again until this one calls `resumeMount` or exits. */
export async function suspendMount(config: StorageConfig, host: DriverHost): Promise<void> {
  const { storage, properties } = config;
  await ensureDir(host.runFolder, { mode: 0o711 });
  claimPidFile(pidFileOf(storage, host, 'suspended'));
  await withMountLock(pidFileOf(storage, host, 'mount'), async () => {
    const mount = await mountAt(mountPointOf(config));
    if (!mount || !isMountOf(properties, mount)) return;
    await assertNotUsedByConfined(mount);
    // The mount point stays write-protected, because a task may still have a path below it.
    await run('umount', ['--no-canonicalize', mount.point], { timeout: mountTimeout });
  });
}

export const resumeMount = ({ storage }: StorageConfig, host: DriverHost): void =>
  releasePidFile(pidFileOf(storage, host, 'suspended'));

function assertNotSuspended(storage: string, host: DriverHost): void {
  if (!readPidFile(pidFileOf(storage, host, 'suspended'))) return;
  throw new RyokanError(
    'state',
    msg`[storage.cephFsSuspended] storage '${storage}' is offline: the cluster is shutting down. If this node stays on, run 'pvenode leave-ha none'`,
  );
}

const folderOf = ({ subdir = '' }: Properties): string => trimTrailingSlashes(subdir) || '/';
const userOptions = ({ options = '' }: Properties): string[] => options.split(',').filter(Boolean);

/** Identifies a FUSE mount in the mount table. It is a mount option, so it must not contain a comma. */
const sourceOf = (properties: Properties): string =>
  `${properties['fs-name'] ?? 'cephfs'}:${encodeURI(folderOf(properties)).replaceAll(',', '%2C')}`;

/** Ignores the monitors in the source of a kernel mount, because they can change while it is mounted. */
export function isMountOf(properties: Properties, { type, source, options = [] }: Mount): boolean {
  if (type.startsWith('fuse')) return source === sourceOf(properties);
  // The source is either `MONITORS:/folder` or `USER@FSID.NAME=/folder`.
  const [, nameInSource, folder] = /^(?:[^/@]*@[^./]*\.([^/]*)=|[^/]*:)(\/.*)$/.exec(source) ?? [];
  const name = nameInSource ?? options.find((option) => option.startsWith('mds_namespace='))?.split('=')[1];
  const wanted = properties['fs-name'];
  return type === 'ceph' && folder === folderOf(properties) && (!name || !wanted || name === wanted);
}

export function kernelArguments(properties: Properties, login: Login, point: string): string[] {
  const name = properties['fs-name'];
  const options = [
    `name=${login.user}`,
    // mount.ceph finds the key through the configuration, and also the monitors if the source has none.
    `conf=${login.configurationPath}`,
    ...(name === undefined ? [] : [`mds_namespace=${name}`]),
    `mount_timeout=${clientTimeoutSeconds()}`,
    // Reconnect after the cluster has evicted this client, as it does after a long network outage.
    'recover_session=clean',
    ...['nosuid', 'nodev', ...userOptions(properties)],
  ];
  const monitors = splitList(properties.monhost ?? '').join(',');
  return [`${monitors}:${folderOf(properties)}`, point, '-o', options.join(',')];
}

function fuseArguments(properties: Properties, login: Login, point: string): string[] {
  const name = properties['fs-name'];
  return [
    ...['--conf', login.configurationPath, '--id', login.user],
    `--client_mountpoint=${folderOf(properties)}`,
    ...(name === undefined ? [] : [`--client_fs=${name}`]),
    `--client_mount_timeout=${clientTimeoutSeconds()}`,
    '--client_reconnect_stale=true',
    // Two storages with the same user would compete for the socket.
    '--admin_socket',
    '',
    point,
    ...['-o', [`fsname=${sourceOf(properties)}`, 'nosuid', 'nodev', ...userOptions(properties)].join(',')],
  ];
}

/** Such an option could make root read any file. A comma in the user name would add an option. */
function assertNoLoginOptions(properties: Properties): void {
  const option = userOptions(properties).find((text) => /^(secret|conf|name|key|ceph\.|modules)/i.test(text));
  if (option !== undefined)
    throw new ParameterError({
      options: msg`[storage.cephLoginOption] the mount option '${option.replace(/=.*/, '')}' is not allowed. Use the properties username and keyring`,
    });
  if (!/^\w[\w.@+-]*$/.test(properties.username ?? 'admin'))
    throw new ParameterError({
      username: msg`[storage.cephUserName] this is not a valid name for a Ceph user`,
    });
}

function kernelHasCephFs(): boolean {
  if (/\tceph$/m.test(readFileSync('/proc/filesystems', 'utf8'))) return true;
  const modules = `/lib/modules/${release()}/modules.dep`;
  return existsSync(modules) && /\/ceph\.ko/.test(readFileSync(modules, 'utf8'));
}

const queue = new KeyedQueue();

/** Excludes the node's other processes. A second ceph-fuse would mount on top of the first one. */
function withMountLock(path: string, work: () => Promise<void>): Promise<void> {
  return queue.run([path], async () => {
    // The holder's mount has a timeout, and a holder that dies loses the lock.
    await waitUntil(() => !claimPidFile(path), { intervalMs: 200 });
    try {
      await work();
    } finally {
      releasePidFile(path);
    }
  });
}
