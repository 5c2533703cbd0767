/**
 * Detects the accelerator for guests. A /dev/kvm that can be opened does not prove that KVM works,
 * particularly in clouds, micro-VMs and broken nested virtualization. The node therefore boots a tiny test
 * guest into 64-bit mode and decides based on the outcome.
 */
import { readFileSync, statSync } from 'node:fs';
import { chmod, mkdtemp, rm, truncate, writeFile } from 'node:fs/promises';
import { release, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { type AnyText, msg, type Text, textFromWire } from '@ryokan/api/text.ts';
import { deadline } from '../../util/deadline.ts';
import { readTextIfPresent, writeFileAtomic } from '../files.ts';
import { ExecError, ExecTimeoutError, run } from '../process/exec.ts';
import { parseCpuInfo } from '../process/procfs.ts';
import { bootSector, exitCodes, exitPort } from './accelerator-boot.ts';

export type Accelerator = 'kvm' | 'tcg';
/** The node's accelerator setting. `auto` runs the self-test. Any other value is used without a test. */
export type AcceleratorSetting = 'auto' | Accelerator;

export interface AcceleratorResult {
  readonly accelerator: Accelerator;
  /** Human-readable, one-sentence explanation, including a remedy if there is one. */
  readonly reason: AnyText;
  /** Duration of the self-test, or 0 if none ran. */
  readonly tookMs: number;
  /** Set if the test guest timed out. The host may just have been busy, so the test is worth repeating. */
  readonly isTentative?: boolean;
}

export interface TestOptions {
  /**
   * UID that guests run as. The self-test runs with this UID, because a test as root could pass even though
   * guests cannot use KVM.
   */
  readonly uid?: number;
  readonly gid?: number;
  /** Defaults to `kvm`. Use `tcg` to verify the test guest itself. */
  readonly accelerator?: Accelerator;
  /** Timeout for the test guest in ms. Defaults to 2500, or more on a slow CPU. */
  readonly timeout?: number;
  /** Defaults to `qemu-system-x86_64`. */
  readonly qemu?: string;
  /** Defaults to `/dev/kvm`. */
  readonly kvmDevice?: string;
  /** Value for `-cpu`. Defaults to `max`, which requests only features that are available. */
  readonly cpu?: string;
}

const defaultTimeout = deadline(2_500, 'cpu');
const maxAttempts = 3;
const defaultQemu = 'qemu-system-x86_64';
const defaultKvmDevice = '/dev/kvm';

/**
 * Time in ms to wait for a killed QEMU to exit. A process that is stuck in the kernel must not block the
 * node.
 */
const killGraceMs = 400;

/**
 * The BIOS does not boot from a disk smaller than one cylinder. The image is sparse after the boot sector.
 */
const imageSize = 1024 * 1024;

/**
 * Runs the test guest. Never rejects, because any failure selects emulation (tcg). Completes within the
 * timeout plus 0.4 s.
 */
export async function testAccelerator(options: TestOptions = {}): Promise<AcceleratorResult> {
  const started = performance.now();
  const result = (accelerator: Accelerator, reason: AnyText): AcceleratorResult => ({
    accelerator,
    reason,
    tookMs: Math.round(performance.now() - started),
  });
  const wanted = options.accelerator ?? 'kvm';
  const device = options.kvmDevice ?? defaultKvmDevice;
  if (wanted === 'kvm' && !exists(device)) return result('tcg', noDevice(device));
  const problem = await runTestGuest(wanted, options);
  if (problem?.id === 'kvm.tooSlow' || problem?.id === 'kvm.hangs')
    return { ...result('tcg', problem), isTentative: true };
  if (problem !== undefined) return result('tcg', problem);
  const took = Math.round(performance.now() - started);
  return result(
    wanted,
    msg`[kvm.works] a test guest reached 64-bit mode under ${wanted.toUpperCase()} in ${took} ms`,
  );
}

const noDevice = (device: string): Text =>
  msg`[kvm.noDevice] ${device} is missing. Enable the processor's virtualization (VT-x, AMD-V) in the firmware, load the module kvm_intel or kvm_amd, or, on a virtual machine, enable nested virtualization`;

/** Returns undefined if the test guest passed, or the reason why it failed. */
async function runTestGuest(accelerator: Accelerator, options: TestOptions): Promise<Text | undefined> {
  const timeout = options.timeout ?? defaultTimeout.ms();
  const qemu = options.qemu ?? defaultQemu;
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-accelerator-'));
  try {
    // Make the image readable by the guest user, regardless of the umask.
    await chmod(folder, 0o755);
    const image = join(folder, 'boot.img');
    await writeFile(image, bootSector());
    await truncate(image, imageSize);
    await chmod(image, 0o644);
    const { uid, gid } = options;
    const guest = run(qemu, testGuestArguments(accelerator, options.cpu ?? 'max', image), {
      timeout,
      okCodes: [exitCodes.passed],
      ...(uid === undefined ? {} : { uid }),
      ...(gid === undefined ? {} : { gid }),
    }).then(() => undefined);
    return await Promise.race([guest, hangTimeout(timeout + killGraceMs)]);
  } catch (error) {
    return explain(error, accelerator, options, timeout);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

function hangTimeout(delayMs: number): Promise<Text> {
  const text = msg`[kvm.hangs] The test guest under KVM hangs in the kernel and cannot be ended`;
  return new Promise((resolve) => setTimeout(() => resolve(text), delayMs).unref());
}

/** Returns the QEMU arguments for a minimal PC. */
function testGuestArguments(accelerator: Accelerator, cpu: string, image: string): string[] {
  const blockdev = {
    'node-name': 'boot',
    driver: 'raw',
    'read-only': true,
    file: { driver: 'file', filename: image },
  };
  return [
    ...['-nodefaults', '-no-user-config', '-no-reboot', '-display', 'none'],
    ...['-machine', 'pc', '-accel', accelerator, '-cpu', cpu, '-m', '32'],
    ...['-blockdev', JSON.stringify(blockdev), '-device', 'virtio-blk-pci,drive=boot'],
    ...['-device', `isa-debug-exit,iobase=0x${exitPort.toString(16)},iosize=1`],
  ];
}

function explain(error: unknown, accelerator: Accelerator, options: TestOptions, timeout: number): Text {
  if (!(error instanceof ExecError))
    return msg`[kvm.notPrepared] The test guest could not be prepared: ${String(error)}`;
  const device = options.kvmDevice ?? defaultKvmDevice;
  const name = accelerator.toUpperCase();
  if (/could not run/.test(error.message)) {
    return msg`[kvm.noQemu] ${options.qemu ?? defaultQemu} could not be run (${error.message}). Install the package qemu-system-x86`;
  }
  if (error.code === exitCodes.noLongMode)
    return msg`[kvm.noLongMode] The processor under KVM has no 64-bit mode`;
  if (/Permission denied/.test(error.stderr) && accelerator === 'kvm') {
    return msg`[kvm.noPermission] The user of the guests (UID ${options.uid ?? process.getuid?.() ?? 0}) has no permission to open ${device}. Add it to the group that owns the device`;
  }
  if (error instanceof ExecTimeoutError) {
    return msg`[kvm.tooSlow] A test guest under ${name} did not reach 64-bit mode within ${timeout / 1000} s, so ${device} of this machine cannot run ordinary guests`;
  }
  const lines = error.stderr.trim().split('\n');
  const feature = /support requested feature: (?:CPUID\.\w+:\w+\.)?(\S+)/;
  const missing = lines.flatMap((line) => feature.exec(line)?.[1] ?? []);
  if (missing.length > 0) {
    return msg`[kvm.noFeatures] ${name} on this machine does not have the CPU features that guests use by default (${missing.join(', ')}). If this is a virtual machine, set its CPU type to host`;
  }
  const detail = lines.find((line) => /error|failed|could not/i.test(line)) ?? lines.at(-1) ?? error.message;
  return msg`[kvm.failed] QEMU could not run a test guest under ${name}: ${detail || error.message}`;
}

export interface LoadOptions extends TestOptions {
  /** File that caches the result across node restarts. */
  readonly stateFile: string;
  readonly setting: AcceleratorSetting;
  /** Rerun the self-test even if the cached result is still valid. */
  readonly force?: boolean;
  /** Keep KVM if the test times out but has passed before on this processor, in this boot or an earlier one. */
  readonly keepEarlierPass?: boolean;
}

interface CachedResult extends AcceleratorResult {
  readonly key: string;
}

/**
 * Returns the accelerator for this node's guests. The self-test runs once per boot, and again when QEMU,
 * /dev/kvm or the guest user changes or the last result was tentative. Otherwise the cached result is returned.
 */
export async function loadAccelerator(options: LoadOptions): Promise<AcceleratorResult> {
  if (options.setting !== 'auto') {
    const reason = msg`[kvm.setting] The setting 'accelerator' of the node is ${options.setting}`;
    // An explicit setting is not cached. `readAccelerator` reads the state file only for `auto`.
    return { accelerator: options.setting, reason, tookMs: 0 };
  }
  const key = cacheKey(options);
  const cached = readCachedResult(options.stateFile);
  if (cached && cached.key === key && !cached.isTentative && !options.force) {
    const { key: _, ...result } = cached;
    return result;
  }
  let result = await testAccelerator(options);
  // The first QEMU after a boot is read from a busy disk. Retry at once, because `onboot` guests start next
  // and would stay emulated.
  for (let attempt = 1; result.isTentative && attempt < maxAttempts; attempt++)
    result = await testAccelerator(options);
  const hasPassed = cached?.accelerator === 'kvm' && cached.key.split(keySeparator).includes(cpuModel());
  if (result.isTentative && hasPassed && options.keepEarlierPass)
    result = { ...result, accelerator: 'kvm', reason: cached.reason };
  await writeFileAtomic(options.stateFile, `${JSON.stringify({ ...result, key }, null, 2)}\n`);
  return result;
}

/**
 * Returns the accelerator from the setting or from the result cached by `loadAccelerator`, without running
 * the self-test. Used by workers that start guests. Falls back to tcg, which works everywhere.
 */
export function readAccelerator(stateFile: string, setting: AcceleratorSetting): Accelerator {
  return setting === 'auto' ? (readCachedResult(stateFile)?.accelerator ?? 'tcg') : setting;
}

function readCachedResult(stateFile: string): CachedResult | undefined {
  try {
    const cached = JSON.parse(readTextIfPresent(stateFile) ?? 'null') as Partial<CachedResult> | null;
    if (cached?.accelerator !== 'kvm' && cached?.accelerator !== 'tcg') return undefined;
    const reason = textFromWire(cached.reason);
    // Ignore a result whose reason cannot be translated, so that the self-test reruns.
    if (typeof cached.key !== 'string' || !reason) return undefined;
    return {
      accelerator: cached.accelerator,
      reason,
      key: cached.key,
      tookMs: Number(cached.tookMs ?? 0),
      ...(cached.isTentative ? { isTentative: true } : {}),
    };
  } catch {
    // Ignore a truncated file, so that the self-test reruns.
    return undefined;
  }
}

const keySeparator = ' | ';
const cpuModel = (): string => parseCpuInfo(readFileSync('/proc/cpuinfo', 'utf8')).model;

/**
 * Returns a cache key that covers everything the result depends on. A stat of the QEMU binary detects
 * upgrades more cheaply than querying its version.
 */
function cacheKey(options: TestOptions): string {
  const boot = readTextIfPresent('/proc/sys/kernel/random/boot_id')?.trim();
  const qemu = statText(findProgram(options.qemu ?? defaultQemu));
  const device = statText(options.kvmDevice ?? defaultKvmDevice);
  const { uid = 'self', gid = 'self' } = options;
  return [boot, release(), cpuModel(), qemu, device, uid, gid, options.cpu ?? 'max'].join(keySeparator);
}

function statText(path: string | undefined): string {
  try {
    if (path === undefined) return 'none';
    const { mode, uid, gid, size, mtimeMs, ino } = statSync(path);
    // A device's timestamps change on use, so leave them out.
    const version = (mode & 0o170000) === 0o100000 ? `${size}/${mtimeMs}/${ino}` : 'device';
    return `${path} ${mode.toString(8)} ${uid}:${gid} ${version}`;
  } catch {
    return `${path} missing`;
  }
}

function findProgram(name: string): string | undefined {
  if (name.includes('/')) return name;
  const folders = (process.env.PATH ?? '').split(delimiter);
  return folders.map((folder) => join(folder, name)).find(exists);
}

function exists(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch {
    return false;
  }
}
