/**
 * Pools, CephFS and their storages, with real daemons on one lab node. The tests build on each other.
 *
 * @module-tag safety
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CephLab } from '../support/ceph/ceph-lab.ts';
import { type ApiSession, tokenSession } from '../support/node/api-session.ts';
import { waitFor } from '../support/node/wait.ts';

// This file asserts time limits, so they must not follow the load.
const timeoutFactor = 2;
process.env.RYOKAN_STORAGE_PATIENCE = String(timeoutFactor);
const lab = new CephLab(1);
const ceph = '/nodes/pve1/ceph';
/** Has all privileges, but is not root@pam itself. */
let admin: ApiSession;

beforeAll(async () => {
  await lab.start('osds');
  // Keeps the mount points of the storages off this machine.
  await onNode('mount', '-t', 'tmpfs', 'none', '/mnt');
  const token = await lab.api.call<{ value: string }>('POST', '/access/users/root@pam/token/test', {
    privsep: 0,
  });
  admin = tokenSession(lab.node().url ?? '', `root@pam!test=${token.value}`);
}, 600_000);

afterAll(async () => {
  admin?.close();
  await lab.remove();
}, 120_000);

const onNode = async (...command: string[]) => (await lab.run('pve1', command)).stdout;
const poolNames = () => lab.cephJson<string[]>('osd', 'pool', 'ls');
const storageNames = async () =>
  (await lab.api.get<{ storage: string }[]>('/storage')).map(({ storage }) => storage);
const isActive = async (storage: string) =>
  (await lab.api.get<{ active: number }>(`/nodes/pve1/storage/${storage}/status`)).active === 1;
const waitUntilActive = (storage: string) =>
  waitFor(() => isActive(storage), { timeout: 90, every: 500, what: `the storage ${storage}` });
const allocate = (storage: string) =>
  lab.api.call('POST', `/nodes/pve1/storage/${storage}/content`, {
    vmid: 100,
    filename: 'vm-100-disk-0',
    size: '4M',
  });
/** Runs a client with the key that the storage gives to QEMU. */
const asStorage = (storage: string, user: string, program: string, ...args: string[]) =>
  onNode(program, '--conf', `${lab.node().data}/run/storage/${storage}/ceph.conf`, '--id', user, ...args);
/** Returns the PIDs of the node's processes with this name, as the node sees them. */
const pidsOf = async (name: string) =>
  (await lab.run('pve1', ['pidof', name], { okCodes: [0, 1] })).stdout.split(/\s+/).filter(Boolean);
const signal = async (name: string, signalName: string) =>
  onNode('sh', '-c', 'kill "$@"', 'kill', `-${signalName}`, ...(await pidsOf(name)));

test('waits for a monitor that pauses as in an election, instead of refusing a change', async () => {
  await signal('ceph-mon', 'STOP');
  const changes = Promise.allSettled([
    lab.api.call('PUT', '/cluster/ceph/flags/noscrub', { value: 1 }),
    lab.api.run('PUT', '/cluster/ceph/flags', { 'nodeep-scrub': 1 }),
  ]);
  await sleep(4500 * timeoutFactor);
  await signal('ceph-mon', 'CONT');
  expect((await changes).filter(({ status }) => status === 'rejected')).toEqual([]);
  expect((await lab.cephJson<{ flags: string }>('osd', 'dump')).flags).toContain('noscrub,nodeep-scrub');
  await lab.api.run('PUT', '/cluster/ceph/flags', { noscrub: 0, 'nodeep-scrub': 0 });
});

