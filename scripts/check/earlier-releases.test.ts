import { expect, test } from 'vitest';
import { earlierReleaseProblems } from './earlier-releases.ts';

const problems = (text: string, path = 'guests/a.ts') =>
  earlierReleaseProblems([{ path: `packages/server/src/${path}`, text }], ['trash']);

test.each([
  '// Earlier releases wrote no size.\n',
  '/**\n * Absent in the records of older\n * versions.\n */\n',
  '// Only the previous\n// release reads it.\n',
  '/** Absent from 0.3.0. */\n',
  '// The previous release lacks the flag `expired`.\n',
])('rejects %j', (text) => {
  expect(problems(`const a = 1;\n${text}`)).toEqual([expect.stringContaining('guests/a.ts:2:')]);
});

test.each([
  '// The previous release lacks the flag `trash`.\n',
  '// Earlier versions of QEMU crash.\n',
  '// Such as 10.0.2.0/24 or 0.0.0.0.\n',
  "const text = 'Ceph runs the previous version';\n",
])('accepts %j', (text) => {
  expect(problems(text)).toEqual([]);
});

test.each(['upgrade/steps/a.ts', 'guests/a.test.ts'])('accepts a mention in %s', (path) => {
  expect(problems('// Earlier releases wrote no size.\n', path)).toEqual([]);
});
