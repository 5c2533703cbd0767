/** Lists the files in a backup and prepares them for download. */

import { chown, mkdir, open, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { spooledName } from '../../host/ipc/spooled-file.ts';
import { run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';
import { findUser, gatewayUser } from '../../host/process/users.ts';
import { stagingPath } from '../../storage/uploads/staging.ts';
import { strategyFor } from '../strategies.ts';
import type { BackupEntry, PathInBackup } from '../strategy.ts';

export interface NodeFolders {
  readonly run: string;
  readonly spool: string;
}

export const listBackupPath = (folders: NodeFolders, location: PathInBackup): Promise<BackupEntry[]> =>
  strategyFor(location.backup).files.list(folders.run, location);

/**
 * Extracts a file, or a directory as an archive, into the spool directory. Returns its name in the spool and
 * the suggested download name.
 */
export async function saveBackupPath(
  folders: NodeFolders,
  { backup, place, signal }: PathInBackup,
  asTar: boolean,
): Promise<{ readonly file: string; readonly fileName: string }> {
  const entries = await listBackupPath(folders, { backup, place: parentOf(place), signal });
  const entry = entries.find(({ name }) => name === basename(place));
  if (!entry || entry.type === 'disk' || entry.type === 'other')
    throw new RyokanError(
      'not-found',
      msg('backup.noSuchFile')`'${place}' is no file or folder in the backup`,
    );
  const file = spooledName();
  const target = join(folders.spool, file);
  try {
    if (entry.type === 'folder') {
      await packFolder(folders, { backup, place, signal }, target, asTar);
      return { file, fileName: `${entry.name}.${asTar ? 'tar' : 'zip'}` };
    }
    const output = await open(target, 'wx', 0o600);
    try {
      await strategyFor(backup).files.extract(folders.run, { backup, place, signal }, { file: output.fd });
    } finally {
      await output.close();
    }
    return { file, fileName: entry.name };
  } catch (error) {
    await rm(target, { force: true });
    throw error;
  } finally {
    const user = findUser(gatewayUser);
    if (user) await chown(target, user.uid, user.gid).catch(() => {});
  }
}

async function packFolder(
  folders: NodeFolders,
  location: PathInBackup,
  target: string,
  asTar: boolean,
): Promise<void> {
  // The spool belongs to another user, so the sandbox cannot access it. Stage in the run directory, which is
  // on the same disk.
  const scratch = stagingPath(folders.run);
  const out = join(scratch, 'out');
  await mkdir(out, { recursive: true, mode: 0o700 });
  try {
    const { files } = strategyFor(location.backup);
    await files.extract(folders.run, location, { folder: out });
    const parent = parentOf(files.extractedPath(location.place));
    const args = asTar
      ? ['--create', '--file=/pack/archive', `--directory=/files/${parent}`, basename(location.place)]
      : [
          'a',
          '-tzip',
          '-snl',
          '-mcu=on',
          '/pack/archive.zip',
          `/files/${join(parent, basename(location.place))}`,
        ];
    const program = asTar ? '/usr/bin/tar' : '/usr/bin/7zz';
    const pack = join(scratch, 'pack');
    await mkdir(pack);
    const command = await sandboxed({ read: { '/files': out }, write: { '/pack': pack } }, program, args);
    await run(command.program, command.args, {
      signal: location.signal,
      waitForExitOnAbort: true,
      okCodes: [0, 1],
    });
    await run('mv', ['--no-target-directory', join(pack, asTar ? 'archive' : 'archive.zip'), target]);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

const parentOf = (place: string): string => place.split('/').slice(0, -1).join('/');
