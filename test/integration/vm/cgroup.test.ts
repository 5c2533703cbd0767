/** Tests CPU settings against the real cgroups of this machine. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, readFileSync, rmdirSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { cgroupMounts, guestCgroup } from '@ryokan/server/host/process/cgroup.ts';
import { processStat, ticksPerSecond } from '@ryokan/server/host/process/procfs.ts';
import { afterAll, afterEach, expect, test } from 'vitest';

const mounts = cgroupMounts();
const has = (controller: 'cpu' | 'cpuset') =>
  mounts.v1[controller] !== undefined || mounts.v2?.controllers.includes(controller) === true;
const parent = `ryokan-test-${process.pid}`;
const cgroup = guestCgroup(100, parent);
let busy: ChildProcess | undefined;

/** Starts a process that keeps one CPU busy, and returns its PID. */
function spawnBusyProcess(): number {
  busy = spawn('sh', ['-c', 'while :; do :; done'], { stdio: 'ignore' });
  return busy.pid ?? 0;
}

afterEach(() => {
  busy?.kill('SIGKILL');
  cgroup.remove();
});

afterAll(() => {
  // A node keeps its parent cgroups for the next guest, but the parent cgroups of this test must be removed.
  for (const folder of cgroup.folders) rmdirSync(join(folder, '..'));
});

test('cpulimit throttles a busy process', async (context) => {
  if (!has('cpu')) context.skip('this kernel offers no cpu controller');
  const pid = spawnBusyProcess();
  expect(cgroup.apply({ cpulimit: 0.2 })).toEqual([]);
  expect(cgroup.addProcess(pid)).toEqual([]);
  const used = () => {
    const stat = processStat(pid);
    return ((stat?.utime ?? 0) + (stat?.stime ?? 0)) / ticksPerSecond;
  };
  await sleep(300);
  const [begin, usedBefore, statsBefore] = [performance.now(), used(), cgroup.stats()];
  await sleep(2000);
  const seconds = (performance.now() - begin) / 1000;
  // Allow one fifth of a CPU, plus one scheduling period of slack.
  expect((used() - usedBefore) / seconds).toBeLessThan(0.26);
  expect(used() - usedBefore).toBeGreaterThan(0.05);
  const { cpuMicroseconds = 0, throttledMicroseconds = 0 } = cgroup.stats();
  expect(cpuMicroseconds - (statsBefore.cpuMicroseconds ?? 0)).toBeGreaterThan(50_000);
  expect(throttledMicroseconds).toBeGreaterThan(100_000);
  expect(cgroup.apply({})).toEqual([]);
  const free = cgroup.stats().throttledMicroseconds ?? 0;
  await sleep(500);
  expect((cgroup.stats().throttledMicroseconds ?? 0) - free).toBeLessThan(200_000);
});

test('affinity restricts the CPUs that the process may use', async (context) => {
  if (!has('cpuset')) context.skip('this kernel offers no cpuset controller');
  const pid = spawnBusyProcess();
  const allowed = () => /^Cpus_allowed_list:\t(.*)$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
  const before = allowed();
  expect(cgroup.apply({ affinity: '0' })).toEqual([]);
  cgroup.addProcess(pid);
  expect(allowed()).toBe('0');
  expect(cgroup.apply({})).toEqual([]);
  expect(allowed()).toBe(before);
  const [warning] = cgroup.apply({ affinity: String(cpus().length + 7) });
  expect(String(warning)).toContain('affinity');
});

test('cpuunits sets the weight, and removing the cgroup leaves its process running', (context) => {
  if (!has('cpu')) context.skip('this kernel offers no cpu controller');
  const pid = spawnBusyProcess();
  expect(cgroup.apply({ cpuunits: 500 })).toEqual([]);
  cgroup.addProcess(pid);
  const [folder = ''] = cgroup.folders;
  const file = mounts.v1.cpu ? join(mounts.v1.cpu, parent, '100', 'cpu.shares') : join(folder, 'cpu.weight');
  expect(readFileSync(file, 'utf8').trim()).toBe('500');
  cgroup.remove();
  expect(cgroup.folders.filter((path) => existsSync(path))).toEqual([]);
  expect(processStat(pid)?.state).toBe('R');
  cgroup.remove();
});
