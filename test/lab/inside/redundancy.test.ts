/**
 * Degrades a real bond, md array and LVM mirror, and runs their health checks. Runs on User-Mode Linux (see
 * test/integration/storage/redundancy.test.ts).
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { bondsCheck } from '../../../packages/server/src/network/bond-health.ts';
import {
  lvmRaidCheck,
  mdArraysCheck,
} from '../../../packages/server/src/storage/hardware/disks/pool-health.ts';
import { readBtrfsArrays } from '../../../packages/server/src/storage/hardware/disks/replace/btrfs.ts';

const ip = (...commands: string[]) => run('ip', ['-batch', '-'], { input: `${commands.join('\n')}\n` });

it('reports a bond with a link that is down, and one whose NIC has vanished', async () => {
  await writeFile('/run/interfaces', 'iface bond9 inet manual\n\tbond-slaves nic1 nic2\n');
  await ip(
    'link add bond9 type bond mode active-backup',
    ...['nic1', 'nic2'].flatMap((nic) => [`link add ${nic} type dummy`, `link set ${nic} master bond9`]),
    'link set bond9 up',
  );
  const check = bondsCheck(undefined, () => '/run/interfaces');
  expect(await check.run()).toEqual([]);
  await ip('link set nic2 down');
  expect(await check.run()).toMatchObject([{ severity: 'warning', evidence: 'nic1: up, nic2: down' }]);
  await ip('link delete nic2');
  expect(await check.run()).toMatchObject([{ severity: 'warning', evidence: 'nic1: up, nic2: missing' }]);
});

it('reports an md mirror with a faulty disk', async () => {
  // The array is assembled through sysfs, so that the test does not need mdadm.
  await writeFile('/sys/module/md_mod/parameters/new_array', 'md9');
  const set = (key: string, value: string) => writeFile(`/sys/block/md9/md/${key}`, value);
  const settings = { metadata_version: 'none', level: 'raid1', raid_disks: '2', resync_start: 'none' };
  for (const [key, value] of Object.entries(settings)) await set(key, value);
  for (const [slot, disk] of ['ubdb', 'ubdc'].entries()) {
    await set('new_dev', await readFile(`/sys/block/${disk}/dev`, 'utf8'));
    await set(`dev-${disk}/size`, '8192');
    await set(`dev-${disk}/slot`, String(slot));
  }
  await set('array_state', 'active');
  expect(await mdArraysCheck().run()).toEqual([]);
  await set('dev-ubdc/state', 'faulty');
  expect(await mdArraysCheck().run()).toMatchObject([{ id: 'pool-md-md9', severity: 'danger' }]);
});

it('reports an LVM mirror that has lost a disk', async () => {
  const settings = 'activation { monitoring = 0 udev_sync = 0 udev_rules = 0 reserved_memory = 256 }';
  await writeFile('/run/lvm/lvm.conf', `${settings}\nbackup { backup = 0 archive = 0 }\n`);
  await run('vgcreate', ['data', '/dev/ubdd', '/dev/ubde']);
  await run('lvcreate', ['--type', 'raid1', '--nosync', '--size', '8M', '--name', 'mirror', 'data']);
  expect(await lvmRaidCheck().run()).toEqual([]);
  await run('wipefs', ['--all', '--force', '/dev/ubde']);
  expect(await lvmRaidCheck().run()).toMatchObject([
    { id: 'pool-lvm-data', evidence: expect.stringMatching(/^mirror partial, .*mirror_rimage_1\]? partial/) },
  ]);
});

it('mirrors the unmirrored chunks of btrfs even if udev fails', async () => {
  for (const folder of ['/run/pool', '/run/udev']) await mkdir(folder);
  await run('mkfs.btrfs', ['--data', 'raid1', '--metadata', 'raid1', '/dev/ubdf', '/dev/ubdg']);
  await run('mount', ['/dev/ubdf', '/run/pool']);
  await writeFile('/run/pool/file', Buffer.alloc(1024 ** 2, 1));
  await run('btrfs', ['balance', 'start', '--force', '-sconvert=single', '/run/pool']);
  const profiles = async () => (await run('btrfs', ['filesystem', 'df', '/run/pool'])).stdout;
  expect(await profiles()).toContain('System, single');
  await writeFile('/run/udev/control', '');
  const [array] = await readBtrfsArrays();
  const task = { log() {}, warn() {}, progress() {}, signal: new AbortController().signal };
  await expect(array?.finishRebuild('/dev/unknown-to-udev', undefined, task)).rejects.toThrow('udevadm');
  expect(await profiles()).not.toContain('System, single');
});
