import { expect, it } from 'vitest';
import { formatEnvFile, parseEnvFile } from './env-file.ts';

const parse = (file: string) => parseEnvFile(file).map(({ text }) => text);

it('reads single lines as docker run does', () => {
  const file = '# note\r\n  A=p#ss $x \r\n\r\nB="quoted"\nC\nD=\nE="open';
  expect(parse(file)).toEqual(['A=p#ss $x ', 'B="quoted"', 'C', 'D=', 'E="open']);
});

it('reads a quoted value of several lines, and counts its lines', () => {
  expect(parseEnvFile('KEY="a\n# b\n\n"\nJSON=\'{\n"a": "\\n"}\'\nC=1')).toEqual([
    { line: 1, text: 'KEY=a\n# b\n\n' },
    { line: 5, text: 'JSON={\n"a": "\\n"}' },
    { line: 7, text: 'C=1' },
  ]);
});

it('reads back what it has formatted', () => {
  const variables = ['A="open', 'B=close"', "C='x", "D=y'", 'E="a"\n\\r\\', 'F=a\r\nb\n', 'G=a\rb', 'H="x"'];
  expect(parse(formatEnvFile(variables))).toEqual(variables);
});