describe('a replicated pool', { timeout: 180_000 }, () => {
  test('is created with its settings and a storage', async () => {
    await admin.run(
      'POST',
      `${ceph}/pool`,
      { name: 'vms', pg_num: 4, target_size: '1G', add_storages: 1 },
      120,
    );
    expect(await lab.api.get(`${ceph}/pool`)).toContainEqual(
      expect.objectContaining({
        ...{
          pool_name: 'vms',
          type: 'replicated',
          size: 3,
          min_size: 2,
          pg_num: 4,
          pg_autoscale_mode: 'warn',
        },
        ...{ target_size: 2 ** 30, crush_rule_name: 'replicated_rule', application_metadata: { rbd: {} } },
      }),
    );
    expect(await lab.api.get(`${ceph}/rules`)).toContainEqual({ name: 'replicated_rule' });
    const definition = await lab.api.get('/storage/vms');
    expect(definition).toMatchObject({ type: 'rbd', pool: 'vms', username: 'ryokan-rbd-vms' });
    expect(definition).not.toHaveProperty('monhost');
    expect(definition).not.toHaveProperty('keyring');
    await allocate('vms');
  });

  test.each([
    [{ name: 'vms' }, /already exists/],
    [{ name: 'local', add_storages: 1 }, /already defined/],
    [{ name: '--help' }, /400/],
    [{ name: 'one', min_size: 1 }, /without any redundancy/],
    [{ name: 'one', size: 1 }, /without any redundancy/],
    [{ name: 'one', min_size: 1, override: 1 }, /403 only root@pam/],
    [{ name: 'one', min_size: 4 }, /cannot be greater than size/],
    [{ name: 'one', size: 4 }, /needs 4 failure domains of the type 'osd'.* only 3/],
    [{ name: 'one', 'erasure-coding': 'k=2,m=1' }, /needs 3 failure domains of the type 'host'.* only 1/],
    [{ name: 'one', crush_rule: 'none' }, /rule 'none' does not exist/],
  ])('is refused with %j', async (params, message) => {
    await expect(admin.call('POST', `${ceph}/pool`, params)).rejects.toThrow(message);
  });

  test('does not get more copies than Ceph can place', async () => {
    await expect(admin.call('PUT', `${ceph}/pool/vms`, { size: 4 })).rejects.toThrow(/needs 4 failure/);
  });

  test('keeps min_size when size changes, and lowers it to 1 only with an override', async () => {
    // With this default, Ceph would reset min_size to 1.
    await lab.ceph('tell', 'mon.pve1', 'config', 'set', 'osd_pool_default_min_size', '1');
    await admin.run('PUT', `${ceph}/pool/vms`, { size: 2 });
    await lab.ceph('tell', 'mon.pve1', 'config', 'set', 'osd_pool_default_min_size', '2');
    expect(await lab.api.get(`${ceph}/pool/vms/status`)).toMatchObject({ size: 2, min_size: 2, nodelete: 0 });
    await expect(lab.api.call('PUT', `${ceph}/pool/vms`, { min_size: 1 })).rejects.toThrow(
      /without any redundancy/,
    );
    const end = await lab.api.waitForTask(
      await lab.api.call('PUT', `${ceph}/pool/vms`, { min_size: 1, override: 1 }),
    );
    expect(end.exitstatus).toBe('WARNINGS: 1');
    expect(await lab.api.get(`${ceph}/pool/vms/status`, { verbose: 1 })).toMatchObject({
      min_size: 1,
      application_list: ['rbd'],
    });
  });

  test('has a key that can fence a previous client, but cannot read other keys', async () => {
    await asStorage('vms', 'ryokan-rbd-vms', 'ceph', 'osd', 'blocklist', 'add', '192.0.2.1:0/7');
    expect(await lab.ceph('osd', 'blocklist', 'ls')).toContain('192.0.2.1:0/7');
    await expect(asStorage('vms', 'ryokan-rbd-vms', 'ceph', 'auth', 'ls')).rejects.toThrow(/denied/);
  });

  test('explains a key that Ceph does not accept', async () => {
    const key = (type: number, length: number) =>
      Buffer.concat([
        Buffer.from([type, 0]),
        Buffer.alloc(8),
        Buffer.from([length, 0]),
        Buffer.alloc(length, 7),
      ]);
    const add = (keyring: Buffer) =>
      lab.api.call('POST', '/storage', {
        type: 'rbd',
        storage: 'bad',
        pool: 'vms',
        keyring: keyring.toString('base64'),
      });
    await expect(add(key(1, 16))).rejects.toThrow(/does not accept the key of the user 'admin'/);
    await expect(add(key(2, 32))).rejects.toThrow(/aes256k/);
  });
});

