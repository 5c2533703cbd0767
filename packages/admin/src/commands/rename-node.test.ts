import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { expect, onTestFinished, test } from 'vitest';
import { renameNodeCommand } from './rename-node.ts';

test('accepts the current name, except while a rename is pending', async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-rename-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  mkdirSync(dirname(paths.configDb), { recursive: true });
  writeFileSync(paths.configDb, '');
  const rename = () => renameNodeCommand(['pve', '--data', paths.root]);
  writeFileSync(paths.nodeJson, JSON.stringify({ node: 'pve' }));
  expect(await rename()).toBe(0);
  writeFileSync(paths.nodeJson, JSON.stringify({ node: 'pve', renamingTo: 'new' }));
  await expect(rename()).rejects.toThrow("first complete 'ryokan rename-node new'");
});
