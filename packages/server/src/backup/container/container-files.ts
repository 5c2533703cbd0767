/** Reads files from a container backup. Every file restore request scans the entire archive, which also verifies it. */

import { ftruncate, write } from 'node:fs';
import { open } from 'node:fs/promises';
import { promisify } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { compressionOf, decompressCommand } from '../../host/archive-compression.ts';
import { run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { encodeName, parentOf } from '../../util/file-name.ts';
import type { FileEntry } from '../../util/tar-stream/file-entry.ts';
import { readTar, type TarMember } from '../../util/tar-stream/tar-reader.ts';
import type { FolderArchive } from '../core/files/folder-archive.ts';
import type { FoundFile } from '../core/files/found-file.ts';
import { filesUnreadable, noSuchFile } from '../core/files/image-program.ts';
import type { FileBrowser, PathInBackup } from '../core/strategy.ts';
import { configFolder } from './archived-config.ts';
import { readPxar } from './pxar/reader.ts';
import { openPxar, storedFiles } from './stored-files.ts';
import { TarPipe } from './tar-pipe.ts';

const memoryLimitBytes = 2 * 1024 ** 3;

/** A path in a container backup is the path in the container, such as `etc/motd`. */
export const containerFiles: FileBrowser = {
  list: (_scratch, location) => list(location),
  async extract(_scratch, location, target) {
    await ('file' in target ? extractFile(location, target.file) : extractFolder(location, target.archive));
    return {};
  },
};

async function list(location: PathInBackup): Promise<FoundFile[]> {
  const found = new Map<string, FoundFile>();
  const links = new LinksByTarget();
  const add = (path: string, { type, size, time }: FileEntry) => {
    const name = path.slice(path.lastIndexOf('/') + 1);
    const kind = type === 'file' || type === 'folder' ? type : type === 'symlink' ? 'link' : 'other';
    found.set(name, { name, type: kind, size, time: time.seconds });
  };
  let exists = location.place === '';
  await scan(location, ({ entry }) => {
    exists ||= entry.path === location.place ? entry.type === 'folder' : isWithin(entry.path, location.place);
    if (entry.path === '' || parentOf(entry.path) !== location.place) return;
    if (entry.type === 'hardlink') links.add(entry);
    else add(entry.path, entry);
  });
  if (!exists) throw noSuchFile(location.place);
  await links.resolve(location, ({ entry }, paths) => {
    for (const path of paths) add(path, entry);
  });
  return [...found.values()];
}

async function extractFile(location: PathInBackup, file: number): Promise<void> {
  const links = new LinksByTarget();
  await scan(location, async (member) => {
    if (member.entry.path !== location.place) return;
    if (member.entry.type === 'hardlink') links.add(member.entry);
    else await writeContent(member, file);
  });
  await links.resolve(location, (member) => writeContent(member, file));
}

/** Writes the content of a file, or the target of a symbolic link. Holes stay sparse. */
async function writeContent({ entry, ranges, data }: TarMember, file: number): Promise<void> {
  let position = 0;
  const append = async (bytes: Buffer) => {
    for (let rest = bytes; rest.length > 0; ) {
      const { bytesWritten } = await promisify(write)(file, rest, 0, rest.length, position);
      rest = rest.subarray(bytesWritten);
      position += bytesWritten;
    }
  };
  // If the archive has a name twice, the last file wins, as it does in a restore.
  await promisify(ftruncate)(file, 0);
  if (entry.type === 'symlink') return append(encodeName(entry.link));
  for (const { offset, length } of ranges) {
    position = offset;
    for await (const bytes of data(length)) await append(bytes);
  }
  await promisify(ftruncate)(file, entry.size);
}

async function extractFolder(location: PathInBackup, archive: FolderArchive): Promise<void> {
  const { place } = location;
  const relative = (path: string) => path.slice(place.lastIndexOf('/') + 1);
  const add = (member: TarMember, path: string, link = member.entry.link) =>
    archive.add({ ...member, entry: { ...member.entry, path: relative(path), link } });
  const links = new LinksByTarget();
  await scan(location, async (member) => {
    const { path, type, link } = member.entry;
    if (!isWithin(path, place)) return;
    if (type !== 'hardlink') await add(member, path);
    else if (isWithin(link, place)) await add(member, path, relative(link));
    else links.add(member.entry);
  });
  // The data of these files is stored under a name outside the directory.
  await links.resolve(location, async (member, [first = '', ...others]) => {
    await add(member, first);
    const link = { ...member, ranges: [], entry: { ...member.entry, type: 'hardlink' as const, size: 0 } };
    for (const path of others) await add(link, path, relative(first));
  });
}

const isWithin = (path: string, folder: string): boolean => path === folder || path.startsWith(`${folder}/`);

/** Collects hard links. An archive has their type, size and data only under the first name of the file. */
class LinksByTarget {
  private readonly paths = new Map<string, string[]>();

  add({ path, link }: FileEntry): void {
    const others = this.paths.get(link);
    if (others) others.push(path);
    else this.paths.set(link, [path]);
  }

  /** Scans the archive again and calls `visit` with each target and the paths of its links. */
  async resolve(
    location: PathInBackup,
    visit: (target: TarMember, paths: readonly string[]) => Promise<void> | void,
  ): Promise<void> {
    if (this.paths.size === 0) return;
    await scan(location, async (member) => {
      const paths = this.paths.get(member.entry.path);
      if (!paths || member.entry.type === 'hardlink') return;
      this.paths.delete(member.entry.path);
      await visit(member, paths);
    });
    const [missing] = this.paths.keys();
    if (missing !== undefined) throw filesUnreadable(`the target '${missing}' of a hard link is missing`);
  }
}

const configFiles = [`${configFolder}/pct.conf`, `${configFolder}/pct.fw`];

/** Calls `visit` for each of the container's files. The config in the archive is not one of them. */
async function visitFiles<Member extends Pick<TarMember, 'entry'>>(
  members: AsyncIterable<Member>,
  signal: AbortSignal,
  visit: (member: Member) => Promise<void> | void,
): Promise<void> {
  // The directory of the config is held back until it turns out to have files of the container.
  let heldFolder: Member | undefined;
  for await (const member of members) {
    signal.throwIfAborted();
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
  const work = (bytes: ByteReader) => visitFiles(readTar(bytes, true), signal, visit);
  try {
    if (typeof backup === 'string') await readArchiveFile(backup, signal, work);
    else await work(new ByteReader(storedFiles(backup, { findsAllHoles })));
  } catch (error) {
    if (signal.aborted || error instanceof RyokanError || !(error instanceof Error)) throw error;
    throw filesUnreadable(error.message, error);
  }
}

async function readArchiveFile(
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
  } finally {
    await tar.close();
    await file.close();
  }
}
