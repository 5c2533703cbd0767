/** The features of its processor that a VM needs from another node. */

import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { type Accelerator, flagsOfCpu } from '../../guests/qemu/command-line/cpu-flags.ts';
import { startCommand } from '../../guests/qemu/lifecycle/planned-start.ts';
import { guestProcess } from '../../guests/qemu/lifecycle/process.ts';
import { commandLine } from '../../host/process/procfs.ts';

export interface CpuNeeds {
  readonly accelerator: Accelerator;
  readonly flags: readonly string[];
}

/** Answers of QEMU by accelerator and processor: it says the same until it is updated, and then the daemon starts anew. */
const known = new Map<string, Promise<readonly string[]>>();

/**
 * Undefined: every node can have it. So it is without a CPU type; and a type that stands for the node's own processor is another one after
 * each start.
 */
export async function cpuNeeds(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
): Promise<CpuNeeds | undefined> {
  if (properties.cpu === undefined) return undefined;
  const running = guestProcess(services.paths, vmid);
  const args = running ? commandLine(running.pid) : await startCommand(services, vmid);
  const wanted = neededCpu(args, running !== undefined);
  if (!wanted) return undefined;
  const name = `${wanted.accelerator} ${wanted.cpu}`;
  const flags = known.get(name) ?? flagsOfCpu(wanted.cpu, wanted.accelerator);
  known.set(name, flags);
  flags.catch(() => known.delete(name));
  return { accelerator: wanted.accelerator, flags: await flags };
}

/** What QEMU's arguments say of it. Without KVM, QEMU leaves out what it cannot emulate, on every node the same. */
export function neededCpu(
  args: readonly string[],
  isRunning: boolean,
): { readonly accelerator: Accelerator; readonly cpu: string } | undefined {
  const optionValue = (option: string) => args[args.indexOf(option) + 1] ?? '';
  const accelerator = optionValue('-accel').startsWith('kvm') ? 'kvm' : 'tcg';
  const cpu = optionValue('-cpu');
  const isOfNode = /^(?:host|max)(?:,|$)/.test(cpu);
  const counts = isOfNode ? isRunning : accelerator === 'kvm';
  return counts ? { accelerator, cpu } : undefined;
}
