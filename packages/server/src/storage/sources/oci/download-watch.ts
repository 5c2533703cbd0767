/** skopeo reports no progress to a pipe and waits forever for a silent registry, so its directory is watched instead. */
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { every } from '../../../host/every.ts';
import type { TaskContext } from '../../../tasks/task.ts';

export interface WatchedDownload {
  readonly folder: string;
  /** The image's reference, for messages. */
  readonly name: string;
  /** Receives the bytes that have arrived since its last call. A rejection ends the download. */
  readonly takeSpace?: (bytes: number) => Promise<void>;
  readonly idleTimeoutMs?: number;
  readonly intervalMs?: number;
}

/** A caching registry can fetch a whole layer before it sends the first byte. */
const defaultIdleTimeoutMs = 600_000;

async function bytesIn(folder: string): Promise<number> {
  // skopeo renames each file when it is complete.
  const sizeOf = async (name: string) => (await stat(join(folder, name)).catch(() => undefined))?.size ?? 0;
  return (await Promise.all((await readdir(folder)).map(sizeOf))).reduce((sum, size) => sum + size, 0);
}

/** Reports the bytes that `download` writes to the folder. Aborts it and rejects if none arrive for too long. */
export async function watchDownload(
  { folder, name, takeSpace, idleTimeoutMs = defaultIdleTimeoutMs, intervalMs = 200 }: WatchedDownload,
  task: Pick<TaskContext, 'signal' | 'progress'>,
  download: (signal: AbortSignal) => Promise<unknown>,
): Promise<void> {
  const stalled = new AbortController();
  const full = new AbortController();
  let takenBytes = 0;
  let last = { bytes: 0, at: performance.now() };
  const watch = every('the progress of a pull', intervalMs, async () => {
    const bytes = await bytesIn(folder);
    if (bytes > takenBytes)
      await takeSpace?.(bytes - takenBytes).catch((error: unknown) => full.abort(error));
    takenBytes = Math.max(takenBytes, bytes);
    if (bytes !== last.bytes) last = { bytes, at: performance.now() };
    else if (performance.now() - last.at > idleTimeoutMs) stalled.abort();
    // The total is unknown, because a request for the platform's manifest would count against a pull limit.
    task.progress(0, msg`[oci.downloaded] downloaded ${readableSize(bytes)}`);
  });
  try {
    await download(AbortSignal.any([task.signal, stalled.signal, full.signal]));
  } catch (cause) {
    full.signal.throwIfAborted();
    if (!stalled.signal.aborted) throw cause;
    const text = msg`[oci.stalled] the registry has sent no data of '${name}' for ${Math.round(idleTimeoutMs / 1000)} s. Check the connection to it, and try again`;
    throw new RyokanError('failed', text, { cause });
  } finally {
    await watch.stop();
  }
}
