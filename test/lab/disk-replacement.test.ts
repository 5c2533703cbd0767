/**
 * Installs a small Debian 13 on each of the installer's mirrors and replaces its disks, both on User-Mode Linux. An
 * emulated machine then boots from the newest disk alone. ZFS and unplugging need the emulated machine throughout.
 */
import { mkdtempSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildQuickFork, bundleInside } from '../support/lab/kernel-lab.ts';
import { zfsModules } from '../support/lab/kvm/assets.ts';
import { mirrorImage } from '../support/lab/mirror/image.ts';
import { runInUserMode } from '../support/lab/user-mode-lab.ts';

const timeout = 1_800_000;
const folder = mkdtempSync('/var/tmp/ryokan-mirrors-');
let imageFolder: string;
let program: string;
let quickFork: string;

beforeAll(async () => {
  imageFolder = await mirrorImage();
  program = await bundleInside('disk-replacement.test');
  quickFork = await buildQuickFork();
}, timeout);
afterAll(() => rm(folder, { recursive: true }));

async function emptyDisks(size: string, ...names: string[]): Promise<string[]> {
  const paths = names.map((name) => join(folder, name));
  await run('truncate', ['--size', size, ...paths]);
  return paths;
}

const inside = (title: string) =>
  `env LD_PRELOAD=/host${quickFork} /host${process.execPath} /host${program} '${title}'`;

const inUserMode = (disks: readonly (string | number)[], script: string) =>
  runInUserMode(
    testCacheDir(),
    `set -e\nmodprobe -a raid1 vfat nls_ascii nls_cp437 nls_iso8859-1\n${script}\nsync`,
    {
      imageFolder,
      hasXenNames: true,
      disks,
      timeout: timeout / 1000,
    },
  );

/** Returns the console output of a machine that has no network and leaves its disks unchanged. */
async function emulate(disks: readonly string[], args: readonly string[]): Promise<string> {
  const machine = ['-machine', 'q35', '-m', '1024', '-nodefaults', '-display', 'none', '-serial', 'stdio'];
  const drives = disks.flatMap((path) => ['-drive', `file=${path},format=raw,if=virtio,snapshot=on`]);
  const qemu = ['qemu-system-x86_64', '-no-reboot', ...machine, ...drives, ...args];
  return (await run('setpriv', ['--pdeathsig', 'KILL', ...qemu], { timeout: timeout / 2 })).stdout;
}

describe.each([
  [
    'md',
    'mdadm --stop --scan; mdadm --assemble --run /dev/md127 /dev/xvdb3; udevadm settle; vgchange -ay; mount /dev/pve/root /mnt',
  ],
  ['btrfs', 'mount -o degraded /dev/xvdb3 /mnt'],
])('%s mirror', { timeout }, (kind, mountRoot) => {
  it('installs on two disks', async () => {
    await inUserMode(await emptyDisks('4G', `${kind}1`, `${kind}2`), inside(`installs on ${kind}`));
  });

  it('replaces the lost first disk, and then its replacement', async () => {
    const disks = [join(folder, `${kind}2`), ...(await emptyDisks('4G', `${kind}3`, `${kind}4`)), 0.5];
    const script = `${mountRoot}
for folder in dev proc sys run host usr; do mount --bind /$folder /mnt/$folder; done
chroot /mnt ${inside('mirror:')}
umount --recursive /mnt`;
    expect(await inUserMode(disks, script)).toContain('3 passed, 0 failed');
  });

  it.each([
    ['BIOS', []],
    ['UEFI', ['-bios', '/usr/share/ovmf/OVMF.fd']],
  ])('boots with %s from the new disk alone', async (_firmware, args) => {
    expect(await emulate([join(folder, `${kind}4`)], args)).toContain(
      'booted: written while degraded, ESP /dev/vda2',
    );
  });
});

it('replaces the disks of a ZFS pool, and unplugged disks of md and btrfs', { timeout }, async () => {
  const modules = await zfsModules((await readFile(join(imageFolder, 'release'), 'utf8')).trim());
  const files = join(folder, 'files');
  await mkdir(files, { recursive: true });
  await run('cp', [
    join(modules, 'spl.ko'),
    join(modules, 'zfs.ko'),
    process.execPath,
    program,
    quickFork,
    files,
  ]);
  const script = `export PATH=/usr/sbin:/usr/bin
cd /mnt
insmod spl.ko
insmod zfs.ko
/lib/systemd/systemd-udevd --daemon
LD_PRELOAD=/mnt/${basename(quickFork)} ./${basename(process.execPath)} ${basename(program)} data:
busybox poweroff -f`;
  await writeFile(join(files, 'run'), script);
  await run('mke2fs', ['-q', '-F', '-t', 'ext4', '-d', files, `${files}.ext4`, '512M']);
  const disks = [
    join(imageFolder, 'root.ext4'),
    `${files}.ext4`,
    ...(await emptyDisks('512M', ...'cdefghijklm')),
  ];
  const output = await emulate(disks, [
    ...['-kernel', join(imageFolder, 'kernel'), '-initrd', join(imageFolder, 'initrd'), '-append'],
    'root=/dev/vda rw quiet console=ttyS0 panic=1 mitigations=off norandmaps init=/bin/sh -- -c "mount /dev/vdb /mnt; . /mnt/run"',
  ]);
  expect(output).toContain('3 passed, 0 failed');
});
