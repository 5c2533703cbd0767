/**
 * Finds the files that may have changed although their size and mtime have not, which rsync would skip. Some programs
 * restore the mtime after a write, and the files of reproducible builds all have the same one.
 */
import { run } from '../../../host/process/exec.ts';
import { enterRoot } from '../template/root-sandbox.ts';
import type { TreePlace } from './rsync.ts';

/**
 * Returns the NUL-terminated paths of the files that were changed, or whose directory may have been renamed, after
 * `since` (seconds since the epoch). Only ctimes count, because a program can set any mtime.
 */
export async function findHiddenChanges(
  { namespace, folder }: TreePlace,
  since: number,
  signal: AbortSignal,
): Promise<Buffer> {
  // Subtract a second, because file timestamps come from a coarser clock.
  const time = `@${since - 1}`;
  const print = (kind: string) => ['-printf', `${kind} %P\\0`];
  const expression = [
    ...['-type', 'd', '-newerct', time, ...print('directory'), '-o'],
    ...['-type', 'f', '(', '-newerct', time, ...print('changed'), '-o', ...print('old'), ')'],
  ];
  const paths: string[] = [];
  let maybeRenamed: string | undefined;
  const changedDirectories = new Set<string>();
  let rest = '';
  const onData = async (bytes: Buffer) => {
    const lines = (rest + bytes.toString('latin1')).split('\0');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      const [, kind, path = ''] = /^(\S+) (.*)$/s.exec(line) ?? [];
      // find prints a directory directly before its contents.
      if (maybeRenamed !== undefined && !path.startsWith(maybeRenamed)) maybeRenamed = undefined;
      if (kind === 'directory') {
        // A rename changes the ctime of the directory and of its new parent, but not that of its files.
        if (changedDirectories.has(path.replace(/\/?[^/]*$/, ''))) maybeRenamed ??= `${path}/`;
        changedDirectories.add(path);
      } else if (kind === 'changed' || maybeRenamed !== undefined) paths.push(`./${path}\0`);
    }
  };
  const enter = ['--target', String(namespace), '--mount', '--', ...enterRoot(folder)];
  await run('nsenter', [...enter, '/usr/bin/find', '/rootfs', ...expression], {
    onData,
    signal,
  });
  return Buffer.from(paths.join(''), 'latin1');
}
