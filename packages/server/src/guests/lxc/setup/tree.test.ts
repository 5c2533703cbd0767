import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ContainerTree } from './tree.ts';

test('reads the start of a file without allocating more than the file holds', () => {
  const root = mkdtempSync(join(tmpdir(), 'ryokan-tree-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const tree = new ContainerTree(root, []);
  tree.write('/etc/hostname', 'web\n');
  expect(String(tree.readStart('/etc/hostname', 2))).toBe('we');
  const whole = tree.readStart('/etc/hostname', 1024 ** 2);
  expect(String(whole)).toBe('web\n');
  expect(whole?.buffer.byteLength).toBe(4);
});
