/** @module-tag safety */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { msg } from '@ryokan/api/text.ts';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Caller } from '../../access/caller.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { run } from '../../host/process/exec.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { guestDrivers } from '../drivers.ts';
import type { GuestServices } from './guest-services.ts';
import { registerGuest, updateGuestConfigFile } from './guest-store.ts';
import { volumesOfGuest } from './owned-volumes.ts';
import { setAsideVolume } from './set-aside.ts';

const reason = msg`[storage.setAsideUnknown] the reason was not recorded`;
let folder: string;
let services: Pick<GuestServices, 'store' | 'storage' | 'settings'>;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-set-aside-'));
  const store = new MemoryStore();
  const text = `dir: plain\n\tpath ${folder}/plain\n\tcontent images\n\ndir: chain\n\tpath ${folder}/chain\n\tcontent images\n\tsnapshot-as-volume-chain 1\n`;
  await store.commit([], [{ path: 'storage.cfg', text }]);
  const paths = dataPaths(join(folder, 'data'));
  const storage = createStorageManager({ store, paths, node: 'here', log: createLogger('test', 'silent') });
  services = { store, storage, settings: { node: 'here', port: 8006, controlGroup: 'ryokan-test' } };
  await registerGuest(store, 'qemu', 'here', 100, 'name: web\nmeta: uid=abc\n', 'test');
});
afterEach(() => rm(folder, { recursive: true }));

const allocate = (storage: string) =>
  services.storage.allocate(storage, { vmid: 100, format: 'qcow2', size: 1024 ** 2 });

describe('setAsideVolume', () => {
  test('records the guest and hides the volume from rescans and destroy', async () => {
    const volid = await allocate('plain');
    expect(await setAsideVolume(services, volid, { reason })).toBe(volid);
    expect((await services.storage.info(volid)).setAside).toMatchObject({
      reason,
      guest: { type: 'qemu', uid: 'abc', name: 'web' },
    });
    expect(await volumesOfGuest(services, guestDrivers.qemu, 100, { warn: () => {} })).toEqual([]);
  });

  test('does not pass the record on to a new volume with the same name', async () => {
    const volid = await setAsideVolume(services, await allocate('plain'), { reason });
    await rm(await services.storage.path(volid));
    expect((await services.storage.info(await allocate('plain'))).setAside).toBeUndefined();
  });

  test.each(['plain', 'chain'])('frees the name and keeps the snapshots on storage %s', async (storage) => {
    const volid = await allocate(storage);
    const driver = await services.storage.driver(storage);
    for (const name of ['one', 'two']) await driver.snapshotCreate(parseVolumeId(volid).name, name);
    const kept = await setAsideVolume(services, volid, { reason, freeName: true });
    expect(await allocate(storage)).toBe(volid);
    expect(await driver.snapshotList(parseVolumeId(volid).name)).toEqual([]);
    expect(await driver.snapshotList(parseVolumeId(kept).name)).toEqual(['one', 'two']);
    await run('qemu-img', ['info', '--backing-chain', await services.storage.path(kept)]);
    expect((await services.storage.info(kept)).setAside?.guest?.uid).toBe('abc');
  });
});

describe('the deletion rule', () => {
  test.each(['retention', 'created-by-task', 'own-copy'] as const)(
    'keeps a set-aside volume on the ground %s',
    async (ground) => {
      const volid = await setAsideVolume(services, await allocate('plain'), { reason });
      await expect(services.storage.remove(volid, ground)).rejects.toThrow(/it is set aside/);
      await services.storage.remove(volid, 'requested');
      expect(await services.storage.list('plain')).toEqual([]);
    },
  );

  test('does not let retention remove a disk', async () => {
    await expect(services.storage.remove(await allocate('plain'), 'retention')).rejects.toThrow(/was kept/);
  });
});

describe.each([
  ['qemu', 100, 'scsi0', ''],
  ['lxc', 101, 'mp0', ',mp=/data'],
] as const)('a volume that was set aside under its ordinary name (%s)', (type, vmid, key, options) => {
  test('needs Datastore.Allocate to be attached, but not once it is attached', async () => {
    await registerGuest(services.store, 'lxc', 'here', 101, '', 'test');
    const volid = await services.storage.allocate('plain', { vmid, format: 'raw', size: 1024 ** 2 });
    const authorize = (_path: string, privileges: readonly string[]) => {
      if (privileges.includes('Datastore.Allocate')) throw new Error('needs Datastore.Allocate');
    };
    const caller = partial<Caller>({ isRoot: false, can: () => true, authorize });
    const set = { [key]: `${volid}${options}` };
    const change = { set, delete: [], revert: [], force: false };
    const attach = () =>
      guestDrivers[type].permissions.authorizeChange(services as GuestServices, caller, vmid, change);
    expect(attach).not.toThrow();
    await setAsideVolume(services, volid, { reason });
    expect(attach).toThrow('needs Datastore.Allocate');
    await updateGuestConfigFile(services, vmid, 'test', (file) => ({ ...file, properties: set }));
    expect(attach).not.toThrow();
  });
});

test('a new disk does not take over the snapshot files that an interrupted removal has left', async () => {
  const volid = await allocate('chain');
  const driver = await services.storage.driver('chain');
  await driver.snapshotCreate(parseVolumeId(volid).name, 'one');
  await rm(await services.storage.path(volid));
  expect(await driver.snapshotList(parseVolumeId(await allocate('chain')).name)).toEqual([]);
  expect(await driver.leftovers?.()).toMatchObject([{ name: '100/snap-one-vm-100-disk-0.qcow2' }]);
});