describe('an erasure-coded pool', { timeout: 180_000 }, () => {
  test('leaves no profile or rule behind when Ceph refuses it', async () => {
    const params = { name: 'ec', pg_num: 32768, 'erasure-coding': 'k=2,m=1,failure-domain=osd' };
    await expect(admin.run('POST', `${ceph}/pool`, params)).rejects.toThrow(/osd pool create.* failed/);
    const names = await onNode('sh', '-ec', 'ceph osd erasure-code-profile ls; ceph osd crush rule ls');
    expect(names).not.toMatch(/pve_ec_ec|ec-data/);
  });

  test('is created with a metadata pool and a storage, and warns about m=1', async () => {
    // A crash has left the profile of another attempt.
    await lab.ceph('osd', 'erasure-code-profile', 'set', 'pve_ec_ec', 'k=4', 'm=2');
    const params = { name: 'ec', pg_num: 2, 'erasure-coding': 'k=2,m=1,failure-domain=osd' };
    const end = await admin.waitForTask(await admin.call('POST', `${ceph}/pool`, params), 120);
    expect(end.exitstatus, end.log.join('\n')).toBe('WARNINGS: 1');
    expect(await lab.api.get('/storage/ec')).toMatchObject({ pool: 'ec-metadata', 'data-pool': 'ec-data' });
    await allocate('ec');
    await expect(asStorage('ec', 'ryokan-rbd-ec-metadata+ec-data', 'rbd', 'ls', 'vms')).rejects.toThrow(
      /not permitted/,
    );
  });

  test('gives a storage a key for its new data pool, and keeps the access when that is removed', async () => {
    await lab.api.call('PUT', '/storage/vms', { 'data-pool': 'ec-data' });
    expect(await lab.api.get('/storage/vms')).toMatchObject({ username: 'ryokan-rbd-vms+ec-data' });
    await lab.api.call('PUT', '/storage/vms', { delete: 'data-pool' });
    const { username } = await lab.api.get<{ username: string }>('/storage/vms');
    // The node writes the new key to the storage's folder at the next use.
    await waitUntilActive('vms');
    await expect(asStorage('vms', username, 'rados', '--pool', 'ec-data', 'ls')).resolves.toBeDefined();
  });

  test('keeps its data pool while the metadata pool has an image', async () => {
    await expect(admin.run('DELETE', `${ceph}/pool/ec-data`)).rejects.toThrow(/contains data/);
  });

  test('is destroyed with its profile, storage and key once it is empty', async () => {
    await onNode('rbd', 'rm', '--no-progress', 'ec-metadata/vm-100-disk-0');
    await admin.run('DELETE', `${ceph}/pool/ec-data`, { remove_storages: 1, force: 1 });
    await admin.run('DELETE', `${ceph}/pool/ec-metadata`);
    expect((await poolNames()).join()).not.toContain('ec-');
    expect(await storageNames()).not.toContain('ec');
    expect(await lab.ceph('osd', 'erasure-code-profile', 'ls')).not.toContain('pve_ec_ec');
    expect(await lab.ceph('auth', 'ls')).not.toContain('ryokan-rbd-ec');
  });
});

test('renews the key of a storage that has outlived its cluster', { timeout: 180_000 }, async () => {
  await lab.ceph('osd', 'pool', 'create', 'again', '1', '--autoscale-mode', 'off');
  await lab.api.call('POST', '/storage', { type: 'rbd', storage: 'again', pool: 'again' });
  const script = `ceph osd pool rm again again --yes-i-really-really-mean-it
ceph auth rm client.ryokan-rbd-again`;
  await onNode('sh', '-ec', script);
  await admin.run('POST', `${ceph}/pool`, { name: 'again', pg_num: 1, add_storages: 1 }, 120);
  expect(await allocate('again')).toBe('again:vm-100-disk-0');
  await lab.api.call('DELETE', '/storage/again');
});

