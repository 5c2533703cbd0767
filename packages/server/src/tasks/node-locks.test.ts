import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { NodeDb } from './node-db.ts';
import { NodeLocks } from './node-locks.ts';

test('a background holder cleans up and gives way, except to work that allows it to continue', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-locks-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const db = new NodeDb(join(folder, 'node.db'));
  const [run, other] = [new NodeLocks(db, () => 'run'), new NodeLocks(db, () => 'other')];
  const steps: string[] = [];
  const step = (name: string) => async () => void steps.push(name);
  let onWanted = () => {};
  const wanted = new Promise<void>((resolve) => {
    onWanted = resolve;
  });
  const background = run.with('qemu-100', () => wanted.then(() => run.with('qemu-100', step('clean up'))), {
    onWanted,
  });
  await other.with('qemu-100', step('set'), { allowsBackground: true });
  await other.with('qemu-100', step('stop'));
  await background;
  expect(steps).toEqual(['set', 'clean up', 'stop']);
});
