/** Images of the node's own storages, handed out as raw disks over NBD: one way for all formats and places that QEMU knows. */
import { type FileHandle, mkdir, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { beginWriteBack } from '../../host/native/write-back.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { politely } from '../../host/process/ionice.ts';
import type { ImageSource } from '../driver.ts';
import { untilServed } from '../import/foreign-image.ts';
import { NbdClient } from '../nbd/client.ts';
import { stagingPath } from '../uploads/staging.ts';
import { stagedFileUndo } from '../uploads/undos.ts';
import { imageOptions, keyObjects } from './qemu-img.ts';

export interface ServeOptions {
  /** How people know the image, for messages. */
  readonly name: string;
  /** The node's folder for sockets. */
  readonly run: string;
  readonly writable?: boolean;
  /** Another program has it open and changes it seldom, as a TPM does with its state. */
  readonly inUse?: boolean;
  /** See host/process/ionice.ts. */
  readonly ionice?: number | undefined;
  readonly signal: AbortSignal;
  undo(name: string, args: Readonly<Record<string, string>>): void;
}

/** Opens an image for `work`. What is written is durable when this has resolved. */
export async function withImage<T>(
  image: ImageSource,
  options: ServeOptions,
  work: (disk: NbdClient) => Promise<T>,
): Promise<T> {
  const folder = stagingPath(options.run);
  options.undo(stagedFileUndo, { path: folder });
  await mkdir(folder, { mode: 0o700 });
  const socket = join(folder, 'nbd');
  const done = new AbortController();
  const access = options.writable ? ['--discard=unmap', '--cache=writeback'] : ['--read-only'];
  const opened = `${imageOptions(image)}${options.inUse ? ',force-share=on' : ''}`;
  // Read-only by itself.
  const state = image.snapshot === undefined ? [] : [`--load-snapshot=snapshot.name=${image.snapshot}`];
  const shown = [...access, ...state, `--socket=${socket}`, '--image-opts', opened];
  const args = ['--persistent', ...keyObjects(image), ...shown];
  const { ionice } = options;
  const [program, words] =
    ionice === undefined ? ['qemu-nbd', args] : politely(ionice, ['qemu-nbd', ...args]);
  const server = run(program, words, {
    signal: AbortSignal.any([options.signal, done.signal]),
    untilGone: true,
    // What it does not take waits here.
    ...(options.writable ? { mustWait: image.mustWait } : {}),
  });
  const ended = server.then(
    () => undefined,
    (error: unknown) => error,
  );
  try {
    await untilServed(socket, ended, options.signal);
    const disk = await NbdClient.connect(socket);
    try {
      const result = await work(disk);
      if (options.writable) await disk.flush();
      return result;
    } finally {
      disk.close();
    }
  } catch (error) {
    if (options.signal.aborted || error instanceof RyokanError) throw error;
    done.abort();
    throw failure(options.name, error, await ended);
  } finally {
    done.abort();
    await ended;
    await rm(folder, { recursive: true, force: true });
  }
}

/** What a new image is filled through. */
export type NewImage = Pick<NbdClient, 'write' | 'writeZeroes'>;

/** Opens an image that nobody has used yet. `isZeroed`: it reads as zeros. A raw file is written without a program in between. */
export async function withNewImage<T>(
  image: ImageSource,
  isZeroed: boolean,
  options: ServeOptions,
  work: (disk: NewImage) => Promise<T>,
): Promise<T> {
  const { source, format } = image;
  if (!isZeroed || format !== 'raw' || source.driver !== 'file')
    return withImage(image, { ...options, writable: true }, work);
  const file = await open(String(source.filename), 'r+');
  try {
    const result = await work({
      async write(offset, data) {
        await writeAll(file, offset, data);
        // The disk works while the next data is unpacked, not only when everybody waits for it.
        await beginWriteBack(file, offset, data.length);
      },
      async writeZeroes() {},
    });
    await file.datasync();
    return result;
  } catch (error) {
    if (options.signal.aborted || error instanceof RyokanError) throw error;
    throw failure(options.name, error, undefined);
  } finally {
    await file.close();
  }
}

async function writeAll(file: FileHandle, offset: number, data: Buffer): Promise<void> {
  for (let done = 0; done < data.length; )
    done += (await file.write(data, done, data.length - done, offset + done)).bytesWritten;
}

function failure(name: string, error: unknown, end: unknown): RyokanError {
  const said = end instanceof ExecError ? end.stderr.trim().split('\n').at(-1) : undefined;
  const reason = said || messageOf(error);
  if (/No space left on device|ENOSPC/.test(`${reason} ${messageOf(error)}`))
    return new RyokanError('no-space', msg('storage.imageFull')`The storage of '${name}' is full.`, {
      cause: error,
    });
  return new RyokanError(
    'failed',
    msg('storage.imageAccess')`'${name}' could not be read or written: ${reason}`,
    {
      cause: error,
    },
  );
}
