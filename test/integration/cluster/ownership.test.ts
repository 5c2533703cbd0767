/**
 * Tests that a guest runs only on its owner and loses nothing needlessly: after `mv` in /etc/pve, a pulled cable and the
 * reboot of the only switch. The cluster has two nodes, so the first keeps the quorum through all of these.
 *
 * @module-tag safety
 */
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { canRun } from '../../cluster/can-run.ts';
import { pidsOf } from '../../support/cluster/guest-processes.ts';
import { newLabFolder } from '../../support/cluster/lab-folder.ts';
import { projectRoot, ryokanProgram } from '../../support/node/node.ts';
import { sleep } from '../../support/node/wait.ts';

const folder = newLabFolder();
const configFolder = `${folder}-pve`;
const ryokan = ryokanProgram(projectRoot);
const [first, second] = new LabCluster(folder, 2).nodes as [LabNode, LabNode];
const [shared, replicated, withoutHa] = [100, 101, 102];
const eventually = <T>(check: () => T | Promise<T>) => vi.waitFor(check, { timeout: 90_000, interval: 500 });

const hostsOf = (vmid: number) =>
  [first, second].filter((node) => pidsOf(node, vmid).some(canRun)).map(({ name }) => name);
const runsOn = (vmid: number, ...nodes: string[]) => eventually(() => expect(hostsOf(vmid)).toEqual(nodes));
const logOf = (node: LabNode, name: string) => readFileSync(join(dataPaths(node.data).log, name), 'utf8');
const service = async (vmid: number) =>
  JSON.parse(await first.cli(['pvesh', 'get', '/cluster/ha/status/current', '--output-format', 'json'])).find(
    ({ sid }: { sid?: string }) => sid === `vm:${vmid}`,
  );
const isStarted = (vmid: number, node: string) =>
  eventually(async () => expect(await service(vmid)).toMatchObject({ node, state: 'started' }));
const moveConfig = (vmid: number, from: string, to: string) =>
  first.ownNetwork.run(
    'mv',
    [from, to].map((node) => `${configFolder}/nodes/${node}/qemu-server/${vmid}.conf`),
    30_000,
  );

let replicatedPids: number[];
let ranTwice = false;
const pollTimer = setInterval(() => {
  ranTwice ||= hostsOf(shared).length > 1;
}, 50);

beforeAll(async () => {
  mkdirSync(configFolder);
  await run(ryokan, ['lab', 'up', '--nodes', '2', '--data', folder], { timeout: 240_000 });
  for (const args of [
    ['down', '--data', first.data],
    [...first.upArguments, '--config-folder', configFolder],
  ])
    await first.ownNetwork.run(ryokan, args, 120_000);
  await eventually(() => second.cli(['pvesh', 'set', '/cluster/options', '--description', 'ready']));
  for (const vmid of [shared, replicated, withoutHa]) {
    const disk = `${vmid === replicated ? 'local' : 'lab-shared'}:0.01`;
    await second.cli(['qm', 'create', String(vmid), '--memory', '32', '--virtio0', disk, '--freeze', '1']);
  }
  await second.cli(['pvesr', 'create-local-job', `${replicated}-0`, 'pve1']);
  await eventually(async () => expect(await second.cli(['pvesr', 'status'])).toMatch(/ Yes +\S+ +\d.* OK$/m));
  for (const vmid of [shared, replicated]) await second.cli(['ha-manager', 'add', `vm:${vmid}`]);
  for (const vmid of [shared, replicated]) await isStarted(vmid, 'pve2');
  await eventually(async () => expect(await service(replicated)).toMatchObject({ protected: 1 }));
  replicatedPids = pidsOf(second, replicated);
  expect(replicatedPids).not.toEqual([]);
}, 420_000);

afterEach(() => {
  expect(ranTwice).toBe(false);
  expect(pidsOf(second, replicated)).toEqual(replicatedPids);
});

afterAll(async () => {
  clearInterval(pollTimer);
  await run(ryokan, ['lab', 'down', '--data', folder], { timeout: 120_000 });
  rmSync(configFolder, { recursive: true, force: true });
});

test('warns of the missing witness', async () => {
  expect(await second.cli(['ha-manager', 'status'])).toMatch(/^warning quorum .* no witness/m);
  expect(await second.cli(['ha-manager', 'advice', `vm:${shared}`])).toContain('no witness');
});

test('stops and reports a running guest whose config is moved away', async () => {
  await second.cli(['qm', 'start', String(withoutHa)]);
  await moveConfig(withoutHa, 'pve2', 'pve1');
  await runsOn(withoutHa);
  await eventually(() => expect(logOf(second, 'daemon.log')).toContain(`Guest ${withoutHa} was stopped`));
});

test('takes nothing over while the switch reboots, and never thaws a guest that was moved away and back', async () => {
  await Promise.all([first.setCable('down'), second.setCable('down')]);
  await sleep(22_000);
  expect([hostsOf(shared), hostsOf(replicated)]).toEqual([[], []]);
  expect(logOf(first, 'guard.log')).not.toContain('is fenced');
  const [frozenPid = 0] = pidsOf(second, shared);
  await moveConfig(shared, 'pve2', 'pve1');
  await moveConfig(shared, 'pve1', 'pve2');
  await Promise.all([first.setCable('up'), second.setCable('up')]);
  await runsOn(replicated, 'pve2');
  expect(canRun(frozenPid)).toBe(false);
  await eventually(() => expect(logOf(second, 'daemon.log')).toContain(`Guest ${shared} was stopped`));
  await runsOn(shared, 'pve2');
  await isStarted(shared, 'pve2');
}, 240_000);

test('continues a replicated guest in the same process after its node was fenced', async () => {
  // Ends the grace after the outage of the previous test.
  await first.cli(['ha-manager', 'recover-now']);
  await sleep(3000);
  await second.setCable('down');
  await runsOn(shared, 'pve1');
  expect((await service(replicated))['recovery-in']).toBeGreaterThan(0);
  await second.setCable('up');
  await runsOn(replicated, 'pve2');
  expect(pidsOf(second, shared)).toEqual([]);
}, 240_000);

test('starts a running HA guest whose config is moved only after it has stopped', async () => {
  await isStarted(shared, 'pve1');
  await moveConfig(shared, 'pve1', 'pve2');
  await runsOn(shared, 'pve2');
}, 240_000);
