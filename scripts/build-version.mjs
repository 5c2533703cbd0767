/**
 * Prints the version of the checkout in the current directory, such as 0.2.0+20270105093000.4210.g1a2b3c4d: the
 * product version, the commit's time in UTC, its position in the history and its ID. dpkg sorts it after the versions of
 * earlier commits. Uncommitted changes to the product append the time of the newest one.
 *
 * This file is JavaScript, because npm runs it before anything is built.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, lstatSync, readFileSync } from 'node:fs';

// Root often builds a user's checkout. Git must read it, and must not leave an index that belongs to root.
const gitOptions = ['-c', `safe.directory=${process.cwd()}`, '--no-optional-locks'];
const git = (...args) =>
  execFileSync('git', [...gitOptions, ...args], { encoding: 'utf8', stdio: 'pipe' });
const timestamp = (ms) => new Date(ms).toISOString().replace(/\D/g, '').slice(0, 14);

/** `source_state` in ./ryokan watches the same paths, because `up` keeps the version until one of them changes. */
const productPaths = ['docs', 'packages', 'packaging', 'scripts', 'LICENSE', 'ryokan', ':(glob)*.json', ':(glob)*.md'];

/** `git diff` would rewrite the index despite --no-optional-locks. Each line has two letters and a space before the path. */
const changedPaths = () =>
  git('status', '--porcelain', '--untracked-files=no', '--no-renames', '-z', '--', ...productPaths)
    .split('\0')
    .filter(Boolean)
    .map((line) => line.slice(3));

function suffixFromGit() {
  // Git would otherwise use a repository in a parent directory.
  if (!existsSync('.git')) return undefined;
  try {
    const [seconds, commit] = git('log', '-1', '--no-show-signature', '--format=%ct %H').split(' ');
    const suffix = `${timestamp(seconds * 1000)}.${git('rev-list', '--count', 'HEAD').trim()}.g${commit.slice(0, 8)}`;
    const changed = changedPaths();
    const times = changed.map((path) => lstatSync(path, { throwIfNoEntry: false })?.mtimeMs ?? seconds * 1000);
    return changed.length === 0 ? suffix : `${suffix}.dirty${timestamp(Math.max(...times))}`;
  } catch {
    // Git is not installed, or cannot read the repository.
    return undefined;
  }
}

/** An npm archive has no history, but contains the version that it was packed with. */
const recordedSuffix = () =>
  existsSync('dist/version') ? readFileSync('dist/version', 'utf8').trim().split('+')[1] : undefined;

const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
// In Debian, 1.0.0~rc1 sorts before 1.0.0, as 1.0.0-rc1 does in npm.
process.stdout.write(`${version.replace('-', '~')}+${suffixFromGit() ?? recordedSuffix() ?? '0.unknown'}\n`);
