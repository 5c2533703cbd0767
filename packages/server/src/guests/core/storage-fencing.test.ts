/** @module-tag safety */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, afterEach, beforeEach, expect, test, vi } from 'vitest';
import * as guard from '../../cluster/fencing/guard.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { testGuestLock, testTask } from '../../node/testing/services.ts';
import { allDueFences, dueFenceWrites } from '../../storage/core/activation/due-fence-records.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { vmConfigRules } from '../qemu/config-rules.ts';
import * as account from '../qemu/guest-account.ts';
import { startVm } from '../qemu/lifecycle/start.ts';
import * as startHost from '../qemu/lifecycle/start-host.ts';
import type { StartOptions } from './driver.ts';
import type { GuestServices } from './guest-services.ts';
import { epochOf, guardedStart } from './ha-start.ts';
import * as onExit from './on-exit.ts';
import { handOver } from './ownership.ts';
import { fenceDisks } from './storage-fencing.ts';

const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-fencing-')));
let services: GuestServices;
let fenced: string[];

const write = (path: string, text: string) => services.store.commit([], [{ path, text }]);
const setGuardPhase = (phase: guard.GuardStatus['phase']) =>
  vi.spyOn(guard, 'guardStatus').mockResolvedValue(partial({ phase }));

beforeEach(async () => {
  const store = new MemoryStore();
  const log = createLogger('test', 'silent');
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
  fenced = [];
  const seize = async (name: string, confirm?: () => Promise<void>) => {
    await confirm?.();
    fenced.push(name);
  };
  vi.spyOn(services.storage, 'driver').mockResolvedValue(partial({ seize }));
  setGuardPhase('alive');
  await write('vmlist/100', 'qemu pve1\n');
  await write('cluster.json', '{"nodes":{}}');
  await write('storage.cfg', 'rbd: ceph\n\tpool guests\n\tcontent images\n');
  await write('ha/resources.cfg', 'vm: 100\n\tstate started\n');
  await write(
    'nodes/pve1/qemu-server/100.conf',
    'scsi0: ceph:vm-100-disk-0\ntpmstate0: ceph:vm-100-disk-1\n',
  );
});
afterEach(() => vi.restoreAllMocks());
afterAll(() => rmSync(paths.root, { recursive: true, force: true }));

function startUntilDisksOpen(options: StartOptions = {}): Promise<void> {
  vi.spyOn(account, 'guestAccount').mockReturnValue(partial({ uid: 1, gid: 1 }));
  vi.spyOn(onExit, 'handleGuestExit').mockResolvedValue();
  vi.spyOn(startHost, 'prepareQemuHost').mockRejectedValue(new Error('opens the disks'));
  return testGuestLock('qemu', 100).then((lock) => startVm(services, lock, options, testTask()));
}

test('an HA start fences the disks before this node maps the TPM state', async () => {
  const epoch = epochOf(services.store, 100);
  await expect(startUntilDisksOpen()).rejects.toThrow('opens the disks');
  expect(fenced).toEqual(['vm-100-disk-0', 'vm-100-disk-1']);
  expect(epochOf(services.store, 100)).toBeGreaterThan(epoch);
});

test('the launch under the guard does not fence the clients that the start has opened', async () => {
  vi.spyOn(guard, 'underGuard').mockReturnValue([]);
  await guardedStart(services, vmConfigRules, 100, ['group']);
  expect(fenced).toEqual([]);
});

test('a node without a live guard fences nothing', async () => {
  setGuardPhase('killing');
  await expect(startUntilDisksOpen()).rejects.toThrow('in contact with the majority');
  expect(fenced).toEqual([]);
});

test('a disk that another guest has attached is not fenced', async () => {
  await write('nodes/pve2/qemu-server/101.conf', 'scsi1: ceph:vm-100-disk-0\nunused0: ceph:vm-100-disk-1\n');
  await fenceDisks(services, vmConfigRules, 100);
  expect(fenced).toEqual(['vm-100-disk-1']);
});

