/** Facts about the QEMU of this machine, found once a process. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';

export const qemuProgram = '/usr/bin/qemu-system-x86_64';
/** Debian's package ovmf. */
export const ovmfFolder = '/usr/share/OVMF';

let known: Promise<string> | undefined;

/**
 * Version of the installed QEMU, `7.2.9`. Asking it takes 20 ms or more, so the answer is kept in `cacheFile` together
 * with what tells that the program changed.
 */
export function qemuVersion(cacheFile: string): Promise<string> {
  known ??= findVersion(cacheFile).catch((error: unknown) => {
    known = undefined;
    throw error;
  });
  return known;
}

async function findVersion(cacheFile: string): Promise<string> {
  const { mtimeMs, size } = statSync(qemuProgram);
  const stamp = `${mtimeMs} ${size}`;
  const [kept, version] = (readTextIfPresent(cacheFile) ?? '').split('\n');
  if (kept === stamp && version) return version;
  const { stdout } = await run(qemuProgram, ['--version']);
  const found = /version (\d+\.\d+\.\d+)/.exec(stdout)?.[1] ?? '0.0.0';
  if (existsSync(dirname(cacheFile))) await writeFileAtomic(cacheFile, `${stamp}\n${found}\n`);
  return found;
}

/** io_uring can be used: the kernel has it and has not switched it off (sysctl kernel.io_uring_disabled). */
export function hasIoUring(): boolean {
  const disabled = readTextIfPresent('/proc/sys/kernel/io_uring_disabled')?.trim();
  const [major = 0, minor = 0] = readFileSync('/proc/sys/kernel/osrelease', 'utf8').split('.').map(Number);
  // 5.15 is the first kernel without known hangs of QEMU's io_uring.
  return (disabled === undefined || disabled === '0') && (major > 5 || (major === 5 && minor >= 15));
}

/** Maker and width of addresses of the node's CPUs, as far as the kernel tells. */
export function cpuFacts(): { readonly cpuVendor?: 'intel' | 'amd'; readonly addressBits?: number } {
  const [first = ''] = (readTextIfPresent('/proc/cpuinfo') ?? '').split('\n\n');
  const vendor = first.includes('GenuineIntel')
    ? 'intel'
    : first.includes('AuthenticAMD')
      ? 'amd'
      : undefined;
  const bits = /^address sizes\s*:\s*(\d+) bits physical/m.exec(first)?.[1];
  return {
    ...(vendor === undefined ? {} : { cpuVendor: vendor }),
    ...(bits === undefined ? {} : { addressBits: Number(bits) }),
  };
}
