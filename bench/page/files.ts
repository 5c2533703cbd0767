/** The files that are generated from the published run. `./ryokan check` verifies that they are up to date. */
import { readFileSync } from 'node:fs';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { inProject } from '../../scripts/checkout.ts';
import type { Run } from '../run/run.ts';
import { withFigures } from './readme.ts';
import { renderPage } from './render.ts';

export const dataPath = 'docs/generated/performance.json';

export function readRun(path: string): Run | undefined {
  const text = readTextIfPresent(inProject(path));
  return text === undefined ? undefined : (JSON.parse(text) as Run);
}

/** Returns the path and content of each file. */
export function performancePages(run: Run): Array<[string, string]> {
  const read = (path: string) => readFileSync(inProject(path), 'utf8');
  return [
    ['docs/performance.md', renderPage(run)],
    ['README.md', withFigures(read('README.md'), 'en', run)],
    ['README.ja.md', withFigures(read('README.ja.md'), 'ja', run)],
  ];
}

export function publishedPages(): Array<[string, string]> {
  const run = readRun(dataPath);
  return run ? performancePages(run) : [];
}
