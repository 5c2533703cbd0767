/** Runs a benchmark on a lab cluster, in which each node has its own bridge and all nodes share a storage. */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { rootHeaders } from '../../test/support/cluster/lab-login.ts';
import { ApiSession } from '../../test/support/node/api-session.ts';
import { projectRoot, ryokanProgram } from '../../test/support/node/node.ts';
import { vmPath } from './idle-vm.ts';
import { captureProcessCommand, type RawGuest } from './raw-guest.ts';

export const sharedStorage = 'lab-shared';

export interface Lab {
  readonly nodes: readonly LabNode[];
  /** Session of root@pam on the first node. */
  readonly root: ApiSession;
  /** Returns the command prefix that runs a program in the network namespace of a node. */
  inNetworkOf(node: LabNode): [string, ...string[]];
  /** Returns the PID of the ancestor of all processes of a node. */
  initPid(node: LabNode): number;
  captureCommand(node: LabNode, vmid: number): Promise<RawGuest>;
}

export async function withLab<T>(nodeCount: number, work: (lab: Lab) => Promise<T>): Promise<T> {
  const folder = join(tmpdir(), `rybl-${process.pid}`);
  const lab = (...words: string[]) =>
    run(ryokanProgram(projectRoot), ['lab', ...words, '--data', folder], { timeout: 300_000 });
  const initPid = ({ name }: LabNode) => String(new Machine(name, folder).process?.pid);
  await lab('up', '--nodes', String(nodeCount));
  try {
    const { nodes } = new LabCluster(folder);
    const [first] = nodes as [LabNode];
    const root = new ApiSession(first.url ?? '', await rootHeaders(first));
    return await work({
      nodes,
      root,
      inNetworkOf: (node) => ['nsenter', '--target', initPid(node), '--net'],
      initPid: (node) => Number(initPid(node)),
      async captureCommand(node, vmid) {
        const { pid } = await root.get<{ pid: number }>(
          `${vmPath({ node: node.name, vmid })}/status/current`,
        );
        return captureProcessCommand(pid, `/proc/${initPid(node)}/root/proc`);
      },
    }).finally(() => root.close());
  } finally {
    await lab('down');
  }
}
