/**
 * Exposes images on the node's storages as raw disks over NBD, which gives uniform access to every format and
 * protocol that QEMU supports.
 */

import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isNoSpace } from '../../host/files.ts';
import { reuseFreedMemoryEnv } from '../../host/native/allocator.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { ioniceCommand } from '../../host/process/ionice.ts';
import type { ImageSource } from '../core/driver.ts';
import { waitForNbdServer } from '../sources/import/foreign-image.ts';
import { stagingPath } from '../sources/uploads/staging.ts';
import { stagedFileUndo } from '../sources/uploads/undos.ts';
import { NbdClient } from './nbd/client.ts';
import { NbdRequestError } from './nbd/errors.ts';
import { imageOptions, keyObjects } from './qemu-img.ts';
import { snapshotViewOptions } from './snapshot-view.ts';

/** Time between the end of a connection and the report that qemu-nbd has exited. */
const exitDelayMs = 2000;
/** Time that qemu-nbd gets to close an image on another host. */
const closeTimeoutMs = 10_000;

export interface ServeOptions {
  /** Display name of the image, used in messages. */
  readonly name: string;
  /** Runtime directory of the node, in which the socket is created. */
  readonly run: string;
  readonly writable?: boolean;
  /**
   * True if another program has the image open but rarely writes to it. An example is the state volume of a
   * running TPM.
   */
  readonly inUse?: boolean;
  /** Fails if another program has the image open for writing, and keeps one from opening it. Only for a read-only image. */
  readonly excludesWriters?: boolean;
  /** I/O priority. See host/process/ionice.ts. */
  readonly ionice?: number | undefined;
  readonly signal: AbortSignal;
  undo(name: string, args: Readonly<Record<string, string>>): void;
}

/** Opens an image and runs `work` on it. All writes are durable once the promise resolves. */
export async function withImage<T>(
  image: ImageSource,
  options: ServeOptions,
  work: (disk: NbdClient) => Promise<T>,
): Promise<T> {
  const folder = stagingPath(options.run);
  options.undo(stagedFileUndo, { path: folder });
  await mkdir(folder, { mode: 0o700 });
  const socket = join(folder, 'nbd');
  const [done, killed] = [new AbortController(), new AbortController()];
  const access = options.writable ? ['--discard=unmap', '--cache=writeback'] : ['--read-only', '--shared=0'];
  const view = await snapshotViewOptions(image, folder);
  // qemu-nbd has no option for this lock. Without rules, blkdebug passes all requests through.
  const own = options.excludesWriters
    ? `driver=blkdebug,unshare-child-perms.0=write,${imageOptions(image, 'image.')}`
    : imageOptions(image);
  const opened = `${view ?? own}${options.inUse ? ',force-share=on' : ''}`;
  // `--load-snapshot` implies read-only access.
  const state =
    image.snapshot === undefined || view !== undefined
      ? []
      : [`--load-snapshot=snapshot.name=${image.snapshot}`];
  const exportArgs = [...access, ...state, `--socket=${socket}`, '--image-opts', opened];
  const args = ['--persistent', ...keyObjects(image), ...exportArgs];
  const { ionice } = options;
  const [program, commandArgs] =
    ionice === undefined ? ['qemu-nbd', args] : ioniceCommand(ionice, ['qemu-nbd', ...args]);
  const server = run(program, commandArgs, {
    signal: AbortSignal.any([options.signal, killed.signal]),
    terminate: done.signal,
    waitForExitOnAbort: true,
    env: { ...process.env, LC_ALL: 'C.UTF-8', ...reuseFreedMemoryEnv },
    // While qemu-nbd is paused, pending writes wait in this process.
    ...(options.writable ? { mustWait: image.mustWait } : {}),
  });
  const ended = server.then(
    () => undefined,
    (error: unknown) => error,
  );
  let disk: NbdClient | undefined;
  try {
    await waitForNbdServer(socket, ended, options.signal);
    disk = await NbdClient.connect(socket);
    try {
      const result = await work(disk);
      if (options.writable) await disk.flush();
      return result;
    } finally {
      disk.close();
    }
  } catch (error) {
    if (options.signal.aborted || error instanceof RyokanError) throw error;
    // `work` also uses other files, images and connections.
    if (disk && !disk.hasRaised(error)) throw error;
    // The output of a server that keeps running is not the cause. It complains about every client that disconnects.
    const end =
      error instanceof NbdRequestError ? undefined : await Promise.race([ended, sleep(exitDelayMs)]);
    throw imageFailure(options.name, error, end);
  } finally {
    // Ceph keeps the lock of a killed client for 30 seconds, during which nothing can write to the image or remove it.
    (['file', 'host_device'].includes(image.source.driver) ? killed : done).abort();
    const timer = setTimeout(() => killed.abort(), closeTimeoutMs);
    await ended;
    clearTimeout(timer);
    await rm(folder, { recursive: true, force: true });
  }
}

/** Describes an error that this image has caused. `end` is the error with which qemu-nbd has exited by itself, if any. */
export function imageFailure(name: string, cause: unknown, end?: unknown): RyokanError {
  if (isNoSpace(cause))
    return new RyokanError('no-space', msg`[storage.imageFull] the storage of '${name}' is full`, {
      cause,
    });
  const reason = end === undefined ? messageOf(cause) : `${messageOf(cause)} (${exitReason(end)})`;
  return new RyokanError(
    'failed',
    msg`[storage.imageAccess] '${name}' could not be read or written: ${reason}`,
    { cause },
  );
}

function exitReason(end: unknown): string {
  if (!(end instanceof ExecError)) return messageOf(end);
  // The connection that checks whether qemu-nbd is ready makes it print this.
  const lines = end.stderr
    .trim()
    .split('\n')
    .filter((line) => !line.includes('option negotiation failed'));
  return lines.slice(-3).join('; ') || end.message;
}
