/**
 * Measures the waits that docs/guide/failover.md states, with the shipped defaults and without "recover now". The file
 * takes 15 minutes, nearly all of it waiting.
 */
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { canRun } from '../../cluster/can-run.ts';
import { pidsOf } from '../../support/cluster/guest-processes.ts';
import { newLabFolder } from '../../support/cluster/lab-folder.ts';
import { SystemDisk } from '../../support/cluster/system-disk.ts';
import { projectRoot, ryokanProgram } from '../../support/node/node.ts';

const folder = newLabFolder();
const lab = (word: string) =>
  run(ryokanProgram(projectRoot), ['lab', word, '--data', folder], { timeout: 240_000 });
const nodes = new LabCluster(folder).nodes as [LabNode, LabNode, LabNode];
const [first, second, victim] = nodes;
const disk = new SystemDisk(victim, new Machine(victim.name, folder));
const [shared, replicated] = [100, 101];
const eventually = <T>(check: () => T | Promise<T>) => vi.waitFor(check, { timeout: 120_000, interval: 500 });

const runsOn = (vmid: number, ...hosts: LabNode[]) => hosts.some((node) => pidsOf(node, vmid).some(canRun));
const runsElsewhere = (vmid: number) => () => runsOn(vmid, first, second);
const status = () => first.cli(['ha-manager', 'status']);
const hasDiskAlert = async () => (await status()).includes(`disk of node '${victim.name}' has failed`);
const waitForQuorum = (node: LabNode) =>
  eventually(() => node.cli(['pvesh', 'set', '/cluster/options', '--description', String(Date.now())]));

/** Prints the seconds from now until `isDone`, and expects them within the range. */
async function expectTime(
  event: string,
  [minSeconds, maxSeconds]: [number, number],
  isDone: () => boolean | Promise<boolean>,
  intervalMs = 100,
): Promise<void> {
  const begin = performance.now();
  await vi.waitUntil(isDone, { timeout: (maxSeconds + 60) * 1000, interval: intervalMs });
  const seconds = (performance.now() - begin) / 1000;
  process.stdout.write(`${event} after ${seconds.toFixed(1)} s\n`);
  expect.soft(seconds, event).toBeGreaterThanOrEqual(minSeconds);
  expect.soft(seconds, event).toBeLessThanOrEqual(maxSeconds);
}

async function waitUntilProtectedOnVictim(): Promise<void> {
  for (const vmid of [shared, replicated])
    await eventually(async () => {
      const rows = await first.cli(['pvesh', 'get', '/cluster/ha/status/current', '--output-format', 'json']);
      expect(JSON.parse(rows)).toContainEqual(
        expect.objectContaining({ sid: `vm:${vmid}`, node: victim.name, state: 'started', protected: 1 }),
      );
    });
}

beforeAll(async () => {
  await lab('up');
  await victim.cutPower();
  await disk.install();
  await victim.start();
  await waitForQuorum(victim);
  for (const vmid of [shared, replicated]) {
    const volume = `${vmid === shared ? 'lab-shared' : 'local'}:0.01`;
    await victim.cli(['qm', 'create', String(vmid), '--memory', '32', '--virtio0', volume, '--freeze', '1']);
  }
  await victim.cli(['pvesr', 'create-local-job', `${replicated}-0`, second.name, '--schedule', '*/1']);
  for (const vmid of [shared, replicated]) await victim.cli(['ha-manager', 'add', `vm:${vmid}`]);
  // The rule returns both guests to the node after each test.
  const rule = ['--resources', `vm:${shared},vm:${replicated}`, '--nodes', victim.name];
  await victim.cli(['ha-manager', 'rules', 'add', 'node-affinity', 'home', ...rule]);
}, 420_000);

afterAll(() => disk.remove().finally(() => lab('down')));

test('freezes the guests of a node without a cable, and takes over the replicated one last', async () => {
  await waitUntilProtectedOnVictim();
  await victim.setCable('down');
  await Promise.all([
    expectTime('frozen', [7, 10], () => !runsOn(shared, victim)),
    expectTime('started from shared storage', [14, 20], runsElsewhere(shared)),
    expectTime('started from the replica', [60, 80], runsElsewhere(replicated)),
  ]).finally(() => victim.setCable('up'));
}, 420_000);

test('waits longer for a node that does not return from a power failure of the cluster', async () => {
  await waitUntilProtectedOnVictim();
  await Promise.all(nodes.map((node) => node.cutPower()));
  await Promise.all([first.start(), second.start()]);
  await waitForQuorum(first);
  // The quorum returns a few seconds before the first change succeeds.
  await Promise.all([
    expectTime('started from shared storage', [110, 135], runsElsewhere(shared), 500),
    expectTime('started from the replica', [290, 315], runsElsewhere(replicated), 500),
  ]).finally(() => victim.start());
}, 720_000);

test('reports a system disk that hangs, leaves the guests running, and ends the alert after it works again', async () => {
  await waitUntilProtectedOnVictim();
  const pids = pidsOf(victim, shared);
  await disk.hangDuring(() => expectTime('reported the hanging disk', [295, 320], hasDiskAlert, 2000));
  await expectTime('ended the alert', [115, 150], async () => !(await hasDiskAlert()), 2000);
  expect(pidsOf(victim, shared).filter(canRun)).toEqual(pids);
}, 840_000);

test('reports a system disk that returns errors', async () => {
  await waitUntilProtectedOnVictim();
  await disk.kill();
  await expectTime('reported the dead disk', [10, 25], hasDiskAlert, 1000);
}, 420_000);
