/**
 * Lists and extracts individual files from backups. A path has the form `drive-scsi0/1/etc/motd` for a VM
 * (disk, partition or logical volume, file) and `etc/motd` for a container.
 */
import { chown, mkdir, open, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { spooledName } from '../../host/ipc/spooled-file.ts';
import { run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';
import { findUser, gatewayUser } from '../../host/process/users.ts';
import type { ServedDisk } from '../../storage/nbd/server.ts';
import { stagingPath } from '../../storage/uploads/staging.ts';
import { extractFromContainer, listContainerFolder } from '../container/container-files.ts';
import { type BackupSource, diskIn, isOfVm } from '../restore/source.ts';
import { withUnpackedDisk } from '../vm/unpacked-disk.ts';
import { withVmSource } from '../vm/vm-source.ts';
import { extract, type FoundFile, listFolder } from './file-system.ts';
import { partsOf } from './partitions.ts';
import { withServedFile } from './served-file.ts';

export interface PathInBackup {
  readonly backup: BackupSource;
  /** Path inside the backup, or '' for the top level. */
  readonly place: string;
  readonly signal: AbortSignal;
}

export interface NodeFolders {
  readonly run: string;
  readonly spool: string;
}

export interface BackupEntry extends Omit<FoundFile, 'type'> {
  /** The type `disk` covers disks, partitions and logical volumes. */
  readonly type: FoundFile['type'] | 'disk';
}

export async function listBackupPath(
  { run: folder }: NodeFolders,
  { backup, place, signal }: PathInBackup,
): Promise<BackupEntry[]> {
  if (!isOfVm(backup)) return listContainerFolder(backup, folder, place, signal);
  const { disk, part, path } = splitBackupPath(place);
  if (disk === undefined)
    return withVmSource(backup, signal, async ({ sizes }) =>
      [...sizes].map(([name, size]) => ({ name, type: 'disk', size })),
    );
  return withDisk(folder, backup, disk, async (image) => {
    if (part === undefined)
      return (await partsOf(image)).map((partition) => ({
        name: partition.name,
        type: 'disk',
        size: partition.disk.size,
      }));
    return withServedFile(folder, await requirePart(image, part), signal, (served) =>
      listFolder(served, path, signal),
    );
  });
}

const withDisk = async <T>(
  run: string,
  backup: BackupSource,
  name: string,
  work: (disk: ServedDisk) => Promise<T>,
): Promise<T> =>
  typeof backup === 'string' ? withUnpackedDisk(run, backup, name, work) : work(await diskIn(backup, name));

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
      await extractBackupPath(folders, { backup, place, signal }, { file: output.fd });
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
    await extractBackupPath(folders, location, { folder: out });
    const parent = parentOf(splitBackupPath(location.place, !isOfVm(location.backup)).path);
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

async function extractBackupPath(
  { run: folder }: NodeFolders,
  { backup, place, signal }: PathInBackup,
  target: { readonly file: number } | { readonly folder: string },
): Promise<void> {
  if (!isOfVm(backup)) return extractFromContainer(backup, folder, place, target, signal);
  const { disk = '', part = '', path } = splitBackupPath(place);
  await withDisk(folder, backup, disk, async (image) =>
    withServedFile(folder, await requirePart(image, part), signal, (served) =>
      extract(served, path, target, signal),
    ),
  );
}

async function requirePart(disk: ServedDisk, name: string): Promise<ServedDisk> {
  const found = (await partsOf(disk)).find((part) => part.name === name);
  if (found) return found.disk;
  throw new RyokanError('not-found', msg('backup.noSuchFile')`'${name}' is no file or folder in the backup`);
}

/** Splits a path into disk, partition and file path. For a container, the entire path is the file path. */
function splitBackupPath(
  place: string,
  isContainer = false,
): { readonly disk?: string; readonly part?: string; readonly path: string } {
  if (isContainer) return { path: place };
  const [disk, part, ...path] = place.split('/').filter(Boolean);
  return {
    ...(disk === undefined ? {} : { disk }),
    ...(part === undefined ? {} : { part }),
    path: path.join('/'),
  };
}

const parentOf = (place: string): string => place.split('/').slice(0, -1).join('/');
