import { createWriteStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { finished } from 'node:stream/promises';
import { openForSync, syncFolder } from '../../host/files.ts';
import type { ByteSink } from './format.ts';

/** Returns a sink that writes to a new file, an empty file or a pipe. `finish` makes a file durable. */
export function fileSink(path: string): { readonly sink: ByteSink; finish(): Promise<void> } {
  const output = createWriteStream(path, { mode: 0o600 });
  let problem: Error | undefined;
  output.on('error', (error) => {
    problem = error;
  });
  return {
    sink: (bytes) =>
      new Promise((resolve, reject) => {
        if (problem) return reject(problem);
        output.write(bytes, (error) => (error ? reject(error) : resolve()));
      }),
    async finish() {
      await finished(output.end());
      const stats = await stat(path);
      if (!stats.isFile() && !stats.isBlockDevice()) return;
      const file = await openForSync(path);
      await file.sync().finally(() => file.close());
      await syncFolder(dirname(path));
    },
  };
}
