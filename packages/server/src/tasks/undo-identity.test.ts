/** @module-tag safety */
import { expect, test } from 'vitest';
import { UndoTable, undoRecords } from './undo.ts';

test.each([
  ['first', 'reverted temporary and unfinished changes'],
  ['second', 'not reverted: VMID 100 now belongs to another guest'],
])('an interrupted undo of the guest "first" that finds the guest "%s" reports: %s', async (later, line) => {
  let uid = 'first';
  const undos = new UndoTable(undefined, () => uid);
  undos.on('drop', async () => {});
  const records = undoRecords([undos.withGuestUid({ name: 'drop', args: { vmid: 100 } })]);
  uid = later;
  const lines: string[] = [];
  await undos.runAll(records, 'UPID', (text) => lines.push(String(text)), { interrupted: true });
  expect(lines).toEqual([line]);
});
