/**
 * Remembers under which digest each chunk of the source is stored here, if the two storages use different keys. It is
 * only a cache: a copy checks that the chunk still exists, and reads the source for any chunk that is not listed.
 */
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { makeFolders, writeFileAtomic } from '../host/files.ts';
import { withPooledBuffer } from '../host/native/buffer-pool.ts';
import { chunksInFlight } from '../host/native/compute.ts';
import type { DataPaths } from '../host/paths.ts';
import type { DigestCache } from '../storage/datastore/copy.ts';
import type { DataKey } from '../storage/datastore/data-key.ts';
import { digestOf, type StoredBackup } from '../storage/datastore/datastore.ts';
import { digestSize, sha256, uniqueDigests } from '../storage/datastore/index-file.ts';
import type { TaskContext } from '../tasks/task.ts';
import { mapConcurrent } from '../util/map-concurrent.ts';

/** The file has a checksum, a hash of the fingerprints of both keys, and then the pairs of digests. */
export class StoredDigestCache implements DigestCache {
  private readonly path: string;
  private readonly earlier = new Map<string, Buffer>();
  private readonly used = new Map<string, Buffer>();
  private keyId: Buffer | undefined;

  constructor(paths: DataPaths, guestKey: string) {
    this.path = join(paths.root, 'standby-digests', guestKey);
  }

  /** Returns false if the file is missing, damaged or for other keys. Reads it only at the first call. */
  async load(sourceKey: DataKey | undefined, targetKey: DataKey | undefined): Promise<boolean> {
    if (this.keyId) return true;
    this.keyId = sha256(Buffer.from(`${sourceKey?.fingerprint} ${targetKey?.fingerprint}`));
    const file = await readFile(this.path).catch(() => Buffer.alloc(0));
    const digestAt = (number: number) => file.subarray(number * digestSize, (number + 1) * digestSize);
    if (!digestAt(0).equals(sha256(file.subarray(digestSize))) || !digestAt(1).equals(this.keyId))
      return false;
    for (let number = 2; number < file.length / digestSize; number += 2)
      this.earlier.set(digestAt(number).toString('hex'), digestAt(number + 1));
    return true;
  }

  /** Computes the source's digests for the chunks of a backup at this site, which is faster than fetching them again. */
  async learn(local: StoredBackup, sourceKey: DataKey | undefined, task: TaskContext): Promise<void> {
    for (const { filename } of local.files.filter((file) => file.filename.endsWith('idx'))) {
      const digests = uniqueDigests(await local.index(filename));
      let done = 0;
      await mapConcurrent(digests.length, chunksInFlight, async (number) => {
        task.signal.throwIfAborted();
        const own = digests[number] as string;
        const there = await withPooledBuffer(async (memory) =>
          digestOf(await local.chunk(own, memory), sourceKey),
        );
        this.earlier.set(there.toString('hex'), Buffer.from(own, 'hex'));
        task.progress(
          ++done / digests.length,
          msg`[standby.comparing] reading '${local.name}' to find known data`,
        );
      });
    }
  }

  get(sourceDigest: string): Buffer | undefined {
    return this.used.get(sourceDigest) ?? this.earlier.get(sourceDigest);
  }

  set(sourceDigest: string, targetDigest: Buffer): void {
    this.used.set(sourceDigest, targetDigest);
  }

  /** After a complete copy, the chunks that it did not need are dropped. */
  async save(isComplete: boolean): Promise<void> {
    if (!this.keyId) return;
    const pairs = new Map([...(isComplete ? [] : this.earlier), ...this.used]);
    const body = Buffer.alloc((1 + 2 * pairs.size) * digestSize);
    let offset = this.keyId.copy(body);
    for (const [source, target] of pairs) {
      offset += body.write(source, offset, 'hex');
      offset += target.copy(body, offset);
    }
    await makeFolders(dirname(this.path), 0o700);
    await writeFileAtomic(this.path, Buffer.concat([sha256(body), body]), { mode: 0o600 });
  }
}