describe('CephFS', { timeout: 180_000 }, () => {
  const isMounted = async () => (await onNode('cat', '/proc/self/mounts')).includes(' /mnt/pve/cephfs ');
  const content = '/nodes/pve1/storage/cephfs/content';

  test('is refused without a standby metadata server', async () => {
    await expect(admin.call('POST', `${ceph}/fs/cephfs`)).rejects.toThrow(/no standby Metadata Server/);
  });

  test('is created with a storage that takes an upload', async () => {
    await lab.api.run('POST', `${ceph}/mds/pve1`);
    await waitFor(async () => (await lab.cephJson<{ standbys: [] }>('fs', 'dump')).standbys.length > 0, {
      timeout: 60,
      every: 500,
      what: 'a standby metadata server',
    });
    await lab.node().cli(['pveceph', 'fs', 'create', '--pg_num', '8', '--add-storage']);
    expect(await lab.api.get(`${ceph}/fs`)).toMatchObject([
      { name: 'cephfs', data_pool: 'cephfs_data', metadata_pool: 'cephfs_metadata' },
    ]);
    expect(await lab.cephJson('fs', 'get', 'cephfs')).toMatchObject({
      mdsmap: { max_file_size: 16 * 2 ** 40 },
    });
    expect(await lab.api.get('/storage/cephfs')).toMatchObject({
      'fs-name': 'cephfs',
      username: 'ryokan-fs-cephfs',
    });
    const response = await lab.api.upload(
      '/nodes/pve1/storage/cephfs/upload',
      'a.iso',
      Buffer.alloc(4096, 1),
      {
        content: 'iso',
      },
    );
    const upid = (JSON.parse(response.body.toString()) as { data: string }).data;
    expect((await lab.api.waitForTask(upid)).exitstatus).toBe('OK');
    expect(await lab.api.get(content)).toMatchObject([{ volid: 'cephfs:iso/a.iso', size: 4096 }]);
  });

  test('stays unmounted during a cluster shutdown, until that is cancelled', async () => {
    await lab.api.call('POST', '/nodes/pve1/leave-ha', { ending: 'cluster' });
    await waitFor(async () => String(await lab.api.get(content).catch(String)).includes('shutting down'), {
      timeout: 30,
      every: 1000,
      what: 'the next activation',
    });
    expect(await onNode('cat', '/proc/mounts')).not.toContain('/mnt/pve/cephfs');
    await lab.api.call('POST', '/nodes/pve1/leave-ha', { ending: 'none' });
    await waitUntilActive('cephfs');
    expect(await lab.api.get(content)).toMatchObject([{ volid: 'cephfs:iso/a.iso' }]);
  });

  test('is mounted again after ceph-fuse has died', async (context) => {
    if ((await pidsOf('ceph-fuse')).length === 0) context.skip('the kernel client is in use');
    // The dead client would otherwise keep its capabilities for a minute.
    const [session] = await lab.cephJson<{ id: number }[]>('tell', 'mds.cephfs:0', 'session', 'ls');
    await signal('ceph-fuse', 'KILL');
    await lab.ceph('tell', 'mds.cephfs:0', 'session', 'evict', `id=${session?.id}`);
    // A change activates the storage at once. Otherwise, that takes up to 10 s.
    await lab.api.call('PUT', '/storage/cephfs', { content: 'iso' });
    expect(await lab.api.get(content)).toMatchObject([{ volid: 'cephfs:iso/a.iso' }]);
  });

  test('is mounted as an external storage with a bare key', async () => {
    const keyring = await lab.ceph('auth', 'get-key', 'client.admin');
    const monhost = (await lab.cephJson<{ mons: { public_addr: string }[] }>('mon', 'dump')).mons[0]
      ?.public_addr;
    const params = {
      type: 'cephfs',
      storage: 'other',
      content: 'iso',
      monhost: monhost?.split(':')[0] ?? '',
      keyring,
    };
    await expect(lab.api.call('POST', '/storage', { ...params, options: 'secretfile=/x' })).rejects.toThrow(
      /not allowed/,
    );
    await lab.api.call('POST', '/storage', params);
    await expect(lab.api.call('PUT', '/storage/other', { username: 'unknown' })).rejects.toThrow(
      /does not accept the key/,
    );
    await lab.api.call('PUT', '/storage/other', { monhost: `${params.monhost}:3300` });
    expect(await lab.api.get('/nodes/pve1/storage/other/content')).toMatchObject([
      { volid: 'other:iso/a.iso' },
    ]);
  });

  test('answers requests while the monitor does not respond, and recovers', async () => {
    await signal('ceph-mon', 'STOP');
    try {
      const start = performance.now();
      const removal = lab.api.call('DELETE', `${ceph}/pool/vms`).catch(String);
      const [images, storages] = await Promise.allSettled([
        lab.api.get('/nodes/pve1/storage/vms/content'),
        lab.api.get('/nodes/pve1/storage', { storage: 'vms' }),
        lab.api.get('/nodes/pve1/storage/cephfs/status'),
      ]);
      // The limit is 5 s. The timeouts of the storage drivers are three times as long.
      expect(performance.now() - start).toBeLessThan(14_000 * timeoutFactor);
      expect(await removal).toContain('timeout');
      expect(performance.now() - start).toBeLessThan(30_000);
      expect(images).toMatchObject({ reason: { message: expect.stringContaining('does not respond') } });
      expect(storages).toMatchObject({ value: [{ active: 0 }] });
    } finally {
      await signal('ceph-mon', 'CONT');
    }
    await waitUntilActive('vms');
    await waitUntilActive('cephfs');
  });

  test('is not destroyed while a storage is enabled, a client has it mounted or it has files', async () => {
    const destroy = () => admin.run('DELETE', `${ceph}/fs/cephfs`, { 'remove-pools': 1 });
    await expect(admin.run('DELETE', `${ceph}/pool/cephfs_data`)).rejects.toThrow(
      /belongs to the file system/,
    );
    await expect(destroy()).rejects.toThrow(/storage 'cephfs' is not disabled/);
    await lab.api.call('PUT', '/storage/cephfs', { disable: 1 });
    await waitFor(async () => !(await isMounted()), { timeout: 60, every: 500, what: 'the unmount' });
    await expect(destroy()).rejects.toThrow(/still mounted on pve1/);
    await lab.api.call('DELETE', '/storage/other');
    await waitFor(async () => (await pidsOf('ceph-fuse')).length === 0, {
      timeout: 60,
      what: 'the exit of ceph-fuse',
    });
    await expect(destroy()).rejects.toThrow(/pool 'cephfs_data' contains data/);
  });

  test('is destroyed with its pools and storage by an override', async () => {
    const params = { 'remove-pools': 1, 'remove-storages': 1, override: 1 };
    await expect(admin.call('DELETE', `${ceph}/fs/cephfs`, params)).rejects.toThrow(/403/);
    const end = await lab.api.waitForTask(await lab.api.call('DELETE', `${ceph}/fs/cephfs`, params));
    expect(end.exitstatus, end.log.join('\n')).toBe('WARNINGS: 1');
    expect((await poolNames()).join()).not.toContain('cephfs');
    expect(await storageNames()).not.toContain('cephfs');
  });
});

