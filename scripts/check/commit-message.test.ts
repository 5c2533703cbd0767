/** Tests scripts/git-hooks/commit-msg by invoking it the way git does. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { inProject } from '../checkout.ts';

const folder = mkdtempSync(join(tmpdir(), 'commit-message-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** Returns the hook's error output for a message, which is empty if the hook accepts it. */
function hookError(message: string): string {
  const file = join(folder, 'COMMIT_EDITMSG');
  writeFileSync(file, message);
  const { status, stderr } = spawnSync(inProject('scripts/git-hooks/commit-msg'), [file], {
    encoding: 'utf8',
  });
  expect(status).toBe(stderr === '' ? 0 : 1);
  return stderr;
}

const maxLengthSubject = 'x'.repeat(72);
const body = 'The reason for it.';

it.each([
  `${maxLengthSubject}\n\n${body}\n`,
  `${'é'.repeat(72)}\n\n${body}\n`,
  `\n# A comment\n${maxLengthSubject}\n\n${body}\n# ${maxLengthSubject} and more\n`,
  `fixup! ${maxLengthSubject}\n`,
  "Merge branch 'main'\n",
])('accepts %j', (message) => {
  expect(hookError(message)).toBe('');
});

it.each([
  [`${maxLengthSubject}x\n\n${body}\n`, 'the subject has 73 characters'],
  [`Rename it\n${body}\n`, 'the line after the subject must be empty'],
  ['Rename it\n', 'the body is missing'],
  ['Rename it\n\nSigned-off-by: A <a@example.org>\n', 'the body is missing'],
  [
    `Rename it\n\n# ------------------------ >8 ------------------------\ndiff --git a b\n`,
    'the body is missing',
  ],
])('rejects %j', (message, reason) => {
  expect(hookError(message)).toContain(reason);
});

it('is enabled by the command in docs/contributing.md', () => {
  const git = (...args: string[]) =>
    execFileSync('git', ['-C', folder, ...args], { encoding: 'utf8', stdio: 'pipe' });
  git('init', '--quiet');
  git('config', 'core.hooksPath', inProject('scripts/git-hooks'));
  const commit = [
    '-c',
    'user.name=a',
    '-c',
    'user.email=a@example.org',
    'commit',
    '--allow-empty',
    '--quiet',
  ];
  expect(() => git(...commit, '-m', maxLengthSubject)).toThrow(/the body is missing/);
  git(...commit, '-m', maxLengthSubject, '-m', body);
  expect(git('log', '--format=%s')).toBe(`${maxLengthSubject}\n`);
});
