/**
 * Entry point of the FUSE server that exposes the config as files: `node config-files.js DATA FOLDER`. It
 * talks to the kernel directly through /dev/fuse, without a library. The daemon starts it but never reads the
 * mount itself. The mount is removed when the daemon exits.
 */
import { spawnSync } from 'node:child_process';
import { openSync, read, writeSync } from 'node:fs';
import { messageOf } from '@ryokan/api/errors.ts';
import { clusterTls } from '../cluster/pki/cluster-certificates.ts';
import { quorumLoss } from '../cluster/quorum.ts';
import { ConfigTree } from '../config-files/config-tree.ts';
import { FileSystem } from '../config-files/file-system.ts';
import { encodeFuseResponse, readRequest, requestSize } from '../config-files/fuse-wire.ts';
import { openConfigStore } from '../config-store/config-store.ts';
import { errorCode } from '../host/files.ts';
import { readSettings } from '../host/node-settings.ts';
import { dataPaths } from '../host/paths.ts';
import { defaultStorageConfig, storageConfigPath } from '../storage/storage-config.ts';

const [, , data = '', folder = ''] = process.argv;
process.title = 'ryokan-config-files';
const paths = dataPaths(data);
const refusal = () => quorumLoss(paths);
const store = openConfigStore(paths.configDb, { tls: () => clusterTls(paths), refusal });
const defaults = { [storageConfigPath]: defaultStorageConfig(paths) };
const files = new FileSystem(new ConfigTree(store, readSettings(paths).node, refusal, defaults));

const device = openSync('/dev/fuse', 'r+');
const options =
  'fd=3,rootmode=40000,user_id=0,group_id=0,allow_other,default_permissions,nosuid,nodev,noexec';
const mounted = spawnSync('/usr/bin/mount', ['-i', '-t', 'fuse', '-o', options, 'ryokan', folder], {
  stdio: ['ignore', 'ignore', 'pipe', device],
});
if (mounted.status !== 0) {
  process.stderr.write(`${folder} cannot be mounted: ${mounted.stderr}\n`);
  process.exit(1);
}

/**
 * Unmounts lazily so that it works even while the mount is in use. Further access by those processes fails.
 */
const end = (): never => {
  spawnSync('/usr/bin/umount', ['-l', folder], { stdio: 'ignore' });
  process.exit(0);
};
process.stdin.on('end', end).on('error', end).resume();
process.on('SIGTERM', end);
process.on('SIGINT', () => {});

function next(): void {
  const buffer = Buffer.alloc(requestSize);
  read(device, buffer, 0, buffer.length, null, (error, length) => {
    const code = error && errorCode(error);
    // The file system was unmounted manually.
    if (code === 'ENODEV') return end();
    if (!error) void serve(buffer.subarray(0, length));
    else if (code !== 'EINTR' && code !== 'EAGAIN' && code !== 'ENOENT')
      process.stderr.write(`/dev/fuse: ${messageOf(error)}\n`);
    next();
  });
}

async function serve(bytes: Buffer): Promise<void> {
  const request = readRequest(bytes);
  const result = await files.serve(request);
  if (!result) return;
  try {
    writeSync(device, encodeFuseResponse(request.id, result.error, result.body));
  } catch (error) {
    // ENOENT means that the caller was interrupted and is no longer waiting.
    if (errorCode(error) !== 'ENOENT') process.stderr.write(`/dev/fuse: ${messageOf(error)}\n`);
  }
}

next();
