/** Determines the CPU features that a VM requires on the target node. */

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

/**
 * Cache of CPU flags by accelerator and CPU model. The result changes only with a QEMU upgrade, which also
 * restarts the daemon.
 */
const known = new Map<string, Promise<readonly string[]>>();

/**
 * Returns the required CPU flags, or undefined if any node will do. This is the case if no CPU type is set,
 * or if a stopped VM uses the host CPU type, which is resolved again at each start.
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

/**
 * Returns the accelerator and CPU model from QEMU's arguments if they constrain the target node. Without KVM,
 * a named model does not, because QEMU omits the same unsupported features on every node.
 */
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
