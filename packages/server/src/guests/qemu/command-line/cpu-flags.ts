/** Lists CPU flags, both those commonly set per VM and all those that this node's QEMU supports. */
import { spawn } from 'node:child_process';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';
import { qemuProgram } from '../qemu-facts.ts';
import { readLines } from '../qmp/json-socket.ts';

export interface CpuFlag {
  readonly name: string;
  readonly description?: string;
}

export type Accelerator = 'kvm' | 'tcg';

/** Flags that users commonly set on a VM, with descriptions. */
const commonFlags: Readonly<Record<string, { readonly text: string; readonly only?: Accelerator }>> = {
  'nested-virt': { text: 'Let the guest run virtual machines itself (vmx or svm, whichever the node has).' },
  'md-clear': { text: 'Tell an Intel guest that its CPU can clear buffers (MDS mitigation).' },
  pcid: { text: 'Cheaper switches with Meltdown mitigation on Westmere to Broadwell.' },
  'spec-ctrl': { text: 'Intel: branch speculation control (Spectre v2).' },
  ssbd: { text: 'Intel: Speculative Store Bypass Disable (Spectre v4).' },
  ibpb: { text: 'AMD: indirect branch prediction barrier (Spectre v2).' },
  'virt-ssbd': {
    text: 'AMD: Speculative Store Bypass Disable, as KVM offers it to older guests.',
    only: 'kvm',
  },
  'amd-ssbd': { text: 'AMD: Speculative Store Bypass Disable; set virt-ssbd too for older guests.' },
  'amd-no-ssb': { text: 'AMD: the CPU does not have Spectre v4.' },
  pdpe1gb: { text: 'Pages of 1 GiB inside the guest.' },
  'hv-tlbflush': { text: 'Windows: faster TLB flushes with more virtual CPUs than real ones.', only: 'kvm' },
  'hv-evmcs': { text: 'Windows on Intel: faster nested virtualisation (VBS, Hyper-V).', only: 'kvm' },
  aes: { text: 'Instructions for AES.' },
};

/** Returns the commonly set per-VM flags that apply to the accelerator. */
export function vmCpuFlags(accelerator: Accelerator): CpuFlag[] {
  return Object.entries(commonFlags)
    .filter(([, { only }]) => only === undefined || only === accelerator)
    .map(([name, { text }]) => ({ name, description: text }));
}

export function flagDescription(name: string): string | undefined {
  return commonFlags[name]?.text;
}

/** Timeout for QEMU's response to the CPU model query. */
const queryTimeoutMs = 10_000;

const cacheVersion = 2;
const flagCache = defineStateFile<{ stamp?: string; flags?: string[] }, string>({
  path: (path) => path,
  schema: Type.Object({}),
  onDamage: 'reset',
});

/**
 * Returns the flags that this QEMU can expose with the given accelerator. The result is cached until the QEMU
 * binary or the kernel version changes.
 */
async function supportedCpuFlags(paths: DataPaths, accelerator: Accelerator): Promise<string[]> {
  const cacheFile = join(paths.run, `qemu-cpu-flags-${accelerator}.json`);
  const { mtimeMs, size } = statSync(qemuProgram);
  const stamp = `${cacheVersion} ${mtimeMs} ${size} ${readTextIfPresent('/proc/sys/kernel/osrelease')?.trim() ?? ''}`;
  const cached = flagCache.read(cacheFile) ?? {};
  if (cached.stamp === stamp && cached.flags) return cached.flags;
  // KVM always offers topoext, but `host` omits it. The previous release, which lacks the flag
  // `implied-topoext`, requires it of a migration target.
  const flags = await flagsOfCpu(accelerator === 'kvm' ? 'host,topoext=on' : 'max', accelerator);
  await flagCache.write(cacheFile, { stamp, flags });
  return flags;
}

/** Returns the enabled flags of a CPU given in `-cpu` syntax, such as `Skylake-Server,avx512f=off`. */
export async function flagsOfCpu(cpu: string, accelerator: Accelerator): Promise<string[]> {
  const known = parseFlagNames((await run(qemuProgram, ['-cpu', 'help'])).stdout);
  const [name = '', ...options] = cpu.split(',');
  const props = options.flatMap((option) => {
    const [flag = '', value] = option.split('=');
    return known.has(flag) ? [[flag, value === 'on'] as const] : [];
  });
  const expanded = await expandedModel({ name, props: Object.fromEntries(props) }, accelerator);
  return Object.entries(expanded)
    .filter(([flag, value]) => value === true && known.has(flag))
    .map(([flag]) => flag)
    .sort();
}

/**
 * Parses the CPUID flag names from the output of `-cpu help`. They distinguish real flags from a CPU's other
 * properties and from aliases.
 */
export function parseFlagNames(help: string): Set<string> {
  const list = /Recognized CPUID flags:\n((?: .*\n?)+)/.exec(help)?.[1] ?? '';
  return new Set(list.split(/\s+/).filter(Boolean));
}

interface QmpMessage {
  readonly QMP?: object;
  readonly return?: { readonly model?: { readonly props: Record<string, unknown> } };
  readonly error?: { readonly desc: string };
  readonly id?: string;
}

/** Starts QEMU without a machine and asks it to expand the CPU model into its properties. */
function expandedModel(
  model: { readonly name: string; readonly props: Readonly<Record<string, boolean>> },
  accelerator: Accelerator,
): Promise<Record<string, unknown>> {
  return new Promise((resolve, reject) => {
    const qemu = spawn(
      qemuProgram,
      [
        '-accel',
        accelerator,
        '-machine',
        'none',
        '-nodefaults',
        '-no-user-config',
        '-display',
        'none',
        '-S',
        '-qmp',
        'stdio',
      ],
      { stdio: ['pipe', 'pipe', 'ignore'] },
    );
    const timer = setTimeout(
      () => finish(new Error('QEMU did not tell its processor flags')),
      queryTimeoutMs,
    );
    const finish = (result: Error | Record<string, unknown>) => {
      clearTimeout(timer);
      qemu.kill('SIGKILL');
      if (result instanceof Error) reject(result);
      else resolve(result);
    };
    const send = (message: object) => qemu.stdin.write(`${JSON.stringify(message)}\n`);
    qemu.stdin.on('error', () => {});
    qemu.once('error', finish);
    qemu.once('exit', () =>
      finish(new Error(`QEMU ended before it told its processor flags (accelerator ${accelerator})`)),
    );
    readLines(qemu.stdout, (line) => {
      const response = JSON.parse(line) as QmpMessage;
      if (response.QMP) {
        send({ execute: 'qmp_capabilities' });
        send({
          execute: 'query-cpu-model-expansion',
          arguments: { type: 'full', model },
          id: 'expand',
        });
      } else if (response.id === 'expand') {
        finish(response.return?.model?.props ?? new Error(response.error?.desc ?? 'no answer'));
      }
    });
  });
}

/**
 * Returns the CPU flags available to guests on this node under the `wanted` accelerator. If `wanted` is KVM
 * and the node does not use KVM, the flags cannot be queried and the result is empty.
 */
export async function localCpuFlags(
  paths: DataPaths,
  wanted: Accelerator,
  inUse: Accelerator,
): Promise<string[]> {
  return wanted === 'kvm' && inUse !== 'kvm' ? [] : supportedCpuFlags(paths, wanted);
}