describe('destroying a pool', { timeout: 180_000 }, () => {
  const destroy = (params = {}) => admin.run('DELETE', `${ceph}/pool/vms`, params);

  test('is refused for an image, also with force', async () => {
    await expect(destroy({ force: 1 })).rejects.toThrow(/contains data/);
    await expect(lab.api.call('DELETE', `${ceph}/pool/vms`, { force: 1 })).rejects.toThrow(/contains data/);
    await expect(destroy({ override: 1 })).rejects.toThrow(/403/);
  });

  test('is refused for an image in the trash', async () => {
    await onNode('rbd', 'trash', 'mv', 'vms/vm-100-disk-0');
    await expect(destroy()).rejects.toThrow(/contains data/);
    await onNode('rbd', 'trash', 'purge', '--no-progress', 'vms');
  });

  test('is refused for a snapshot of the pool', async () => {
    const script = `ceph osd pool create snapped 1 --autoscale-mode off
rados --pool snapped put record /etc/hostname
rados --pool snapped rm record
ceph osd pool mksnap snapped before`;
    await onNode('sh', '-ec', script);
    await expect(admin.run('DELETE', `${ceph}/pool/snapped`)).rejects.toThrow(/'snapped' has snapshots/);
  });

  test('is refused while the pool cannot be read', async () => {
    await lab.ceph('osd', 'pause');
    try {
      await expect(admin.run('DELETE', `${ceph}/pool/snapped`)).rejects.toThrow(/'snapped' cannot be read/);
    } finally {
      await lab.ceph('osd', 'unpause');
    }
  });

  test('is refused for a foreign object in a namespace', async () => {
    await onNode('rados', '--pool', 'vms', '--namespace', 'app', 'put', 'record', '/etc/hostname');
    await expect(destroy()).rejects.toThrow(/object 'app\/record'/);
  });

  test('succeeds with an override, and leaves the storage of an external cluster', async () => {
    await lab.api.call('POST', '/storage', { type: 'rbd', storage: 'second', pool: 'vms' });
    expect(await lab.api.get('/storage/second')).toMatchObject({ username: 'ryokan-rbd-vms' });
    const external = { type: 'rbd', storage: 'external', pool: 'vms', monhost: '127.0.0.1', disable: 1 };
    await lab.api.call('POST', '/storage', external);
    const upid = await lab.api.call<string>('DELETE', `${ceph}/pool/vms`, {
      override: 1,
      remove_storages: 1,
    });
    expect((await lab.api.waitForTask(upid)).exitstatus).toBe('WARNINGS: 1');
    expect(await poolNames()).not.toContain('vms');
    expect((await storageNames()).sort()).toEqual(['external', 'lab-shared', 'local']);
  });
});
