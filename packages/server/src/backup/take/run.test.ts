/** Tests what a backup run reports about its selection. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import { runBackup } from './run.ts';

test.each([
  [{ vmid: '100', pool: 'web' }, true],
  [{ pool: 'web', tags: 'db' }, true],
  [{ pool: 'web', all: true }, false],
])('a run with the selection %j warns that a part is ignored: %s', async (selection, warns) => {
  const storage = { assertContentAllowed() {}, config: () => ({ properties: {} }), list: async () => [] };
  const root = mkdtempSync(join(tmpdir(), 'ryokan-run-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const services = { store: new MemoryStore(), paths: dataPaths(root), settings: { node: 'pve1' }, storage };
  const warnings: string[] = [];
  const task = { user: 'root@pam', log() {}, warn: (line: unknown) => void warnings.push(String(line)) };
  await runBackup(testServices(services), { ...selection, 'test-only': true }, testTask(task));
  expect(warnings.some((line) => line.includes("only the guests of 'pool'"))).toBe(warns);
});
