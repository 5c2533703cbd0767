/** Conformance tests for `StorageDriver.snapshotStreams`. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { type Bench, MiB } from './conformance-bench.ts';

const [first, second, third] = ['__sync_1__', '__sync_2__', '__sync_3__'];
const size = 16 * MiB;

/** `getOther` returns a second storage of the same type. */
export function snapshotStreamChecks(getBench: () => Bench, getOther: () => Promise<Bench['driver']>): void {
  it('replicates a subvolume as snapshot streams in both directions', async () => {
    const { signal } = new AbortController();
    const open = async (driver: Bench['driver']) => {
      await driver.activate();
      const name = await driver.allocate({ vmid: 100, format: 'subvol', size });
      const streams = driver.snapshotStreams;
      if (!streams) throw new Error('the driver has no snapshot streams');
      const file = async () => {
        await driver.prepare?.(name);
        return join(driver.path(name), 'file');
      };
      const write = async (text: string) => writeFile(await file(), text);
      return { driver, name, streams, write, read: async () => readFile(await file(), 'utf8') };
    };
    const [a, b] = [await open(getBench().driver), await open(await getOther())];
    const { name } = a;
    const transfer = async (from: typeof a, to: typeof a, snapshot: string, base?: string, end?: number) => {
      const chunks: Buffer[] = [];
      const step = { snapshot, base, size };
      await from.streams.send(name, step, async (bytes) => void chunks.push(bytes), signal);
      await to.streams.receive(name, step, Readable.from([Buffer.concat(chunks).subarray(0, end)]), signal);
      if (!to.streams.isLinear) await to.streams.restorePoint(name, snapshot);
    };
    await a.write('zero');
    await a.driver.snapshotCreate(name, 'early');
    await a.write('one');
    await a.streams.createPoint(name, first);
    await transfer(a, b, 'early');
    await b.write('stray');
    await transfer(a, b, first, 'early');
    expect(await b.streams.list(name)).toEqual(await a.streams.list(name));
    expect([await b.read(), (await b.driver.info(name)).size]).toEqual(['one', size]);

    await b.write('two');
    await b.streams.createPoint(name, second);
    await expect(transfer(b, a, second, first, -25)).rejects.toThrow();
    expect(await a.read()).toBe('one');
    await transfer(b, a, second, first);
    expect(await a.read()).toBe('two');
    await a.streams.restorePoint(name, first);
    expect(await a.read()).toBe('one');

    expect(await b.driver.snapshotList(name)).toEqual(['early']);
    await b.driver.snapshotRollback(name, 'early');
    await b.streams.createPoint(name, third);
    await expect(transfer(b, a, third, 'early', -25)).rejects.toThrow();
    expect(await a.read()).toBe('one');
    await transfer(b, a, third, 'early');
    expect(await a.read()).toBe('zero');
    await a.streams.removePoint(name, third);

    await b.driver.snapshotDelete(name, 'early');
    expect(await b.streams.list(await b.driver.rename(name, 101))).toEqual([]);
  });
}
