/** Conformance tests for allocating, naming and resizing images. Part of driver-conformance.ts. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { describe, expect, it } from 'vitest';
import type { VolumeFormat } from '../core/driver.ts';
import {
  type Bench,
  diskNumber,
  distinctFormats,
  expectErrorCode,
  extensionOf,
  MiB,
  nameLike,
} from './conformance-bench.ts';

/** Returns true if QEMU can open the volume. */
function isReachable({ driver }: Bench, volume: string): boolean {
  try {
    return driver.blockSource(volume) !== undefined;
  } catch {
    return false;
  }
}

/** `getBench` returns the storage for the current test. */
export function imageChecks(getBench: () => Bench): void {
  describe('images', () => {
    it('allocates, lists and removes an image in each supported format', async () => {
      const bench = getBench();
      for (const format of bench.driver.capabilities.imageFormats) {
        const volume = await bench.allocate(100, format);
        const info = await bench.driver.info(volume);
        expect(info).toMatchObject({ name: volume, content: 'images', format, vmid: 100, size: 4 * MiB });
        expect(info.parent).toBeUndefined();
        if (bench.driver.capabilities.thin) expect(info.used).toBeLessThan(2 * MiB);
        expect(await bench.driver.list()).toEqual([info]);
        await bench.driver.remove(volume);
        expect(await bench.driver.list()).toEqual([]);
        await expectErrorCode('not-found', bench.driver.info(volume));
      }
    });

    it('keeps written data, and reads unwritten blocks as zeros on thin storage', async () => {
      const bench = getBench();
      const volume = await bench.allocate(100);
      // Thick-provisioned volumes may contain stale data.
      const isEmpty = bench.driver.capabilities.thin;
      if (isEmpty) expect(await bench.subject.peek(volume, 0)).toBe(0);
      await bench.subject.poke(volume, MiB, 0xab);
      expect(await bench.subject.peek(volume, MiB)).toBe(0xab);
      if (isEmpty) expect(await bench.subject.peek(volume, 2 * MiB)).toBe(0);
    });

    it('assigns the lowest free disk number, reusing numbers that were freed', async () => {
      const bench = getBench();
      const volumes = [await bench.allocate(100), await bench.allocate(100), await bench.allocate(100)];
      expect(volumes.map(diskNumber)).toEqual([0, 1, 2]);
      expect(diskNumber(await bench.allocate(1001))).toBe(0);
      await bench.driver.remove(volumes[1] as string);
      expect(diskNumber(await bench.allocate(100))).toBe(1);
    });

    it('uses the requested name and rejects it the second time', async () => {
      const bench = getBench();
      const named = nameLike(await bench.allocate(100), 'vm-100-cloudinit');
      const volume = await bench.driver.allocate({
        vmid: 100,
        format: bench.defaultFormat(),
        size: MiB,
        name: named,
      });
      expect(volume.endsWith(named)).toBe(true);
      await expectErrorCode(
        'exists',
        bench.driver.allocate({ vmid: 100, format: bench.defaultFormat(), size: MiB, name: named }),
      );
      expect(await bench.driver.list({ content: 'images' })).toHaveLength(2);
    });

    it('rounds the size up to a multiple of 1 KiB', async () => {
      const bench = getBench();
      const volume = await bench.driver.allocate({ vmid: 100, format: bench.defaultFormat(), size: 540_673 });
      const { size } = await bench.driver.info(volume);
      expect(size).toBeGreaterThanOrEqual(540_673);
      expect(size % 1024).toBe(0);
    });

    it.for([0, -1, 1.5, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 60])(
      'rejects the size %d',
      async (size, { skip }) => {
        const bench = getBench();
        skip(size === 0 && bench.defaultFormat() === 'subvol', 'size 0 means an unlimited subvolume');
        await expectErrorCode(
          ['parameter', 'no-space'],
          bench.driver.allocate({ vmid: 100, format: bench.defaultFormat(), size }),
        );
        expect(await bench.driver.list()).toEqual([]);
      },
    );

    it('allocates a subvolume without a size limit and can set a limit later', async ({ skip }) => {
      const bench = getBench();
      skip(!bench.driver.capabilities.imageFormats.includes('subvol'), 'the driver has no subvolumes');
      const volume = await bench.driver.allocate({ vmid: 100, format: 'subvol', size: 0 });
      expect(await bench.driver.info(volume)).toMatchObject({ format: 'subvol', size: 0 });
      await bench.driver.resize(volume, 8 * MiB);
      expect((await bench.driver.info(volume)).size).toBe(8 * MiB);
    });

    it('rejects unsupported formats', async () => {
      const bench = getBench();
      const all: VolumeFormat[] = ['raw', 'qcow2', 'vmdk', 'subvol', 'iso', 'ova'];
      for (const format of all) {
        if (bench.driver.capabilities.imageFormats.includes(format)) continue;
        await expectErrorCode('unsupported', bench.driver.allocate({ vmid: 100, format, size: MiB }));
      }
    });

    it('rejects names that are invalid or belong to another guest', async () => {
      const bench = getBench();
      const extension = extensionOf(await bench.allocate(100));
      const names = [
        `vm-101-disk-0${extension}`,
        `../vm-100-disk-0${extension}`,
        `vm-100-../x${extension}`,
        `vm-100-a b${extension}`,
        `vm-100-${'x'.repeat(300)}${extension}`,
        `vm-100-\n${extension}`,
        `vm-100-ディスク${extension}`,
        `base-100-disk-0${extension}`,
        ...(extension === '' ? [] : ['vm-100-disk-0.sh']),
        '',
      ];
      for (const invalidName of names) {
        await expectErrorCode(
          'parameter',
          bench.driver.allocate({ vmid: 100, format: bench.defaultFormat(), size: MiB, name: invalidName }),
        );
      }
      expect(await bench.driver.list()).toHaveLength(1);
    });

    it('allows an image larger than the storage only with thin provisioning', async () => {
      const bench = getBench();
      const { total } = await bench.driver.status();
      const make = (size: number) =>
        bench.driver.allocate({ vmid: 100, format: bench.defaultFormat(), size });
      const larger = Math.ceil(total / MiB + 1) * MiB;
      for (const size of bench.driver.capabilities.thin ? [200 * larger] : [200 * larger, larger]) {
        const error = await expectErrorCode('no-space', make(size));
        expect(error.message).toMatch(/free/);
        expect(await bench.driver.list()).toEqual([]);
      }
      if (bench.driver.capabilities.thin)
        expect((await bench.driver.info(await make(larger))).size).toBeGreaterThanOrEqual(larger);
    });

    it('assigns unique names to concurrent allocations', async () => {
      const bench = getBench();
      const { other } = bench.subject;
      const makers = Array.from({ length: 64 }, (_, i) => (i % 2 ? other : bench.driver));
      const volumes = await Promise.all(
        makers.map((driver) => driver.allocate({ vmid: 100, format: bench.defaultFormat(), size: MiB })),
      );
      expect(new Set(volumes).size).toBe(64);
      expect(volumes.map(diskNumber).sort((a, b) => a - b)).toEqual([...Array(64).keys()]);
      expect(await bench.driver.list()).toHaveLength(64);
    });

    it('accepts only one of two concurrent allocations with the same name', async () => {
      const bench = getBench();
      const named = nameLike(await bench.allocate(100), 'vm-100-cloudinit');
      const request = { vmid: 100, format: bench.defaultFormat(), size: MiB, name: named };
      const results = await Promise.allSettled([
        bench.driver.allocate(request),
        bench.subject.other.allocate(request),
      ]);
      expect(results.filter((result) => result.status === 'fulfilled')).toHaveLength(1);
      const refused = results.find((result) => result.status === 'rejected');
      expect(refused?.reason).toMatchObject({ code: 'exists' });
    });
  });

  describe('renaming', () => {
    it('moves an image and its data to another guest, using the next free disk number', async () => {
      const bench = getBench();
      for (const format of distinctFormats(bench.driver.capabilities.imageFormats)) {
        const taken = await bench.allocate(200, format);
        const volume = await bench.allocate(100, format);
        await bench.subject.poke(volume, MiB, 0x5a);
        const placed: string[] = [];
        const renamed = await bench.driver.rename(volume, 200, { onPlaced: (name) => placed.push(name) });
        expect(placed.filter((name) => name !== renamed)).toEqual([]);
        expect(diskNumber(renamed)).toBe(diskNumber(taken) + 1);
        expect(await bench.driver.info(renamed)).toMatchObject({
          name: renamed,
          vmid: 200,
          format,
          size: 4 * MiB,
        });
        expect(await bench.subject.peek(renamed, MiB)).toBe(0x5a);
        await expectErrorCode('not-found', bench.driver.info(volume));
        expect((await bench.driver.list({ vmid: 100 })).map((info) => info.name)).toEqual([]);
        await bench.driver.remove(renamed);
        await bench.driver.remove(taken);
      }
    });

    it('uses the requested name unless it is taken or belongs to another guest', async () => {
      const bench = getBench();
      const volume = await bench.allocate(100);
      const wanted = nameLike(volume, 'vm-200-disk-7');
      const renamed = await bench.driver.rename(volume, 200, { name: wanted });
      expect(renamed.endsWith(wanted)).toBe(true);
      const second = await bench.allocate(100);
      await expectErrorCode('exists', bench.driver.rename(second, 200, { name: wanted }));
      await expectErrorCode(
        'parameter',
        bench.driver.rename(second, 200, { name: nameLike(volume, 'vm-100-disk-1') }),
      );
      await expectErrorCode('parameter', bench.driver.rename(second, 200, { name: '../x' }));
      expect((await bench.driver.info(second)).vmid).toBe(100);
      const back = await bench.driver.rename(renamed, 200);
      expect(diskNumber(back)).toBe(0);
      await expectErrorCode('not-found', bench.driver.rename(renamed, 300));
    });

    it('keeps a linked clone attached to its base and refuses to rename a base image', async ({ skip }) => {
      const bench = getBench();
      const format = bench.driver.capabilities.linkedClone[0];
      if (!format) return skip('the driver has no linked clones');
      const volume = await bench.allocate(100, format);
      await bench.subject.poke(volume, 0, 0x42);
      const base = await bench.driver.makeBase(volume);
      await expectErrorCode('state', bench.driver.rename(base, 200));
      const clone = await bench.driver.linkedClone(base, 101);
      const renamed = await bench.driver.rename(clone, 200);
      const isIndependent = bench.driver.capabilities.independentClones.includes(format);
      expect(await bench.driver.info(renamed)).toMatchObject({ name: renamed, vmid: 200 });
      expect((await bench.driver.info(renamed)).parent).toBe(isIndependent ? undefined : base);
      expect(await bench.subject.peek(renamed, 0)).toBe(0x42);
      if (!isIndependent) await expectErrorCode('state', bench.driver.remove(base));
    });

    it('assigns unique names to concurrent renames', async () => {
      const bench = getBench();
      const volumes = await Promise.all(Array.from({ length: 6 }, () => bench.allocate(100)));
      const drivers = [bench.driver, bench.subject.other];
      const renamed = await Promise.all(
        volumes.map((volume, i) => (drivers[i % 2] as typeof bench.driver).rename(volume, 200)),
      );
      expect(renamed.map(diskNumber).sort((a, b) => a - b)).toEqual([0, 1, 2, 3, 4, 5]);
      expect(await bench.driver.list()).toHaveLength(6);
    });
  });

  describe('snapshot clones', () => {
    it('clones a snapshot without a base image, or reports it as unsupported', async ({ skip }) => {
      const bench = getBench();
      const { snapshot, snapshotClone } = bench.driver.capabilities;
      for (const format of snapshotClone) expect(snapshot).toContain(format);
      skip(snapshot.length === 0, 'the driver has no snapshots');
      for (const format of distinctFormats(snapshot)) {
        const volume = await bench.allocate(100, format);
        await bench.subject.poke(volume, 0, 1);
        await bench.driver.snapshotCreate(volume, 'one');
        await bench.subject.poke(volume, 0, 2);
        if (!snapshotClone.includes(format)) {
          await expectErrorCode('unsupported', bench.driver.linkedClone(volume, 101, { snapshot: 'one' }));
          continue;
        }
        await expectErrorCode('not-found', bench.driver.linkedClone(volume, 101, { snapshot: 'two' }));
        const clone = await bench.driver.linkedClone(volume, 101, { snapshot: 'one' });
        expect(await bench.subject.peek(clone, 0)).toBe(1);
        await bench.subject.poke(clone, 0, 3);
        expect(await bench.subject.peek(volume, 0)).toBe(2);
      }
    });

    it('exposes a snapshot to QEMU if QEMU can open the volume', async ({ skip }) => {
      const bench = getBench();
      skip(bench.driver.capabilities.snapshot.length === 0, 'the driver has no snapshots');
      for (const format of distinctFormats(bench.driver.capabilities.snapshot)) {
        const volume = await bench.allocate(100, format);
        await bench.driver.snapshotCreate(volume, 'one');
        await expectErrorCode('not-found', bench.driver.snapshotSource(volume, 'two'));
        const result = await bench.driver.snapshotSource(volume, 'one').then(
          (found) => found.format,
          (error: unknown) => (error instanceof RyokanError ? error.code : error),
        );
        expect(result).toBe(isReachable(bench, volume) ? format : 'unsupported');
      }
    });
  });

  describe('resizing', () => {
    it('grows an image and keeps its data, or reports resizing as unsupported', async () => {
      const bench = getBench();
      const volume = await bench.allocate(100);
      if (!bench.driver.capabilities.resize) {
        await expectErrorCode('unsupported', bench.driver.resize(volume, 8 * MiB));
        return;
      }
      await bench.subject.poke(volume, 0, 0x11);
      await bench.driver.resize(volume, 8 * MiB);
      expect((await bench.driver.info(volume)).size).toBe(8 * MiB);
      expect(await bench.subject.peek(volume, 0)).toBe(0x11);
      await bench.driver.resize(volume, 8 * MiB);
      await expectErrorCode('parameter', bench.driver.resize(volume, 4 * MiB));
      await expectErrorCode('parameter', bench.driver.resize(volume, -1));
      const { total } = await bench.driver.status();
      await expectErrorCode('no-space', bench.driver.resize(volume, 200 * total));
      expect((await bench.driver.info(volume)).size).toBe(8 * MiB);
    });

    it('grows an image that a running guest has open', async ({ skip }) => {
      const bench = getBench();
      const { driver, subject } = bench;
      if (!subject.growOpen) return skip('the test setup cannot open images in QEMU');
      for (const format of driver.capabilities.imageFormats) {
        if (format === 'subvol' || format === 'vmdk') continue;
        const volume = await bench.allocate(100, format);
        await subject.poke(volume, 0, 0x11);
        expect([format, await subject.growOpen(volume, 8 * MiB)]).toEqual([format, 8 * MiB]);
        expect((await driver.info(volume)).size).toBe(8 * MiB);
        expect(await subject.peek(volume, 0)).toBe(0x11);
        await driver.remove(volume);
      }
    });

    it('either grows each format or reports it as unsupported', async () => {
      const bench = getBench();
      for (const format of bench.driver.capabilities.imageFormats) {
        const volume = await bench.allocate(100, format);
        const result = await bench.driver.resize(volume, 8 * MiB).then(
          () => 'grown',
          (error: unknown) => (error instanceof RyokanError ? error.code : error),
        );
        expect(['grown', 'unsupported']).toContain(result);
        expect((await bench.driver.info(volume)).size).toBe(result === 'grown' ? 8 * MiB : 4 * MiB);
      }
    });
  });
}
