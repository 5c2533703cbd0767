/**
 * The files in docs/generated/, scripts/commands.sh, docs/performance.md, the README's figures and some tables of
 * docs/guide/reference.md and docs/timeouts.md are generated and committed.
 * `./ryokan check` verifies that they are up to date.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { printLine } from '@ryokan/admin/terminal.ts';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import type { Plugin } from 'esbuild';
import { bundle, filesBelow } from '../build/build.ts';
import { sourceFiles } from '../check/structure.ts';
import { inProject } from '../checkout.ts';
import { withDeadlineTable } from './deadline-table.ts';
import type { Language } from './markdown-table.ts';

type Generate = (options: { version: string; operationsFile: string }) => Record<string, string>;

/** Implements `./ryokan generate`. */
export async function writeGenerated(): Promise<number> {
  for (const [path, text] of await changedFiles()) {
    mkdirSync(dirname(inProject(path)), { recursive: true });
    writeFileSync(inProject(path), text);
    printLine(`wrote ${path}`);
  }
  return 0;
}

/** Returns a message that lists the stale files, or undefined if all are up to date. */
export async function staleGenerated(): Promise<string | undefined> {
  const stale = (await changedFiles()).map(([path]) => path);
  return stale.length === 0 ? undefined : `not up to date: ${stale.join(', ')}; run './ryokan generate'`;
}

/** Returns the path and expected content of each generated file that is out of date. */
async function changedFiles(): Promise<Array<[string, string]>> {
  const folder = inProject('dist', 'scripts');
  // Use a separate bundle for each entry point, because the order of the API reference depends on the order
  // in which modules load.
  const entries = ['generate', 'launcher-commands', 'reference-tables'].map((name) => ({
    in: inProject('scripts', 'generate', `${name}.ts`),
    out: name,
  }));
  await bundle(entries, folder, { plugins: [handlerModules] });
  const { generate } = (await import(join(folder, 'generate.js'))) as { generate: Generate };
  const { launcherCommands } = (await import(join(folder, 'launcher-commands.js'))) as {
    launcherCommands: () => string;
  };
  const { version } = JSON.parse(readFileSync(inProject('package.json'), 'utf8')) as { version: string };
  const reference = generate({
    version,
    operationsFile: inProject('scripts', 'data', 'public-operations.txt'),
  });
  const timeoutsPage = readFileSync(inProject('docs', 'timeouts.md'), 'utf8');
  const files: Array<[string, string]> = [
    ...Object.entries(reference).map(([name, text]): [string, string] => [`docs/generated/${name}`, text]),
    ['scripts/commands.sh', launcherCommands()],
    ...(await referencePages(folder)),
    ['docs/timeouts.md', withDeadlineTable(timeoutsPage, sourceFiles('packages/server/src'))],
    ...(await performancePages(folder)),
  ];
  return files.filter(([path, text]) => readTextIfPresent(inProject(path)) !== text);
}

/** Bundles its code separately, because the npm archive builds this program without the folder bench/. */
async function performancePages(folder: string): Promise<Array<[string, string]>> {
  await bundle([{ in: inProject('bench', 'page', 'files.ts'), out: 'performance-pages' }], folder);
  const { publishedPages } = (await import(join(folder, 'performance-pages.js'))) as {
    publishedPages: () => Array<[string, string]>;
  };
  return publishedPages();
}

/** Returns the manual's reference page in both languages, with its tables replaced. `folder` has the bundles. */
async function referencePages(folder: string): Promise<Array<[string, string]>> {
  const { withReferenceTables } = (await import(join(folder, 'reference-tables.js'))) as {
    withReferenceTables: (page: string, language: Language, sources: readonly string[]) => string;
  };
  const sources = ['server', 'admin']
    .flatMap((name) => filesBelow(inProject('packages', name, 'src')))
    .filter((path) => path.endsWith('.ts'))
    .map((path) => readFileSync(path, 'utf8'));
  const page = (path: string, language: Language): [string, string] => [
    path,
    withReferenceTables(readFileSync(inProject(path), 'utf8'), language, sources),
  ];
  return [page('docs/guide/reference.md', 'en'), page('docs/guide/reference.ja.md', 'ja')];
}

/**
 * Provides the virtual module `ryokan:handlers`, so that new handler files are picked up without
 * registration.
 */
const handlerModules: Plugin = {
  name: 'handler-modules',
  setup(build) {
    const folder = inProject('packages', 'server', 'src', 'api', 'handlers');
    build.onResolve({ filter: /^ryokan:handlers$/ }, ({ path }) => ({ path, namespace: 'ryokan' }));
    build.onLoad({ filter: /.*/, namespace: 'ryokan' }, () => {
      const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
        .filter((name) => /(?<!\.test)\.ts$/.test(name))
        .sort();
      const lines = files.map((name, index) => `import * as module${index} from './${name}';`);
      const list = files.map((_name, index) => `module${index}`).join(', ');
      return { contents: `${lines.join('\n')}\nexport const modules = [${list}];`, resolveDir: folder };
    });
  },
};
