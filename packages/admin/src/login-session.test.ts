import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { leaveLoginSession } from './login-session.ts';

function cgroupRoot(): string {
  const root = mkdtempSync(join(tmpdir(), 'ryokan-cgroup-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  return root;
}

test('moves the processes out of a login session', () => {
  const root = cgroupRoot();
  leaveLoginSession([10, 11], '0::/user.slice/user-1000.slice/session-3.scope\n', root);
  expect(readFileSync(join(root, 'ryokan.node/cgroup.procs'), 'utf8')).toBe('10\n11\n');
});

test.each(['0::/system.slice/ryokan-guests.service\n', '0::/\n', '1:cpu:/\n0::/user.slice/a.scope\n'])(
  'leaves the processes in the cgroup %j',
  (membership) => {
    const root = cgroupRoot();
    leaveLoginSession([10], membership, root);
    expect(readdirSync(root)).toEqual([]);
  },
);
