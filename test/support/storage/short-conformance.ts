/**
 * A shortened version of the storage driver checks in driver-conformance.ts, for backends where every command
 * is slow.
 */
import { expect } from 'vitest';
import type { ConformanceSubject } from '../../../packages/server/src/storage/testing/driver-conformance.ts';

const mib = 1024 ** 2;

/**
 * Takes one disk from allocation to removal, using each feature that the storage supports, and checks that no
 * volume is left behind.
 */
export async function checkDiskLifecycle({ driver, other, poke, peek }: ConformanceSubject): Promise<void> {
  const { imageFormats, snapshot, linkedClone, independentClones } = driver.capabilities;
  const format = imageFormats[0] as 'raw' | 'qcow2';
  await driver.activate();
  const disk = await driver.allocate({ vmid: 100, format, size: 4 * mib });
  expect(disk).toBe(format === 'raw' ? 'vm-100-disk-0' : 'vm-100-disk-0.qcow2');
  await poke(disk, mib, 1);
  if (snapshot.includes(format)) {
    await driver.snapshotCreate(disk, 'before');
    await poke(disk, mib, 2);
    await driver.resize(disk, 8 * mib);
    await driver.snapshotRollback(disk, 'before');
    expect([await peek(disk, mib), (await driver.info(disk)).size]).toEqual([1, 4 * mib]);
    await driver.snapshotDelete(disk, 'before');
  }
  await driver.resize(disk, 8 * mib);
  const moved = await driver.rename(disk, 101);
  expect([await peek(moved, mib), (await other.info(moved)).size]).toEqual([1, 8 * mib]);
  if (!linkedClone.includes(format)) {
    await driver.remove(moved);
    expect(await driver.list()).toEqual([]);
    return;
  }
  const base = await driver.makeBase(moved);
  const clone = await driver.linkedClone(base, 102);
  expect(await peek(clone, mib)).toBe(1);
  const isIndependent = independentClones.includes(format);
  expect(clone).toBe(isIndependent ? 'vm-102-disk-0' : `${base}/vm-102-disk-0`);
  if (!isIndependent) await expect(driver.remove(base)).rejects.toMatchObject({ code: 'state' });
  await driver.remove(clone);
  await driver.remove(base);
  expect(await driver.list()).toEqual([]);
}
