/** Resource usage of a running container, for the metrics sampler. */
import { ticksPerSecond } from '../../host/process/procfs.ts';
import type { GuestReading } from '../core/running-guests.ts';
import { containerCgroup } from './cgroup.ts';

/** Returns a function that reads the container's usage from its cgroup. */
export function containerReading(vmid: number, controlGroup: string): () => GuestReading {
  const cgroup = containerCgroup(vmid, controlGroup);
  return () => {
    const { cpuMicroseconds, memory, swap, read, written } = cgroup.use();
    return { ticks: (cpuMicroseconds / 1e6) * ticksPerSecond, memory, swap, read, written };
  };
}
