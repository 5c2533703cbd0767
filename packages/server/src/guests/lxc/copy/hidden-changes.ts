/**
 * Finds the files that may have changed although their size and mtime have not, which rsync would skip. Some programs
 * restore the mtime after a write, and the files of reproducible builds all have the same one.
 */
import { run } from '../../../host/process/exec.ts';
import { enterRoot } from '../template/root-sandbox.ts';
import type { TreePlace } from './rsync.ts';

/**
 * Returns the NUL-terminated paths of the files that were changed, or whose directory was renamed, after `since`, but
 * whose mtime is older. `since` is in seconds since the epoch.
 */
export async function findHiddenChanges(
  { namespace, folder }: TreePlace,
  since: number,
  signal: AbortSignal,
): Promise<Buffer> {
  // Subtract a second, because file timestamps come from a coarser clock.
  const time = `@${since - 1}`;
  const print = (kind: string) => ['-printf', `${kind} %C@ %T@ %P\\0`];
  const expression = [
    ...['-type', 'd', '-newerct', time, ...print('directory'), '-o'],
    ...[
      '-type',
      'f',
      '!',
      '-newermt',
      time,
      '(',
      '-newerct',
      time,
      ...print('changed'),
      '-o',
      ...print('old'),
      ')',
    ],
  ];
  const paths: string[] = [];
  let renamed: string | undefined;
  let maybeRenamed: string | undefined;
  const changedDirectories = new Set<string>();
  let rest = '';
  const onData = async (bytes: Buffer) => {
    const lines = (rest + bytes.toString('latin1')).split('\0');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      const [, kind, ctime, mtime, path = ''] = /^(\S+) (\S+) (\S+) (.*)$/s.exec(line) ?? [];
      // find prints a directory directly before its contents.
      if (renamed !== undefined && !path.startsWith(renamed)) renamed = undefined;
      if (maybeRenamed !== undefined && !path.startsWith(maybeRenamed)) maybeRenamed = undefined;
      if (kind === 'directory') changedDirectories.add(path);
      if (kind === 'directory' && path !== '') {
        // Renaming a directory changes only its ctime. Adding or removing an entry also changes its mtime, and then
        // only the change of its parent suggests a rename.
        if (ctime !== mtime) renamed ??= `${path}/`;
        else if (changedDirectories.has(path.replace(/\/?[^/]*$/, ''))) maybeRenamed ??= `${path}/`;
      }
      // That is common, so only mtimes in whole seconds count, as archives and reproducible builds set them.
      const isSuspect = renamed !== undefined || (maybeRenamed !== undefined && /\.0+$/.test(mtime ?? ''));
      if (kind === 'changed' || (kind === 'old' && isSuspect)) paths.push(`./${path}\0`);
    }
  };
  const enter = ['--target', String(namespace), '--mount', '--', ...enterRoot(folder)];
  await run('nsenter', [...enter, '/usr/bin/find', '/rootfs', ...expression], {
    onData,
    signal,
  });
  return Buffer.from(paths.join(''), 'latin1');
}
