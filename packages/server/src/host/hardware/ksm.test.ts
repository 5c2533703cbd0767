import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { KsmControl } from './ksm.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-ksm-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

function put(name: string, content: string | Buffer): void {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), content);
}

test('follows the option and the memory usage, and leaves KSM alone without the option', () => {
  put('run', '1');
  put('pages_to_scan', '100');
  const ksm = new KsmControl(folder);
  const runs = (mode: string | undefined, available = 90) => {
    ksm.apply(mode, { total: 100, available });
    return readFileSync(join(folder, 'run'), 'utf8') === '1';
  };
  expect(runs(undefined)).toBe(true);
  expect([runs('off', 5), runs('auto', 20), runs('auto', 50)]).toEqual([false, true, false]);
  expect([runs('on'), runs(undefined)]).toEqual([true, false]);
});
