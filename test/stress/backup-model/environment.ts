/**
 * Starts the node of the model test with its five storages, an S3 server and the fault injection. A second node, which is
 * not in a cluster with the first, uses the same two datastores.
 */
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { S3Client } from '../../../packages/server/src/storage/datastore/s3/client.ts';
import { mountBtrfs } from '../../support/containers/containers.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import { startNode } from '../../support/node/node.ts';
import { signal } from '../../support/node/signal.ts';
import { startObjectStore } from '../../support/storage/object-store.ts';
import { SmallFileSystem } from '../../support/storage/small-file-system.ts';
import { FaultInjector, prepareWorkerFaults } from './faults/injector.ts';
import { S3Proxy } from './faults/s3-proxy.ts';
import { datastoreKeepLast } from './model.ts';
import { NodeClient } from './node-client.ts';

export type Environment = Awaited<ReturnType<typeof openEnvironment>>;

/** Adds the steps that release everything to `cleanups`. The caller runs them in reverse order, even on failure. */
export async function openEnvironment(weed: string, fileSystem: string, cleanups: (() => unknown)[]) {
  // The server takes ten seconds to start, so everything else is prepared in the meantime.
  const starting = startObjectStore(weed);
  const started = starting.catch(() => undefined);
  cleanups.push(async () => (await started)?.stop());
  const folder = await mkdtemp('/tmp/ryokan-model-');
  cleanups.push(() => rm(folder, { recursive: true, force: true }));
  await chmod(folder, 0o755);
  const pool = await mountBtrfs('4G');
  cleanups.push(() => pool.remove());
  // QEMU does not run as root.
  await chmod(dirname(pool.path), 0o755);
  const paths = {
    files: join(folder, 'files'),
    pool: pool.path,
    backups: join(folder, 'backups'),
    archives: join(folder, 'backups/archives'),
    store: join(folder, 'backups/store'),
    /** The directory of the node that some containers have as a bind mount. */
    shared: join(folder, 'shared'),
    scratch: join(folder, 'scratch'),
  };
  for (const path of [paths.shared, paths.scratch]) await mkdir(path);
  await chmod(paths.shared, 0o777);
  const backupDisk = new SmallFileSystem(paths.backups, 1024, fileSystem);
  cleanups.push(() => backupDisk.remove());

  const workerFaults = await prepareWorkerFaults(folder, [paths.files, paths.pool, paths.backups]);
  cleanups.push(() => workerFaults.steps.remove());
  const node = await startNode({ name: 'model1', env: workerFaults.env });
  cleanups.push(() => node.stop());
  const client = new NodeClient(node);
  cleanups.push(() => killContainers(client));

  const otherNode = await startNode({ name: 'model2' });
  cleanups.push(() => otherNode.stop());
  const otherSite = { node: otherNode, client: new NodeClient(otherNode) };

  const server = await starting;
  const proxy = await S3Proxy.start(server.bucket.endpoint, server.bucket.bucket);
  cleanups.push(() => proxy.close());
  const { bucket, accessKey: username, secretKey: password } = server.bucket;
  const retention = { 'prune-backups': `keep-last=${datastoreKeepLast}` };
  const definitions: Parameters[] = [
    { storage: 'files', type: 'dir', path: paths.files, content: 'images,rootdir' },
    { storage: 'pool', type: 'btrfs', path: paths.pool, content: 'images,rootdir' },
    { storage: 'archives', type: 'dir', path: paths.archives, content: 'backup' },
    { storage: 'store', type: 'dir', path: paths.store, content: 'backup', deduplicate: 1, ...retention },
    { storage: 'bucket', type: 's3', endpoint: proxy.endpoint, bucket, username, password, ...retention },
  ];
  for (const definition of definitions) await client.call('POST', '/storage', definition);
  for (const definition of definitions.filter(({ storage }) => storage === 'store' || storage === 'bucket'))
    await otherSite.client.call('POST', '/storage', definition);
  const local = join(node.dataDir, 'storage');
  for (const name of ['template/cache', 'snippets']) await mkdir(join(local, name), { recursive: true });
  await writeBusyboxTemplate(join(local, 'template/cache/busybox.tar.gz'));
  // The VMs have no operating system that could report a boot. The delay lets a container run its rc.local.
  await writeFile(join(local, 'snippets/booted.sh'), '#!/bin/sh\nsleep 0.2\n', { mode: 0o755 });
  const injector = new FaultInjector(node, proxy, workerFaults, backupDisk);
  // The requests go through the proxy, so that the oracle sees their effect.
  const bucketClient = new S3Client({ ...server.bucket, endpoint: proxy.endpoint });
  return { node, client, otherSite, paths, proxy, bucketClient, injector, backupDisk };
}

/** Containers outlive their node. After a failure they may be locked, so the API may refuse to stop them. */
async function killContainers(client: NodeClient): Promise<void> {
  for (const { vmid } of await client.get<{ vmid: number }[]>('lxc')) {
    const { pid } = await client.get<{ pid?: number }>(`lxc/${vmid}/status/current`);
    if (pid === undefined) continue;
    const { status } = await client.run('POST', `lxc/${vmid}/status/stop`, { skiplock: 1 });
    if (status !== 'OK') signal(pid, 'SIGKILL');
  }
}
