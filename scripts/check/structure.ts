/** The checks of the code's structure: import rules, import cycles, places that delete, shared helpers, earlier releases and folder sizes. */

import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { activeFlags } from '@ryokan/server/cluster/features.ts';
import { filesBelow } from '../build/build.ts';
import { inProject, projectRoot } from '../checkout.ts';
import { findCycles } from './cycles.ts';
import { deletionProblems, deletionsPage } from './deletions.ts';
import { earlierReleaseProblems } from './earlier-releases.ts';
import { maxFilesPerFolder, oversizedFolders } from './folder-size.ts';
import { checkImports, type DeclaredDependencies } from './import-rules.ts';
import type { SourceFile } from './imports.ts';
import { sharedHelperProblems } from './shared-helpers.ts';

/** Returns one line per problem, or undefined if there is none. */
export async function structureProblems(): Promise<string | undefined> {
  const files = sourceFiles('packages', 'scripts', 'bench');
  const problems = [
    ...checkImports(files, declaredDependencies()).map(
      ({ path, imported, rule }) => `${path}: imports '${imported}': ${rule}`,
    ),
    ...deletionProblems(files, readFileSync(inProject(deletionsPage), 'utf8')),
    ...sharedHelperProblems([...files, ...sourceFiles('test')]),
    ...earlierReleaseProblems(files, Object.keys(activeFlags)),
    ...findCycles(files).map((cycle) => `import cycle: ${cycle.join(' -> ')}`),
    ...oversizedFolders(files.map(({ path }) => path)).map(
      ([folder, count]) =>
        `${folder} has ${count} source files; split it (the limit is ${maxFilesPerFolder})`,
    ),
  ];
  return problems.length > 0 ? problems.join('\n') : undefined;
}

export function sourceFiles(...folders: string[]): SourceFile[] {
  return folders
    .flatMap((folder) => filesBelow(inProject(folder), { tests: true }))
    .filter((path) => /\.tsx?$/.test(path) && !path.includes('/node_modules/'))
    .map((path) => ({ path: relative(projectRoot, path), text: readFileSync(path, 'utf8') }));
}

function declaredDependencies(): DeclaredDependencies {
  const declared: Record<string, string[]> = {};
  for (const name of ['api', 'server', 'admin', 'installer', 'cli', 'web']) {
    const manifest = JSON.parse(readFileSync(inProject('packages', name, 'package.json'), 'utf8'));
    declared[`packages/${name}`] = Object.keys(manifest.dependencies ?? {});
  }
  return declared;
}
