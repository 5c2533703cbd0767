/**
 * Tests an HA start that stalls before it reaches the guard. `env` stands in for a guard that admits it.
 *
 * @module-tag safety
 */

import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import * as guard from '../../cluster/fencing/guard.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import * as cgroups from '../../host/process/cgroup.ts';
import { testGuestLock, testTask } from '../../node/testing/services.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import * as commandLine from '../qemu/command-line/command-line.ts';
import * as account from '../qemu/guest-account.ts';
import { isRunning } from '../qemu/lifecycle/process.ts';
import { startVm } from '../qemu/lifecycle/start.ts';
import * as startHost from '../qemu/lifecycle/start-host.ts';
import type { GuestServices } from './guest-services.ts';
import { epochOf } from './ha-start.ts';
import * as hookscript from './hookscript.ts';
import * as onExit from './on-exit.ts';
import { handOver } from './ownership.ts';

let services: GuestServices;

beforeEach(async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-stalled-')));
  const [store, log] = [new MemoryStore(), createLogger('test', 'silent')];
  services = {
    beforeStart: async () => {},
    beforeConfigRemoval: async () => {},
    settings: { node: 'pve1', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    log,
    locks: { with: (_name, work) => work(), holder: () => undefined },
    storage: createStorageManager({ store, paths, node: 'pve1', log }),
  };
  const documents = {
    'vmlist/100': 'qemu pve1\n',
    'cluster.json': '{"nodes":{}}',
    'ha/resources.cfg': 'vm: 100\n\tstate started\n',
    'nodes/pve1/qemu-server/100.conf': 'memory: 64\n',
  };
  await store.commit(
    [],
    Object.entries(documents).map(([path, text]) => ({ path, text })),
  );
  mkdirSync(paths.qemuRun, { recursive: true });
  // Takes the place of the helper that confines QEMU, and of QEMU. It keeps only the gate between the two.
  const script = [
    'report=$6',
    'while [ "$1" != -- ]; do shift; done',
    'eval "echo $$ >&$report"',
    'exec "$2" "$3" "$4" "$5" touch "$0.ran"',
  ];
  writeFileSync(join(paths.root, 'qemu'), script.join('\n'));
  vi.spyOn(guard, 'underGuard').mockReturnValue(['sh', join(paths.root, 'qemu')]);
  vi.spyOn(guard, 'guardStatus').mockResolvedValue(partial({ phase: 'alive' }));
  vi.spyOn(account, 'guestAccount').mockReturnValue(userInfo());
  vi.spyOn(onExit, 'handleGuestExit').mockResolvedValue();
  vi.spyOn(hookscript, 'scheduleStopHook').mockResolvedValue();
  vi.spyOn(startHost, 'prepareQemuHost').mockResolvedValue(partial({ volumes: {} }));
  vi.spyOn(commandLine, 'qemuCommandLine').mockReturnValue([]);
  vi.spyOn(cgroups, 'guestCgroup').mockReturnValue(
    partial({ folders: ['group'], apply: () => [], addProcess: () => [] }),
  );
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(services.paths.root, { recursive: true, force: true });
});

const move = (from: string, to: string) =>
  handOver(services.store, { type: 'qemu', vmid: 100, from, to }, 'ha');

/** Runs `stall` after the start has begun its epoch. Returns whether the start has reached QEMU, and its error. */
async function start(stall: () => Promise<void>) {
  const lock = await testGuestLock('qemu', 100);
  const error = await startVm({ ...services, beforeAttach: stall }, lock, {}, testTask()).catch(String);
  await expect.poll(() => isRunning(services.paths, 100), { timeout: 20_000 }).toBe(false);
  return { hasRun: existsSync(join(services.paths.root, 'qemu.ran')), error };
}

test('does not run QEMU after another node has taken the VM over', async () => {
  expect(await start(() => move('pve1', 'pve2'))).toEqual({
    hasRun: false,
    error: expect.stringContaining('does not exist'),
  });
});

test('does not run QEMU after the VM has left and returned', async () => {
  expect(await start(() => move('pve1', 'pve2').then(() => move('pve2', 'pve1')))).toEqual({
    hasRun: false,
    error: expect.stringContaining('taken over by another node'),
  });
});

test('runs QEMU in a new epoch, so that a takeover that is under way fails', async () => {
  let epoch = Number.POSITIVE_INFINITY;
  const { hasRun } = await start(async () => {
    epoch = epochOf(services.store, 100);
  });
  expect(hasRun).toBe(true);
  expect(epochOf(services.store, 100)).toBeGreaterThan(epoch);
});
