/** Reads a container backup from its start. */

import { open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { compressionOf, decompressCommand } from '../../../host/archive-compression.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import { sandboxed } from '../../../host/process/sandbox.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import type { TarMember } from '../../../util/tar-stream/tar-reader.ts';
import { TimeSlices } from '../../../util/time-slices.ts';
import { damagedArchive } from '../../core/decompress.ts';
import { filesUnreadable } from '../../core/files/image-program.ts';
import type { PathInBackup } from '../../core/strategy.ts';
import { archiveMembers } from '../archive-members.ts';
import { configFolder } from '../archived-config.ts';
import { readPxar } from '../pxar/reader.ts';
import { openPxar, storedFiles } from '../stored-files.ts';
import { TarPipe } from '../tar-pipe.ts';

const memoryLimitBytes = 2 * 1024 ** 3;

export const isWithin = (path: string, folder: string): boolean =>
  path === folder || path.startsWith(`${folder}/`);

export const configFiles = [`${configFolder}/pct.conf`, `${configFolder}/pct.fw`];

/** Calls `visit` for each of the container's files. The config in the archive is not one of them. */
export async function visitFiles<Member extends Pick<TarMember, 'entry'>>(
  members: AsyncIterable<Member>,
  signal: AbortSignal,
  visit: (member: Member) => Promise<void> | void,
): Promise<void> {
  // The directory of the config is held back until it turns out to have files of the container.
  let heldFolder: Member | undefined;
  const slices = new TimeSlices(signal);
  for await (const member of members) {
    signal.throwIfAborted();
    if (slices.isOver) await slices.next();
    const { path } = member.entry;
    if (path.split('/').includes('..')) throw new Error('the archive has an impossible file name');
    if (path === configFolder) heldFolder = member;
    if (path === configFolder || configFiles.includes(path)) continue;
    if (heldFolder && isWithin(path, configFolder)) {
      await visit(heldFolder);
      heldFolder = undefined;
    }
    await visit(member);
    // Reaching the next member of a tar archive means reading all data of this one.
    signal.throwIfAborted();
  }
}

/** Visits the metadata of the files. Their contents are skipped, and thus not verified, if the format allows it. */
export async function scanEntries(
  location: PathInBackup,
  visit: (member: Pick<TarMember, 'entry'>) => void,
): Promise<void> {
  const { backup, signal } = location;
  const pxar = typeof backup === 'string' ? undefined : await openPxar(backup);
  await (pxar ? visitFiles(readPxar(...pxar), signal, visit) : scan(location, visit));
}

/** Reads the whole backup. See `filesAsTar` for `findsAllHoles`. */
export async function scan(
  { backup, signal }: PathInBackup,
  visit: (member: TarMember) => Promise<void> | void,
  findsAllHoles = false,
): Promise<void> {
  const work = (bytes: ByteReader) => visitFiles(archiveMembers(bytes), signal, visit);
  await explainFailure(signal, () =>
    typeof backup === 'string'
      ? readArchiveFile(backup, signal, work)
      : work(new ByteReader(storedFiles(backup, { findsAllHoles }))),
  );
}

/** Turns the errors of the archive readers into one that the user understands. */
export async function explainFailure<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (signal.aborted || error instanceof RyokanError || !(error instanceof Error)) throw error;
    throw filesUnreadable(error.message, error);
  }
}

/** The sandbox and a failed read end with the same exit codes as a decompressor that has found damage. */
const isDamageReport = (error: unknown): error is ExecError =>
  error instanceof ExecError &&
  /premature end|unexpected end|ends unexpectedly|corrupt|checksum|crc error|invalid compressed data|decoding error \(36\) : (?!allocation|frame requires)/i.test(
    error.stderr,
  );

/** Passes the decompressed archive to `work`. */
export async function readArchiveFile(
  path: string,
  signal: AbortSignal,
  work: (bytes: ByteReader) => Promise<void>,
): Promise<void> {
  const file = await open(path, 'r');
  const tar = new TarPipe(work);
  try {
    const compression = await compressionOf(file);
    const [name, ...options] = compression === undefined ? ['cat'] : decompressCommand(compression);
    const { program, args } = await sandboxed(
      { read: {}, memory: memoryLimitBytes, withoutProc: true },
      `/usr/bin/${name}`,
      options,
    );
    const onData = (bytes: Buffer) => tar.write(bytes);
    await run(program, args, { stdin: file.fd, onData, signal, waitForExitOnAbort: true });
    await tar.finish();
  } catch (error) {
    throw isDamageReport(error) ? damagedArchive(error.stderr) : error;
  } finally {
    await tar.close();
    await file.close();
  }
}
