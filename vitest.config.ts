import { defineConfig } from 'vitest/config';
import { labGuestFolder, safetyTag, suites } from './scripts/test/suites.ts';

/** One project for each suite in scripts/test/suites.ts. `./ryokan test` selects the projects and files. */
export default defineConfig({
  test: {
    // Integration tests mostly wait for emulated guests. Their timeouts assume that at most one other test
    // file runs at the same time.
    maxWorkers: 2,
    projects: suites.map(({ name, include, needsRoot }) => ({
      test: {
        name,
        include: include.flatMap((path) => (path.endsWith('/') ? `${path}**/*.test.{ts,tsx}` : path)),
        exclude: ['**/node_modules/**', `${labGuestFolder}**`],
        // Unit tests assert exact timeouts, which would otherwise follow the load of the machine.
        env: needsRoot ? {} : { RYOKAN_STORAGE_PATIENCE: '1' },
        tags: [{ name: safetyTag }],
        // A forgotten `only` would skip the other tests of its file. Use -t instead.
        allowOnly: false,
        pool: 'forks',
        ...(needsRoot
          ? {
              testTimeout: 300_000,
              hookTimeout: 300_000,
              setupFiles: ['test/support/node/undeclared-documents.ts'],
            }
          : // Isolation would reload the same modules for each file and double the run time. Without isolation, unit tests must not leave state behind.
            // The default timeout of 5 s is too short for tests that compute for a second on a busy machine.
            { isolate: false, testTimeout: 30_000, hookTimeout: 30_000 }),
      },
    })),
  },
});
