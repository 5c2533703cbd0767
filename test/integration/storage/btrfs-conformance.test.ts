/**
 * Runs the storage driver conformance suite against the `btrfs` driver on a loop-mounted file system.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, open, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { registerGuest } from '../../../packages/server/src/guests/core/guest-store.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testTask } from '../../../packages/server/src/node/testing/services.ts';
import { promoteReplica } from '../../../packages/server/src/replication/target/promote.ts';
import { createBtrfsDriver } from '../../../packages/server/src/storage/drivers/btrfs/btrfs.ts';
import { snapshotStreamChecks } from '../../../packages/server/src/storage/testing/conformance-streams.ts';
import {
  type ConformanceSubject,
  driverConformance,
  imageChecks,
} from '../../../packages/server/src/storage/testing/driver-conformance.ts';
import { createSubvolume, deleteSubvolume } from '../../../packages/server/src/storage/tools/btrfs.ts';
import { checkStreamedRuns, ReplicatedTrees } from '../../support/storage/replica-trees.ts';
import { servicesWithStorages } from '../../support/storage/storage-services.ts';

let folder: string;
let mounted: string;
let subjects = 0;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-btrfs-'));
  mounted = join(folder, 'mounted here');
  await mkdir(mounted);
  const image = join(folder, 'image');
  await writeFile(image, '');
  await truncate(image, 2 * 1024 ** 3);
  await run('mkfs.btrfs', ['-q', image]);
  await run('mount', ['-o', 'loop,nobarrier', image, mounted]);
});
afterAll(async () => {
  await run('umount', [mounted]);
  await rm(folder, { recursive: true });
});

async function subject(properties: Record<string, string> = {}): Promise<ConformanceSubject> {
  const path = join(mounted, String(++subjects));
  // Each storage under test gets its own subvolume, so that cleanup can delete all of the storage's contents
  // at once.
  await createSubvolume(path);
  const config = { storage: 'pool', type: 'btrfs', properties: { path, ...properties } };
  const driver = createBtrfsDriver(config);
  /**
   * Returns the format and path of the file that holds the volume's data. For a container subvolume, this is
   * a file inside the subvolume.
   */
  const file = async (name: string) => {
    const info = await driver.info(name);
    const format = info.format === 'luks' ? 'raw' : info.format;
    return { format, path: format === 'subvol' ? join(driver.path(name), 'data') : driver.path(name) };
  };
  return {
    driver,
    other: createBtrfsDriver(config),
    poke: async (name, offset, byte) => {
      const { format, path } = await file(name);
      if (format !== 'subvol') {
        await run('qemu-io', ['-f', format, '-c', `write -q -P ${byte} ${offset} 4k`, path]);
        return;
      }
      await writeFile(path, '', { flag: 'a' });
      const handle = await open(path, 'r+');
      await handle.write(Buffer.alloc(4096, byte), 0, 4096, offset);
      await handle.close();
    },
    peek: async (name, offset) => {
      const { format, path } = await file(name);
      if (format === 'subvol') return (await readFile(path).catch(() => Buffer.alloc(0)))[offset] ?? 0;
      const { stdout } = await run('qemu-io', ['-r', '-f', format, '-c', `read -v ${offset} 512`, path]);
      return Number.parseInt(/^[0-9a-f]+:\s+([0-9a-f]{2})/m.exec(stdout)?.[1] ?? '', 16);
    },
    cleanup: () => deleteSubvolume(path),
  };
}

driverConformance('btrfs', () => subject());
driverConformance('btrfs', () => subject(), [
  (bench) => snapshotStreamChecks(bench, async () => (await subject()).driver),
]);
driverConformance(
  'btrfs with subvol as the default format',
  () => subject({ format: 'subvol', nocow: '1' }),
  [imageChecks],
);

it('removes the staging subvolume of a killed rollback together with the container volume', async () => {
  const { driver } = await subject();
  await driver.activate();
  const volume = await driver.allocate({ vmid: 100, format: 'subvol', size: 0 });
  const folder = dirname(driver.path(volume));
  // No process can have this PID.
  const staged = join(folder, '.staging-0123456789abcdef.4194305.1');
  await mkdir(staged);
  await createSubvolume(join(staged, 'new'));
  await driver.remove(volume);
  expect(await readdir(dirname(folder))).toEqual([]);
});

describe('container replication', () => {
  const site = async () => {
    const path = join(mounted, String(++subjects));
    await createSubvolume(path);
    return servicesWithStorages(
      `btrfs: pool\n\tpath ${path}\n\tcontent rootdir\n`,
      join(folder, `${subjects}`),
    );
  };
  const create = async () => new ReplicatedTrees(await site(), await site());

  it('sends streams and survives an interruption', async () => checkStreamedRuns(await create()));

  it('does not apply the default ACL of the root directory to other files', async () => {
    const trees = await create();
    const volid = await trees.addVolume();
    await trees.shell(volid, 'mkdir private');
    await trees.replicate();
    await trees.shell(volid, 'setfacl -d -m u:1234:rwx .; echo secret > private/one');
    await trees.takeSnapshot('early');
    await trees.shell(volid, 'setfacl -k .');
    await trees.replicate();
    await trees.expectEqual('early');
  });

  it('copies files with the present quota if the root directory has a default ACL', async () => {
    const trees = await create();
    const volid = await trees.addVolume();
    await trees.takeSnapshot('early');
    await trees.source.storage.resize(volid, 32 * 1024 ** 2);
    await trees.shell(volid, 'echo secret > file; setfacl -d -m u:1234:rwx .');
    expect(await trees.replicate()).toEqual(['copied', 'copied']);
    await trees.expectEqual();
  });

  it('raises the quota at a failover if the volume was enlarged after the last run', async () => {
    const trees = await create();
    const volid = await trees.addVolume();
    await trees.replicate();
    const { store, storage } = trees.target;
    await registerGuest(store, 'lxc', 'test', 100, `rootfs: ${volid},size=32M\n`, 'test');
    await promoteReplica(trees.target, 100, testTask());
    expect((await storage.info(volid)).size).toBe(32 * 1024 ** 2);
  });

  it('keeps the newer files of an interrupted first copy out of a snapshot', async () => {
    const trees = await create();
    const volid = await trees.addVolume();
    await trees.shell(volid, 'echo old > file; touch -d @1 file');
    await trees.takeSnapshot('early');
    await trees.shell(volid, 'echo new > file; touch -d @1 file');
    await expect(trees.replicate(2)).rejects.toThrow('interrupted');
    await trees.shell(volid, 'btrfs subvolume create nested');
    expect(await trees.replicate()).toEqual(['copied', 'copied']);
    await trees.expectEqual('early');
  });
});
