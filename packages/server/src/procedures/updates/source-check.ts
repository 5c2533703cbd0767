/** Lets apt read a copy of the source files. One entry that it rejects stops all updates of the machine. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { unusualSpaceProblem } from '../../util/text/unusual-space.ts';
import { hideCredentials } from '../../util/url-credentials.ts';

export interface SourceText {
  readonly path: string;
  readonly text: string;
}

/** Returns at most one problem per file, and apt's first error. `folder` is the /etc/apt that contains the files. */
export async function sourceProblems(
  folder: string,
  files: readonly SourceText[],
): Promise<{ path: string; reason: AnyText }[]> {
  const typos = files.flatMap(({ path, text }) =>
    unusualSpaces(text)
      .slice(0, 1)
      .map((reason) => ({ path, reason })),
  );
  const reason = await aptError(folder, files);
  if (reason === undefined) return typos;
  const path = files.find((file) => reason.split(/[ :]/).includes(file.path))?.path ?? folder;
  return typos.some((typo) => typo.path === path) ? typos : [...typos, { path, reason }];
}

/** apt accepts such a space between components, and then skips both of them. */
const unusualSpaces = (text: string): AnyText[] =>
  text.split('\n').flatMap((line, index) => {
    const isEntry = /^\s*(?:deb|types|uris|suites|components|signed-by|enabled)\b/i.test(line);
    const reason = isEntry && unusualSpaceProblem(line.split('#', 1).join());
    return reason ? [msg`[config.problemInLine] line ${index + 1}: ${reason}`] : [];
  });

async function aptError(folder: string, files: readonly SourceText[]): Promise<string | undefined> {
  const copy = await mkdtemp(join(tmpdir(), 'ryokan-sources-'));
  try {
    await mkdir(join(copy, 'sources.list.d'));
    for (const { path, text } of files) await writeFile(join(copy, relative(folder, path)), text);
    const settings = [
      `Dir::Etc::sourcelist=${copy}/sources.list`,
      `Dir::Etc::sourceparts=${copy}/sources.list.d`,
      `Dir::State::lists=${copy}`,
      'Dir::State::status=/dev/null',
      'Dir::Cache::pkgcache=',
      'Dir::Cache::srcpkgcache=',
    ];
    // This command only parses the sources, and uses neither the network nor a lock.
    const args = ['indextargets', '--no-release-info', ...settings.flatMap((setting) => ['-o', setting])];
    const env = { ...process.env, LC_ALL: 'C.UTF-8' };
    const { stderr } = await run('apt-get', args, { okCodes: [0, 100], timeout: 30_000, env });
    const error = /^E: (.*)/m.exec(stderr)?.[1];
    return error && hideCredentials(error.replaceAll(copy, folder));
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}
