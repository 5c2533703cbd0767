/**
 * Tests the backup of a running container without snapshots, on a node that has no space for a copy of its files.
 *
 * @module-tag safety
 */
import { chmod, mkdir, mkdtemp, rm, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { loadCertificate } from '../../../packages/server/src/cluster/pki/node-certificate.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { TestBackupServer } from '../../../packages/server/src/storage/datastore/pbs/testing/server-testbed.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';

let folder: string;
let lab: ContainerLab;
const at = (name: string) => join(folder, name);

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryn-scratch-');
  await chmod(folder, 0o755);
  for (const [name, limit] of [
    ['node', 'size=800m'],
    ['few', 'nr_inodes=8'],
  ] as const) {
    await mkdir(at(name));
    await run('mount', ['-t', 'tmpfs', '-o', `${limit},mode=755`, 'tmpfs', at(name)]);
  }
  lab = await openContainerLab('bkn', { dataDir: at('node/d') });
  await lab.create(100, { rootfs: 'local:0.2' });
  await lab.power(100, 'start');
  await lab.inside(100, 'head -c 100000000 /dev/urandom > /data && busybox sync -f /data');
  const { blocks, bfree, bsize } = await statfs(at('node'));
  await run('mount', ['-o', `remount,size=${(blocks - bfree) * bsize + 20 * 1024 ** 2}`, at('node')]);
}, 180_000);
afterAll(async () => {
  await lab?.close();
  await run('umount', ['--lazy', at('node'), at('few')]);
  await rm(folder, { recursive: true });
});

test('fails instead of suspending the container during an upload, and succeeds with a folder that has few inodes', async () => {
  const server = await TestBackupServer.start(await loadCertificate(at('pki'), 'backup'));
  onTestFinished(() => server.close());
  const { port, fingerprint, token: username, secret: password } = server;
  await lab.node.addStorage({
    storage: 'server',
    type: 'pbs',
    server: '127.0.0.1',
    datastore: 'store',
    port,
    fingerprint,
    username,
    password,
  });
  await expect(lab.node.cli('vzdump', '100', '--storage', 'server')).rejects.toThrow(
    /whole upload.*--tmpdir/,
  );
  await lab.inside(100, 'true');
  await lab.node.cli('vzdump', '100', '--storage', 'server', '--tmpdir', at('few'));
  expect(server.snapshots.filter(({ finished, type }) => finished && type !== 'host')).toHaveLength(1);
}, 180_000);

test('writes to a local disk without a rate limit while the container is suspended', async () => {
  await lab.node.addStorage({ storage: 'usb', type: 'dir', path: at('usb'), content: 'backup' });
  const upid = await lab.admin.call<string>('POST', `${lab.node.path}/vzdump`, {
    vmid: 100,
    storage: 'usb',
    bwlimit: 1,
  });
  const { exitstatus, log } = await lab.admin.waitForTask(upid);
  expect([exitstatus, log.join('\n')]).toEqual(['OK', expect.stringContaining('is suspended until')]);
}, 180_000);
