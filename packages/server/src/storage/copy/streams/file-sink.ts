import { constants, type FileHandle, open, readlink, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode, syncFolder } from '../../../host/files.ts';
import { stagingPath } from '../../sources/uploads/staging.ts';
import type { ByteSink } from './format.ts';

/** Throws for a path such as `/dev/fd/63`. The caller means its own descriptor, but the task would open one of the worker. */
export function assertNotDescriptorPath(path: string): void {
  if (!/^\/(?:dev\/(?:std(?:in|out|err)$|fd\/)|proc\/(?:thread-)?self\/)/.test(resolve(path))) return;
  throw new RyokanError(
    'parameter',
    msg`[storage.descriptorPath] '${path}' is a file descriptor of your command, which the node cannot open. Use pvesm with the file name '-' and a pipe`,
  );
}

/** Throws if `path` leads to the file or device at `volumePath`, which an export would destroy while reading it. */
export async function assertNotVolumeItself(path: string, volumePath: string): Promise<void> {
  // If either cannot be examined, the export fails when it opens it.
  const [target, volume] = await Promise.all(
    [path, volumePath].map((file) => stat(file, { bigint: true }).catch(() => undefined)),
  );
  if (!target || !volume || target.dev !== volume.dev || target.ino !== volume.ino) return;
  throw new RyokanError(
    'parameter',
    msg`[storage.exportOverVolume] '${path}' is the volume that is being exported. Choose another file name`,
  );
}

interface Output {
  readonly file: FileHandle;
  /** Absent for a device or a pipe, which is written directly. */
  readonly staged?: { readonly path: string; readonly finalPath: string };
}

/** Unlike `realpath`, this also follows a link to a file that does not exist yet. */
async function followLinks(path: string): Promise<string> {
  const target = await readlink(path).catch(() => undefined);
  return target === undefined ? path : followLinks(resolve(await realpath(dirname(path)), target));
}

async function openOutput(path: string, onStaged: (path: string) => void): Promise<Output> {
  const existing = await stat(path).catch((error: unknown) => {
    if (errorCode(error) !== 'ENOENT') throw error;
  });
  if (existing && !existing.isFile()) return { file: await open(path, constants.O_WRONLY) };
  const finalPath = await followLinks(path);
  const staged = { path: stagingPath(dirname(finalPath)), finalPath };
  onStaged(staged.path);
  const file = await open(staged.path, 'wx', 0o600);
  // Some file systems have no owners or modes. The file then stays private.
  if (existing)
    await file
      .chown(existing.uid, existing.gid)
      .then(() => file.chmod(existing.mode & 0o777))
      .catch(() => {});
  return { file, staged };
}

async function complete({ file, staged }: Output): Promise<void> {
  if (staged || (await file.stat()).isBlockDevice()) await file.sync();
  if (!staged) return;
  // SMB cannot rename an open file on every server.
  await file.close();
  await rename(staged.path, staged.finalPath);
  await syncFolder(dirname(staged.finalPath));
}

/**
 * Returns a sink that writes to a file, a device or a pipe. A file is written under a temporary name, and `finish` makes
 * it durable and renames it, so a failed export leaves no partial file and does not destroy an earlier one.
 * `onStaged` receives the temporary path before that file exists. The caller must call `close`.
 */
export function fileSink(
  path: string,
  onStaged: (path: string) => void = () => {},
): {
  readonly sink: ByteSink;
  finish(): Promise<void>;
  close(): Promise<void>;
} {
  const opened = openOutput(path, onStaged);
  // The error is thrown by the first write.
  opened.catch(() => {});
  // The reader of the volume would report a plain error as its own.
  const fail = (cause: unknown): never => {
    throw new RyokanError(
      'failed',
      msg`[storage.exportTargetFailed] cannot write the export to '${path}': ${textOf(cause)}. Check that the target exists, is writable and has enough free space`,
      { cause },
    );
  };
  return {
    sink: (bytes) => opened.then(({ file }) => file.writeFile(bytes)).catch(fail),
    finish: () => opened.then(complete).catch(fail),
    close: () =>
      opened.then(
        ({ file, staged }) => file.close().finally(() => staged && rm(staged.path, { force: true })),
        () => {},
      ),
  };
}
