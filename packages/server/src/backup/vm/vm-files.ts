/**
 * Reads files from the disks in a VM backup. A path has the form `drive-scsi0/1/etc/motd`: the disk, a partition or
 * logical volume, and the file.
 */

import { mkdir } from 'node:fs/promises';
import { basename } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import type { ServedDisk } from '../../storage/images/nbd/server.ts';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import { extract, listFolder, scanFolders } from '../core/files/file-system.ts';
import { addExtractedTree, notExtractedFile } from '../core/files/folder-archive.ts';
import { noSuchFile } from '../core/files/image-program.ts';
import { MetadataBlocks } from '../core/files/metadata-blocks.ts';
import { partsOf } from '../core/files/partitions.ts';
import { hasPendingJournal } from '../core/files/pending-journal.ts';
import { scanOnce } from '../core/files/scan-cache.ts';
import { withServedFile } from '../core/files/served-file.ts';
import type { BackupSource } from '../core/source.ts';
import type { BackupEntry, FileBrowser, PathInBackup } from '../core/strategy.ts';
import { diskIn } from './stored-disks.ts';
import { withUnpackedDisk } from './unpacked-disk.ts';
import { withVmSource } from './vm-source.ts';

export const vmFiles: FileBrowser = {
  async list(scratch, { backup, place, signal }) {
    const { disk, part, path } = splitBackupPath(place);
    if (disk === undefined) {
      return withVmSource(backup, signal, async ({ sizes }) =>
        [...sizes].map(([name, size]) => ({ name, type: 'disk', size })),
      );
    }
    return withDisk<BackupEntry[]>(scratch, backup, disk, async (image) => {
      if (part === undefined) {
        const entries: BackupEntry[] = [];
        for (const { name, disk: content } of await partsOf(image))
          entries.push({
            name,
            type: 'disk',
            size: content?.size ?? 0,
            ...(content ? await journalWarning(content) : {}),
          });
        return entries;
      }
      const content = await requirePart(image, part);
      const warning = path === '' ? await journalWarning(content) : {};
      const { folders } = await scanFileSystem(scratch, { backup, place, signal }, content);
      const files =
        folders?.list(path) ??
        (await withServedFile(scratch, content, signal, (served) => listFolder(served, path, signal)));
      return files.map((file) => ({ ...file, ...warning }));
    });
  },

  async extract(scratch, { backup, place, signal }, target) {
    const { disk = '', part = '', path } = splitBackupPath(place);
    const extractTo = (output: Parameters<typeof extract>[2]) =>
      withDisk(scratch, backup, disk, async (image) => {
        const content = await requirePart(image, part);
        const { blocks } = await scanFileSystem(scratch, { backup, place, signal }, content);
        const metadata = await withServedFile(scratch, blocks.over(content), signal, (served) =>
          extract(served, path, output, signal),
        );
        return { metadata, result: await journalWarning(content) };
      });
    if ('file' in target) return (await extractTo(target)).result;
    const folder = stagingPath(scratch);
    await mkdir(folder, { mode: 0o700 });
    try {
      const { metadata, result } = await extractTo({ folder });
      const count = await addExtractedTree(
        target.archive,
        `${folder}/${path}`,
        basename(path),
        signal,
        metadata,
      );
      if (count === 0 || result.warning) return result;
      return {
        warning: msg`[backup.filesNotExtracted] ${count} files cannot be read without the guest's system and are only listed in ${notExtractedFile}. Restore the disk to get them`,
      };
    } finally {
      await run('rm', ['--recursive', '--force', folder]);
    }
  },
};

function scanFileSystem(scratch: string, { backup, place, signal }: PathInBackup, content: ServedDisk) {
  const { disk, part } = splitBackupPath(place);
  return scanOnce(backup, `${disk}/${part}`, signal, async () => {
    const blocks = new MetadataBlocks();
    const folders = await withServedFile(scratch, blocks.over(content, { records: true }), signal, (served) =>
      scanFolders(served, signal),
    );
    return { folders, blocks, bytes: blocks.bytes + (folders?.bytes ?? 0) };
  });
}

async function journalWarning(content: ServedDisk): Promise<Pick<BackupEntry, 'warning'>> {
  if (!(await hasPendingJournal(content))) return {};
  return {
    warning: msg`[backup.pendingJournal] The journal of this file system has not been replayed, so recent changes may be missing or incomplete. Restore the disk to get them`,
  };
}

function splitBackupPath(place: string) {
  const [disk, part, ...path] = place.split('/').filter(Boolean);
  return { disk, part, path: path.join('/') };
}

const withDisk = async <T>(
  scratch: string,
  backup: BackupSource,
  name: string,
  work: (disk: ServedDisk) => Promise<T>,
): Promise<T> =>
  typeof backup === 'string'
    ? withUnpackedDisk(scratch, backup, name, work)
    : work(await diskIn(backup, name));

async function requirePart(disk: ServedDisk, name: string): Promise<ServedDisk> {
  const found = (await partsOf(disk)).find((part) => part.name === name);
  if (found?.disk) return found.disk;
  if (found?.isTruncated)
    throw new RyokanError(
      'unsupported',
      msg`[backup.truncatedPartition] partition ${name} cannot be read, because it extends past the end of the disk. Restore the disk and repair its partition table`,
    );
  if (found)
    throw new RyokanError(
      'unsupported',
      msg`[backup.unsupportedLogicalVolume] the logical volume '${name}' cannot be read, because it is not a linear volume on one partition of this disk. Restore the disk to get its files`,
    );
  throw noSuchFile(name);
}
