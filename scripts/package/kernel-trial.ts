/** Lays out the files of packaging/kernel-trial as the Debian package installs them. */
import { chmodSync, copyFileSync, mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { inProject } from '../checkout.ts';

const programs = 'usr/lib/ryokan/kernel-trial';
const units = 'usr/lib/systemd/system';

/** `source` is the folder with the files, for a caller that has no checkout. */
export function addKernelTrial(root: string, source = inProject('packaging/kernel-trial')): void {
  const prepared = (...parts: string[]) => {
    const path = join(root, ...parts);
    mkdirSync(dirname(path), { recursive: true });
    return path;
  };
  const add = (name: string, folder: string, mode: number) => {
    copyFileSync(join(source, name), prepared(folder, name));
    chmodSync(join(root, folder, name), mode);
  };
  add('42_ryokan_kernel_trial', 'etc/grub.d', 0o755);
  add('control', programs, 0o755);
  add('grub-menu', programs, 0o755);
  add('state.sh', programs, 0o644);
  // The units are always enabled, because a trial that nothing judges would count as failed.
  for (const [name, target] of [
    ['ryokan-kernel-trial.service', 'sysinit.target'],
    ['ryokan-kernel-baseline.service', 'multi-user.target'],
  ] as const) {
    add(name, units, 0o644);
    symlinkSync(`../${name}`, prepared(units, `${target}.wants`, name));
  }
}
