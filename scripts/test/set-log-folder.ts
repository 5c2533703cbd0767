/** Vitest setup file. Tells the test nodes of the current file where to save their logs when they stop. */
import { relative } from 'node:path';
import { expect } from 'vitest';
import { logFolderOf } from './test-logs.ts';

const folder = logFolderOf(relative(process.cwd(), expect.getState().testPath ?? ''));
if (folder) process.env.RYOKAN_TEST_LOGS = folder;
