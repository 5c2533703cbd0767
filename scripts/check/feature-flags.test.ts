import { expect, test } from 'vitest';
import { flagProblems } from './feature-flags.ts';

test.each([
  ['0.4.9', '0.5.0', []],
  ['0.9.0', '0.10.0', []],
  ['0.5.0', '0.5.0', ["'a' has expired with release 0.5.0"]],
  ['0.10.0', '0.5.0', ["'a' has expired with release 0.5.0"]],
  ['0.4.0', 'later', ["'a' must name the release that removes it"]],
])('release %s checks a flag that is removed in %s', (version, removedIn, problems) => {
  expect(flagProblems({ a: removedIn }, version)).toEqual(problems);
});
