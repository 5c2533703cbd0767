/** Detects files that tar can archive but not extract, because it passes their whole path to the kernel. */
import { encodeName } from '../../util/file-name.ts';
import { readTar } from '../../util/tar-stream/tar-reader.ts';
import { TarPipe } from './tar-pipe.ts';

/** PATH_MAX, minus the terminating NUL and the `./` that starts each name in an archive. */
export const maxPathBytes = 4096 - 3;

/** Returns a pipe for a tar stream. Calls `onFound` with the first path that is too long to be restored. */
export function longPathDetector(onFound: (path: string) => void): TarPipe {
  return new TarPipe(async (bytes) => {
    try {
      for await (const { entry } of readTar(bytes))
        if (encodeName(entry.path).length > maxPathBytes) return onFound(entry.path);
    } catch {
      // The reader has limits that tar does not have, and they must not fail the backup.
    }
  });
}
