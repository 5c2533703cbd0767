/**
 * Installs a small Debian 13 on each of the installer's layouts, and gives it a new kernel that fails in various ways.
 * Firmware, GRUB, kernels and systemd are real. The tests of a layout continue where the previous one ended.
 */
import { mkdtempSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readTextIfPresent } from '../../packages/server/src/host/files.ts';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { controlProgram } from '../../packages/server/src/procedures/updates/kernel-trial/state.ts';
import { kernelTrial } from '../../packages/server/src/procedures/updates/kernel-trial/trial.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildQuickFork, bundleInside } from '../support/lab/kernel-lab.ts';
import { bootOnce, type Hardware } from '../support/lab/mirror/booting-machine.ts';
import { mirrorImage } from '../support/lab/mirror/image.ts';
import { runInUserMode } from '../support/lab/user-mode-lab.ts';

const timeout = 1_800_000;
const folder = mkdtempSync('/var/tmp/ryokan-kernel-trial-');
let imageFolder: string;
let oldKernel: string;
let newKernel: string;

beforeAll(async () => {
  imageFolder = await mirrorImage();
  oldKernel = readFileSync(join(imageFolder, 'release'), 'utf8').trim();
  newKernel = readFileSync(join(imageFolder, 'new-release'), 'utf8').trim();
}, timeout);
afterAll(() => rm(folder, { recursive: true }));

async function install(layout: string, firmware: Hardware['firmware']): Promise<Hardware> {
  const own = mkdtempSync(join(folder, layout));
  const disks = [join(own, 'first'), join(own, 'second')];
  const usrDisk = join(own, 'usr');
  await run('truncate', ['--size', '4G', ...disks]);
  await run('cp', [join(imageFolder, 'usr.ext4'), usrDisk]);
  const [quickFork, program] = [await buildQuickFork(), await bundleInside('kernel-trial.test')];
  const script = `set -e
modprobe -a raid1 vfat nls_ascii nls_cp437 nls_iso8859-1
LD_PRELOAD=/host${quickFork} /host${process.execPath} /host${program} 'installs on ${layout}'
sync`;
  const options = { imageFolder, hasXenNames: true, disks: [...disks, usrDisk], timeout: timeout / 1000 };
  expect(await runInUserMode(testCacheDir(), script, options)).toContain('1 passed, 0 failed');
  return {
    firmware,
    systemDisks: layout === 'lvm' ? disks.slice(0, 1) : disks,
    usrDisk,
    networkCard: 'e1000',
  };
}

/** Boots, waits for the verdict on the kernel, runs `commands` and reboots. `notice` is what the daemon would report. */
async function boot(hardware: Hardware, commands = '') {
  const { output, root } = await bootOnce(
    folder,
    hardware,
    `trap 'systemctl reboot' EXIT
while [ -d /run/ryokan-kernel-trial ]; do sleep 2; done
mkdir -p /run/report/proc
cat /proc/cmdline >/run/report/proc/cmdline
uname -r >/run/report/release
export_files /boot/grub/grub.cfg /boot/grub/ryokan-kernel.env ${controlProgram} /run/guests-were-held -C /run/report proc release
${commands}`,
  );
  const read = (path: string) => readTextIfPresent(join(root, path))?.trim();
  const kernel = read('release');
  const trial = kernel ? kernelTrial({ root, kernel, bootTimeMs: Date.now() }) : undefined;
  return { output, kernel, notice: trial && String(trial.notice), read };
}

/** What the package of a kernel does. */
const installKernel = (change = '') => `cp /usr/lib/new-kernel/* /boot
${change}
/etc/kernel/postinst.d/zz-update-grub ${newKernel}`;
const failure = (reason: string) => ({
  kernel: oldKernel,
  notice: `Kernel ${newKernel} has failed its trial, so the node uses kernel ${oldKernel}: ${reason}`,
});

