/**
 * A seeded model test of garbage collection with a cache. Another program changes the backups in a bucket, two nodes
 * collect garbage, and their caches are damaged and swapped. Each collection must leave exactly the chunks in use.
 */
import assert from 'node:assert/strict';
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { chunkSize, DynamicIndex, FixedIndex, sha256 } from '../../../index-file.ts';
import { manifestFile } from '../../../manifest.ts';
import { BucketDatastore } from '../../bucket-datastore.ts';
import type { ObjectStore } from '../../client.ts';
import { chunkKey, chunksFolder } from '../../layout.ts';
import type { StoredObject } from '../../responses.ts';
import type { IndexCacheOptions } from '../files.ts';

/** Changes an entry of a listing. `first` is the entry with which the key was first listed. */
type Quirk = (object: StoredObject, first: StoredObject) => StoredObject;

export const listingQuirks = {
  unchanged: (object) => object,
  'constant times': (object) => ({ ...object, modifiedMs: 0 }),
  'constant ETags and times': (object) => ({ ...object, etag: '0'.repeat(32), modifiedMs: 0 }),
  'neither ETags nor times': ({ key, size }) => ({ key, size }),
  'ETags that survive a replacement': (object, { etag }) => ({ ...object, etag }),
  'such ETags and no times': ({ key, size }, { etag }) => ({ key, size, etag }),
} satisfies Record<string, Quirk>;

export interface CacheModel {
  readonly client: ObjectStore;
  readonly prefix: string;
  /** An empty directory for the caches. */
  readonly folder: string;
  readonly quirk: Quirk;
  readonly seed: number;
  readonly steps: number;
}

export interface IndexReads {
  downloads: number;
  headerReads: number;
}

/** The UUID and the time are always the same, so only the checksum in the header differs between two indexes. */
export function indexOf(filename: string, digests: readonly Buffer[]): Buffer {
  const uuid = Buffer.alloc(16);
  if (filename.endsWith('.fidx'))
    return new FixedIndex(digests.length * chunkSize, Buffer.concat(digests)).encode(0, uuid);
  const index = new DynamicIndex();
  for (const digest of digests) index.add(digest, 1);
  return index.encode(0, uuid);
}

/** Returns the reads of indexes in a last collection, whose cache is intact and up to date. */
export async function runCacheModel(model: CacheModel): Promise<IndexReads> {
  const run = new ModelRun(model);
  for (let step = 0; step < model.steps; step++) await run.step();
  const folder = join(model.folder, 'last');
  await run.collect({ folder });
  return run.collect({ folder });
}

class ModelRun {
  private readonly random: () => number;
  /** The digests of each backup in the bucket, in hex. */
  private readonly backups = new Map<string, string[]>();
  private readonly firstEntries = new Map<string, StoredObject>();

  constructor(private readonly model: CacheModel) {
    this.random = seededRandom(model.seed * 7919);
  }

  private below = (limit: number): number => Math.floor(this.random() * limit);
  private pick = <T>(items: readonly T[]): T => items[this.below(items.length)] as T;
  private anyCache = (): string => join(this.model.folder, this.pick(['node1', 'node1', 'node2']));

  async step(): Promise<void> {
    const choice = this.random();
    if (choice < 0.45) await this.writeBackup();
    else if (choice < 0.58) await this.removeBackup();
    else if (choice < 0.7) await this.damageCache();
    else {
      const limits = this.pick([{}, {}, {}, {}, { maxBytes: 4096 }, { minFreeBytes: Number.MAX_VALUE }]);
      await this.collect({ folder: this.anyCache(), ...limits });
    }
  }

