import { execFileSync, spawnSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, readFileSync, readSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createLogWriter } from './log-writer.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'log-writer-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

test('writes lines to a file synchronously and in order', () => {
  const path = join(folder, 'log');
  const fd = openSync(path, 'a');
  const log = createLogWriter(fd);
  log.write('one\n');
  log.write('two\n');
  expect(readFileSync(path, 'utf8')).toBe('one\ntwo\n');
  closeSync(fd);
});

test('drops lines without blocking when the device is full', async () => {
  const fd = openSync('/dev/full', 'w');
  const log = createLogWriter(fd);
  const begin = performance.now();
  for (let i = 0; i < 1000; i++) log.write(`line ${i}\n`);
  expect(performance.now() - begin).toBeLessThan(500);
  await sleep(50);
  closeSync(fd);
});

test('does not block on a stalled reader and later reports the number of lost lines', async () => {
  const path = join(folder, 'pipe');
  execFileSync('mkfifo', [path]);
  const from = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const to = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
  const log = createLogWriter(to);
  const line = `${'x'.repeat(9999)}\n`;
  const begin = performance.now();
  for (let i = 0; i < 300; i++) log.write(line);
  expect(performance.now() - begin).toBeLessThan(500);
  const buffer = Buffer.alloc(64 * 1024);
  let text = '';
  const end = performance.now() + 5000;
  while (!text.includes('"lost":') && performance.now() < end) {
    try {
      text += buffer.toString('utf8', 0, readSync(from, buffer));
    } catch {
      await sleep(5);
    }
    if (text.length > 1_200_000) log.write('later\n');
  }
  const lost = Number(/"lost":(\d+)/.exec(text)?.[1]);
  expect(lost).toBeGreaterThan(150);
  expect(lost).toBeLessThan(300);
  closeSync(from);
  await sleep(150);
  closeSync(to);
});

test('flushes pending lines when the process exits', () => {
  const script = `
    const { createLogWriter } = await import(${JSON.stringify(new URL('./log-writer.ts', import.meta.url).pathname)});
    const log = createLogWriter(1);
    for (let i = 0; i < 5; i++) log.write('line ' + i + '\\n');
    process.exit(1);`;
  const bundle = join(folder, 'last.mjs');
  execFileSync(
    'node_modules/.bin/esbuild',
    ['--bundle', '--platform=node', '--format=esm', `--outfile=${bundle}`],
    {
      input: script,
    },
  );
  const { stdout } = spawnSync(process.execPath, [bundle], { encoding: 'utf8' });
  expect(stdout).toBe('line 0\nline 1\nline 2\nline 3\nline 4\n');
});
