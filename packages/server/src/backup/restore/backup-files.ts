/** Lists the files in a backup and prepares them for download. */

import { chown, open, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { spooledName } from '../../host/ipc/spooled-file.ts';
import { findUser, gatewayUser } from '../../host/process/users.ts';
import { displayName, parentOf } from '../../util/file-name.ts';
import { addTextFile, folderArchive } from '../core/files/folder-archive.ts';
import { noSuchFile } from '../core/files/image-program.ts';
import type { BackupEntry, PathInBackup } from '../core/strategy.ts';
import { strategyFor } from '../strategies.ts';

const warningFile = 'RYOKAN-WARNING.txt';

export interface NodeFolders {
  readonly run: string;
  readonly spool: string;
}

export const listBackupPath = (folders: NodeFolders, location: PathInBackup): Promise<BackupEntry[]> =>
  strategyFor(location.backup).files.list(folders.run, location);

/**
 * Extracts a file, or a directory as an archive, into the spool directory. Returns its name in the spool, the
 * suggested download name, and a warning if the data may be out of date. An archive also contains that warning.
 */
export async function saveBackupPath(
  folders: NodeFolders,
  { backup, place, signal }: PathInBackup,
  asTar: boolean,
): Promise<{ readonly file: string; readonly fileName: string; readonly warning: Text | undefined }> {
  const entries = await listBackupPath(folders, { backup, place: parentOf(place), signal });
  const [entry, namesake] = entries.filter(({ name }) => name === basename(place));
  if (!entry || entry.type === 'disk' || entry.type === 'other') throw noSuchFile(place);
  // 7-Zip lists a line break as `_`, so the path might select the other file.
  if (namesake)
    throw new RyokanError(
      'unsupported',
      msg`[backup.fileAmbiguous] several files are listed as '${displayName(place)}', because a name contains a line break. Download their folder instead`,
    );
  if (entry.isUnreadable)
    throw new RyokanError(
      'unsupported',
      msg`[backup.fileNeedsGuest] '${displayName(place)}' cannot be downloaded, because it is a link, or because only Windows can read it (EFS, deduplication, CompactOS or a cloud file). Restore the disk instead`,
    );
  const file = spooledName();
  const target = join(folders.spool, file);
  const { files } = strategyFor(backup);
  const output = await open(target, 'wx+', 0o600);
  try {
    if (entry.type === 'folder') {
      const format = asTar ? 'tar' : 'zip';
      const archive = folderArchive(output, format);
      const { warning } = await files.extract(folders.run, { backup, place, signal }, { archive });
      if (warning) await addTextFile(archive, warningFile, `${warning}\n`);
      await archive.finish();
      return { file, fileName: `${displayName(entry.name)}.${format}`, warning };
    }
    const { warning } = await files.extract(folders.run, { backup, place, signal }, { file: output.fd });
    // 7-Zip reports success even if it finds nothing to extract.
    const { size } = await output.stat();
    if (entry.type === 'file' && size !== entry.size)
      throw new RyokanError(
        'failed',
        msg`[backup.fileIncomplete] '${displayName(place)}' has ${entry.size} bytes, but ${size} were read from the backup. Download its folder or restore the whole disk instead`,
      );
    return { file, fileName: displayName(entry.name), warning };
  } catch (error) {
    await rm(target, { force: true });
    throw error;
  } finally {
    await output.close();
    const user = findUser(gatewayUser);
    if (user) await chown(target, user.uid, user.gid).catch(() => {});
  }
}
