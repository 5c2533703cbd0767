import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { guestCgroup, parseCgroupMounts } from './cgroup.ts';

const line = (mount: string, type: string, options: string) =>
  `31 23 0:28 / ${mount} rw,relatime shared:9 - ${type} ${type} rw,${options}`;

test('parses cgroup v1 mounts alongside a v2 mount', () => {
  const text = [
    line('/sys/fs/cgroup/cpu,cpuacct', 'cgroup', 'cpu,cpuacct'),
    line('/sys/fs/cgroup/cpuset', 'cgroup', 'cpuset'),
    line('/sys/fs/cgroup/systemd', 'cgroup', 'name=systemd'),
    line('/sys/fs/cgroup/unified', 'cgroup2', 'nsdelegate'),
    '',
  ].join('\n');
  expect(parseCgroupMounts(text, () => ['hugetlb'])).toEqual({
    v1: {
      cpu: '/sys/fs/cgroup/cpu,cpuacct',
      cpuacct: '/sys/fs/cgroup/cpu,cpuacct',
      cpuset: '/sys/fs/cgroup/cpuset',
    },
    v2: { path: '/sys/fs/cgroup/unified', controllers: ['hugetlb'] },
  });
});

test('parses a cgroup v2-only mount table', () => {
  const text = line('/sys/fs/cgroup', 'cgroup2', 'nsdelegate');
  expect(parseCgroupMounts(text, (mount) => (mount === '/sys/fs/cgroup' ? ['cpu', 'cpuset'] : []))).toEqual({
    v1: {},
    v2: { path: '/sys/fs/cgroup', controllers: ['cpu', 'cpuset'] },
  });
});

/**
 * Root of a fake unified hierarchy. The test machine may have its CPU controllers on cgroup v1, so v2 writes
 * are checked on plain files. test/integration/vm/cgroup.test.ts tests against the real kernel.
 */
let root = '';
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-cgroup-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function unified(controllers: string[]) {
  const group = join(root, 'ryokan-pve1', '100');
  mkdirSync(group, { recursive: true });
  for (const file of ['cpu.max', 'cpu.weight', 'cpuset.cpus']) {
    if (controllers.includes(file.split('.')[0] ?? '')) writeFileSync(join(group, file), '');
  }
  const read = (...path: string[]) => readFileSync(join(root, ...path), 'utf8');
  return { cgroup: guestCgroup(100, 'ryokan-pve1', { v1: {}, v2: { path: root, controllers } }), read };
}

test("cgroup v2: writes limit, weight and affinity in the kernel's format", () => {
  const { cgroup, read } = unified(['cpu', 'cpuset']);
  expect(cgroup.apply({ cpulimit: 1.5, cpuunits: 200, affinity: '0,2-3' })).toEqual([]);
  expect(read('ryokan-pve1', '100', 'cpu.max')).toBe('150000 100000');
  expect(read('ryokan-pve1', '100', 'cpu.weight')).toBe('200');
  expect(read('ryokan-pve1', '100', 'cpuset.cpus')).toBe('0,2-3');
  expect(read('ryokan-pve1', 'cgroup.subtree_control')).toBe('+cpuset');
  cgroup.apply({});
  expect(read('ryokan-pve1', '100', 'cpu.max')).toBe('max 100000');
  expect(read('ryokan-pve1', '100', 'cpu.weight')).toBe('100');
});

test('creates the parent cgroup shared with containers with mode 0755, regardless of the umask', () => {
  const { cgroup } = unified(['cpu']);
  rmSync(join(root, 'ryokan-pve1'), { recursive: true });
  const before = process.umask(0o077);
  try {
    cgroup.apply({});
  } finally {
    process.umask(before);
  }
  expect(statSync(join(root, 'ryokan-pve1')).mode & 0o777).toBe(0o755);
});

test('warns instead of hanging if a kernel file system hides the cgroup mount', () => {
  const mounts = { v1: {}, v2: { path: '/proc/self/hidden', controllers: ['cpu'] } };
  expect(guestCgroup(100, 'ryokan-pve1', mounts).apply({ cpulimit: 1 })).not.toEqual([]);
});

test('cgroup v2: clamps an out-of-range weight', () => {
  const { cgroup, read } = unified(['cpu']);
  cgroup.apply({ cpuunits: 262_144 });
  expect(read('ryokan-pve1', '100', 'cpu.weight')).toBe('10000');
});

test('warns about a missing controller only if a setting needs it', () => {
  const { cgroup } = unified([]);
  expect(cgroup.apply({})).toEqual([]);
  expect(cgroup.apply({ cpulimit: 2, affinity: '0' }).map(String)).toEqual([
    "cpulimit has no effect: this node has no control group 'cpu'",
    "affinity 0 has no effect: this node has no control group 'cpuset'",
  ]);
  const none = guestCgroup(100, 'ryokan-pve1', { v1: {} });
  expect(none.apply({ cpuunits: 50 }).map(String)).toEqual([
    "cpuunits has no effect: this node has no control group 'cpu'",
  ]);
  expect(none.addProcess(process.pid)).toEqual([]);
  expect(none.stats()).toEqual({});
  none.remove();
});

test('cgroup v2: reports CPU usage in microseconds', () => {
  const { cgroup } = unified(['cpu']);
  writeFileSync(
    join(root, 'ryokan-pve1', '100', 'cpu.stat'),
    'usage_usec 1234\nuser_usec 1\nthrottled_usec 56\n',
  );
  expect(cgroup.stats()).toEqual({ cpuMicroseconds: 1234, throttledMicroseconds: 56 });
});
