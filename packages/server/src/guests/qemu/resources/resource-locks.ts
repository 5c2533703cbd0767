/** Locks for the resources of the node that VMs compete for. They cover both taking and releasing a resource. */
import { existsSync } from 'node:fs';
import { msg } from '@ryokan/api/text.ts';
import { removeMediatedDevices } from '../../../host/hardware/pci-binding.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { releaseHugepages } from './hugepages.ts';
import { releasePci } from './pci-reservation.ts';
import type { VmStartContext } from './start-context.ts';

/** Several large VMs can be ahead in the queue, and each needs minutes to allocate its memory. */
const timeout = 3_600_000;
const hugepagesLock = 'hugepages';

export const withPciLock = <T>(
  { locks }: Pick<GuestServices, 'locks'>,
  work: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> => locks.with('pci-devices', work, { timeout, signal });

/**
 * Runs `work`, which must last until QEMU has mapped the VM's huge pages. Until then the kernel reports them as
 * free, so another start would count on them and a stop would return them to the kernel.
 */
export function withHugepagesLock<T>(
  { services, config, context }: Pick<VmStartContext, 'services' | 'config' | 'context'>,
  work: () => Promise<T>,
): Promise<T> {
  if (config.hugepages === undefined) return work();
  if (services.locks.holder(hugepagesLock) !== undefined)
    context.log(msg`[qemu.waitsForHugepages] waiting until another VM has allocated its huge pages`);
  return services.locks.with(hugepagesLock, work, { timeout, signal: context.signal });
}

/** Releases the devices and huge pages of a VM that has exited. Idempotent. */
export async function releaseHostResources(
  { locks, paths }: Pick<GuestServices, 'locks' | 'paths'>,
  vmid: number,
): Promise<void> {
  const { hostpci, hugepages } = qemuRunPaths(paths, vmid);
  removeMediatedDevices(vmid);
  if (existsSync(hostpci)) await withPciLock({ locks }, async () => releasePci(paths, vmid));
  if (existsSync(hugepages))
    await locks.with(hugepagesLock, async () => releaseHugepages(paths, vmid), { timeout });
}
