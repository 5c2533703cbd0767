/** Reads pressure stall information. See accounting/psi in the kernel documentation. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cgroupMounts } from './cgroup.ts';

const resources = ['cpu', 'io', 'memory'] as const;

/** Percentage of the last ten seconds in which some or all tasks waited for a resource. Empty if unknown. */
export type Pressure = Readonly<
  Partial<Record<`pressure${(typeof resources)[number]}${'some' | 'full'}`, number>>
>;

export function readPressure(fileOf: (resource: string) => string): Pressure {
  const values: Record<string, number> = {};
  for (const resource of resources) {
    try {
      for (const [, kind, percent] of readFileSync(fileOf(resource), 'utf8').matchAll(
        /^(some|full) avg10=([\d.]+)/gm,
      ))
        values[`pressure${resource}${kind}`] = Number(percent);
    } catch {
      // The kernel runs without PSI, or the cgroup is gone.
    }
  }
  return values;
}

export const nodePressure = (): Pressure => readPressure((resource) => `/proc/pressure/${resource}`);

/** `parent` is the node's cgroup. Only cgroup v2 accounts for pressure. */
export function guestPressure(vmid: number, parent: string): Pressure {
  const { v2 } = cgroupMounts();
  return v2 ? readPressure((resource) => join(v2.path, parent, String(vmid), `${resource}.pressure`)) : {};
}
