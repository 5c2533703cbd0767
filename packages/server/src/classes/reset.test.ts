import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readShadow } from '../access/access-documents.ts';
import * as password from '../access/auth/password.ts';
import { usedVmids } from '../guests/core/guest-store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { setPortRange } from '../guests/network/port-ranges.ts';
import * as natState from '../network/nat-state.ts';
import * as portRules from '../network/port-rules.ts';
import type { StorageDriver } from '../storage/core/driver.ts';
import { withVolumeRules } from '../storage/core/volumes.ts';
import { delegatePool } from './ceiling.ts';
import type { ClassRequest } from './change.ts';
import { namedMembers } from './ownership.ts';
import { replacePasswords } from './passwords.ts';
import { resetMembers } from './removal.ts';
import { root, rosterOf } from './testing/class.fixture.ts';
import { poolid, sato, setUpTeacher } from './testing/teacher.fixture.ts';

// A real hash takes a quarter of a second.
beforeEach(() => void vi.spyOn(password, 'hashPassword').mockImplementation(async (text) => `hash-${text}`));
afterEach(() => void vi.restoreAllMocks());

test('neither shows, resets nor deletes an account that has been given other access', async () => {
  const { store, create, grant, target, runAs, remove, logins } = await setUpTeacher();
  await create();
  await grant('/', 'ann@pve', 'Administrator');
  const hash = readShadow(store).get('ann') ?? '';
  expect(logins()).not.toContain(hash.slice('hash-'.length));
  await replacePasswords(runAs(sato), target(), undefined);
  expect(logins()).not.toContain(hash.slice('hash-'.length));
  // The new password opens only her guests.
  expect(logins()).toContain(target().members[0]?.record.password);
  await remove({ poolid }, sato);
  expect([...readShadow(store)]).toEqual([['ann', hash]]);
});

test('deletes nothing in a reset if the image can no longer be used', async () => {
  const { store, create, grant, target, runAs } = await setUpTeacher();
  await create();
  await grant('/vms/900', sato, 'NoAccess');
  await expect(resetMembers(runAs(sato), target(), undefined)).rejects.toThrow('/vms/900');
  expect(usedVmids(store).size).toBe(4);
});

test('keeps the SSH port in a reset after a range of ports has been delegated', async () => {
  const { store, api, apply, target, runAs, logins } = await setUpTeacher();
  vi.spyOn(natState, 'natBridge').mockReturnValue(partial({ name: 'vmbr9' }));
  vi.spyOn(portRules, 'listeningPorts').mockResolvedValue([]);
  api.guestLines = 'net0: virtio,bridge=vmbr9\n';
  await apply(poolid, { roster: rosterOf('ann'), image: ['900'], 'forward-ssh': true });
  await setPortRange(store, 'school', { first: 20_000, last: 20_009 }, root);
  await resetMembers(runAs(root), target(), undefined);
  expect(logins()).toContain('ssh -p 2200 ');
});

test('waits until HA has stopped a guest before a reset, and warns that the guest leaves HA', async () => {
  const { store, create, target, runAs } = await setUpTeacher();
  await create();
  await store.commit([], [{ path: 'ha/resources.cfg', text: 'vm: 100\n' }]);
  vi.spyOn(guestDrivers.qemu.lifecycle, 'isRunning').mockReturnValueOnce(true).mockReturnValueOnce(true);
  const [run, warn, stored] = [runAs(sato), vi.fn(), target()];
  await resetMembers({ ...run, task: { ...run.task, warn } }, stored, namedMembers(store, stored, ['ann']));
  expect(warn.mock.calls).toMatchObject([[{ id: 'class.leftHa' }]]);
});

test('recreates the guests that a reset has deleted before it fails on another', async () => {
  const { store, api, apply, target, runAs, guestsOf } = await setUpTeacher();
  await apply(poolid, { roster: rosterOf('ann'), image: ['900'] });
  api.guestLines = 'protection: 1\n';
  await apply(poolid, { image: ['900', '901'] });
  await expect(resetMembers(runAs(root), target(), undefined)).rejects.toThrow('1 of 1');
  expect([guestsOf('ann@pve').length, usedVmids(store).size]).toEqual([2, 4]);
});

