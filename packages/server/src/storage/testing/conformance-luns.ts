/**
 * Conformance tests for drivers that expose a server's LUNs and cannot allocate disks. They replace the image
 * tests of driver-conformance.ts.
 */
import { describe, expect, it } from 'vitest';
import { type Bench, expectErrorCode, MiB } from './conformance-bench.ts';

/** `getBench` returns the storage for the current test. Its server must export at least two LUNs. */
export function lunChecks(getBench: () => Bench): void {
  describe('LUNs', () => {
    it('lists LUNs with their sizes, also from another process and after reactivation', async () => {
      const { driver, subject } = getBench();
      const disks = await driver.list();
      expect(disks.length).toBeGreaterThanOrEqual(2);
      for (const disk of disks) {
        expect(disk).toMatchObject({ content: 'images', format: 'raw' });
        expect(disk.vmid).toBeUndefined();
        expect(disk.size).toBeGreaterThanOrEqual(4 * MiB);
        expect(await driver.info(disk.name)).toEqual(disk);
      }
      expect(await subject.other.list()).toEqual(disks);
      await driver.activate();
      await driver.deactivate();
      await driver.deactivate();
      await driver.activate();
      expect(await driver.list()).toEqual(disks);
      const total = disks.reduce((sum, { size }) => sum + size, 0);
      expect(await driver.status()).toEqual({ total, used: total, available: 0, active: true });
    });

    it('stores data separately on each LUN', async () => {
      const { driver, subject } = getBench();
      const [first, second] = (await driver.list()).map(({ name }) => name) as [string, string];
      await subject.poke(first, MiB, 0xab);
      await subject.poke(second, MiB, 0xcd);
      expect(await subject.peek(first, MiB)).toBe(0xab);
      expect(await subject.peek(second, MiB)).toBe(0xcd);
    });

    it('shares the data of a LUN between two nodes', async ({ skip }) => {
      const { driver, subject } = getBench();
      if (!subject.onOtherNode) return skip('the test subject has no second node');
      const name = (await driver.list())[0]?.name ?? '';
      await subject.poke(name, MiB, 1);
      await subject.onOtherNode(async ({ peek, poke }) => {
        expect(await peek(name, MiB)).toBe(1);
        await poke(name, MiB, 2);
      });
      expect(await subject.peek(name, MiB)).toBe(2);
    });

    it('does not assign LUNs to any guest', async () => {
      const { driver } = getBench();
      expect(await driver.list({ vmid: 100 })).toEqual([]);
      expect(await driver.list({ content: 'iso' })).toEqual([]);
      expect(await driver.list({ content: 'images' })).toEqual(await driver.list());
    });

    it('refuses to allocate, remove or modify a LUN', async () => {
      const { driver } = getBench();
      const [disk] = await driver.list();
      const name = disk?.name ?? '';
      await expectErrorCode('unsupported', driver.allocate({ vmid: 100, format: 'raw', size: MiB }));
      await expectErrorCode('unsupported', driver.remove(name));
      await expectErrorCode('unsupported', driver.resize(name, 1024 * MiB));
      await expectErrorCode('unsupported', driver.snapshotCreate(name, 'one'));
      await expectErrorCode('unsupported', driver.rename(name, 100));
      await expectErrorCode('unsupported', driver.makeBase(name));
      expect(await driver.list()).toContainEqual(disk);
    });

    it('reports a missing LUN as not found and rejects invalid names', async () => {
      const { driver } = getBench();
      await expectErrorCode('not-found', driver.info('lun9999'));
      for (const bad of ['', '..', '/dev/sda', '100/vm-100-disk-0.raw', 'vm-100-disk-0', '0.0.1.../x']) {
        await expectErrorCode('parameter', driver.info(bad));
        expect(() => driver.blockSource(bad)).toThrow();
      }
    });
  });
}
