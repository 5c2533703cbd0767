/**
 * Conformance suite that every storage driver must pass. A driver's test calls `driverConformance` with a
 * function that creates a fresh, empty storage. Operations that the driver does not declare in its
 * capabilities must fail with 'unsupported'.
 */
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { StorageDriver } from '../core/driver.ts';
import { Bench, type ConformanceSubject, expectErrorCode, fileNames, MiB } from './conformance-bench.ts';
import { fileChecks } from './conformance-files.ts';
import { imageChecks } from './conformance-images.ts';
import { lunChecks } from './conformance-luns.ts';
import { snapshotChecks } from './conformance-snapshots.ts';
import { trashChecks } from './conformance-trash.ts';
import { twoNodeChecks } from './conformance-two-nodes.ts';

export { type ConformanceSubject, imageChecks, lunChecks, trashChecks, twoNodeChecks };

type Part = (getBench: () => Bench) => void;

/**
 * Registers the conformance tests for a driver. `parts` defaults to all of them. Pass a subset when testing a
 * second configuration of the same driver.
 */
export function driverConformance(
  name: string,
  createSubject: () => Promise<ConformanceSubject>,
  parts: readonly Part[] = [
    stateChecks,
    imageChecks,
    snapshotChecks,
    trashChecks,
    fileChecks,
    nameChecks,
    twoNodeChecks,
  ],
): void {
  describe(`storage driver ${name}`, () => {
    let bench: Bench;
    const getBench = () => bench;

    beforeEach(async () => {
      bench = new Bench(await createSubject(), await mkdtemp(join(tmpdir(), 'ryokan-conformance-')));
      await bench.driver.activate();
    });
    afterEach(async () => {
      await bench.subject.cleanup();
      await rm(bench.folder, { recursive: true });
    });

    for (const part of parts) part(getBench);
  });
}

function stateChecks(getBench: () => Bench): void {
  describe('activation and status', () => {
    it('keeps its volumes across repeated activation and deactivation', async () => {
      const bench = getBench();
      const volume = await bench.allocate(100);
      await bench.driver.activate();
      await bench.driver.deactivate();
      await bench.driver.deactivate();
      await bench.driver.activate();
      expect((await bench.driver.info(volume)).name).toBe(volume);
    });

    it('reports total, used and available space', async () => {
      const bench = getBench();
      const { total, used, available, active } = await bench.driver.status();
      expect(active).toBe(true);
      for (const value of [total, used, available]) expect(Number.isSafeInteger(value)).toBe(true);
      expect(total).toBeGreaterThan(0);
      expect(used + available).toBeLessThanOrEqual(total);
    });

    it('declares at least one content type and consistent image formats', () => {
      const bench = getBench();
      const { content, imageFormats, snapshot, linkedClone } = bench.driver.capabilities;
      expect(content.length).toBeGreaterThan(0);
      if (content.includes('images')) expect(imageFormats.length).toBeGreaterThan(0);
      for (const format of [...snapshot, ...linkedClone]) expect(imageFormats).toContain(format);
    });
  });
}

function nameChecks(getBench: () => Bench): void {
  describe('volume names', () => {
    it('reports a missing volume as not found on info, remove and resize', async () => {
      const bench = getBench();
      const volume = await bench.allocate(100);
      await bench.driver.remove(volume);
      await expectErrorCode('not-found', bench.driver.info(volume));
      await expectErrorCode('not-found', bench.driver.remove(volume));
      if (bench.driver.capabilities.resize)
        await expectErrorCode('not-found', bench.driver.resize(volume, 8 * MiB));
    });

    it('rejects malformed volume names', async () => {
      const bench = getBench();
      for (const bad of [
        '',
        '..',
        '../x',
        '/etc/passwd',
        'iso/../x',
        '100/../x.raw',
        'iso/x\0.iso',
        'a'.repeat(5000),
      ]) {
        await expectErrorCode('parameter', bench.driver.info(bad));
        await expectErrorCode('parameter', bench.driver.remove(bad));
        expect(() => bench.driver.path(bad)).toThrow(RyokanError);
        expect(() => bench.driver.blockSource(bad)).toThrow(RyokanError);
      }
    });

    it('resolves a volume to a local path if the driver declares localPath', async () => {
      const bench = getBench();
      const volume = await bench.allocate(100);
      if (bench.driver.capabilities.localPath) {
        expect(bench.driver.path(volume).startsWith('/')).toBe(true);
        await bench.driver.prepare?.(volume);
        const stats = await stat(bench.driver.path(volume));
        expect(stats.isFile() ? stats.size : bench.defaultFormat()).not.toBe(0);
        expect(['file', 'host_device']).toContain(bench.driver.blockSource(volume).driver);
      } else await expectErrorCode('unsupported', async () => bench.driver.path(volume));
    });

    it('makes new volumes visible to other processes', async () => {
      const bench = getBench();
      const volume = await bench.allocate(100);
      expect((await bench.subject.other.info(volume)).name).toBe(volume);
      expect(await bench.subject.other.list()).toHaveLength(1);
    });
  });

  it('filters the volume list by content type and owner', async () => {
    const bench = getBench();
    const images = [await bench.allocate(100), await bench.allocate(101)];
    const files = [];
    for (const content of bench.contents()) files.push(await bench.adopt(content));
    const names = async (filter: Parameters<StorageDriver['list']>[0]) =>
      (await bench.driver.list(filter)).map((info) => info.name).sort();
    expect(await names({})).toEqual([...images, ...files].sort());
    expect(await names({ content: 'images' })).toEqual([...images].sort());
    expect(await names({ content: 'images', vmid: 101 })).toEqual([images[1]]);
    for (const content of bench.contents()) {
      expect(await names({ content })).toEqual([`${content}/${fileNames[content]}`]);
    }
  });
}
