import { expect, it } from 'vitest';
import { createMemoryDriver } from '../testing/memory-driver.ts';
import { assertNewestSnapshot, withVolumeRules } from './volumes.ts';

const mib = 1024 ** 2;
const config = { storage: 'pool', type: 'memory', properties: {} };

it('rejects new volumes on a pool that is over its fill limit', async () => {
  const plain = createMemoryDriver(config, { capacity: mib });
  const driver = withVolumeRules('pool', plain, 0.9);
  const base = await driver.makeBase(await driver.allocate({ vmid: 101, format: 'raw', size: 4096 }));
  const volume = await driver.allocate({ vmid: 100, format: 'raw', size: mib });
  for (let block = 0; block < 235; block++) plain.poke(volume, block * 4096, 1);
  const request = { vmid: 100, format: 'raw', size: 4096 } as const;
  await expect(driver.allocate(request)).rejects.toMatchObject({
    code: 'no-space',
    message: expect.stringMatching(/'pool' is 91 % full .* below 90 %/),
  });
  await expect(driver.linkedClone(base, 102)).rejects.toMatchObject({ code: 'no-space' });
  await withVolumeRules('pool', plain).allocate(request);

  // The remaining space is reserved for guests, so tasks that would fill it have to wait.
  expect(await driver.isNearlyFull?.()).toBe(false);
  for (let block = 235; block < 245; block++) plain.poke(volume, block * 4096, 1);
  expect(await driver.isNearlyFull?.()).toBe(true);
  expect(withVolumeRules('pool', plain).isNearlyFull).toBeUndefined();
  expect(await withVolumeRules('pool', driver).isNearlyFull?.()).toBe(true);
});

it('reports the newer snapshots that block a rollback', async () => {
  const driver = createMemoryDriver(config, { capabilities: { rollbackToNewestOnly: true } });
  const volume = await driver.allocate({ vmid: 100, format: 'qcow2', size: mib });
  for (const name of ['one', 'two', 'three']) await driver.snapshotCreate(volume, name);
  await expect(assertNewestSnapshot(driver, volume, 'one')).rejects.toThrow(
    /newer ones first, up to 'three'/,
  );
  await assertNewestSnapshot(driver, volume, 'three');
});

it('rejects new volumes on a thin pool that is low on metadata space', async () => {
  const plain = createMemoryDriver(config, { capacity: mib });
  let metadata = 0.89;
  const full = Object.assign(plain, {
    status: async () => ({ total: mib, used: 0, available: mib, active: true, metadata }),
  });
  const driver = withVolumeRules('pool', full, 0.9);
  const request = { vmid: 100, format: 'raw', size: 4096 } as const;
  await driver.allocate(request);
  metadata = 0.96;
  await expect(driver.allocate(request)).rejects.toMatchObject({ code: 'no-space' });
  expect(await driver.isNearlyFull?.()).toBe(true);
});

it('allows a disk larger than the storage only with thin provisioning', async () => {
  const request = { vmid: 100, format: 'raw', size: 2 * mib } as const;
  const thin = withVolumeRules('pool', createMemoryDriver(config, { capacity: mib }));
  await thin.allocate(request);
  await expect(thin.allocate({ ...request, size: 200 * mib })).rejects.toMatchObject({ code: 'no-space' });
  const capabilities = { thin: false };
  const thick = withVolumeRules('pool', createMemoryDriver(config, { capacity: mib, capabilities }));
  await expect(thick.allocate(request)).rejects.toMatchObject({ code: 'no-space' });
});
