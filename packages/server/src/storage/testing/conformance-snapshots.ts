/** Conformance tests for snapshots and linked clones. Part of driver-conformance.ts. */

import { describe, expect, it } from 'vitest';
import type { VolumeFormat } from '../core/driver.ts';
import { keepsSnapshots, snapshotFormats } from '../core/volumes.ts';
import { type Bench, diskNumber, distinctFormats, expectErrorCode, MiB } from './conformance-bench.ts';

/** Expected first byte of three blocks in each snapshot of the tree that `makeTree` builds. */
const tree = {
  root: [1, 0, 0],
  left: [2, 2, 0],
  'left-2': [3, 2, 0],
  right: [4, 4, 0],
  'right-2': [5, 4, 5],
};

/**
 * Creates a volume with two snapshot branches:
 * - root -> left -> left-2
 * - root -> right -> right-2 -> current state, in which the first block holds 9
 */
async function makeTree(bench: Bench, format: VolumeFormat): Promise<string> {
  const volume = await bench.allocate(100, format);
  const block = (index: number) => index * MiB;
  const step = async (name: keyof typeof tree, writes: readonly number[]) => {
    for (const index of writes) await bench.subject.poke(volume, block(index), tree[name][index] ?? 0);
    await bench.driver.snapshotCreate(volume, name);
  };
  await step('root', [0]);
  await step('left', [0, 1]);
  await step('left-2', [0]);
  await bench.driver.snapshotRollback(volume, 'root');
  await step('right', [0, 1]);
  await step('right-2', [0, 2]);
  await bench.subject.poke(volume, 0, 9);
  return volume;
}

async function peekAll(bench: Bench, volume: string): Promise<number[]> {
  const found: number[] = [];
  for (const index of [0, 1, 2]) found.push(await bench.subject.peek(volume, index * MiB));
  return found;
}

