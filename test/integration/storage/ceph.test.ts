/**
 * Tests the `rbd` storage type against a real Ceph cluster through librbd. The full conformance suite runs in
 * test/lab.
 *
 * @module-tag safety
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { createLogger } from '../../../packages/server/src/host/log.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { createStorageManager } from '../../../packages/server/src/storage/core/configured-storages.ts';
import type { ImageSource, StorageDriver } from '../../../packages/server/src/storage/core/driver.ts';
import { readDiskActivity } from '../../../packages/server/src/storage/deletion/disk-activity.ts';
import { createRbdDriver } from '../../../packages/server/src/storage/drivers/rbd.ts';
import { imageOptions, keyObjects } from '../../../packages/server/src/storage/images/qemu-img.ts';
import {
  driverConformance,
  trashChecks,
  twoNodeChecks,
} from '../../../packages/server/src/storage/testing/driver-conformance.ts';
import { waitFor } from '../../support/node/wait.ts';
import { CephCluster } from '../../support/storage/ceph-cluster.ts';
import { checkDiskLifecycle } from '../../support/storage/short-conformance.ts';
import { minimalDriverHost, storageSubject } from '../../support/storage/storage-subject.ts';

const mib = 1024 * 1024;
let cluster: CephCluster;
let folder: string;

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-rbd-');
  cluster = await CephCluster.start('disks');
}, 120_000);
afterAll(async () => {
  await cluster?.stop();
  await rm(folder, { recursive: true, force: true });
});

const createDriver = (options: Record<string, string> = {}): StorageDriver => {
  const properties = { pool: 'disks', monhost: cluster.monitor, ...options };
  return createRbdDriver(
    { storage: 'ceph', type: 'rbd', properties },
    minimalDriverHost(folder, { keyring: cluster.keyring }),
  );
};

it('stores disks, snapshots and linked clones in a pool', () =>
  checkDiskLifecycle(storageSubject(createDriver, async () => {})));

driverConformance('rbd', async () => storageSubject(createDriver, async () => {}), [
  trashChecks,
  twoNodeChecks,
]);

it('stores the data of a linked clone in the data pool and measures a single image', async () => {
  await cluster.ceph('osd', 'pool', 'create', 'bulk', '1');
  const plain = createDriver();
  await plain.activate();
  const base = await plain.makeBase(await plain.allocate({ vmid: 110, format: 'raw', size: 16 * mib }));
  const { driver, poke } = storageSubject(
    () => createDriver({ 'data-pool': 'bulk' }),
    async () => {},
  );
  const clone = await driver.linkedClone(base, 111);
  await poke(clone, 0, 1);
  expect(await driver.info(clone)).toMatchObject({ name: clone, parent: base, used: 4 * mib });
  const access = ['--conf', String(driver.blockSource(clone).conf)];
  const { stdout } = await run('rbd', [...access, 'info', '--format', 'json', 'disks/vm-111-disk-0']);
  expect(JSON.parse(stdout)).toMatchObject({ data_pool: 'bulk' });
  for (const name of [clone, base]) await driver.remove(name);
  await expect(driver.info(base)).rejects.toMatchObject({ code: 'not-found' });
  // A missing pool does not prove that the image is gone.
  await expect(createDriver({ pool: 'typo' }).info(base)).rejects.toThrow(/pool 'typo'/);
});

it('uses a new pool before a manager has reported it, and names a data pool that is missing', async () => {
  onTestFinished(cluster.pauseManager());
  await cluster.ceph('osd', 'pool', 'create', 'fresh', '1');
  expect(await cluster.ceph('df')).not.toContain('fresh');
  const driver = createDriver({ 'data-pool': 'fresh' });
  await driver.activate();
  expect((await driver.status()).available).toBeGreaterThan(1024 * mib);
  await driver.remove(await driver.allocate({ vmid: 115, format: 'raw', size: 4 * mib }));
  await expect(createDriver({ 'data-pool': 'typo' }).status()).rejects.toThrow(/no pool 'typo'/);
});

it('lists a new image once if a half-removed image has the same name', async () => {
  const driver = createDriver();
  await driver.activate();
  const allocate = () => driver.allocate({ vmid: 120, format: 'raw', size: 4 * mib });
  const name = await allocate();
  const { id } = JSON.parse(await cluster.rbd('info', '--format', 'json', `disks/${name}`));
  const rados = (...args: string[]) =>
    run('rados', ['--conf', String(driver.blockSource(name).conf), '--pool', 'disks', ...args]);
  // Recreates what `rbd rm` leaves if it is killed before its last step: a trash entry without a header.
  await cluster.rbd('trash', 'mv', `disks/${name}`);
  const entry = join(folder, 'trash-entry');
  await rados('getomapval', 'rbd_trash', `id_${id}`, entry);
  const [sourceOffset, sourceRemoving] = [6, 3];
  await writeFile(entry, (await readFile(entry)).fill(sourceRemoving, sourceOffset, sourceOffset + 1));
  await rados('setomapval', 'rbd_trash', `id_${id}`, '--input-file', entry);
  await rados('rm', `rbd_header.${id}`);

  expect(await allocate()).toBe(name);
  const copiesIn = (names: string[]) => names.filter((listed) => listed === name).length;
  expect(copiesIn(JSON.parse(await cluster.rbd('ls', '--format', 'json', 'disks')))).toBe(2);
  expect(copiesIn((await driver.list()).map((volume) => volume.name))).toBe(1);
  await driver.remove(name);
  await rados('rmomapkey', 'rbd_trash', `id_${id}`);
});

it('names the cluster in the path of a kernel device', async () => {
  const driver = createDriver({ krbd: '1' });
  await driver.activate();
  const fsid = (await cluster.ceph('fsid')).trim();
  expect(driver.path('vm-100-disk-0')).toBe(`/dev/rbd-pve/${fsid}/disks/vm-100-disk-0`);
});

it('reports the watcher of a disk that another host has open, and refuses its removal', async () => {
  const driver = createDriver();
  await driver.activate();
  const disk = await driver.allocate({ vmid: 130, format: 'raw', size: 4 * mib });
  const activity = () =>
    readDiskActivity(partial({ driver: async () => driver }), `ceph:${disk}`, async () => []);
  const idle = await activity();
  expect(idle.user).toBeUndefined();
  expect(Math.abs((idle.lastWrite ?? 0) - Date.now() / 1000)).toBeLessThan(120);
  const { conf, user, pool } = driver.blockSource(disk);
  const client = spawn('qemu-io', ['-f', 'raw', `rbd:${pool}/${disk}:conf=${conf}:id=${user}`]);
  onTestFinished(() => void client.kill());
  await waitFor(async () => (await activity()).user?.toString().includes('127.0.0.1'), {
    timeout: 30,
    what: 'the watcher',
  });
  await expect(driver.remove(disk)).rejects.toThrow(/use|open/);
  await expect(driver.rename(disk, 131, { onlyIfClosed: true })).rejects.toThrow(/in use/);
  client.stdin.end();
  await once(client, 'exit');
  expect((await activity()).user).toBeUndefined();
  await driver.remove(disk);
});

it('fences a client that still has the disk open and lets the next client write immediately', async () => {
  const driver = createDriver();
  await driver.activate();
  const disk = await driver.allocate({ vmid: 102, format: 'raw', size: 4 * mib });
  const { conf, user, pool } = driver.blockSource(disk);
  const uri = `rbd:${pool}/${disk}:conf=${conf}:id=${user}`;
  const write = (pattern: number) => ['-f', 'raw', '-c', `write -P ${pattern} 0 4k`];
  // Simulates QEMU on a partitioned node. It holds the image lock and tries to write again later.
  const staleClient = spawn('stdbuf', [
    '-oL',
    'qemu-io',
    ...write(1),
    '-c',
    'sleep 6000',
    ...write(3).slice(2),
    uri,
  ]);
  let clientOutput = '';
  for (const output of [staleClient.stdout, staleClient.stderr])
    output.on('data', (data) => (clientOutput += String(data)));
  await waitFor(() => clientOutput.includes('wrote 4096'), { timeout: 20, what: 'the first write' });
  await driver.seize?.(disk);
  const startedAt = performance.now();
  await run('qemu-io', [...write(2), uri]);
  // Without fencing, the stale lock would be broken only after 30 s.
  expect(performance.now() - startedAt).toBeLessThan(5000);
  await once(staleClient, 'exit');
  expect(clientOutput).toContain('write failed');
  await run('qemu-io', ['-f', 'raw', '-c', 'read -P 2 0 4k', uri]);
  await driver.remove(disk);
});

it('fences the clients of a mirrored disk, but not the mirror daemon', async () => {
  const driver = createDriver();
  await driver.activate();
  const disk = await driver.allocate({ vmid: 109, format: 'raw', size: 4 * mib });
  const source = driver.blockSource(disk);
  const [conf, user, pool] = [String(source.conf), String(source.user), String(source.pool)];
  const login = ['--conf', conf, '--id', user];
  await run('rbd', [...login, 'mirror', 'pool', 'enable', pool, 'image']);
  await run('rbd', [...login, 'mirror', 'image', 'enable', `${pool}/${disk}`, 'snapshot']);
  // rbd-mirror opens the image and watches the pool's mirroring object through one client.
  const script = `import rados, rbd, sys
conf, user, pool, disk, role = sys.argv[1:]
cluster = rados.Rados(conffile=conf, rados_id=user)
cluster.connect()
ioctx = cluster.open_ioctx(pool)
image = rbd.Image(ioctx, disk)
watch = role == 'mirror' and ioctx.watch('rbd_mirroring', lambda *args: None)
print(cluster.get_addrs(), flush=True)
sys.stdin.read()`;
  const connect = async (role: string) => {
    const client = spawn('/usr/bin/python3', ['-c', script, conf, user, pool, disk, role]);
    onTestFinished(() => void client.kill('SIGKILL'));
    return /\/\d+/.exec(String(await once(client.stdout, 'data')))?.[0] ?? '';
  };
  const [mirror, guest] = await Promise.all([connect('mirror'), connect('guest')]);
  await driver.seize?.(disk);
  const { stdout } = await run('ceph', [...login, 'osd', 'blocklist', 'ls']);
  expect(stdout).toContain(guest);
  expect(stdout).not.toContain(mirror);
  await driver.remove(disk);
});

it('encrypts the snapshots and clones of an encrypted disk with the key of the guest that owns them', async () => {
  const store = new MemoryStore();
  const text = `rbd: ceph\n\tpool disks\n\tmonhost ${cluster.monitor}\n\tcontent images\n`;
  const keyring = { path: 'priv/ceph/ceph.keyring', text: cluster.keyring };
  await store.commit([], [{ path: 'storage.cfg', text }, keyring]);
  const paths = { root: folder, storage: join(folder, 'storage') };
  await mkdir(join(folder, 'run'), { recursive: true });
  const storage = createStorageManager({ store, paths, node: 'test', log: createLogger('test', 'silent') });
  const io = async (image: ImageSource, command: string) => {
    const mode = command.startsWith('read') ? ['-r'] : [];
    const args = [...keyObjects(image), ...mode, '--image-opts', '-c', command, imageOptions(image)];
    return (await run('qemu-io', args)).stdout;
  };
  const disk = await storage.allocate('ceph', { vmid: 100, format: 'luks', size: 4 * mib });
  const name = disk.slice(disk.indexOf(':') + 1);
  const driver = await storage.driver('ceph');
  await io(await storage.imageSource(disk), 'write -q -P 0x41 1M 64k');
  await driver.snapshotCreate(name, 'before');
  await io(await storage.imageSource(disk), 'write -q -P 0x42 1M 64k');
  expect(await io(await storage.imageSource(disk, 'before'), 'read -P 0x41 1M 64k')).not.toMatch(/fail/i);
  await driver.snapshotRollback(name, 'before');
  await driver.snapshotDelete(name, 'before');

  const clone = await storage.linkedClone(await storage.makeBase(disk), 101);
  const image = await storage.imageSource(clone);
  expect([image.format, await io(image, 'read -P 0x41 1M 64k')]).toEqual([
    'luks',
    expect.not.stringMatching(/fail/i),
  ]);
  const { key } = await storage.imageSource(
    await storage.allocate('ceph', { vmid: 100, format: 'luks', size: mib }),
  );
  await expect(io({ ...image, ...(key ? { key } : {}) }, 'read 0 512')).rejects.toThrow(/Invalid password/);
  // The raw data in the pool must not contain the plaintext that the guest wrote.
  const bytes = await io({ source: image.source, format: 'raw' }, `read -v ${5 * mib} 512`);
  expect(bytes).not.toContain('41 41 41 41');
});

it('reports the storage as offline when the cluster does not respond', async () => {
  const driver = createDriver();
  await driver.activate();
  await cluster.stop();
  await expect(driver.status()).rejects.toMatchObject({
    code: 'state',
    message: expect.stringContaining('offline'),
  });
});
