/**
 * Tests container cgroups. Limits apply from the start, can be changed at runtime, and are removed when the
 * container stops.
 */
import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { busyboxApplication, serve } from '../../support/images/busybox-application.ts';

let lab: ContainerLab;

beforeAll(async () => {
  lab = await openContainerLab('ct3', { natBridge: false });
  await lab.create(300, { memory: 64, swap: 16, cpulimit: 2, start: 1 });
});
afterAll(() => lab?.close());

/** True on cgroup v1, whose file names and values differ from those of v2. */
const isCgroupV1 = existsSync('/sys/fs/cgroup/memory');
const controlGroup = () => readFileSync(join(lab.node.dataDir, 'run/control-group'), 'utf8').trim();
const group = (controller: string): string =>
  join('/sys/fs/cgroup', isCgroupV1 ? controller : '', controlGroup(), '300');
const limit = (v1: string, v2: string): string =>
  readFileSync(join(group(v1.split('.')[0] as string), isCgroupV1 ? v1 : v2), 'utf8').trim();
const memory = () => limit('memory.limit_in_bytes', 'memory.max');
const quota = () => limit('cpu.cfs_quota_us', 'cpu.max');
const cpus = () => limit('cpuset.cpus', 'cpuset.cpus');

test("applies the limits on start and runs the container's processes in a child of the limited cgroup", async () => {
  expect(memory()).toBe(String(64 * 1024 ** 2));
  expect(quota()).toMatch(/^200000/);
  const { pid } = await lab.status(300);
  expect(readFileSync(`/proc/${pid}/cgroup`, 'utf8')).toContain(`/${controlGroup()}/300/ns`);
  // The container's root is unprivileged on the node, and must traverse this directory to mount its own
  // cgroup v2 hierarchy.
  expect(statSync(group('memory')).mode & 0o777).toBe(0o755);
});

test('changes the CPU and memory limits of a running container', async () => {
  await lab.set(300, { memory: 128, cpulimit: 0.5, cpuunits: 500, cores: 1 });
  expect(await lab.admin.get(lab.path(300, '/pending'))).not.toContainEqual(
    expect.objectContaining({ pending: expect.anything() }),
  );
  expect(memory()).toBe(String(128 * 1024 ** 2));
  expect(quota()).toMatch(/^50000/);
  expect(limit('cpu.shares', 'cpu.weight')).toBe('500');
  expect(cpus()).toMatch(/^\d+$/);
  await lab.set(300, { memory: 96, delete: 'cpulimit,cores' });
  expect(memory()).toBe(String(96 * 1024 ** 2));
  expect(quota()).toMatch(/^(-1|max)/);
  expect(cpus()).toMatch(/[-,]/);
});

test('reports memory usage, disk usage and uptime', async () => {
  await lab.inside(300, 'dd if=/dev/zero of=/file bs=1M count=10; sync');
  const state = await lab.admin.get<Record<string, number>>(lab.path(300, '/status/current'));
  expect(state.maxmem).toBe(96 * 1024 ** 2);
  expect(state.mem).toBeGreaterThan(0);
  expect(state.disk).toBeGreaterThan(10 * 1024 ** 2);
  expect(state.uptime).toBeGreaterThanOrEqual(0);
});

test('prevents container root from writing to a device with deny-write=1, regardless of its mode', async () => {
  await lab.node.cli('pct', 'set', '300', '--dev0', '/dev/zero,mode=0666,deny-write=1');
  await lab.power(300, 'reboot', { timeout: 30 });
  await expect(lab.inside(300, 'echo x > /dev/zero')).rejects.toThrow('Operation not permitted');
  expect(await lab.inside(300, 'echo x > /dev/null; head -c 2 /dev/zero | wc -c')).toBe('2');
});

test('leaves nothing behind after the container stops', async () => {
  await lab.power(300, 'stop');
  expect(await lab.leftovers(300)).toEqual([]);
});

test('starts a container whose cgroup was left behind', async () => {
  mkdirSync(join(group('memory'), 'ns'), { recursive: true });
  await lab.power(300, 'start');
  expect(memory()).toBe(String(96 * 1024 ** 2));
  await lab.power(300, 'stop');
  expect(await lab.leftovers(300)).toEqual([]);
});

test('shows an application its memory limit from the start, and after each change', async () => {
  const limit = 'cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null; true';
  const ostemplate = await busyboxApplication(lab, 'java', `${limit}; ${serve}`);
  await lab.create(390, { ostemplate, memory: 128, start: 1 });
  expect((await lab.node.cli('logs', '390')).stdout).toBe(`${128 * 2 ** 20}\n`);
  for (const memory of [256, 96]) {
    await lab.set(390, { memory });
    expect(await lab.inside(390, limit)).toBe(String(memory * 2 ** 20));
  }
  await lab.power(390, 'stop');
});
