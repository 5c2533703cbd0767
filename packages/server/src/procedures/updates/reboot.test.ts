import { expect, it } from 'vitest';
import { bootProblem, cephDaemonIds, rebootReasons } from './reboot.ts';
import { folderWith } from './testing/folder-testbed.ts';

const [running, newer] = ['6.12.9+deb13-amd64', '6.12.43+deb13-amd64'];

const machineWith = (...paths: string[]) => ({
  root: folderWith(Object.fromEntries([`boot/vmlinuz-${running}`, ...paths].map((path) => [path, 'dbus\n']))),
  kernel: running,
  bootTimeMs: Number.POSITIVE_INFINITY,
});

it('requires no reboot for an older kernel or one of another flavor', () => {
  const others = ['boot/vmlinuz-6.1.0-28-amd64', 'boot/vmlinuz-6.12.43+deb13-cloud-amd64'];
  expect(rebootReasons(machineWith(...others))).toBeUndefined();
});

it('requires a reboot for a newer kernel, a replaced kernel and the marker file', () => {
  expect(rebootReasons(machineWith(`boot/vmlinuz-${newer}`))).toEqual([`linux-image-${newer}`]);
  expect(rebootReasons({ ...machineWith(), bootTimeMs: 0 })).toEqual([`linux-image-${running}`]);
  expect(rebootReasons(machineWith('run/reboot-required', 'run/reboot-required.pkgs'))).toEqual(['dbus']);
});

it.each(['intel-microcode', 'amd64-microcode'])(
  'requires a reboot if %s was installed after the boot',
  (name) => {
    const root = folderWith({ [`var/lib/dpkg/info/${name}.list`]: '/.\n' });
    expect(rebootReasons({ root, kernel: running, bootTimeMs: 0 })).toEqual([name]);
    expect(rebootReasons({ root, kernel: running, bootTimeMs: Number.POSITIVE_INFINITY })).toBeUndefined();
  },
);

it('reports a new kernel without the initramfs or the DKMS modules of the running one', () => {
  const filesOf = (kernel: string) => [
    `boot/initrd.img-${kernel}`,
    `lib/modules/${kernel}/updates/dkms/zfs.ko.xz`,
  ];
  const files = [`boot/vmlinuz-${newer}`, ...filesOf(running)];
  expect(String(bootProblem(machineWith(...files)))).toContain('lacks initrd.img, zfs.ko');
  expect(bootProblem(machineWith(...files, ...filesOf(newer)))).toBeUndefined();
});

it('finds the Ceph daemons of packages and of cephadm', () => {
  const fsid = '5d1c2a3e-0b7f-11ef-9c3a-525400123456';
  const daemons = ['osd.3', 'osd.12', 'mon.pve1', 'mgr.pve1.abcdef', 'removed/osd.7_2026'];
  const folders = ['osd/ceph-3', 'osd/ceph-4', ...daemons.map((name) => `${fsid}/${name}`)];
  const folder = folderWith(Object.fromEntries(folders.map((path) => [`${path}/keyring`, ''])));
  expect(cephDaemonIds('osd', folder)).toEqual(['12', '3', '4']);
  expect(cephDaemonIds('mon', folder)).toEqual(['pve1']);
});
