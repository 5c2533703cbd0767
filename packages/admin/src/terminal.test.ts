import { expect, test } from 'vitest';
import { parseOptions } from './terminal.ts';

const parse = (line: string) =>
  parseOptions(line.split(' '), { force: { type: 'boolean' }, nodes: { type: 'string' } }, true);

test.each([
  ['--force 1 file', { force: true }, ['file']],
  ['--force file', { force: true }, ['file']],
  ['--force=yes --nodes 0', { force: true, nodes: '0' }, []],
  ['--force --force 0', {}, []],
  ['-- --force 0', {}, ['--force', '0']],
])('parses the boolean option in %s', (line, values, positionals) => {
  expect(parse(line)).toEqual({ values, positionals });
});

test('rejects a boolean option with any other value', () => {
  expect(() => parse('--force=maybe')).toThrow('--force');
});
