import { constants, type FileHandle, open, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { syncFolder } from '../../../host/files.ts';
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

/**
 * Returns a sink that writes to a file, a device or a pipe. An existing file keeps its content until the first write,
 * so that an export that cannot start does not destroy an earlier one. `finish` makes a file durable.
 * The caller must call `close`.
 */
export function fileSink(path: string): {
  readonly sink: ByteSink;
  finish(): Promise<void>;
  close(): Promise<void>;
} {
  const opened = open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
  // The error is thrown by the first write.
  opened.catch(() => {});
  let emptied: Promise<FileHandle> | undefined;
  const output = () => {
    emptied ??= opened.then(async (file) => {
      if ((await file.stat()).isFile()) await file.truncate();
      return file;
    });
    return emptied;
  };
  const sync = async (file: FileHandle) => {
    const stats = await file.stat();
    if (!stats.isFile() && !stats.isBlockDevice()) return;
    await file.sync();
    await syncFolder(dirname(path));
  };
  // The reader of the volume would report a plain error as its own.
  const fail = (cause: unknown): never => {
    throw new RyokanError(
      'failed',
      msg`[storage.exportTargetFailed] cannot write the export to '${path}': ${textOf(cause)}. Check that the target exists, is writable and has enough free space`,
      { cause },
    );
  };
  return {
    sink: (bytes) =>
      output()
        .then((file) => file.writeFile(bytes))
        .catch(fail),
    finish: () => output().then(sync).catch(fail),
    close: () =>
      opened.then(
        (file) => file.close(),
        () => {},
      ),
  };
}
