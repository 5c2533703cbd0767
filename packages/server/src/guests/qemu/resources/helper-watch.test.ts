import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { dataPaths } from '../../../host/paths.ts';
import { watchHelpers } from './helper-watch.ts';
import { tpmFiles } from './tpm-process.ts';

let root: string;
const children: ChildProcess[] = [];
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-helper-'));
  mkdirSync(dataPaths(root).qemuRun, { recursive: true });
});
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
  rmSync(root, { recursive: true });
});

/** Spawns a fake helper that holds its FIFO open. */
function helper(name: string, folder = dataPaths(root).qemuRun): ChildProcess {
  mkdirSync(folder, { recursive: true });
  const path = join(folder, `${name}-life`);
  execFileSync('mkfifo', [path]);
  const fifoFd = openSync(path, 'r+');
  const child = spawn('sleep', ['60'], { stdio: ['ignore', 'ignore', 'ignore', fifoFd] });
  closeSync(fifoFd);
  children.push(child);
  return child;
}

test('reports each helper exit once, including an exit before the watch started', async () => {
  const [tpm, share] = [helper('100.tpm'), helper('100.vfs3')];
  helper('1100.tpm').kill('SIGKILL');
  tpm.kill('SIGKILL');
  await new Promise((resolve) => tpm.once('exit', resolve));
  const problems: string[] = [];
  const unwatch = watchHelpers(dataPaths(root), 100, (problem) => problems.push(String(problem)));
  await expect.poll(() => problems).toEqual([expect.stringMatching(/^tpmstate0: .*swtpm.* has ended/)]);
  share.kill('SIGKILL');
  await expect.poll(() => problems.length).toBe(2);
  expect(problems[1]).toMatch(/^virtiofs3: .*virtiofsd.* has ended/);
  unwatch();
});

test('reports the exit of the FUSE export of a TPM state', async () => {
  const child = helper('100.ready', tpmFiles(dataPaths(root), 100).folder);
  const problems: string[] = [];
  const unwatch = watchHelpers(dataPaths(root), 100, (problem) => problems.push(String(problem)));
  child.kill('SIGKILL');
  await expect
    .poll(() => problems)
    .toEqual([expect.stringMatching(/^tpmstate0: the FUSE export .* has ended/)]);
  unwatch();
});

test('reports nothing after the watch is stopped', async () => {
  const child = helper('100.tpm');
  let notified = false;
  watchHelpers(dataPaths(root), 100, () => {
    notified = true;
  })();
  child.kill('SIGKILL');
  await new Promise((resolve) => child.once('exit', () => setTimeout(resolve, 50)));
  expect(notified).toBe(false);
});