test('an HA start opens no disk if the fence keeps failing', async () => {
  const seize = () => Promise.reject(new Error('access denied'));
  vi.spyOn(services.storage, 'driver').mockResolvedValue(partial({ seize }));
  await expect(startUntilDisksOpen()).rejects.toThrow(/could not be locked out.*access denied/);
});

test('a fence gives advice for Ceph only if Ceph has failed', async () => {
  const confirm = () => Promise.reject(new Error('no quorum'));
  const fence = () => fenceDisks(services, vmConfigRules, 100, { confirm });
  await expect(fence()).rejects.toThrow(/may still write to the disk '[^']+'\. The cause: no quorum$/);
  const seize = () => Promise.reject(new Error('access denied'));
  vi.spyOn(services.storage, 'driver').mockResolvedValue(partial({ seize }));
  await expect(fence()).rejects.toThrow('Check that Ceph responds');
});

test('a start that stalls while it lists the clients spares those of the next owner', async () => {
  await write('nodes/pve1/qemu-server/100.conf', 'scsi0: ceph:vm-100-disk-0\n');
  const seize = async (name: string, confirm?: () => Promise<void>) => {
    await handOver(services.store, { type: 'qemu', vmid: 100, from: 'pve1', to: 'pve2' }, 'ha');
    await confirm?.();
    fenced.push(name);
  };
  vi.spyOn(services.storage, 'driver').mockResolvedValue(partial({ seize }));
  await expect(startUntilDisksOpen()).rejects.toThrow();
  expect(fenced).toEqual([]);
});

test('a failed fence is repeated under a new claim', async () => {
  vi.spyOn(services.storage, 'driver').mockRejectedValueOnce(new Error('no response'));
  const claim = vi.fn(async () => {});
  await fenceDisks(services, vmConfigRules, 100, { claim });
  expect(fenced).toContain('vm-100-disk-0');
  expect(claim).toHaveBeenCalledTimes(2);
});

/** Takes the VM over from pve2. */
async function takeOver(): Promise<void> {
  await handOver(services.store, { type: 'qemu', vmid: 100, from: 'pve1', to: 'pve2' }, 'test');
  await handOver(
    services.store,
    {
      type: 'qemu',
      vmid: 100,
      from: 'pve2',
      to: 'pve1',
      relatedWrites: dueFenceWrites(services.store, 100, ['ceph:vm-100-disk-0', 'ceph:vm-100-disk-1']),
    },
    'ha',
  );
}

test.each([
  ['is removed from HA', 'ha/resources.cfg', ''],
  ['is ignored', 'ha/resources.cfg', 'vm: 100\n\tstate ignored\n'],
  ['is left alone by a disarm', 'ha/manager_status', '{"disarm":{"state":"disarmed","mode":"ignore"}}'],
])('only the first start fences a VM that %s after its takeover', async (_title, path, text) => {
  await takeOver();
  await write(path, text);
  setGuardPhase('idle');
  await expect(startUntilDisksOpen()).rejects.toThrow('opens the disks');
  await expect(startUntilDisksOpen()).rejects.toThrow('opens the disks');
  expect(fenced).toEqual(['vm-100-disk-0', 'vm-100-disk-1']);
});

const configPath = 'nodes/pve1/qemu-server/100.conf';

test('a confirmed start without a quorum carries out its due fence', async () => {
  await takeOver();
  await write('ha/resources.cfg', '');
  vi.spyOn(services.store, 'commit').mockRejectedValue(new RyokanError('unavailable', 'no quorum'));
  await expect(startUntilDisksOpen({ withoutQuorum: true })).rejects.toThrow('opens the disks');
  expect(fenced).toHaveLength(2);
  expect(allDueFences(services.store)).toEqual([]);
});

test('a start fences a disk that it has from a guest whose fence is due', async () => {
  await write('ha/resources.cfg', '');
  await services.store.commit([], dueFenceWrites(services.store, 101, ['ceph:vm-101-disk-0']));
  await write(configPath, 'scsi0: ceph:vm-101-disk-0\n');
  await expect(startUntilDisksOpen()).rejects.toThrow('opens the disks');
  expect(fenced).toEqual(['vm-101-disk-0']);
});
