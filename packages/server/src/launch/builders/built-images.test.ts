import { readdir } from 'node:fs/promises';
import { basename } from 'node:path';
import { expect, test, vi } from 'vitest';
import { testServices, testTask } from '../../node/testing/services.ts';
import { stagingPrefix } from '../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import { rebuild } from './built-images.ts';
import { taskBuildContext } from './provide.ts';

// The cache of images belongs to the whole machine.
vi.mock('node:fs/promises');

test('registers an undo for the scratch folder before an image is built in it', async () => {
  vi.mocked(readdir).mockResolvedValue([]);
  const undo = vi.fn();
  const build = async (_target: string, work: string) => {
    expect(undo).toHaveBeenCalledWith(stagedFileUndo, { path: work });
    throw new Error(`building in ${basename(work)}`);
  };
  const context = taskBuildContext(testServices(), testTask({ undo }));
  await expect(rebuild({ name: 'test', recipe: '0', files: ['disk'], build }, context)).rejects.toThrow(
    `building in ${stagingPrefix}`,
  );
});
