/** Detects properties of this node's QEMU installation. The version is looked up once per process. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import type { IoUringSupport } from './command-line/host-input.ts';
import type { QmpGreeting } from './qmp/client.ts';

type QemuRelease = QmpGreeting['version']['qemu'];

export interface QemuVersion extends QemuRelease {
  /** Such as `7.2.9`. */
  readonly text: string;
}

export const qemuProgram = '/usr/bin/qemu-system-x86_64';
/** Firmware directory of Debian's ovmf package. */
export const ovmfFolder = '/usr/share/OVMF';

let cachedVersion: Promise<QemuVersion> | undefined;

/**
 * Returns the installed QEMU version. Running QEMU takes at least 20 ms, so the result is
 * cached in `cacheFile` until the mtime or size of the binary changes.
 */
export function qemuVersion(cacheFile: string): Promise<QemuVersion> {
  cachedVersion ??= installedQemuVersion(cacheFile).then(parseQemuVersion, (error: unknown) => {
    cachedVersion = undefined;
    throw error;
  });
  return cachedVersion;
}

function parseQemuVersion(text: string): QemuVersion {
  const [major = 0, minor = 0, micro = 0] = text.split('.').map(Number);
  return { major, minor, micro, text };
}

/** Unlike `qemuVersion`, this notices an upgrade of QEMU while the process runs. */
export async function installedQemuVersion(cacheFile: string): Promise<string> {
  const { mtimeMs, size } = statSync(qemuProgram);
  const stamp = `${mtimeMs} ${size}`;
  const [cachedStamp, version] = (readTextIfPresent(cacheFile) ?? '').split('\n');
  if (cachedStamp === stamp && version) return version;
  const { stdout } = await run(qemuProgram, ['--version']);
  const found = /version (\d+\.\d+\.\d+)/.exec(stdout)?.[1] ?? '0.0.0';
  if (existsSync(dirname(cacheFile))) await writeFileAtomic(cacheFile, `${stamp}\n${found}\n`);
  return found;
}

/** Returns true if the kernel supports io_uring and has not disabled it (sysctl kernel.io_uring_disabled). */
function hasIoUring(): boolean {
  const disabled = readTextIfPresent('/proc/sys/kernel/io_uring_disabled')?.trim();
  const [major = 0, minor = 0] = readFileSync('/proc/sys/kernel/osrelease', 'utf8').split('.').map(Number);
  // 5.15 is the first kernel with no known io_uring hangs in QEMU.
  return (disabled === undefined || disabled === '0') && (major > 5 || (major === 5 && minor >= 15));
}

/**
 * Older releases of QEMU never resubmit a read that ends early, at the end of an image file. A snapshot then hangs the whole
 * VM (QEMU commit eb3e5de450, "avoid potentially getting stuck after resubmit").
 */
export function hasIoUringHang({ major, minor, micro }: QemuRelease): boolean {
  if (major !== 10) return major < 10;
  return (minor === 0 && micro < 7) || (minor === 1 && micro < 3);
}

/** For a running VM, pass the version in its QMP greeting, because the installed QEMU may be newer. */
export function ioUringSupport(release: QemuRelease): IoUringSupport {
  if (!hasIoUring()) return 'none';
  return hasIoUringHang(release) ? 'on-request' : 'default';
}

/** Returns the properties of the node's CPUs that affect QEMU's arguments, if the kernel reports them. */
export function cpuFacts(cpuinfo = readTextIfPresent('/proc/cpuinfo') ?? ''): {
  readonly cpuVendor?: 'intel' | 'amd';
  readonly addressBits?: number;
  readonly lacksVme?: boolean;
  readonly lacksRdrand?: boolean;
} {
  const [first = ''] = cpuinfo.split('\n\n');
  const vendor = first.includes('GenuineIntel')
    ? 'intel'
    : first.includes('AuthenticAMD')
      ? 'amd'
      : undefined;
  const bits = /^address sizes\s*:\s*(\d+) bits physical/m.exec(first)?.[1];
  return {
    ...(vendor === undefined ? {} : { cpuVendor: vendor }),
    ...(bits === undefined ? {} : { addressBits: Number(bits) }),
    ...(/^flags\s*:(?!.* vme\b)/m.test(first) ? { lacksVme: true } : {}),
    ...(/^flags\s*:(?!.* rdrand\b)/m.test(first) ? { lacksRdrand: true } : {}),
  };
}
