/** Puts a file or folder of a backup back into a running container, and keeps what it replaces. */
import { once } from 'node:events';
import { posix } from 'node:path';
import { PassThrough } from 'node:stream';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { unpackInGuest } from '../../../guests/exec/files.ts';
import { runInGuest } from '../../../guests/exec/run.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { parentOf } from '../../../util/file-name.ts';
import { randomId } from '../../../util/random-id.ts';
import { tarEnd, tarPadding } from '../../../util/tar.ts';
import type { TarMember } from '../../../util/tar-stream/tar-reader.ts';
import { tarHeader } from '../../../util/tar-stream/tar-writer.ts';
import { printable } from '../../../util/text/printable.ts';
import { noSuchFile } from '../../core/files/image-program.ts';
import { guestTypeOf } from '../../core/source.ts';
import type { PathInBackup } from '../../core/strategy.ts';
import { containerFiles } from '../container-files.ts';
import { cleanUpScript, placeScript, prepareScript } from './scripts.ts';

const zeros = Buffer.alloc(1024 ** 2);
const cleanUpTimeoutMs = 300_000;

/** Throws unless the request can work. Returns the path in the backup. */
export function requirePutBackPlace(
  services: GuestServices,
  request: { volume: string; vmid: number; path: string },
): string {
  const { volume, vmid, path } = request;
  const parts = path.split('/').filter(Boolean);
  if (parts.length === 0 || path.includes('\0') || parts.some((part) => part === '.' || part === '..'))
    throw new ParameterError({ path: msg`[backup.badPath] not a path in a backup` });
  if (guestTypeOf(volume) !== 'lxc')
    throw new ParameterError({
      volume: msg`[backup.putBackNotContainer] only the files of a container can be put back. Download the file instead`,
    });
  if (!loadLocalGuest(services, 'lxc', vmid).isRunning())
    throw new RyokanError(
      'state',
      msg`[backup.putBackStopped] CT ${vmid} is not running. Start it first, or download the file`,
    );
  return parts.join('/');
}

export async function putBack(
  services: GuestServices,
  vmid: number,
  { backup, place }: Omit<PathInBackup, 'signal'>,
  task: TaskContext,
): Promise<void> {
  const { signal } = task;
  const [parent, name] = [`/${parentOf(place)}`, posix.basename(place)];
  const siblings = await containerFiles.list('', { backup, place: parentOf(place), signal });
  if (!siblings.some((entry) => entry.name === name)) throw noSuchFile(place);
  const run = async (
    script: string,
    args: string[],
    limits: { signal: AbortSignal } | { timeout: number },
  ) => {
    const { code, stdout, stderr } = await runInGuest(
      services,
      vmid,
      ['/bin/sh', '-c', script, 'sh', ...args],
      limits,
    );
    if (code === 0) return stdout;
    throw new RyokanError(
      'failed',
      msg`[backup.putBackFailed] ${`/${place}`} could not be put back into CT ${vmid}: ${printable(stderr.trim().slice(-500) || String(code))}`,
    );
  };
  // The name is hidden, so that a pattern such as conf.d/* does not match it.
  const folder = `.ryokan-replaced-${new Date().toLocaleDateString('sv-SE')}-${randomId().slice(0, 6)}`;
  const prepared = await run(prepareScript, [parent, name, folder], { signal });
  const work = posix.join(prepared.endsWith(`/${place}`) ? `/${place}` : parent, folder);
  try {
    const stream = new PassThrough();
    const stop = new AbortController();
    const location = { backup, place, signal: AbortSignal.any([signal, stop.signal]) };
    const steps = [
      writeArchive(location, stream, prepared.startsWith('gnu'), task),
      unpackInGuest(services, vmid, `${work}/new`, stream, { signal: location.signal, keepsOwners: true }),
    ];
    await Promise.all(steps).finally(() => {
      stop.abort();
      return Promise.allSettled(steps);
    });
    task.log(msg`[backup.putBackPlacing] moving the files into place`);
    await run(placeScript, [parent, name, work], { signal });
    task.log(msg`[backup.putBackDone] restored ${`/${place}`}`);
  } finally {
    const state = await run(cleanUpScript, [work], { timeout: cleanUpTimeoutMs }).catch(() => 'kept');
    if (state.startsWith('kept'))
      task.log(
        msg`[backup.putBackKept] the replaced files are in ${`${work}/old`}. Delete that folder when you no longer need them`,
      );
  }
}

async function writeArchive(
  location: PathInBackup,
  stream: PassThrough,
  isGnu: boolean,
  task: TaskContext,
): Promise<void> {
  let total = 0;
  const write = async (bytes: Buffer) => {
    total += bytes.length;
    task.progress(0, msg`[backup.putBackCopied] ${readableSize(total)} copied`);
    // The reader of the backup may reuse its buffer.
    if (!stream.write(Buffer.from(bytes))) await once(stream, 'drain', { signal: location.signal });
  };
  const add = async ({ entry, ranges, data }: TarMember) => {
    // BusyBox knows no sparse files, so it gets the holes as zeros.
    const fillsHoles = !isGnu && entry.type === 'file';
    await write(tarHeader(entry, fillsHoles ? [{ offset: 0, length: entry.size }] : ranges, !isGnu));
    let written = 0;
    for (const { offset, length } of [...ranges, { offset: entry.size, length: 0 }]) {
      for (; fillsHoles && written < offset; written = Math.min(offset, written + zeros.length))
        await write(zeros.subarray(0, offset - written));
      if (length > 0) for await (const bytes of data(length)) await write(bytes);
      written += length;
    }
    await write(tarPadding(written));
  };
  const archive = { add, finish: () => write(tarEnd) };
  await containerFiles.extract('', { ...location, findsAllHoles: isGnu }, { archive });
  await archive.finish();
  stream.end();
}
