/**
 * Tests that HA decides per guest when one of three nodes is in trouble: its cable is out for 30 s, its system disk
 * dies, and an administrator fences it.
 *
 * @module-tag safety
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { canRun } from '../../cluster/can-run.ts';
import { pidsOf } from '../../support/cluster/guest-processes.ts';
import { newLabFolder } from '../../support/cluster/lab-folder.ts';
import { SystemDisk } from '../../support/cluster/system-disk.ts';
import { projectRoot, ryokanProgram } from '../../support/node/node.ts';
import { signal } from '../../support/node/signal.ts';
import { sleep } from '../../support/node/wait.ts';

const folder = newLabFolder();
const lab = (word: string) =>
  run(ryokanProgram(projectRoot), ['lab', word, '--data', folder], { timeout: 240_000 });
const nodes = new LabCluster(folder).nodes as [LabNode, LabNode, LabNode];
const [first, second, victim] = nodes;
const disk = new SystemDisk(victim, new Machine(victim.name, folder));
/** The pinned guest is on the shared storage, but a strict rule keeps it on its node. */
const [shared, replicated, pinned, local] = [100, 101, 102, 103];
const guests = [shared, replicated, pinned, local];
const eventually = <T>(check: () => T | Promise<T>) => vi.waitFor(check, { timeout: 90_000, interval: 500 });

const get = async (path: string) =>
  JSON.parse(await first.cli(['pvesh', 'get', path, '--output-format', 'json']));
const service = async (vmid: number) =>
  (await get('/cluster/ha/status/current')).find(({ sid }: { sid?: string }) => sid === `vm:${vmid}`);
const hostsOf = (vmid: number) =>
  nodes.filter((node) => pidsOf(node, vmid).some(canRun)).map(({ name }) => name);
const runsOn = (vmid: number, node: LabNode) => eventually(() => expect(hostsOf(vmid)).toEqual([node.name]));
const runsElsewhere = (vmid: number) => eventually(() => expect(hostsOf(vmid).join()).toMatch(/^pve[12]$/));
const isStarted = (vmid: number) =>
  eventually(async () => expect(await service(vmid)).toMatchObject({ node: victim.name, state: 'started' }));
const processes = (...vmids: number[]) => vmids.map((vmid) => pidsOf(victim, vmid));
const report = (what: string, begin: number) =>
  process.stdout.write(`${what} after ${((performance.now() - begin) / 1000).toFixed(1)} s\n`);

const ranTwice = new Set<number>();
let pollTimer: NodeJS.Timeout | undefined;

beforeAll(async () => {
  await lab('up');
  await victim.cutPower();
  await disk.install();
  await victim.start();
  await eventually(() => victim.cli(['pvesh', 'set', '/cluster/options', '--description', 'ready']));
  for (const vmid of guests) {
    const volume = `${vmid === shared || vmid === pinned ? 'lab-shared' : 'local'}:0.01`;
    await victim.cli(['qm', 'create', String(vmid), '--memory', '32', '--virtio0', volume, '--freeze', '1']);
  }
  await victim.cli(['pvesr', 'create-local-job', `${replicated}-0`, second.name]);
  for (const vmid of guests) await victim.cli(['ha-manager', 'add', `vm:${vmid}`]);
  const rule = ['--resources', `vm:${pinned}`, '--nodes', victim.name, '--strict', '1'];
  await victim.cli(['ha-manager', 'rules', 'add', 'node-affinity', 'pin', ...rule]);
  for (const vmid of guests) await isStarted(vmid);
  await eventually(async () => expect(await service(replicated)).toMatchObject({ protected: 1 }));
  pollTimer = setInterval(() => {
    for (const vmid of guests) if (hostsOf(vmid).length > 1) ranTwice.add(vmid);
  }, 100);
}, 420_000);

afterEach(() => expect([...ranTwice]).toEqual([]));

afterAll(async () => {
  clearInterval(pollTimer);
  await disk.remove().finally(() => lab('down'));
});

