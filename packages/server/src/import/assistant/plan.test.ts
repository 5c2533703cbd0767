import { forbidden } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { describe, expect, test, vi } from 'vitest';
import { updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { forgetEntry } from './requests.ts';
import { root } from './testing/assistant.fixture.ts';
import { expectImported, failAt, plan, useImportWorld, world } from './testing/current-world.fixture.ts';

useImportWorld();

describe('the plan', () => {
  test('warns of a mapping that matches nothing', async () => {
    const warnings = async (pair: string) =>
      (await plan({ 'storage-map': [pair] })).notes.filter(({ key }) => key === 'storage-map');
    expect(await warnings('local=local')).toEqual([]);
    expect(await warnings('locl=local')).toMatchObject([{ level: 'warning' }]);
  });

  test('blocks an import to a pool that is above its fill limit', async () => {
    const { storage } = world.services;
    vi.spyOn(storage, 'driver').mockResolvedValue(
      partial({
        capabilities: (await storage.driver('local')).capabilities,
        isNearlyFull: async () => false,
        status: async () => ({ total: 100e9, used: 91e9, available: 9e9, active: true }),
      }),
    );
    expect(await plan()).toMatchObject({
      ready: 0,
      notes: [{ message: expect.stringContaining('can be used') }],
    });
  });

  async function shrinkStorage() {
    const { storage } = world.services;
    const status = async () => ({ total: 2 ** 40, used: 0, available: world.disk.length / 2, active: true });
    vi.spyOn(storage, 'driver').mockResolvedValue({ ...(await storage.driver('local')), status });
  }

  test('needs a confirmation for a storage that may be too small', async () => {
    await shrinkStorage();
    expect(await plan()).toMatchObject({ ready: 1, risky: 1 });
    await expect(world.enqueue()).rejects.toThrow(/can be used.*--accept-risk/);
    await expect(world.enqueue({ action: 'rehearsal' })).rejects.toThrow('--accept-risk');
    const id = await world.enqueue({ 'accept-risk': true });
    await world.run(id);
    expectImported(id);
  });

  test('counts the full size on a thin pool that does not zero new blocks', async () => {
    world.description = { volumes: [{ key: 'scsi0', storage: 'local', size: 8192, used: 1000 }] };
    const { storage } = world.services;
    const zeroesNewBlocks = async () => false;
    vi.spyOn(storage, 'driver').mockResolvedValue({ ...(await storage.driver('local')), zeroesNewBlocks });
    expect(await plan()).toMatchObject({ needed: 8192 });
  });

  test('counts the full size on a storage that preallocates its images', async () => {
    world.description = { volumes: [{ key: 'scsi0', storage: 'local', size: 8192, used: 1000 }] };
    expect(await plan()).toMatchObject({ needed: 1000 });
    Object.assign(world.services.storage.config('local').properties, { preallocation: 'falloc' });
    expect(await plan()).toMatchObject({ needed: 8192 });
  });

  test('leaves the source running if the storage has filled up while the cutover was queued', async () => {
    const id = await world.enqueue();
    await shrinkStorage();
    await world.run(id);
    expect(world.entry(id)).toMatchObject({
      state: 'failed',
      problem: expect.stringContaining('has a risk'),
    });
    expect(world.power).toBe('on');
  });

  test('counts what the source has added since the first copy', async () => {
    const volumes = (size: number, used: number) => [{ key: 'scsi0', storage: 'local', size, used }];
    world.description = { volumes: volumes(8192, 1000) };
    await world.run(await world.enqueue({ action: 'precopy' }));
    expect(await plan()).toMatchObject({ needed: 0 });
    world.description = { volumes: volumes(20_000, 7000) };
    await shrinkStorage();
    expect(await plan()).toMatchObject({ needed: 6000, risky: 1 });
    const driver = await world.services.storage.driver('local');
    Object.assign(driver.capabilities, { thin: false });
    expect(await plan()).toMatchObject({ needed: 20_000 - 8192, ready: 0 });
  });

  test('counts the data that an interrupted first copy still lacks', async () => {
    await world.run(await world.enqueue({ action: 'precopy' }), failAt('before read 0'));
    expect(await plan()).toMatchObject({ needed: world.disk.length });
  });

  test('needs a confirmation for a guest that was imported before', async () => {
    const smbios1 = 'uuid=22114d56-4433-6655-7788-99aabbccddee';
    world.description = { config: { memory: '64', scsi0: 'local:vm-1-disk-0', smbios1 } };
    const id = await world.enqueue();
    await world.run(id);
    await forgetEntry(world.services, root, id, false);
    await updateGuestConfigFile(world.services, 120, 'test', (file) => ({
      ...file,
      properties: { ...file.properties, lock: 'backup' },
    }));
    await expect(world.enqueue()).rejects.toThrow('Guest 120 has the same MAC address or UUID');
  });

  test('needs mappings for unknown names, keeps the MAC address, and checks the privileges on the targets', async () => {
    world.description = {
      config: { scsi0: 'old:disk', net0: 'vmxnet3=00:50:56:00:00:01,tag=3' },
      volumes: [{ key: 'scsi0', storage: 'SAN 1', size: 512 }],
      nics: [{ key: 'net0', network: 'VM Network' }],
    };
    expect((await plan()).blockers).toEqual(['net0', 'scsi0']);
    const targets = { 'storage-map': ['SAN 1=local'], 'network-map': ['VM Network=vmbr0:7'] };
    expect((await plan(targets)).config.net0).toBe('vmxnet3=00:50:56:00:00:01,bridge=vmbr0,tag=7');
    for (const denied of ['/storage/local', '/sdn', '/vms/120', '/unrelated']) {
      const can = (path: string) => !path.startsWith(denied);
      const authorize = (path: string) => {
        if (!can(path)) throw forbidden(path, []);
      };
      const { ready } = await plan(targets, { ...root, user: 'a@pve', isRoot: false, can, authorize });
      expect(ready, denied).toBe(denied === '/unrelated' ? 1 : 0);
    }
  });
});
