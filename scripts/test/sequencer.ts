import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { quickFiles, slowFiles } from './suites.ts';

/**
 * Starts the longest files first, so that a run does not end with one worker idle. Vitest does the same based
 * on its cache of earlier runs, but a fresh clone has no such cache.
 */
export class LongestFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const seconds = ({ moduleId }: TestSpecification) => {
      const file = relative(this.ctx.config.root, moduleId);
      return quickFiles[file] ?? slowFiles[file] ?? 0;
    };
    return (await super.sort(files)).toSorted((a, b) => seconds(b) - seconds(a));
  }
}