test('continues the guests that were not taken over in the same process after the cable was out for 30 s', async () => {
  const kept = [replicated, pinned, local];
  const before = processes(...kept);
  await victim.setCable('down');
  await Promise.all([sleep(30_000), runsElsewhere(shared)]);
  expect(kept.flatMap(hostsOf)).toEqual([]);
  await victim.setCable('up');
  const begin = performance.now();
  for (const vmid of kept) await runsOn(vmid, victim);
  report('thawed', begin);
  for (const vmid of kept) await isStarted(vmid);
  expect(processes(shared, ...kept)).toEqual([[], ...before]);
}, 240_000);

test('recovers the crashed guest of a node whose system disk has died, and leaves the others alone', async () => {
  // A live migration would look like a guest that runs twice.
  await first.cli(['ha-manager', 'crm-command', 'stop', `vm:${shared}`, '0']);
  await eventually(async () => expect(await service(shared)).toMatchObject({ state: 'stopped' }));
  await eventually(() => first.cli(['ha-manager', 'crm-command', 'migrate', `vm:${shared}`, victim.name]));
  await eventually(async () => expect(await service(shared)).toMatchObject({ node: victim.name }));
  await first.cli(['ha-manager', 'set', `vm:${shared}`, '--state', 'started']);
  await isStarted(shared);
  await first.cli(['pvesh', 'set', '/cluster/options', '--ha', 'replica-wait=0']);
  const before = processes(shared, pinned);
  await disk.kill();
  const begin = performance.now();
  for (const pid of pidsOf(victim, replicated)) signal(pid, 'SIGKILL');
  await runsOn(replicated, second);
  report('recovered from the dead disk', begin);
  const alert = `The system disk of node '${victim.name}' has failed`;
  expect(await first.cli(['ha-manager', 'status'])).toContain(`warning lrm ${alert}`);
  await eventually(async () =>
    expect(JSON.stringify(await get('/cluster/notifications/history'))).toContain(alert),
  );
  expect(processes(shared, pinned)).toEqual(before);
  expect([shared, pinned].flatMap(hostsOf)).toEqual([victim.name, victim.name]);
}, 240_000);

test('stops and recovers the remaining guests when that node is fenced', async () => {
  const begin = performance.now();
  await first.cli(['ha-manager', 'fence', victim.name]);
  await runsElsewhere(shared);
  report('recovered from the fence', begin);
  expect(processes(pinned, local)).toEqual([[], []]);
  expect(victim.isOn).toBe(true);
}, 240_000);

test('runs HA guests on the node and replicates to it again after its reboot', async () => {
  await disk.repair();
  await victim.start();
  for (const vmid of [pinned, local]) await runsOn(vmid, victim);
  expect(await first.cli(['ha-manager', 'status'])).not.toContain('warning lrm');
  await eventually(async () => expect(await service(replicated)).toMatchObject({ protected: 1 }));
}, 240_000);

test('starts no HA guest on a fenced node whose daemon works', async () => {
  await first.cli(['ha-manager', 'fence', victim.name]);
  await eventually(async () => expect(await service(pinned)).toMatchObject({ state: 'recovery' }));
  const move = first.cli(['ha-manager', 'crm-command', 'migrate', `vm:${shared}`, victim.name]);
  await expect(move).rejects.toThrow(`administrator has fenced node '${victim.name}'`);
  await sleep(6000);
  expect(processes(pinned, local)).toEqual([[], []]);
  expect(readFileSync(join(dataPaths(victim.data).log, 'guard.log'), 'utf8')).toContain(
    'has fenced this node',
  );
}, 240_000);

test('keeps that node fenced when HA is disarmed and armed', async () => {
  await first.cli(['ha-manager', 'crm-command', 'disarm-ha', 'freeze']);
  await eventually(async () => expect(await first.cli(['ha-manager', 'status'])).toContain('disarmed'));
  await first.cli(['ha-manager', 'crm-command', 'arm-ha']);
  const daemonLog = () => readFileSync(join(dataPaths(victim.data).log, 'daemon.log'), 'utf8');
  await eventually(async () => expect(daemonLog()).toContain('Reboot it to use it for HA guests again'));
  expect(processes(pinned, local)).toEqual([[], []]);
}, 240_000);
