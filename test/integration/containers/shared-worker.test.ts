/** Tests that shutdowns keep the guarantees of tasks although they share a worker. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';

const vmids = [100, 101, 102];
let lab: ContainerLab;

beforeAll(async () => {
  lab = await openContainerLab('shared');
  // This init ignores the request to shut down, and exits when the test creates /die.
  await writeBusyboxTemplate(`${lab.node.dataDir}/storage/template/cache/deaf.tar.gz`, "trap ':' PWR TERM");
  for (const vmid of vmids) await lab.create(vmid, { ostemplate: 'local:vztmpl/deaf.tar.gz' });
}, 120_000);
beforeEach(async () => {
  for (const vmid of vmids) if ((await lab.status(vmid)).status === 'stopped') await lab.power(vmid, 'start');
}, 120_000);
afterAll(() => lab?.close());

const shutDown = (vmid: number) =>
  lab.admin.call<string>('POST', lab.path(vmid, '/status/shutdown'), { timeout: 300 });
const shutDownAll = () => Promise.all([shutDown(100), shutDown(101), shutDown(102)]);
const pidOf = (upid: string) => Number.parseInt(upid.split(':')[2] ?? '', 16);
const taskPath = (upid: string) => `${lab.node.path}/tasks/${upid}`;
const outcomeOf = async (upid: string) => (await lab.admin.waitForTask(upid)).exitstatus;
const letExit = (vmid: number) => lab.inside(vmid, 'touch /die');

test('stopping one shutdown leaves the others running, each with its own lock', {
  timeout: 120_000,
}, async () => {
  const upids = await shutDownAll();
  expect(new Set(upids.map(pidOf)).size).toBe(1);
  await lab.admin.call('DELETE', taskPath(upids[0]));
  expect(await outcomeOf(upids[0])).toBe('interrupted by signal');
  await lab.set(100, { description: 'unlocked' });
  await expect(lab.set(101, { memory: 100 })).rejects.toThrow(`held by ${upids[1]}`);
  // A worker in which a task has failed gets no further one.
  const later = await shutDown(100);
  expect(pidOf(later)).not.toBe(pidOf(upids[0]));
  for (const vmid of vmids) await letExit(vmid);
  for (const upid of [later, upids[1], upids[2]]) expect(await outcomeOf(upid)).toBe('OK');
});

test('all tasks of a killed worker end and release their locks', { timeout: 120_000 }, async () => {
  const upids = await shutDownAll();
  process.kill(pidOf(upids[0]), 'SIGKILL');
  for (const upid of upids) expect(await outcomeOf(upid)).toBe('the worker process ended unexpectedly');
  for (const vmid of vmids) await lab.power(vmid, 'stop');
});

test('the tasks outlive the daemon, and can be stopped one by one afterward', {
  timeout: 180_000,
}, async () => {
  const upids = await shutDownAll();
  await lab.node.down();
  await letExit(100);
  await lab.node.up();
  lab.admin = await lab.node.admin();
  await lab.admin.call('DELETE', taskPath(upids[1]));
  expect([await outcomeOf(upids[0]), await outcomeOf(upids[1])]).toEqual(['OK', 'interrupted by signal']);
  expect(await lab.admin.get(`${taskPath(upids[2])}/status`)).toMatchObject({ status: 'running' });
  await letExit(102);
  expect(await outcomeOf(upids[2])).toBe('OK');
});
