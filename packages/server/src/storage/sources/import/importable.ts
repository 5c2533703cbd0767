/**
 * Checks that an uploaded or downloaded file can be imported, so that problems surface immediately instead of
 * at import time.
 */
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type ImportFormat, tryParseFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { stagingPath } from '../uploads/staging.ts';
import { stagedFileUndo } from '../uploads/undos.ts';
import { inspectImage } from './foreign-image.ts';
import { inspectArchive, queryParser } from './parser-process.ts';
import { type OpenOptions, withPublishedImage } from './published-image.ts';

/**
 * Throws 'unsupported' with the reason if the file cannot be imported. `file` is its final name, and `path`
 * is its current location.
 */
export async function assertImportable(file: string, path: string, task: TaskContext): Promise<void> {
  const format = tryParseFileName('import', file)?.format as ImportFormat | undefined;
  const { signal } = task;
  if (!format)
    throw new RyokanError(
      'parameter',
      msg`[import.fileName] '${file}' cannot be imported. Its name must end with the format, such as .ova or .qcow2`,
    );
  if (format === 'ovf') await queryParser({ ask: 'ovf' }, path, { signal });
  else if (format === 'ova') {
    task.log(msg`[import.checking] checking the archive`);
    const { size } = await stat(path);
    const onProgress = (fraction: number) => task.progress(fraction, msg`[import.checkingShort] checking`);
    await inspectArchive(path, size, { signal, onProgress });
    await queryParser({ ask: 'ova' }, path, { signal });
  } else {
    const options: OpenOptions = {
      signal,
      log: (line) => task.log(line),
      progress: (fraction, note) => task.progress(fraction, note),
      async scratchPath() {
        const folder = stagingPath(dirname(path));
        task.undo(stagedFileUndo, { path: folder });
        return folder;
      },
    };
    await withPublishedImage({ name: file, path }, options, (image) => inspectImage(image, signal));
  }
}
