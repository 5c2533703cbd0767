/** Finds the processes of a guest on a lab node through its cgroup, without asking the node. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { cgroupMounts } from '@ryokan/server/host/process/cgroup.ts';
import { controlGroupName } from '@ryokan/server/host/process/cgroup-name.ts';

/** The name is read from the node's data folder, whose disk a test may kill. */
const groupNames = new Map<string, string>();

/** Returns the host's PIDs of a VM on a node. */
export function pidsOf(node: LabNode, vmid: number): number[] {
  const { v1, v2 } = cgroupMounts();
  const name = groupNames.get(node.data) ?? controlGroupName(dataPaths(node.data), node.name);
  try {
    const pids = readFileSync(join(v1.cpu ?? v2?.path ?? '', name, String(vmid), 'cgroup.procs'), 'utf8');
    // A node that has never been started has no name yet, so only one that leads to a cgroup is kept.
    groupNames.set(node.data, name);
    return pids.split('\n').filter(Boolean).map(Number);
  } catch {
    return [];
  }
}