  /** There are few names, so a backup often replaces one of the same name and size. */
  private async writeBackup(): Promise<void> {
    const { client, prefix } = this.model;
    const group = this.pick(['vm/100', 'vm/100', 'ct/101', 'ns/office/vm/100']);
    const name = `${group}/2026-01-0${1 + this.below(5)}T00:00:00Z`;
    const digests = Array.from({ length: 4 }, (_, place) =>
      sha256(Buffer.from(`${place} ${this.below(2 + place ** 3)}`)),
    );
    const inHex = digests.map((digest) => digest.toString('hex'));
    for (const digest of inHex) await client.put(prefix + chunkKey(digest), Buffer.from('chunk'));
    await client.put(prefix + indexPathOf(name), indexOf(indexPathOf(name), digests));
    await client.put(`${prefix}${name}/${manifestFile}`, Buffer.from('manifest'));
    this.backups.set(name, inHex);
  }

  private async removeBackup(): Promise<void> {
    const { client, prefix } = this.model;
    const name = this.pick([...this.backups.keys()]);
    if (!this.backups.delete(name)) return;
    await client.remove(`${prefix}${name}/${manifestFile}`);
    await client.remove(prefix + indexPathOf(name));
  }

  private async damageCache(): Promise<void> {
    const folder = this.anyCache();
    const files = (await readdir(folder).catch(() => [])).map((name) => join(folder, name));
    // This ends the fault of a file in the place of the directory.
    if (files.length === 0) return rm(folder, { recursive: true, force: true });
    const file = this.pick(files);
    const content = await readFile(file).catch(() => Buffer.alloc(0));
    if (content.length < 100) return;
    const replace = async (path: string, create: () => Promise<unknown>) => {
      await rm(path, { recursive: true, force: true });
      await create();
    };
    const other = this.anyCache();
    // The runs are at the end of the file, and a change in them still parses.
    const changed = Buffer.from(content).fill(0, content.length - 33 - this.below(60), content.length - 32);
    await this.pick([
      () => writeFile(file, content.subarray(0, this.below(content.length))),
      () => writeFile(file, changed),
      () => writeFile(file, changed),
      () => Promise.all(files.map((path) => replace(path, () => writeFile(path, content)))),
      () => replace(file, () => mkdir(file)),
      () => replace(folder, () => writeFile(folder, '')),
      async () => other === folder || replace(other, () => cp(folder, other, { recursive: true })),
    ])();
  }

  async collect(cache: IndexCacheOptions): Promise<IndexReads> {
    const { client, prefix } = this.model;
    const reads = { downloads: 0, headerReads: 0 };
    const indexCache = { minFreeBytes: 0, ...cache };
    const options = { prefix, indexCache, exclusive: <T>(work: () => Promise<T>) => work() };
    await client.put(`${prefix}.collect`, Buffer.from('1'));
    await new BucketDatastore(this.withQuirk(reads), 'bucket', options).collect();
    const left = (await client.list(prefix + chunksFolder)).map(({ key }) => key.slice(-64));
    const used = new Set([...this.backups.values()].flat());
    assert.deepEqual(left.sort(), [...used].sort(), `the chunks differ with the seed ${this.model.seed}`);
    return reads;
  }

  private withQuirk(reads: IndexReads): ObjectStore {
    const { client, quirk } = this.model;
    const change = (object: StoredObject) => {
      const first = this.firstEntries.get(object.key) ?? object;
      this.firstEntries.set(object.key, first);
      return quirk(object, first);
    };
    return {
      get(key, firstBytes) {
        if (key.endsWith('idx')) reads[firstBytes === undefined ? 'downloads' : 'headerReads']++;
        return client.get(key, firstBytes);
      },
      has: (key, minBytes) => client.has(key, minBytes),
      put: (key, data) => client.put(key, data),
      remove: (key) => client.remove(key),
      list: async (prefix) => (await client.list(prefix)).map(change),
      listPages: (prefix) => client.listPages(prefix),
    };
  }
}

const indexPathOf = (name: string): string =>
  `${name}/${name.startsWith('ct/') ? 'root.pxar.didx' : 'drive-scsi0.img.fidx'}`;
