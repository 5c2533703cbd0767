/** Writes an upload to disk in large pieces, while the next piece arrives. */
import { type FileHandle, open } from 'node:fs/promises';
import { Writable } from 'node:stream';

/** TLS delivers 16 KiB at a time, and each write costs a round trip through the thread pool. */
const batchBytes = 1024 ** 2;
/** The task syncs the file, which takes as long as the upload itself unless the disk has been writing all along. */
const syncBytes = 64 * 1024 ** 2;

/** Creates the file, which must not exist. The stream fails if a write or a sync does. */
export function spoolWriter(path: string): Writable {
  let file: FileHandle | undefined;
  let batch: Buffer[] = [];
  let [batched, unsynced] = [0, 0];
  let writing: Promise<void> = Promise.resolve();
  let syncing: Promise<void> | undefined;
  const fail = (error: Error) => void stream.destroy(error);

  async function store(handle: FileHandle, chunks: Buffer[], bytes: number): Promise<void> {
    const { bytesWritten } = await handle.writev(chunks);
    // A full disk first causes a short write. Writing the rest reports the reason.
    if (bytesWritten < bytes) await handle.appendFile(Buffer.concat(chunks).subarray(bytesWritten));
    unsynced += bytes;
    if (unsynced < syncBytes || syncing) return;
    unsynced = 0;
    // The kernel reports a write error only once, so the task's own sync would not see it.
    syncing = handle.datasync().then(() => {
      syncing = undefined;
    }, fail);
  }

  /** Waits for the previous batch, and starts writing the current one. */
  async function flush(): Promise<void> {
    await writing;
    if (file && batched > 0 && !stream.destroyed) writing = store(file, batch, batched).catch(fail);
    [batch, batched] = [[], 0];
  }

  const stream = new Writable({
    highWaterMark: batchBytes,
    construct(done) {
      open(path, 'wx', 0o600).then((handle) => {
        file = handle;
        done();
      }, done);
    },
    write(chunk: Buffer, _encoding, done) {
      batch.push(chunk);
      batched += chunk.length;
      if (batched < batchBytes) done();
      else flush().then(() => done(), done);
    },
    final(done) {
      flush()
        .then(() => writing)
        .then(() => syncing)
        .then(() => file?.close())
        .then(() => done(), done);
    },
    destroy(error, done) {
      (file?.close() ?? Promise.resolve()).then(
        () => done(error),
        (cause: Error) => done(error ?? cause),
      );
    },
  });
  return stream;
}
