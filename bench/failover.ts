/**
 * Benchmarks the failure of a node with 30 HA guests: the time from the power cut until the last guest has started
 * on another node. The baseline starts the same QEMU processes by hand, one after the other.
 *
 * A rule restricts the guests to two of the three nodes. One node therefore has to start all of them, and that node
 * fails in the next round.
 */
import type { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { sendGuardRequest } from '@ryokan/server/cluster/fencing/guard.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { sleep, waitFor } from '../test/support/node/wait.ts';
import { roundCount } from './lib/data-path.ts';
import { asDifference, type BenchContext, type Measured, pairwise, spread } from './lib/figure.ts';
import { createIdleVm, diskPath } from './lib/idle-vm.ts';
import { type Lab, sharedStorage, withLab } from './lib/lab.ts';
import { type StartScript, timeStartScript } from './lib/start-script.ts';

const firstVmid = 7400;
const vmids = Array.from({ length: 30 }, (_, index) => firstVmid + index);
const rounds = roundCount();
const maxOverheadSeconds = 20;
/** Time for the guests to leave their firmware, so that they do not slow down the baseline. */
const settleMs = 3000;

export const failover = ({ note }: BenchContext): Promise<Measured[]> =>
  withLab(3, async (lab) => {
    let [observer, victim, survivor] = lab.nodes as [LabNode, LabNode, LabNode];
    note(`starting ${vmids.length} HA guests`);
    const model = await startHaGuests(lab, victim, survivor);
    const script = { model, count: vmids.length, prefix: lab.inNetworkOf(observer) };
    const [first, ours, raw]: [number[], number[], number[]] = [[], [], []];
    for (let round = 0; round < rounds; round++) {
      note(`round ${round + 1} of ${rounds}`);
      if (!survivor.isOn) await survivor.start();
      await Promise.all([sleep(settleMs), ...lab.nodes.map(waitForGuard)]);
      raw.push((await timeStartScript(script)) / 1000);
      const cutAt = Date.now();
      await victim.cutPower();
      await waitForStarts(lab, survivor, cutAt, 1);
      first.push((Date.now() - cutAt) / 1000);
      await waitForStarts(lab, survivor, cutAt, vmids.length);
      ours.push((Date.now() - cutAt) / 1000);
      [victim, survivor] = [survivor, victim];
    }
    const overhead = pairwise(ours, raw, (a, b) => a - b);
    return [
      {
        name: `power cut until the last of ${vmids.length} HA guests has started / sequential starts by hand`,
        row: {
          id: 'last-failover',
          size: `${vmids.length} VMs`,
          baseline: 'sequential starts of QEMU, without a failure',
        },
        unit: 's',
        ours: spread(ours),
        raw: spread(raw),
        comparison: asDifference(overhead, 's', 1),
        target: { text: `at most ${maxOverheadSeconds} s on top`, met: overhead <= maxOverheadSeconds },
      },
      { name: '  until the first one has started', row: { id: 'failover' }, unit: 's', ours: spread(first) },
    ];
  });

async function startHaGuests(lab: Lab, host: LabNode, standby: LabNode): Promise<StartScript['model']> {
  const { root } = lab;
  const vm = { node: host.name, memoryMib: 64, storage: sharedStorage };
  await Promise.all(vmids.map((vmid) => createIdleVm(root, { ...vm, vmid })));
  const sids = vmids.map((vmid) => `vm:${vmid}`);
  for (const sid of sids) await root.call('POST', '/cluster/ha/resources', { sid });
  await root.call('POST', '/cluster/ha/rules', {
    rule: 'pair',
    type: 'node-affinity',
    resources: sids.join(','),
    nodes: `${host.name},${standby.name}`,
    strict: 1,
  });
  await waitForStarts(lab, host, 0, vmids.length);
  return {
    ...(await lab.captureCommand(host, firstVmid)),
    vmid: firstVmid,
    image: await diskPath(root, { node: host.name, vmid: firstVmid }),
    runFolder: dataPaths(host.data).qemuRun,
  };
}

const waitForGuard = (node: LabNode) =>
  waitFor(
    async () =>
      JSON.parse((await sendGuardRequest(dataPaths(node.data), 'status')) ?? '{}').phase === 'alive',
    {
      timeout: 60,
      what: `the guard of ${node.name}`,
    },
  );

async function waitForStarts({ root }: Lab, node: LabNode, sinceMs: number, count: number): Promise<void> {
  const query = { typefilter: 'qmstart', statusfilter: 'ok', since: Math.floor(sinceMs / 1000), limit: 500 };
  await waitFor(
    async () => {
      const tasks = await root.get<{ id: string }[]>(`/nodes/${node.name}/tasks`, query);
      return new Set(tasks.map(({ id }) => id)).size >= count;
    },
    { timeout: 120, every: 250, what: `the starts of ${count} guests on ${node.name}` },
  );
}
