/** Conformance tests for the renames on which the trash relies. Part of driver-conformance.ts. */
import { parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { expect, it } from 'vitest';
import type { StorageDriver, VolumeFormat } from '../core/driver.ts';
import { keepsSnapshots } from '../core/volumes.ts';
import { ownName, setAsideFileName } from '../deletion/set-aside-records.ts';
import { imageExtension } from '../images/image-names.ts';
import { type Bench, type ConformanceSubject, distinctFormats, MiB } from './conformance-bench.ts';

export function trashChecks(getBench: () => Bench): void {
  it('returns a volume from the trash with its data, snapshots and base after its name was reused', async () => {
    const { subject, driver } = getBench();
    for (const format of distinctFormats(driver.capabilities.imageFormats))
      await checkTrashRoundTrip(subject, format);
  });
}

/** Needs a storage without volumes of the VMIDs 100 and 101, and leaves it so. */
export async function checkTrashRoundTrip(subject: ConformanceSubject, format: VolumeFormat): Promise<void> {
  const { driver } = subject;
  await checkDisk(subject, format);
  if (driver.capabilities.linkedClone.includes(format)) await checkTemplate(subject, format);
  for (const vmid of [100, 101]) expect(await driver.list({ vmid })).toEqual([]);
  expect((await driver.leftovers?.()) ?? []).toEqual([]);
}

async function checkDisk(subject: ConformanceSubject, format: VolumeFormat): Promise<void> {
  const { driver, other } = subject;
  const hasSnapshots = keepsSnapshots(driver.capabilities, format);
  const allocate = async (inSnapshot: number, current: number) => {
    const name = await driver.allocate({ vmid: 100, format, size: 4 * MiB });
    expect(await subject.peek(name, MiB)).toBe(0);
    await subject.poke(name, MiB, inSnapshot);
    if (hasSnapshots) await driver.snapshotCreate(name, 'before');
    await subject.poke(name, MiB, current);
    return name;
  };
  const disk = await allocate(1, 2);
  const trashed = await moveAside(driver, disk);
  expect((await other.list({ vmid: 100 })).map(({ name }) => name)).toEqual([trashed]);

  // The next guest with this VMID gets the same names, and then goes to the trash too.
  expect(await allocate(3, 4)).toBe(disk);
  const successor = await moveAside(driver, disk);
  expect(await moveTo(driver, trashed, fileOf(disk))).toBe(disk);
  expect(await subject.peek(successor, MiB)).toBe(4);
  await driver.remove(successor);

  expect(await subject.peek(disk, MiB)).toBe(2);
  if (hasSnapshots) {
    expect(await driver.snapshotList(disk)).toEqual(['before']);
    await driver.snapshotRollback(disk, 'before');
    expect(await subject.peek(disk, MiB)).toBe(1);
  }
  await driver.remove(disk);
}

async function checkTemplate(subject: ConformanceSubject, format: VolumeFormat): Promise<void> {
  const { driver } = subject;
  const makeBase = async (byte: number) => {
    const name = await driver.allocate({ vmid: 100, format, size: 4 * MiB });
    await subject.poke(name, MiB, byte);
    return driver.makeBase(name);
  };
  const base = await makeBase(5);
  const clone = await driver.linkedClone(base, 101);
  const trashedClone = ownName(await moveAside(driver, clone));
  const trashedBase = await moveAside(driver, base);
  // In a folder, the trash itself points the clone to the new name.
  if (driver.capabilities.flatNames && clone !== ownName(clone))
    expect((await driver.info(trashedClone)).parent).toBe(trashedBase);

  expect(await makeBase(6)).toBe(base);
  const successor = await moveAside(driver, base);
  await driver.remove(successor);
  expect(await moveTo(driver, trashedBase, fileOf(base))).toBe(base);
  expect(await moveTo(driver, trashedClone, fileOf(clone))).toBe(clone);
  expect(await subject.peek(clone, MiB)).toBe(5);
  for (const name of [clone, base]) await driver.remove(name);
}

function imageOf(name: string) {
  const image = parseVolumeName(name);
  if (image.kind !== 'image') throw new Error(`'${name}' is not an image`);
  return image;
}

const fileOf = (name: string): string => imageOf(name).file;

const moveTo = (driver: StorageDriver, name: string, file: string): Promise<string> =>
  driver.rename(name, imageOf(name).vmid, { name: file, withSnapshots: true, onlyIfClosed: true });

function moveAside(driver: StorageDriver, name: string): Promise<string> {
  const { vmid, file } = imageOf(name);
  return moveTo(driver, name, setAsideFileName(file.replace(/-.*/, ''), vmid, imageExtension(file)));
}
