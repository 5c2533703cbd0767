/** Receives the files of a subvolume as a tar stream. */
import { type RunOptions, run } from '../../host/process/exec.ts';
import { allAttributeOptions } from '../../host/tar-attributes.ts';
import { streamTruncatedError } from './format.ts';

export const treeOptions = ['--numeric-owner', ...allAttributeOptions];

/** Extracts the stream into `folder`. The files are durable once the promise resolves. */
export async function extractTree(
  input: AsyncIterable<Buffer>,
  folder: string,
  options: Pick<RunOptions, 'signal' | 'mustWait'>,
): Promise<void> {
  // tar exits with status 0 if the stream ends between two members. With these options, it prints the position of
  // each member and finally what has stopped it: the end-of-archive marker, or the end of the input.
  const listing = ['--verbose', '--block-number', '--quoting-style=escape'];
  let lastLine = '';
  const onLine: RunOptions['onLine'] = (line, stream) => {
    if (stream === 'stdout' && line !== '') lastLine = line;
  };
  const args = ['--extract', ...treeOptions, ...listing, '--preserve-permissions', `--directory=${folder}`];
  const env = { ...process.env, LC_ALL: 'C', LANGUAGE: 'C' };
  await run('tar', args, { ...options, inputFrom: input, onLine, env });
  if (!/^block \d+: \*\* Block of NULs \*\*$/.test(lastLine)) throw streamTruncatedError();
  await run('sync', ['--file-system', folder]);
}
