import { variablesHeading } from '@ryokan/api/schema/images/stack.ts';
import { expect, it } from 'vitest';
import { replacedVariables, withAddedVariables } from './variables.ts';

const added = (lines: string) => `${variablesHeading}\n${lines}\n`;
const present = `KEY=example\n${added('KEY="real"\nZONE="a"')}`;

it.each([
  ['keeps them for the same file', 'KEY=example', present],
  ['keeps them for a file without them', 'B=1\n', `B=1\n${added('KEY="real"\nZONE="a"')}`],
  ['drops one that the file now sets differently', 'KEY=new\n', `KEY=new\n${added('ZONE="a"')}`],
  ['replaces one, and keeps the file', added('KEY="new"'), `KEY=example\n${added('ZONE="a"\nKEY="new"')}`],
  ['takes a copy of the file in the guest as it is', present, present],
])('with variables of --env, %s', (_title, sent, expected) => {
  expect(withAddedVariables(present, sent)).toBe(expected);
});

it('adds nothing to a file without variables of --env', () => {
  expect(withAddedVariables('A=1\n', 'A=2')).toBe('A=2');
});

it.each([
  ['changed and removed variables', 'A=1\nB=2\nC=3\n', 'A="1"\r\nB=9\r\nD=4\r\n', ['B', 'C']],
  ['no line of a quoted value', 'KEY="first\nc2VjcmV0=\n"\n', '', ['KEY']],
  ['no variable that --env sets or keeps', present, `KEY=example\n${added('ZONE="b"')}`, []],
])('names %s as replaced', (_title, before, sent, expected) => {
  expect(replacedVariables(before, sent)).toEqual(expected);
});
