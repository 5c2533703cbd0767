import { expect, test } from 'vitest';
import { splitContainerCommand, splitWords } from './split-words.ts';

test.each([
  ['grep \\d', ['grep', 'd'], ['grep', '\\d']],
  ['echo "\\$HOME"', ['echo', '$HOME'], ['echo', '\\$HOME']],
  ["pass=a$'b\\n'", ['pass=a$b\\n'], ['pass=a$b\\n']],
  ['a\u3000b', ['a', 'b'], ['a\u3000b']],
  ["echo it's", undefined, ['echo', 'its']],
  ['C:\\', undefined, ['C:\\']],
  ['a\\\\', ['a\\'], ['a\\']],
])('splits %j as a shell line and as the command of a container', (line, shell, container) => {
  expect([splitWords(line), splitContainerCommand(line)]).toEqual([shell, container]);
});
