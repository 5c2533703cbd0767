/** Sends and receives the files of a subvolume as a tar stream. */
import { type RunOptions, run } from '../../../../host/process/exec.ts';
import { type ByteSink, streamTruncatedError } from '../../streams/format.ts';
import { allAttributeOptions, createOptions, extractOptions } from './options.ts';

/** The end-of-archive marker of two blocks, and the padding to a full record of 20. */
const maxTrailerBytes = 22 * 512;

/**
 * Writes the files of `folder` to `sink`. tar completes its archive even after a read error, so the end is held back
 * until tar has succeeded. Otherwise, the receiver would keep a copy that lacks files.
 */
export async function archiveTree(folder: string, sink: ByteSink, signal: AbortSignal): Promise<void> {
  let held: Buffer = Buffer.alloc(0);
  const onData = async (chunk: Buffer) => {
    const bytes = Buffer.concat([held, chunk]);
    held = bytes.subarray(-maxTrailerBytes);
    if (bytes.length > held.length) await sink(bytes.subarray(0, -held.length));
  };
  await run('tar', [...createOptions, `--directory=${folder}`, '.'], {
    onData,
    signal,
  });
  await sink(held);
}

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
  const args = [...extractOptions, ...allAttributeOptions, ...listing, `--directory=${folder}`];
  const env = { ...process.env, LC_ALL: 'C', LANGUAGE: 'C' };
  await run('tar', args, { ...options, inputFrom: input, onLine, env });
  if (!/^block \d+: \*\* Block of NULs \*\*$/.test(lastLine)) throw streamTruncatedError();
  await run('sync', ['--file-system', folder]);
}
