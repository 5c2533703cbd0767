/** Runs the scripts of packaging/kernel-trial in a folder, with stand-ins for the kernel, systemd and the clock. */
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { controlProgram, readTrialRecords } from '../kernel-trial/state.ts';
import { kernelTrial } from '../kernel-trial/trial.ts';
import type { Machine } from '../reboot.ts';
import { folderWith } from './folder-testbed.ts';

export const [oldKernel, newKernel, newerKernel] = [
  '6.12.9+deb13-amd64',
  '6.12.43+deb13-amd64',
  '6.12.50+deb13-amd64',
];

/** Each program reads or writes files in the folder. A hook `at-SECONDS` runs when the clock reaches that time. */
const programs = {
  'bin/uname': 'cat release',
  'bin/ip': '[ "$1" = -6 ] || echo default via 192.0.2.1 dev vmbr0 onlink',
  'bin/modprobe': '[ ! -e lacks-$2 ]',
  'bin/ping': '[ -e gateway ]',
  'bin/findmnt': '[ -d boot/efi ] && echo AB12-CD34',
  'bin/grub-probe':
    'case $1 in *abstraction) if [ -e lvm ] && [ $(basename "$2") = grub ]; then echo lvm; fi ;; *) echo ext2 ;; esac',
  'bin/sleep': `[ "$1" != infinity ] || exit 0
now=$(($(cut -d . -f 1 proc/uptime) + 100))
echo $now.00 >proc/uptime
[ ! -e at-$now ] || sh at-$now`,
  'bin/sync': '',
  'bin/systemctl': `case $1 in
  is-active) [ -e daemon ] ;;
  is-system-running) if [ -e booting ]; then echo starting; else echo degraded; fi ;;
  list-units) [ ! -e fsck ] || echo systemd-fsck@dev-sdb1.service ;;
  reboot) cut -d . -f 1 proc/uptime >rebooted ;;
esac`,
  'bin/update-grub': '"$DPKG_ROOT/usr/lib/ryokan/kernel-trial/grub-menu" >boot/grub/grub.cfg',
  'etc/grub.d/10_linux': `for release in $(ls boot | sed -n 's/^vmlinuz-//p' | sort -rV); do
  printf "\\tmenuentry 'Linux %s' --id 'gnulinux-%s-advanced-1' {\\n\\t\\tlinux\\t/boot/vmlinuz-%s ro\\n\\t}\\n" $release $release $release
done`,
};

export class TrialMachine {
  readonly root = folderWith({
    ...Object.fromEntries(
      Object.entries(programs).map(([path, text]) => [path, `#!/bin/sh\ncd "$DPKG_ROOT"\n${text}\n`]),
    ),
    ...Object.fromEntries(
      ['daemon', 'gateway', 'lvm', 'boot/efi/EFI', 'boot/grub/grubenv', 'etc/apt/apt.conf.d/none'].map(
        (path) => [path, ''],
      ),
    ),
    [`boot/vmlinuz-${oldKernel}`]: 'old',
    release: oldKernel,
    'proc/cmdline': 'BOOT_IMAGE=/boot/vmlinuz ro',
    'sys/class/net/eno1/device': '',
    'sys/class/net/eno1/carrier': '1\n',
    'sys/class/net/eno2/device': '',
    'sys/class/net/eno2/carrier': '0\n',
    'sys/class/net/tap100i0/carrier': '1\n',
  });

  constructor() {
    for (const path of Object.keys(programs)) chmodSync(join(this.root, path), 0o755);
    const sources = join(import.meta.dirname, '../../../../../../packaging/kernel-trial');
    cpSync(sources, join(this.root, dirname(controlProgram)), { recursive: true });
    vi.stubEnv('DPKG_ROOT', this.root);
    vi.stubEnv('PATH', `${join(this.root, 'bin')}:${process.env.PATH}`);
    onTestFinished(() => void vi.unstubAllEnvs());
  }

  get machine(): Machine {
    return { root: this.root, kernel: this.read('release'), bootTimeMs: Number.POSITIVE_INFINITY };
  }

  state = () => kernelTrial(this.machine)?.state;
  notice = () => String(kernelTrial(this.machine)?.notice);
  proven = () => readTrialRecords(this.root).state.proven;
  read = (path: string) => readFileSync(join(this.root, path), 'utf8').trim();
  remove = (path: string) => rmSync(join(this.root, path), { recursive: true, force: true });
  control = (command: string) => run(join(this.root, controlProgram), [command]);
  updateGrub = () => run(join(this.root, 'bin/update-grub'), []);

  write(path: string, text = ''): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text);
  }

  /** `controller` is the path of the disk's parent in /sys/devices. */
  addDisk(name: string, controller: string): void {
    mkdirSync(join(this.root, 'sys/block'), { recursive: true });
    symlinkSync(`../devices/${controller}/block/${name}`, join(this.root, 'sys/block', name));
  }

  async install(release: string, content = release): Promise<void> {
    this.write(`boot/vmlinuz-${release}`, content);
    await this.updateGrub();
  }

  /** Starts a kernel as GRUB would with this `result`, up to the start of the daemon. */
  async start(release: string, result?: 'running' | 'failed' | 'unwritable'): Promise<void> {
    const attempt = /^attempt=(.*)/m.exec(this.read('boot/grub/ryokan-kernel.env'))?.[1] ?? '';
    const trial = result ? ` ryokan.trial=${result}:${readTrialRecords(this.root).plan?.id}.${attempt}` : '';
    this.remove('run');
    this.remove('rebooted');
    mkdirSync(join(this.root, 'run/ryokan-kernel-trial'), { recursive: true });
    this.write('release', release);
    this.write('proc/cmdline', `BOOT_IMAGE=/boot/vmlinuz-${release} ro${trial}\n`);
    this.write('proc/uptime', '0.00\n');
    await this.control('begin');
  }

  /** Returns the uptime in seconds at which the machine was told to reboot, if it was. */
  async watch(): Promise<number | undefined> {
    await this.control('watch');
    this.remove('run');
    return existsSync(join(this.root, 'rebooted')) ? Number(this.read('rebooted')) : undefined;
  }
}

/** Returns a machine that has installed a new kernel and has shut down. */
export async function machineWithNewKernel(prepare?: (machine: TrialMachine) => void): Promise<TrialMachine> {
  const machine = new TrialMachine();
  await machine.install(newKernel);
  prepare?.(machine);
  await machine.control('record-baseline');
  return machine;
}
