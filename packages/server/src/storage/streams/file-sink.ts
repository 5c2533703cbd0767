import { createWriteStream } from 'node:fs';
import type { ByteSink } from './format.ts';

/** Returns a sink that writes to a new file, an empty file or a pipe. */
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
    finish: () =>
      new Promise((resolve, reject) => {
        output.once('close', () => (problem ? reject(problem) : resolve()));
        output.end();
      }),
  };
}
