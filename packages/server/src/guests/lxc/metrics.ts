/** What a running container uses, for the sampler. */
import { ticksPerSecond } from '../../host/process/procfs.ts';
import type { GuestReading } from '../core/running-guests.ts';
import { containerCgroup } from './cgroup.ts';

/** Gives the function that measures a container, by its control group. */
export function containerReading(vmid: number, controlGroup: string): () => GuestReading {
  const cgroup = containerCgroup(vmid, controlGroup);
  return () => {
    const { cpuMicroseconds, memory, swap, read, written } = cgroup.use();
    return { ticks: (cpuMicroseconds / 1e6) * ticksPerSecond, memory, swap, read, written };
  };
}
