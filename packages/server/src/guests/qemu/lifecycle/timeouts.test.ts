import { spawn } from 'node:child_process';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import * as members from '../../../cluster/members-document.ts';
import { isFrozen } from '../../../host/process/activity.ts';
import { testServices } from '../../../node/testing/services.ts';
import { withCurrentTask } from '../../../tasks/current-task.ts';
import { registerGuest } from '../../core/guest-store.ts';
import { resourcesPath } from '../../core/ha-start.ts';
import { requireQemuConfig } from '../config.ts';
import { assertStillOwned } from './pause.ts';
import { qmpWaiting, startTimeoutMs } from './timeouts.ts';

afterEach(() => vi.restoreAllMocks());

test.each<[Record<string, string>, number]>([
  [{ memory: '2048' }, 30],
  [{ memory: '2048', hostpci0: '0000:01:00.0' }, 120],
  [{ memory: '262144', hostpci0: '0000:01:00.0' }, 1024],
  [{ memory: '2048', hugepages: '2' }, 150],
])('gives a VM with %j %i s to start', (properties, seconds) => {
  expect(startTimeoutMs(requireQemuConfig(properties, 100))).toBe(seconds * 1000);
});

test('waits for a frozen HA guest until the task is stopped, but gives up on another stopped process', async () => {
  const services = testServices();
  await services.store.commit([], [{ path: resourcesPath, text: 'vm: 100\n\tstate started\n' }]);
  vi.spyOn(members, 'readMembers').mockReturnValue(partial({ nodes: {} }));
  const child = spawn('sleep', ['600']);
  onTestFinished(() => void child.kill('SIGKILL'));
  const pid = Number(child.pid);
  child.kill('SIGSTOP');
  await vi.waitUntil(() => isFrozen(pid), { timeout: 30_000 });
  const stop = new AbortController();
  const checks = await withCurrentTask({ signal: stop.signal, log() {} }, async () =>
    [100, 101].map((vmid) => qmpWaiting(services, vmid, pid).forCommand?.()),
  );
  const results = () => checks.map((keepsWaiting) => keepsWaiting?.());
  expect(results()).toEqual([true, true]);
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 3600_000);
  expect(results()).toEqual([true, false]);
  stop.abort();
  expect(results()).toEqual([false, false]);
});

test('does not resume a VM that another node has taken over', async () => {
  const services = testServices();
  await registerGuest(services.store, 'qemu', 'pve2', 100, 'memory: 64\n', 'test');
  expect(() => assertStillOwned(services, 100)).toThrow("belongs to node 'pve2'");
});
