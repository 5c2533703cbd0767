/** Lists the files of a running container that its temporary copy needs, and determines how much space they take. */
import { posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { flushVolumes } from '../../../guests/lxc/volumes/task-mount.ts';
import { ExecError } from '../../../host/process/exec.ts';
import type { IdRange } from '../../../host/process/user-namespace.ts';
import { CopyError } from '../../../storage/copy/files/copy-error.ts';
import { runInRoot } from '../../../storage/copy/files/root-sandbox.ts';
import { encodeName } from '../../../util/file-name.ts';
import type { ArchiveContainerOptions } from '../archive-options.ts';
import { excludeFileName, readExcludeFile } from '../changes/pxar-exclude.ts';
import { lostAndFoundPatterns, rulesFor } from '../excludes.ts';
import { maxPathBytes } from '../long-paths.ts';
import { CopyFilter, type RuleSet } from './copy-filter.ts';
import { FileList, recordOf } from './file-list.ts';

export interface LiveTree {
  readonly root: string;
  readonly ids: readonly IdRange[];
  readonly signal: AbortSignal;
}

export interface Survey {
  readonly filter: CopyFilter;
  readonly files: FileList;
  /** Disk usage of the files in bytes. */
  readonly size: number;
  /** A file that changes after the survey has begun gets at least this ctime, in seconds since the epoch. */
  readonly since: number;
  /** True if a path is too long to be passed to tar. */
  readonly hasLongPath: boolean;
}

export interface ScannedFile {
  /** A Latin-1 string with one character per byte. The root is ''. */
  readonly path: string;
  readonly isFolder: boolean;
  readonly hasLinks: boolean;
  /** Device and inode number. */
  readonly id: string;
  /** The ID, followed by the size and the timestamps. */
  readonly fingerprint: string;
  readonly ctimeSeconds: number;
  readonly diskBytes: number;
}

export async function surveyTree(
  tree: LiveTree,
  options: Pick<ArchiveContainerOptions, 'exclude' | 'asTree'>,
): Promise<Survey> {
  const filter = new CopyFilter(rulesFor(options), options.asTree ? await excludeFilesIn(tree) : []);
  // Subtract a second, because file timestamps come from a coarser clock.
  const since = Math.floor(Date.now() / 1000) - 1;
  const linked = new Set<string>();
  const records: string[] = [];
  let size = 0;
  let hasLongPath = false;
  const isOmitted = (path: string, isFolder: boolean) => filter.matches(path, isFolder);
  await scanTree(tree, 'running', isOmitted, ({ path, id, fingerprint, hasLinks, diskBytes }) => {
    records.push(recordOf(path, fingerprint));
    hasLongPath ||= path.length > maxPathBytes;
    if (!linked.has(id)) size += diskBytes;
    if (hasLinks) linked.add(id);
  });
  return { filter, files: new FileList(records), size, since, hasLongPath };
}

/** Visits each directory directly before its contents. Skips sockets, which are never backed up. */
export async function scanTree(
  tree: LiveTree,
  state: 'running' | 'suspended',
  isOmitted: (path: string, isFolder: boolean) => boolean,
  visit: (file: ScannedFile) => void,
): Promise<void> {
  // A write through a memory mapping updates the timestamps only if it is the first since the page was flushed.
  await flushVolumes(tree.root);
  const lostAndFound = await lostAndFoundPatterns(tree.root);
  const pruned = lostAndFound.flatMap((pattern) => ['-path', `/rootfs${pattern}`, '-prune', '-o']);
  let skipped: string | undefined;
  await find(tree, [...pruned, '-printf', '%y %b %n %D:%i %s %T@ %C@ /%P\\0'], state, (line) => {
    const [kind, blocks, links, id = '', size, mtime, ctime = ''] = line.split(' ', 7);
    const path = line.slice(line.indexOf('/') + 1);
    const isFolder = kind === 'd';
    if (kind === 's' || (skipped !== undefined && path.startsWith(skipped))) return;
    if (isOmitted(path, isFolder)) skipped = `${path}/`;
    else
      visit({
        path,
        isFolder,
        hasLinks: !isFolder && links !== '1',
        id,
        fingerprint: `${id} ${size} ${mtime} ${ctime}`,
        ctimeSeconds: Number.parseInt(ctime, 10),
        diskBytes: Number(blocks) * 512,
      });
  });
}

async function excludeFilesIn(tree: LiveTree): Promise<RuleSet[]> {
  const paths: string[] = [];
  await find(
    tree,
    ['-name', excludeFileName, '-printf', '%P\\0'],
    'running',
    (path) => void paths.push(path),
  );
  const sets: RuleSet[] = [];
  for (const path of paths) {
    const folder = posix.dirname(`/${path}`).slice(1);
    const file = Buffer.concat([encodeName(`${tree.root}/`), Buffer.from(path, 'latin1')]);
    // The running container may have removed the file.
    sets.push({ folder, rules: await readExcludeFile(file, folder).catch(() => []) });
  }
  return sets;
}

async function find(
  { root, ids, signal }: LiveTree,
  expression: readonly string[],
  state: 'running' | 'suspended',
  onEntry: (line: string) => void,
): Promise<void> {
  let rest = '';
  const onData = async (bytes: Buffer) => {
    const lines = (rest + bytes.toString('latin1')).split('\0');
    rest = lines.pop() ?? '';
    for (const line of lines) onEntry(line);
  };
  // Exit code 1 means that files were missed, which is expected while they can disappear.
  const okCodes = state === 'running' ? [0, 1] : [0];
  await runInRoot({ root, ids, folder: '/' }, '/usr/bin/find', ['/rootfs', ...expression], {
    okCodes,
    signal,
    onData,
  }).catch((cause: unknown) => {
    if (signal.aborted || !(cause instanceof ExecError)) throw cause;
    throw new RyokanError(
      'failed',
      msg`[backup.filesNotCopied] the files could not be copied for the backup: ${CopyError.from(cause).message}`,
      { cause },
    );
  });
}
