import { expect, test } from 'vitest';
import { parseDebian13Request } from './debian13.ts';

test.each([
  [[], ['./ryokan', 'test', 'integration']],
  [
    ['-t', 'boots'],
    ['./ryokan', 'test', 'integration', '-t', 'boots'],
  ],
  [
    ['vm', 'clone'],
    ['./ryokan', 'test', 'vm', 'clone'],
  ],
  [['--run'], ['bash']],
  [
    ['--run', 'ls', '--mount'],
    ['ls', '--mount'],
  ],
])('runs the arguments %j as %j', (args, command) => {
  expect(parseDebian13Request(args).command).toEqual(command);
});

test('reads the folders and packages that precede the command', () => {
  expect(parseDebian13Request(['--mount', '/srv', '--install', 'jq', '--run', 'jq'])).toEqual({
    mounts: ['/srv'],
    packages: ['jq'],
    command: ['jq'],
  });
  expect(() => parseDebian13Request(['--mount'])).toThrow('--mount needs a value');
});
