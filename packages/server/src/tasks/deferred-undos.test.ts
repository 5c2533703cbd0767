import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../host/log.ts';
import { DeferredUndos } from './deferred-undos.ts';
import { NodeDb } from './node-db.ts';
import { deferredPrefix, type UndoArgs, UndoTable } from './undo.ts';

test('a hung undo delays only the undos of its own guest', async () => {
  vi.useFakeTimers();
  const logFolder = mkdtempSync(join(tmpdir(), 'ryokan-deferred-'));
  const db = new NodeDb(join(logFolder, 'node.db'));
  const undos = new UndoTable();
  const deferred = new DeferredUndos({ db, undos, logFolder, log: createLogger('test', 'silent') }, () => []);
  onTestFinished(() => {
    deferred.close();
    vi.useRealTimers();
    db.close();
    rmSync(logFolder, { recursive: true });
  });
  const started: unknown[] = [];
  let release = () => {};
  const hang = new Promise<void>((resolve) => {
    release = resolve;
  });
  undos.onLocal('step', async ({ task }) => {
    started.push(task);
    if (task === 'hung') await hang;
  });
  const postpone = (task: string, args: UndoArgs) =>
    db.addUndo(`${deferredPrefix}${task}`, {
      name: 'step',
      args: { ...args, task, postponed: 'standalone' },
    });
  postpone('other', { vmid: 101 });
  postpone('older', { volid: 'nas:100/vm-100-disk-0.raw' });
  postpone('hung', { vmid: 100 });

  deferred.open();
  await vi.advanceTimersByTimeAsync(5000);
  postpone('later', { vmid: 102 });
  await vi.advanceTimersByTimeAsync(5000);
  expect(started).toEqual(['hung', 'other', 'later']);
  release();
  await vi.advanceTimersByTimeAsync(5000);
  expect(started.slice(3)).toEqual(['older']);
  expect(db.deferredTasks()).toEqual([]);
});
