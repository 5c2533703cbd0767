/**
 * Tests trial changes to the host network on kernels that support VLANs, bonds and Open vSwitch. The tests
 * run in lab guests that use this machine's files.
 *
 * @module-tag safety
 */
import { mkdtemp, readdir, rm, symlink, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { cachedAsset, testCacheDir } from '../support/images/asset-cache.ts';
import { hostDebian } from '../support/images/debian-packages.ts';
import {
  bundleInside,
  commandInSystem,
  KernelLab,
  labImage,
  systemScript,
} from '../support/lab/kernel-lab.ts';
import { runInUserMode } from '../support/lab/user-mode-lab.ts';
import { packageFiles } from '../support/network/network-machine.ts';
import { managerPackages } from '../support/network/network-managers.ts';
import { projectRoot } from '../support/node/node.ts';

let lab: KernelLab;
let packages: string;

/** Downloads and unpacks the Open vSwitch packages that are not installed on this machine. */
const openVSwitch = () =>
  cachedAsset(testCacheDir(), {
    name: 'openvswitch',
    inputs: { revision: 2, suite: hostDebian.suite },
    async build(directory) {
      const where = ['-o', `Dir::Cache::archives=${directory}`];
      const install = [
        '--yes',
        '--download-only',
        '--no-install-recommends',
        'install',
        'openvswitch-switch',
      ];
      await run('apt-get', [...where, ...install], { timeout: 300_000 });
      const files = join(directory, 'files');
      for (const name of (await readdir(directory)).filter((file) => file.endsWith('.deb')))
        await run('dpkg-deb', ['--extract', join(directory, name), files]);
      // Create the link that update-alternatives would create.
      await symlink('../lib/openvswitch-switch/ovs-vswitchd', join(files, 'usr/sbin/ovs-vswitchd'));
      // Exclude /lib, which is a symlink on the target system. The packages put only systemd units there.
      await run('tar', ['-c', '-f', join(directory, 'files.tar'), '--exclude=./lib', '-C', files, '.']);
      await rm(files, { recursive: true });
    },
  });

beforeAll(async () => {
  await run(join(projectRoot, 'ryokan'), ['build'], { timeout: 600_000 });
  packages = join(await openVSwitch(), 'files.tar');
  // Download the packages in advance, because the lab guests cannot reach a mirror.
  for (const names of [['ifupdown2'], managerPackages]) await packageFiles(names);
  await labImage(testCacheDir());
}, 3_600_000);

/**
 * Runs a test file under User-Mode Linux, in the system that `systemScript` sets up. `disk` is the size of a
 * new disk or the path of an existing one.
 */
const inUserMode = async (file: string, only: string, disk: number | string = 4, extraFiles?: string) => {
  const program = await bundleInside(`${file}.test`);
  await bundleInside('guest-port');
  const script = `set -e${systemScript('/dev/ubdb', extraFiles)}\n${commandInSystem(program, only)}`;
  await runInUserMode(testCacheDir(), script, { disks: [disk], timeout: 1500, onLine: console.log });
};

test(
  'the node and its guests become reachable again after any broken network change',
  () => inUserMode('host-network', '^trial:', 4, packages),
  1_600_000,
);

test('a power loss during a trial change restores the old configuration', async () => {
  const folder = await mkdtemp('/tmp/ryokan-network-lab-');
  const disk = join(folder, 'disk');
  try {
    await writeFile(disk, '');
    await truncate(disk, 4 * 1024 ** 3);
    await inUserMode('host-network', '^before the reset:', disk);
    await inUserMode('host-network', '^after the reset:', disk);
  } finally {
    await rm(folder, { recursive: true });
  }
}, 1_600_000);

test(
  'hosts using NetworkManager, netplan or systemd-networkd switch to ifupdown2 and back',
  () => inUserMode('network-managers', ''),
  1_600_000,
);

describe('emulated machine', () => {
  beforeAll(async () => {
    lab = await KernelLab.boot(testCacheDir(), [1]);
  }, 3_600_000);
  afterAll(() => lab?.remove());

  test('a pinned physical interface keeps its name when the kernel would assign another', async () => {
    // Rebind the driver so that udev names the interfaces again, as it does after a reboot.
    const found = async () => {
      const names = await lab.run(`cd /sys/bus/virtio/drivers/virtio_net
for device in virtio*; do echo $device >unbind; echo $device >bind; done
udevadm settle
cd /sys/class/net; for name in *; do echo "$(cat $name/address) $name"; done`);
      return new Map(names.split('\n').map((line) => line.split(' ') as [string, string]));
    };
    const mac = '52:54:00:00:00:01';
    await lab.run('modprobe virtio_net; udevadm settle');
    const byKernel = (await found()).get(mac);
    await lab.run(`ip link set ${byKernel} name lan0
# Minutes here, and the lab starts without an initial RAM disk.
ln -sf /bin/true /usr/sbin/update-initramfs`);
    await lab.runTests('host-network', { only: '^names:', timeout: 300 });
    expect((await found()).get(mac)).toBe('lan0');
    expect(byKernel).toMatch(/^en/);
  }, 600_000);

  // This test needs the emulated machine, because User-Mode Linux lacks nftables `inet` tables (combined IPv4
  // and IPv6).
  test("the firewall filters bridged traffic using the kernel's connection tracking", async () => {
    const program = await bundleInside('firewall-packets.test');
    await lab.run(`set -e${systemScript('/dev/vda')}`);
    console.log(await lab.run(commandInSystem(program, ''), 900));
  }, 1_000_000);
});