test('does not delete a guest in a later run after its reset has failed', async () => {
  const { store, create, teach, target, runAs } = await setUpTeacher();
  await create();
  const before = currentIdentity(store, 100);
  const run = runAs(sato);
  const step = () => Promise.reject(new Error('the storage is offline'));
  await expect(resetMembers({ ...run, task: { ...run.task, step } }, target(), undefined)).rejects.toThrow(
    '2 of 2',
  );
  await teach({});
  expect(currentIdentity(store, 100)).toEqual(before);
});

test.each<[string, Partial<ClassRequest>]>([
  ['memory', { memory: 256 }],
  ['disk space', { disk: 0 }],
  ['guests', { guests: 0 }],
])('deletes nothing in a reset if the limit for %s is too low: %j', async (resource, request) => {
  const { store, create, teach, target, runAs } = await setUpTeacher();
  await create();
  await teach(request);
  const [run, warn] = [runAs(sato), vi.fn()];
  await expect(resetMembers({ ...run, task: { ...run.task, warn } }, target(), undefined)).rejects.toThrow();
  expect(usedVmids(store).size).toBe(4);
  expect(JSON.stringify(warn.mock.calls)).toContain(resource);
});

test('resets a class that fills its ceiling, but deletes nothing after the ceiling was lowered', async () => {
  const { store, services, create, target, runAs } = await setUpTeacher();
  await create();
  await delegatePool(services, { poolid: 'school', guests: 2 }, root);
  await resetMembers(runAs(sato), target(), undefined);
  await delegatePool(services, { poolid: 'school', guests: 1 }, root);
  await expect(resetMembers(runAs(sato), target(), undefined)).rejects.toThrow('2 of 2');
  expect(usedVmids(store).size).toBe(4);
});

test('replaces a reset guest before one that the member has deleted to make room for her own', async () => {
  const { apply, addGuest, deleteGuest, target, runAs } = await setUpTeacher();
  await apply(poolid, { roster: rosterOf('ann'), image: ['900', '901'], guests: 2 });
  await deleteGuest(100);
  await addGuest(500, `${poolid}/ann`);
  await expect(resetMembers(runAs(root), target(), undefined)).rejects.toThrow('1 of 1');
  const finished = target().members[0]?.record.guests.filter(({ identity }) => identity);
  expect(finished).toMatchObject([{ image: '901', vmid: 101 }]);
});

test('names the image that is gone when it refuses a reset', async () => {
  const { create, deleteGuest, target, runAs } = await setUpTeacher();
  await create();
  await deleteGuest(900);
  await expect(resetMembers(runAs(sato), target(), undefined)).rejects.toThrow("the image '900' is gone");
});

test('deletes nothing in a reset if a thin pool would stay above its fill limit', async () => {
  const { store, services, api, create, target, runAs } = await setUpTeacher();
  api.guestLines = 'scsi0: local:100/vm-100-disk-0.raw,size=1G\n';
  await create();
  const { capabilities } = await services.storage.driver('local');
  const status = async () => ({ total: 100, used: 95, available: 5 });
  const pool = withVolumeRules('local', partial<StorageDriver>({ capabilities, status }), 0.9);
  vi.spyOn(services.storage, 'driver').mockResolvedValue(pool);
  const resetAnn = (used: number) => {
    vi.spyOn(services.storage, 'info').mockResolvedValue(partial({ format: 'raw', size: 50, used }));
    const stored = target();
    return resetMembers(runAs(sato), stored, namedMembers(store, stored, ['ann']));
  };
  const before = currentIdentity(store, 100);
  await expect(resetAnn(4)).rejects.toThrow('1 of 1');
  expect(currentIdentity(store, 100)).toEqual(before);
  await resetAnn(6);
  expect(currentIdentity(store, 100)).not.toEqual(before);
});

test('keeps both guests in a backup job if a reset fails after the deletion and is completed later', async () => {
  const { store, teach, failingPools, addGuest, deleteGuest, target, runAs, guestsOf } = await setUpTeacher();
  await addGuest(100, 'school');
  await teach({ roster: rosterOf('ann', 'bob'), image: ['900'] });
  const text = 'vzdump: nightly\n\tschedule daily\n\tvmid 101,102\n';
  await store.commit([], [{ path: 'jobs.cfg', text }]);
  failingPools.add(`${poolid}/ann`);
  await expect(resetMembers(runAs(sato), target(), undefined)).rejects.toThrow('1 of 2');
  failingPools.clear();
  await deleteGuest(100);
  await teach({});
  expect(store.get('jobs.cfg')?.text).toContain(`vmid ${guestsOf('ann@pve')},${guestsOf('bob@pve')}\n`);
});
