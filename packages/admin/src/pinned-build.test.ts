import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { pinBuild } from './pinned-build.ts';

let root: string;
const pin = () => pinBuild(join(root, 'dist'), join(root, 'builds'));

function write(name: string, text = ''): void {
  const path = join(root, 'dist', name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-pin-'));
  for (const name of ['systemd/ryokan.service', 'web/index.html', 'part-OLD.js', 'part-B.js']) write(name);
  write('daemon.js', 'load("./part-A.js")');
  write('part-A.js', 'load("./part-B.js")');
  copyFileSync('/bin/sleep', join(root, 'dist/ryokan-guard'));
  symlinkSync(fileURLToPath(new URL('../../../node_modules', import.meta.url)), join(root, 'node_modules'));
});
afterEach(() => rmSync(root, { recursive: true }));

test('copies the chunks of the current build once, and keeps the copy when the build changes', async () => {
  const first = await pin();
  expect(existsSync(join(first, 'part-B.js'))).toBe(true);
  expect(existsSync(join(first, 'part-OLD.js'))).toBe(false);
  expect(await pin()).toBe(first);
  write('part-B.js', 'changed');
  expect(await pin()).not.toBe(first);
  expect(readFileSync(join(first, 'part-B.js'), 'utf8')).toBe('');
});

test('keeps an old build while one of its programs is running', async () => {
  const first = await pin();
  const guard = spawn(join(first, 'ryokan-guard'), ['60']);
  await once(guard, 'spawn');
  utimesSync(first, 0, 0);
  write('part-B.js', 'changed');
  await pin().finally(() => guard.kill());
  expect(existsSync(first)).toBe(true);
  await once(guard, 'exit');
  await pin();
  expect(existsSync(first)).toBe(false);
});
