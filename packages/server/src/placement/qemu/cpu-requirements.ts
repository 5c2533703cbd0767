/**
 * Determines the CPU features that a VM requires on the target node.
 *
 * The comparison between nodes has not been tested on real hardware.
 */

import { hasCreationDefault } from '@ryokan/api/methods/guests/creation-defaults.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { type Accelerator, flagsOfCpu } from '../../guests/qemu/command-line/cpu-flags.ts';
import { startCommand } from '../../guests/qemu/lifecycle/planned-start.ts';
import { vmProcess } from '../../guests/qemu/lifecycle/process.ts';
import { commandLine } from '../../host/process/procfs.ts';

export interface CpuRequirements {
  readonly accelerator: Accelerator;
  readonly flags: readonly string[];
}

/**
 * Cache of CPU flags by accelerator and CPU model. The result changes only with a QEMU upgrade, which also
 * restarts the daemon.
 */
const flagsCache = new Map<string, Promise<readonly string[]>>();

/**
 * Returns the required CPU flags, or undefined if the VM can run on any node. There are no requirements if no
 * CPU type is set. There are also none for a stopped VM with the host CPU type, because that type is resolved
 * again at each start.
 */
export async function cpuRequirements(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
): Promise<CpuRequirements | undefined> {
  if (properties.cpu === undefined) return undefined;
  const running = vmProcess(services.paths, vmid);
  const args = running ? commandLine(running.pid) : await startCommand(services, vmid);
  // Each start decides again whether to add RDRAND by default, so that flag does not restrict a stopped VM.
  const keepsRdrand =
    running !== undefined ||
    !hasCreationDefault(properties.meta, 'rdrand') ||
    properties.cpu.includes('+rdrand');
  const wanted = neededCpu(
    keepsRdrand ? args : args.map((arg) => arg.replace(',rdrand=on', '')),
    running !== undefined,
  );
  if (!wanted) return undefined;
  const name = `${wanted.accelerator} ${wanted.cpu}`;
  const flags = flagsCache.get(name) ?? comparableFlags(wanted.cpu, wanted.accelerator);
  flagsCache.set(name, flags);
  flags.catch(() => flagsCache.delete(name));
  return { accelerator: wanted.accelerator, flags: await flags };
}

/**
 * Returns the accelerator and CPU model from QEMU's arguments if they restrict the choice of target node. A
 * named CPU model is no restriction without KVM, because QEMU then omits the same unsupported features on
 * every node.
 */
export function neededCpu(
  args: readonly string[],
  isRunning: boolean,
): { readonly accelerator: Accelerator; readonly cpu: string } | undefined {
  const optionValue = (option: string) => args[args.indexOf(option) + 1] ?? '';
  const accelerator = optionValue('-accel').startsWith('kvm') ? 'kvm' : 'tcg';
  const cpu = optionValue('-cpu');
  const isHostModel = /^(?:host|max)(?:,|$)/.test(cpu);
  const constrainsTarget = isHostModel ? isRunning : accelerator === 'kvm';
  return constrainsTarget ? { accelerator, cpu } : undefined;
}

/**
 * A node reports the flags of the CPU type `host`, which omits these even if the node supports them. Every EPYC
 * type has topoext. See `no_autoenable_flags` and `unmigratable_flags` in QEMU's target/i386/cpu.c.
 */
const unreportedFlags = ['topoext', 'kvm-hint-dedicated', 'invtsc'];

/** Returns the flags of a CPU that a target node must report. QEMU checks the others when it starts there. */
export async function comparableFlags(cpu: string, accelerator: Accelerator): Promise<string[]> {
  return (await flagsOfCpu(cpu, accelerator)).filter((flag) => !unreportedFlags.includes(flag));
}
