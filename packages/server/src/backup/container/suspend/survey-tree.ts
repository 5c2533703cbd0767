/** Determines which files of a running container its temporary copy needs, and how much space they take. */
import { posix } from 'node:path';
import type { IdRange } from '../../../host/process/user-namespace.ts';
import { runInRoot } from '../../../storage/copy/files/root-sandbox.ts';
import { encodeName } from '../../../util/file-name.ts';
import type { ArchiveContainerOptions } from '../archive-options.ts';
import { excludeFileName, readExcludeFile } from '../changes/pxar-exclude.ts';
import { rulesFor } from '../excludes.ts';
import { CopyFilter, type RuleSet } from './copy-filter.ts';

interface LiveTree {
  readonly root: string;
  readonly ids: readonly IdRange[];
  readonly signal: AbortSignal;
}

export async function surveyTree(
  tree: LiveTree,
  options: Pick<ArchiveContainerOptions, 'exclude' | 'asTree'>,
): Promise<{ readonly filter: CopyFilter; readonly size: number; readonly inodes: number }> {
  const filter = new CopyFilter(rulesFor(options), options.asTree ? await excludeFilesIn(tree) : []);
  const linked = new Set<string>();
  let size = 0;
  let inodes = 0;
  let skipped: string | undefined;
  await find(tree, ['-printf', '%y %b %n %D:%i /%P\\0'], (line) => {
    const [kind, blocks, links, id = ''] = line.split(' ', 4);
    const path = line.slice(line.indexOf('/') + 1);
    // find prints a directory directly before its contents.
    if (skipped !== undefined && path.startsWith(skipped)) return;
    if (filter.matches(path, kind === 'd')) skipped = `${path}/`;
    else if (!linked.has(id)) {
      if (kind !== 'd' && links !== '1') linked.add(id);
      size += Number(blocks) * 512;
      inodes++;
    }
  });
  return { filter, size, inodes };
}

async function excludeFilesIn(tree: LiveTree): Promise<RuleSet[]> {
  const paths: string[] = [];
  await find(tree, ['-name', excludeFileName, '-printf', '%P\\0'], (path) => void paths.push(path));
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
  onEntry: (line: string) => void,
): Promise<void> {
  let rest = '';
  const onData = async (bytes: Buffer) => {
    const lines = (rest + bytes.toString('latin1')).split('\0');
    rest = lines.pop() ?? '';
    for (const line of lines) onEntry(line);
  };
  // Accept exit code 1, because files can disappear during the scan.
  await runInRoot({ root, ids, folder: '/' }, '/usr/bin/find', ['/rootfs', ...expression], {
    okCodes: [0, 1],
    signal,
    onData,
  });
}