async function expectPanic(machine: Hardware): Promise<void> {
  const first = await boot(machine, installKernel(`echo damaged >/boot/initrd.img-${newKernel}`));
  expect(first).toMatchObject({ kernel: oldKernel, notice: undefined });
  expect((await boot(machine)).output).toContain('Kernel panic');
}

const repairAndRetry = `cp /usr/lib/new-kernel/initrd.img-* /boot; ${controlProgram} retry`;

describe('LVM with BIOS', { timeout }, () => {
  let machine: Hardware;

  it('returns from a kernel that panics', async () => {
    machine = await install('lvm', 'bios');
    await expectPanic(machine);
    expect(await boot(machine, repairAndRetry)).toMatchObject(failure('it did not boot'));
  });

  it('returns from a kernel without the network driver', async () => {
    expect((await boot(machine)).output).toContain(`Kernel ${newKernel} has failed its trial`);
    expect(await boot(machine)).toMatchObject(failure('eth0 had no link, the gateway did not respond'));
  });

  it('keeps skipping that kernel when GRUB has no writable place', async () => {
    await boot(machine, 'rm -f /etc/ryokan/boot-partitions; umount /boot/efi || :; update-grub');
    const next = await boot(machine);
    expect(next.read('boot/grub/grub.cfg')).toContain('problem=no-place');
    expect(next).toMatchObject(failure('eth0 had no link, the gateway did not respond'));
  });
});

describe('md mirror with Secure Boot', { timeout }, () => {
  let degraded: Hardware;

  it('returns from a kernel that panics, although the first disk is lost meanwhile', async () => {
    const machine = await install('md', 'secure-boot');
    await expectPanic(machine);
    degraded = { ...machine, systemDisks: machine.systemDisks.slice(1) };
    const back = await boot(degraded, `dmesg | grep -i 'secure boot'; ${repairAndRetry}`);
    expect(back).toMatchObject(failure('it did not boot'));
    expect(back.output).toContain('Secure boot enabled');
  });

  it('returns from a kernel without the network driver, on the second disk alone', async () => {
    expect((await boot(degraded)).output).toContain(`Kernel ${newKernel} has failed its trial`);
    expect(await boot(degraded)).toMatchObject(failure('eth0 had no link, the gateway did not respond'));
  });
});

describe('btrfs mirror with UEFI', { timeout }, () => {
  let machine: Hardware;

  it('returns from a kernel that GRUB cannot load', async () => {
    machine = { ...(await install('btrfs', 'uefi')), networkCard: 'virtio-net-pci' };
    await boot(machine, installKernel(`echo damaged >/boot/vmlinuz-${newKernel}`));
    expect((await boot(machine)).output).toContain('you need to load the kernel first');
    expect(await boot(machine, installKernel())).toMatchObject(failure('it did not boot'));
  });

  it('makes a corrected build of that kernel the default, and holds the guests until then', async () => {
    const trial = await boot(machine);
    expect(trial).toMatchObject({ kernel: newKernel, notice: undefined });
    expect(trial.read('run/guests-were-held')).toBeDefined();
    const next = await boot(machine);
    expect(next).toMatchObject({ kernel: newKernel, notice: undefined });
    expect(next.read('run/guests-were-held')).toBeUndefined();
    expect(next.read('proc/cmdline')).not.toMatch(/ryokan|panic/);
  });
});

it('returns from a kernel whose boot ends in emergency mode', { timeout }, async () => {
  const machine: Hardware = { ...(await install('lvm', 'uefi')), networkCard: 'virtio-net-pci' };
  // This mount needs a module that only the old kernel has.
  const mount = `echo minix >>/etc/modules-load.d/lab.conf
echo /sys/module/minix /srv none bind,x-systemd.after=systemd-modules-load.service >>/etc/fstab`;
  await boot(machine, installKernel(mount));
  expect((await boot(machine)).output).toContain('emergency mode');
  expect(await boot(machine)).toMatchObject({
    kernel: oldKernel,
    notice: expect.stringContaining('the daemon did not start'),
  });
});
