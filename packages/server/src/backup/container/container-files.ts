/** Lists and extracts the files of a container backup. browse/ finds them without reading the whole backup. */

import { ftruncate, write } from 'node:fs';
import { promisify } from 'node:util';
import { encodeName } from '../../util/file-name.ts';
import type { FileEntry } from '../../util/tar-stream/file-entry.ts';
import type { TarMember } from '../../util/tar-stream/tar-reader.ts';
import type { FolderArchive } from '../core/files/folder-archive.ts';
import { noSuchFile } from '../core/files/image-program.ts';
import type { FileBrowser, PathInBackup } from '../core/strategy.ts';
import { type BackupTree, missingLinkTarget } from './browse/backup-tree.ts';
import { PxarTree } from './browse/pxar-tree.ts';
import { explainFailure, isWithin } from './browse/scan.ts';
import { openTarTree } from './browse/tar-tree.ts';
import { hasTarStream } from './stored-files.ts';

/** A path in a container backup is the path in the container, such as `etc/motd`. */
export const containerFiles: FileBrowser = {
  async list(_scratch, location) {
    const files = await withTree(location, (tree) => tree.list(location.place));
    if (!files) throw noSuchFile(location.place);
    return files;
  },
  async extract(_scratch, location, target) {
    const { place } = location;
    await withTree(location, (tree) =>
      'file' in target ? extractFile(tree, place, target.file) : extractFolder(tree, place, target.archive),
    );
    return {};
  },
};

function withTree<T>(
  { backup, signal, findsAllHoles }: PathInBackup,
  work: (tree: BackupTree) => Promise<T>,
): Promise<T> {
  return explainFailure(signal, async () =>
    work(
      typeof backup === 'string' || hasTarStream(backup)
        ? await openTarTree(backup, signal)
        : new PxarTree(backup, signal, findsAllHoles),
    ),
  );
}

async function extractFile(tree: BackupTree, place: string, file: number): Promise<void> {
  const links = new LinksByTarget();
  await tree.read([place], async (member) => {
    if (member.entry.type === 'hardlink') links.add(member.entry);
    else await writeContent(member, file);
  });
  await links.resolve(tree, (member) => writeContent(member, file));
}

/** Writes the content of a file, or the target of a symbolic link. Holes stay sparse. */
async function writeContent({ entry, ranges, data }: TarMember, file: number): Promise<void> {
  let position = 0;
  const append = async (bytes: Buffer) => {
    for (let rest = bytes; rest.length > 0;) {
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

async function extractFolder(tree: BackupTree, place: string, archive: FolderArchive): Promise<void> {
  const relative = (path: string) => path.slice(place.lastIndexOf('/') + 1);
  const add = (member: TarMember, path: string, link = member.entry.link) =>
    archive.add({ ...member, entry: { ...member.entry, path: relative(path), link } });
  const links = new LinksByTarget();
  await tree.read([place], async (member) => {
    const { path, type, link } = member.entry;
    if (type !== 'hardlink') await add(member, path);
    else if (isWithin(link, place)) await add(member, path, relative(link));
    else links.add(member.entry);
  });
  // The data of these files is stored under a name outside the directory.
  await links.resolve(tree, async (member, [first = '', ...others]) => {
    await add(member, first);
    const link = { ...member, ranges: [], entry: { ...member.entry, type: 'hardlink' as const, size: 0 } };
    for (const path of others) await add(link, path, relative(first));
  });
}

/** Collects hard links. An archive has their type, size and data only under the first name of the file. */
class LinksByTarget {
  private readonly paths = new Map<string, string[]>();

  add({ path, link }: FileEntry): void {
    const others = this.paths.get(link);
    if (others) others.push(path);
    else this.paths.set(link, [path]);
  }

  /** Calls `visit` with each target and the paths of its links. */
  async resolve(
    tree: BackupTree,
    visit: (target: TarMember, paths: readonly string[]) => Promise<void> | void,
  ): Promise<void> {
    if (this.paths.size === 0) return;
    await tree.read([...this.paths.keys()], async (member) => {
      const paths = this.paths.get(member.entry.path);
      if (!paths || member.entry.type === 'hardlink') return;
      this.paths.delete(member.entry.path);
      await visit(member, paths);
    });
    const [missing] = this.paths.keys();
    if (missing !== undefined) throw missingLinkTarget(missing);
  }
}
