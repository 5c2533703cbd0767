import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { BlockErrors } from './io-errors.ts';

test('keeps a reported error, also across a restart, until the same operation succeeds', () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-io-errors-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'errors');
  const errors = new BlockErrors(file);
  const drive = { 'node-name': 'drive-scsi0' };
  errors.record({
    event: 'BLOCK_IO_ERROR',
    data: { ...drive, operation: 'write', action: 'report' },
    time: 0,
  });
  const openAfter = (reads: number, writes: number) => {
    errors.reconcile([{ ...drive, stats: { rd_operations: reads, wr_operations: writes } }]);
    return { now: errors.current().size, afterRestart: new BlockErrors(file).current().size };
  };
  expect(openAfter(5, 5)).toEqual({ now: 1, afterRestart: 1 });
  expect(openAfter(9, 5)).toEqual({ now: 1, afterRestart: 1 });
  expect(openAfter(9, 6)).toEqual({ now: 0, afterRestart: 0 });
});