/** `getBench` returns the storage for the current test. */
export function snapshotChecks(getBench: () => Bench): void {
  describe('snapshots', () => {
    it('rejects snapshot operations on formats without snapshot support', async ({ skip }) => {
      const bench = getBench();
      const { capabilities } = bench.driver;
      const formats = capabilities.imageFormats.filter((format) => !keepsSnapshots(capabilities, format));
      skip(formats.length === 0, 'all formats of the driver support snapshots');
      for (const format of formats) {
        const volume = await bench.allocate(100, format);
        await expectErrorCode('unsupported', bench.driver.snapshotCreate(volume, 'before'));
        await expectErrorCode('unsupported', bench.driver.snapshotDelete(volume, 'before'));
        await expectErrorCode('unsupported', bench.driver.snapshotRollback(volume, 'before'));
        await expectErrorCode('unsupported', bench.driver.snapshotList(volume));
      }
    });

    it('creates, rolls back to and deletes snapshots', async ({ skip }) => {
      const bench = getBench();
      skip(bench.driver.capabilities.snapshot.length === 0, 'the driver has no snapshots');
      for (const format of distinctFormats(snapshotFormats(bench.driver.capabilities))) {
        const volume = await bench.allocate(100, format);
        expect(await bench.driver.snapshotList(volume)).toEqual([]);
        await bench.subject.poke(volume, 0, 1);
        await bench.driver.snapshotCreate(volume, 'one');
        await bench.subject.poke(volume, 0, 2);
        await bench.driver.snapshotCreate(volume, 'two-b');
        await bench.subject.poke(volume, 0, 3);
        expect(await bench.driver.snapshotList(volume)).toEqual(['one', 'two-b']);
        await expectErrorCode('exists', bench.driver.snapshotCreate(volume, 'one'));
        if (bench.driver.capabilities.rollbackToNewestOnly) {
          const error = await expectErrorCode('state', bench.driver.snapshotRollback(volume, 'one'));
          expect(error.message).toContain('two-b');
          expect(await bench.subject.peek(volume, 0)).toBe(3);
        } else {
          await bench.driver.snapshotRollback(volume, 'one');
          expect(await bench.subject.peek(volume, 0)).toBe(1);
        }
        await bench.driver.snapshotRollback(volume, 'two-b');
        expect(await bench.subject.peek(volume, 0)).toBe(2);
        await bench.driver.snapshotDelete(volume, 'two-b');
        expect(await bench.driver.snapshotList(volume)).toEqual(['one']);
        expect(await bench.subject.peek(volume, 0)).toBe(2);
        await expectErrorCode('not-found', bench.driver.snapshotDelete(volume, 'two-b'));
        await expectErrorCode('not-found', bench.driver.snapshotRollback(volume, 'two-b'));
        await bench.driver.remove(volume);
      }
    });

    it.for(Object.keys(tree))(
      'deletes %s from a snapshot tree without affecting the other snapshots',
      async (deleted, { skip }) => {
        const bench = getBench();
        skip(bench.driver.capabilities.rollbackToNewestOnly === true, 'the driver has no snapshot trees');
        skip(bench.driver.capabilities.snapshot.length === 0, 'the driver has no snapshots');
        for (const format of distinctFormats(snapshotFormats(bench.driver.capabilities))) {
          const volume = await makeTree(bench, format);
          await bench.driver.snapshotDelete(volume, deleted);
          expect(await bench.subject.peek(volume, 0)).toBe(9);
          const kept = Object.entries(tree).filter(([name]) => name !== deleted);
          expect((await bench.driver.snapshotList(volume)).sort()).toEqual(kept.map(([name]) => name).sort());
          for (const [name, blocks] of kept) {
            await bench.driver.snapshotRollback(volume, name);
            expect([name, ...(await peekAll(bench, volume))]).toEqual([name, ...blocks]);
          }
          await bench.driver.remove(volume);
          expect(await bench.driver.list()).toEqual([]);
        }
      },
    );

    it('keeps the current data when all snapshots are deleted one by one', async ({ skip }) => {
      const bench = getBench();
      skip(bench.driver.capabilities.rollbackToNewestOnly === true, 'the driver has no snapshot trees');
      skip(bench.driver.capabilities.snapshot.length === 0, 'the driver has no snapshots');
      for (const format of distinctFormats(snapshotFormats(bench.driver.capabilities))) {
        const volume = await makeTree(bench, format);
        for (const name of ['root', 'right', 'left', 'left-2', 'right-2']) {
          await bench.driver.snapshotDelete(volume, name);
        }
        expect(await peekAll(bench, volume)).toEqual([9, 4, 5]);
        expect(await bench.driver.snapshotList(volume)).toEqual([]);
        await bench.driver.remove(volume);
      }
    });

    it('keeps a linked clone attached to its base across snapshot operations', async ({ skip }) => {
      const bench = getBench();
      const { snapshot, linkedClone, independentClones } = bench.driver.capabilities;
      const format = snapshot.find(
        (candidate) => linkedClone.includes(candidate) && !independentClones.includes(candidate),
      );
      if (!format) return skip('the driver has no format with both snapshots and dependent clones');
      const base = await bench.driver.makeBase(await bench.allocate(100, format));
      const clone = await bench.driver.linkedClone(base, 101);
      await bench.driver.snapshotCreate(clone, 'one');
      await bench.driver.snapshotCreate(clone, 'two');
      expect(await bench.driver.info(clone)).toMatchObject({ name: clone, parent: base });
      await expectErrorCode('state', bench.driver.remove(base));
      await bench.driver.snapshotDelete(clone, 'one');
      await bench.driver.snapshotRollback(clone, 'two');
      expect(await bench.driver.info(clone)).toMatchObject({ name: clone, parent: base });
      await bench.driver.remove(clone);
      await bench.driver.remove(base);
    });

    it('provides layers if and only if it declares layer-based live snapshots', async () => {
      const { capabilities, layers } = getBench().driver;
      expect(layers !== undefined).toBe(capabilities.liveSnapshot === 'layers');
    });

    it('restores the previous image size on rollback', async ({ skip }) => {
      const bench = getBench();
      const format = bench.driver.capabilities.snapshot[0];
      if (!format) return skip('the driver has no snapshots');
      skip(!bench.driver.capabilities.resize, 'the driver cannot resize images');
      const volume = await bench.allocate(100, format);
      await bench.driver.snapshotCreate(volume, 'small');
      await bench.driver.resize(volume, 8 * MiB);
      await bench.driver.snapshotRollback(volume, 'small');
      expect((await bench.driver.info(volume)).size).toBe(4 * MiB);
    });

    it('rejects invalid snapshot names and missing volumes', async ({ skip }) => {
      const bench = getBench();
      const format = bench.driver.capabilities.snapshot[0];
      if (!format) return skip('the driver has no snapshots');
      const volume = await bench.allocate(100, format);
      for (const bad of ['', '1', '-d', 'a b', 'a/b', 'x'.repeat(41), 'ü']) {
        await expectErrorCode('parameter', bench.driver.snapshotCreate(volume, bad));
        await expectErrorCode('parameter', bench.driver.snapshotDelete(volume, bad));
      }
      await bench.driver.remove(volume);
      await expectErrorCode('not-found', bench.driver.snapshotCreate(volume, 'one'));
      await expectErrorCode('not-found', bench.driver.snapshotList(volume));
    });
  });

  describe('linked clones', () => {
    it('rejects formats without linked clone support', async ({ skip }) => {
      const bench = getBench();
      const { imageFormats, linkedClone } = bench.driver.capabilities;
      const formats = imageFormats.filter((format) => !linkedClone.includes(format));
      skip(formats.length === 0, 'all formats of the driver support linked clones');
      for (const format of formats) {
        const volume = await bench.allocate(100, format);
        await expectErrorCode('unsupported', bench.driver.makeBase(volume));
        await expectErrorCode('unsupported', bench.driver.linkedClone(volume, 101));
        expect((await bench.driver.info(volume)).name).toBe(volume);
      }
    });

    it('clones a base image and blocks its removal while clones depend on it', async ({ skip }) => {
      const bench = getBench();
      skip(bench.driver.capabilities.linkedClone.length === 0, 'the driver has no linked clones');
      for (const format of distinctFormats(bench.driver.capabilities.linkedClone)) {
        const volume = await bench.allocate(100, format);
        await bench.subject.poke(volume, 0, 7);
        await expectErrorCode('state', bench.driver.linkedClone(volume, 101));
        const base = await bench.driver.makeBase(volume);
        await expectErrorCode('not-found', bench.driver.info(volume));
        expect(await bench.driver.info(base)).toMatchObject({ name: base, vmid: 100, size: 4 * MiB });
        await expectErrorCode('state', bench.driver.makeBase(base));
        await expectErrorCode('state', bench.driver.resize(base, 8 * MiB));

        const clone = await bench.driver.linkedClone(base, 101);
        const isIndependent = bench.driver.capabilities.independentClones.includes(format);
        expect(await bench.driver.info(clone)).toMatchObject({ name: clone, vmid: 101, size: 4 * MiB });
        expect((await bench.driver.info(clone)).parent).toBe(isIndependent ? undefined : base);
        expect(await bench.driver.list({ vmid: 101 })).toEqual([await bench.driver.info(clone)]);
        expect(await bench.subject.peek(clone, 0)).toBe(7);
        await bench.subject.poke(clone, 0, 8);
        expect(await bench.subject.peek(clone, 0)).toBe(8);
        expect(await bench.subject.peek(base, 0)).toBe(7);

        const second = await bench.driver.linkedClone(base, 101);
        expect(diskNumber(second)).toBe(diskNumber(clone) + 1);
        if (isIndependent) {
          await bench.driver.remove(base);
          expect(await bench.subject.peek(clone, 0)).toBe(8);
          expect(await bench.subject.peek(second, 0)).toBe(7);
        } else {
          const error = await expectErrorCode('state', bench.driver.remove(base));
          expect(error.message).toContain(clone);
        }
        await bench.driver.remove(clone);
        await bench.driver.remove(second);
        if (!isIndependent) await bench.driver.remove(base);
        expect(await bench.driver.list()).toEqual([]);
      }
    });

    it('does not reuse the disk number of a base image', async ({ skip }) => {
      const bench = getBench();
      const format = bench.driver.capabilities.linkedClone[0];
      if (!format) return skip('the driver has no linked clones');
      await bench.driver.makeBase(await bench.allocate(100, format));
      expect(diskNumber(await bench.allocate(100, format))).toBe(1);
    });

    it('fails if the base image does not exist', async ({ skip }) => {
      const bench = getBench();
      const format = bench.driver.capabilities.linkedClone[0];
      if (!format) return skip('the driver has no linked clones');
      const base = await bench.driver.makeBase(await bench.allocate(100, format));
      await bench.driver.remove(base);
      await expectErrorCode('not-found', bench.driver.linkedClone(base, 101));
      await expectErrorCode('not-found', bench.driver.makeBase(base));
    });
  });
}
