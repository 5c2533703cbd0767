/**
 * Runs the storage driver conformance suite on backends that need a dedicated kernel. Runs in the lab guest
 * (see test/lab).
 */

import { mkdir, realpath, rm, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { createLogger } from '../../../packages/server/src/host/log.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { createStorageManager } from '../../../packages/server/src/storage/core/configured-storages.ts';
import { createIscsiDriver } from '../../../packages/server/src/storage/drivers/iscsi.ts';
import { createLvmDriver } from '../../../packages/server/src/storage/drivers/lvm/lvm.ts';
import { createLvmThinDriver } from '../../../packages/server/src/storage/drivers/lvm/lvm-thin.ts';
import {
  createCifsDriver,
  createNfsDriver,
} from '../../../packages/server/src/storage/drivers/network/network-folder.ts';
import { createNfsImagesDriver } from '../../../packages/server/src/storage/drivers/network/nfs-images.ts';
import { createZfsDriver } from '../../../packages/server/src/storage/drivers/zfspool.ts';
import { ensureVolumeGroupOnLun } from '../../../packages/server/src/storage/hardware/disks/group-on-lun.ts';
import { snapshotStreamChecks } from '../../../packages/server/src/storage/testing/conformance-streams.ts';
import {
  driverConformance,
  lunChecks,
} from '../../../packages/server/src/storage/testing/driver-conformance.ts';
import { waitFor } from '../../support/node/wait.ts';
import { killChecks } from '../../support/storage/driver-kills.ts';
import { checkReplicaStaging } from '../../support/storage/replica-staging.ts';
import { checkStreamedRuns, ReplicatedTrees } from '../../support/storage/replica-trees.ts';
import { copyBetweenAllStorages } from '../../support/storage/storage-pairs.ts';
import { servicesWithStorages } from '../../support/storage/storage-services.ts';
import { minimalDriverHost, storageSubject } from '../../support/storage/storage-subject.ts';
import {
  addLun,
  iscsiTarget,
  makePool,
  makeVolumeGroup,
  nodeSwitch,
  removePool,
  removeVolumeGroup,
  removeVolumes,
  startFileServers,
  startIscsi,
  stopUdev,
  volumesOf,
} from './backends.ts';

const config = (type: string, properties: Record<string, string>) => ({
  storage: `test-${type}`,
  type,
  properties,
});

const lvmHost = minimalDriverHost('/run/lvm-test');
const runFolder = '/run/lvm-test';
/** The program is bundled alongside this file. */
const program = resolve('test-output/driver-process.mjs');

describe('thin volumes', () => {
  beforeAll(async () => {
    await stopUdev();
    await makeVolumeGroup('data');
  });
  afterAll(() => removeVolumeGroup('data'));

  const thin = config('lvmthin', { vgname: 'data', thinpool: 'pool' });
  driverConformance('lvmthin', async () =>
    storageSubject(
      () => createLvmThinDriver(thin, lvmHost),
      () => removeVolumes('data'),
    ),
  );
  killChecks('lvmthin', async () => ({
    program,
    definition: { ...thin, runFolder },
    listBackendObjects: () => volumesOf('data'),
    subject: storageSubject(
      () => createLvmThinDriver(thin, lvmHost),
      () => removeVolumes('data'),
    ),
  }));
});

describe('thick volumes', () => {
  beforeAll(async () => {
    await stopUdev();
    await makeVolumeGroup('thick');
  });
  afterAll(() => removeVolumeGroup('thick'));

  const subject = (properties: Record<string, string>) => async () =>
    storageSubject(
      () => createLvmDriver(config('lvm', { vgname: 'thick', ...properties }), lvmHost),
      async () => {
        await removeVolumes('thick');
        // Also remove the mappings of volumes that the other node has removed.
        if (properties.shared) await nodeSwitch('thick')();
      },
      nodeSwitch('thick'),
    );
  const chained = { shared: '1', 'snapshot-as-volume-chain': '1' };
  driverConformance('lvm', subject({ saferemove: '1' }));
  driverConformance('lvm-chain', subject(chained));
  const killFixture = (properties: Record<string, string>) => async () => ({
    program,
    listBackendObjects: () => volumesOf('thick'),
    subject: await subject(properties)(),
    definition: { ...config('lvm', { vgname: 'thick', ...properties }), runFolder },
  });
  killChecks('lvm', killFixture({}));
  killChecks('lvm-chain', killFixture(chained));
});

describe('zfs', () => {
  let count = 0;
  beforeAll(makePool);
  afterAll(removePool);

  const make = async () => {
    const pool = `tank/test${++count}`;
    await run('zfs', ['create', pool]);
    const definition = config('zfspool', { pool, sparse: '1' });
    const subject = storageSubject(
      () => createZfsDriver(definition),
      // Wait for udev, which briefly holds new devices open to probe them.
      () => run('udevadm', ['settle']).then(() => run('zfs', ['destroy', '-R', pool])),
    );
    return { program, definition: { ...definition, runFolder }, subject };
  };
  driverConformance('zfspool', async () => (await make()).subject);
  driverConformance('zfspool', async () => (await make()).subject, [
    (bench) => snapshotStreamChecks(bench, async () => (await make()).subject.driver),
  ]);
  killChecks('zfspool', make);

  const site = async (options: readonly string[] = []) => {
    const pool = `tank/test${++count}`;
    await run('zfs', ['create', ...options, pool]);
    return servicesWithStorages(`zfspool: pool\n\tpool ${pool}\n\tcontent images,rootdir\n`, `/srv/${pool}`);
  };

  it('storage driver zfspool replicates a container and survives an interruption', async () =>
    checkStreamedRuns(new ReplicatedTrees(await site(), await site())));

  it('storage driver zfspool replicates VM changes through staged volumes', async () =>
    checkReplicaStaging(await site(), 'pool'));

  it('storage driver zfspool replicates to an encrypted dataset with rsync', async () => {
    await writeFile('/run/zfs-key', 'k'.repeat(32));
    const properties = ['encryption=on', 'keyformat=raw', 'keylocation=file:///run/zfs-key'];
    const trees = new ReplicatedTrees(await site(), await site(properties.flatMap((text) => ['-o', text])));
    await trees.shell(await trees.addVolume(), 'echo one > file');
    expect(await trees.replicate()).toEqual(['streamFailed', 'copied']);
    await trees.expectEqual();
  });
});

describe('file servers', () => {
  let count = 0;
  beforeAll(startFileServers);

  /**
   * Returns a factory that creates a new directory on the server for each test. `properties` takes the
   * directory name and returns the storage properties that point to that directory.
   */
  const shareFixture =
    (type: 'nfs' | 'cifs', properties: (name: string) => Record<string, string>, secrets = {}) =>
    async () => {
      const name = `${type}${++count}`;
      const folder = `/srv/nfs/${name}`;
      await mkdir(folder);
      const definition = config(type, { server: '127.0.0.1', path: `/mnt/${name}`, ...properties(name) });
      const create = type === 'nfs' ? createNfsDriver : createCifsDriver;
      const subject = storageSubject(
        () => create(definition, minimalDriverHost(`/run/${name}`, secrets)),
        async () => {
          await subject.driver.deactivate();
          await subject.other.deactivate();
          await rm(folder, { recursive: true });
        },
      );
      return { program, definition: { ...definition, secrets, runFolder }, subject };
    };
  const nfsFixture = shareFixture('nfs', (name) => ({ export: `/${name}`, options: 'vers=4.2' }));
  const nfs = async () => (await nfsFixture()).subject;
  driverConformance('nfs', nfs);
  killChecks('nfs', nfsFixture);

  it('storage driver nfs fails promptly while its server is down and recovers with its disks', async () => {
    const { driver, cleanup } = await nfs();
    await driver.activate();
    const volume = await driver.allocate({ vmid: 100, format: 'qcow2', size: 1024 ** 2 });
    await run('rpc.nfsd', ['0']);
    const startedAt = performance.now();
    await expect(driver.status()).rejects.toMatchObject({ code: 'state' });
    await expect(driver.list()).rejects.toMatchObject({ code: 'state' });
    expect(performance.now() - startedAt).toBeLessThan(6000 * Number(process.env.RYOKAN_STORAGE_PATIENCE));
    await run('rpc.nfsd', ['4']);
    const isBack = () =>
      driver.info(volume).then(
        ({ name }) => name === volume,
        () => false,
      );
    await waitFor(isBack, { timeout: 120, every: 1000, what: 'the storage' });
    await cleanup();
  });

  const nfsImagesFixture = async () => {
    const folder = `/srv/nfs/images${++count}`;
    await mkdir(folder);
    const definition = config('nfs-images', { server: '127.0.0.1', export: folder });
    const subject = storageSubject(
      () => createNfsImagesDriver(definition),
      () => rm(folder, { recursive: true }),
    );
    return { program, definition: { ...definition, runFolder }, subject };
  };
  driverConformance('nfs-images', async () => (await nfsImagesFixture()).subject);
  killChecks('nfs-images', nfsImagesFixture);

  const cifsFixture = shareFixture(
    'cifs',
    (name) => ({ share: 'disks', subdir: `/${name}`, username: 'root' }),
    {
      password: 'secret',
    },
  );
  driverConformance('cifs', async () => (await cifsFixture()).subject);
  killChecks('cifs', cifsFixture);
});

describe('iscsi', () => {
  beforeAll(startIscsi);

  const definition = config('iscsi', { portal: '127.0.0.1', target: iscsiTarget });
  const make = async () => {
    const subject = storageSubject(
      () => createIscsiDriver(definition, minimalDriverHost('/run/iscsi-test')),
      () => subject.driver.deactivate(),
    );
    return subject;
  };
  driverConformance('iscsi', make, [lunChecks]);

  it('storage driver iscsi provides LUNs for volume groups, which are rediscovered after a reboot', async () => {
    const store = new MemoryStore();
    const paths = { root: '/run/san', storage: '/run/san/storage' };
    const log = createLogger('test', 'silent');
    const manager = () => createStorageManager({ store, paths, node: 'test', log });
    const san = `iscsi: san\n\tportal 127.0.0.1\n\ttarget ${iscsiTarget}\n\tcontent none\n`;
    await store.commit([], [{ path: 'storage.cfg', text: san }]);
    const first = manager();
    const [disk] = await first.list('san');
    const base = disk?.volid ?? '';
    // The conformance tests have written to this LUN.
    await run('blkdiscard', ['--zeroout', '--force', await first.path(base)]);
    await ensureVolumeGroupOnLun(first, base, 'guests');
    await ensureVolumeGroupOnLun(first, base, 'guests');
    await expect(ensureVolumeGroupOnLun(first, base, 'others')).rejects.toThrow(
      /in use: volume group guests/,
    );
    const group = `lvm: guests\n\tvgname guests\n\tbase ${base}\n`;
    await store.commit([], [{ path: 'storage.cfg', text: `${san}\n${group}` }]);
    await (await first.driver('san')).deactivate();
    expect(await manager().summary('guests')).toMatchObject({ active: true, used: 0 });
    await run('vgremove', ['guests']);
    await (await first.driver('san')).deactivate();
  });

  it('storage driver iscsi logs in through every portal, finds a new LUN and uses its multipath device', async () => {
    const record = ['--mode', 'node', '--targetname', iscsiTarget, '--op', 'new', '--portal'];
    // Nothing listens on the second portal.
    for (const portal of ['127.0.0.2:3260', '127.0.0.1:3261']) await run('iscsiadm', [...record, portal]);
    const driver = createIscsiDriver(definition, minimalDriverHost('/run/iscsi-paths'));
    await driver.activate();
    expect((await run('iscsiadm', ['--mode', 'session'])).stdout.trim().split('\n')).toHaveLength(2);
    await addLun('3');
    await driver.activate();
    const luns = await driver.list();
    expect(luns).toHaveLength(3);

    // A linear mapping with the UUID that multipathd would choose.
    const name = luns.find((lun) => lun.name.startsWith('0.0.3.'))?.name ?? '';
    const table = `0 131072 linear ${await realpath(driver.path(name))} 0`;
    await run('dmsetup', ['create', 'mpatha', '--uuid', 'mpath-3600', '--table', table]);
    await driver.prepare?.(name);
    expect([driver.path(name), await driver.list()]).toEqual(['/dev/disk/by-id/dm-uuid-mpath-3600', luns]);
    expect((await driver.info('0.0.3.dm-uuid-mpath-3600')).size).toBe(64 * 1024 ** 2);
    const manager = {
      config: () => definition,
      info: async () => ({ ...(await driver.info(name)), volid: `san:${name}` }),
      path: async () => driver.path(name),
    };
    for (const _ of [1, 2]) await ensureVolumeGroupOnLun(manager, `san:${name}`, 'paths');
    await expect(ensureVolumeGroupOnLun(manager, `san:${name}`, 'others')).rejects.toThrow(/not empty/);
    await run('dmsetup', ['remove', '--retry', 'mpatha']);
    await driver.deactivate();
  });
});

/**
 * Copies disks between all pairs of the given storages. A directory storage is added to the set, because
 * transfers from another node pass through a directory storage.
 */
async function copyPairs(sections: Readonly<Record<string, string>>, documents = {}): Promise<void> {
  const folder = '/srv/pairs';
  await mkdir(`${folder}/files`, { recursive: true });
  const all = { 'dir: files': `path ${folder}/files`, ...sections };
  const text = Object.entries(all)
    .map(([head, options]) => `${head}\n\t${options.replaceAll(', ', '\n\t')}\n\tcontent images\n`)
    .join('\n');
  const names = Object.keys(all).map((head) => head.replace(/.*: /, ''));
  const pairs = await copyBetweenAllStorages(text, folder, documents);
  for (const from of names)
    for (const to of names)
      expect([
        from,
        to,
        pairs.some((pair) => pair.startsWith(`${from} `) && pair.includes(` -> ${to} `)),
      ]).toEqual([from, to, true]);
}

it('copies between storages of type dir, lvm, lvmthin, nfs and cifs', async () => {
  await makeVolumeGroup('data');
  await makeVolumeGroup('thick');
  await startFileServers();
  for (const name of ['nfs', 'cifs']) await mkdir(`/srv/nfs/${name}-pairs`);
  await copyPairs(
    {
      'lvmthin: thin': 'vgname data, thinpool pool',
      'lvm: thick': 'vgname thick',
      'nfs: nfs': 'server 127.0.0.1, export /nfs-pairs, options vers=4.2, path /mnt/nfs-pairs',
      'cifs: cifs': 'server 127.0.0.1, share disks, subdir /cifs-pairs, username root, path /mnt/cifs-pairs',
    },
    { 'priv/storage/cifs.pw': 'password=secret\n' },
  );
});

it('copies between ZFS and other storage types', async () => {
  await makeVolumeGroup('data');
  await makePool();
  await copyPairs({ 'lvmthin: thin': 'vgname data, thinpool pool', 'zfspool: tank': 'pool tank, sparse' });
});
