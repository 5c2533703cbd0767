/**
 * Conformance tests for a storage that two nodes share. A node must see what the other one has changed, even if
 * it has used the volume before and never released it.
 */
import { describe, expect, it } from 'vitest';
import {
  type Bench,
  type ConformanceNode,
  distinctFormats,
  expectErrorCode,
  MiB,
} from './conformance-bench.ts';

type OnOtherNode = <T>(work: (node: ConformanceNode) => Promise<T>) => Promise<T>;

export function twoNodeChecks(getBench: () => Bench): void {
  /** Registers a test that runs once for each image format, with a disk of VM 100 that holds the byte 1. */
  const check = (title: string, work: (disk: string, bench: Bench, there: OnOtherNode) => Promise<void>) =>
    it(title, async ({ skip }) => {
      const bench = getBench();
      const { shared, imageFormats } = bench.driver.capabilities;
      const { onOtherNode } = bench.subject;
      if (!shared) return skip('the storage is not shared');
      if (!onOtherNode) return skip('the test subject has no second node');
      for (const format of distinctFormats(imageFormats)) {
        const disk = await bench.allocate(100, format);
        await bench.subject.poke(disk, MiB, 1);
        await work(disk, bench, onOtherNode);
        for (const { name } of await bench.driver.list()) await bench.driver.remove(name);
      }
    });

  describe('two nodes', () => {
    check('hands a disk to the other node and back', async (disk, { driver, subject }, there) => {
      await driver.release?.(100);
      await there(async (node) => {
        expect(await node.peek(disk, MiB)).toBe(1);
        await node.poke(disk, MiB, 2);
        await node.driver.release?.(100);
      });
      expect(await subject.peek(disk, MiB)).toBe(2);
    });

    check(
      'uses the space that the other node has added to a disk',
      async (disk, { driver, subject }, there) => {
        if (!driver.capabilities.resize || (await driver.info(disk)).format === 'vmdk') return;
        await there(async (node) => {
          await node.driver.resize(disk, 16 * MiB);
          await node.poke(disk, 15 * MiB, 2);
        });
        expect([(await driver.info(disk)).size, await subject.peek(disk, 15 * MiB)]).toEqual([16 * MiB, 2]);
      },
    );

    check('does not write to the disk of another guest that got the space', async (disk, bench, there) => {
      const { format } = await bench.driver.info(disk);
      const foreign = await there(async ({ driver, poke }) => {
        await driver.remove(disk);
        await expectErrorCode('not-found', driver.info(disk));
        const name = await driver.allocate({ vmid: 101, format, size: 4 * MiB });
        await poke(name, MiB, 2);
        expect(await driver.allocate({ vmid: 100, format, size: 4 * MiB })).toBe(disk);
        return name;
      });
      await bench.subject.poke(disk, MiB, 3);
      expect(await there(async ({ peek }) => [await peek(foreign, MiB), await peek(disk, MiB)])).toEqual([
        2, 3,
      ]);
    });

    check(
      'writes on top of a snapshot that the other node has taken',
      async (disk, { driver, subject }, there) => {
        if (!driver.capabilities.snapshot.includes((await driver.info(disk)).format)) return;
        await there((node) => node.driver.snapshotCreate(disk, 'one'));
        await subject.poke(disk, MiB, 2);
        await there((node) => node.driver.snapshotRollback(disk, 'one'));
        expect(await subject.peek(disk, MiB)).toBe(1);
      },
    );
  });
}
