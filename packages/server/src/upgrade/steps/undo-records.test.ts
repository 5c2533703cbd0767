import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import { NodeDb } from '../../tasks/node-db.ts';
import { undoRecords } from './undo-records.ts';

test('converts old undo records once and in their order, and leaves other tasks alone', async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-data-')));
  const db = new NodeDb(paths.nodeDb);
  onTestFinished(() => {
    db.close();
    rmSync(paths.root, { recursive: true });
  });
  const volids = 'local:100/vm-100-disk-0.raw';
  db.addUndo('removal', { name: 'snapshot.end-removal', args: { vmid: 101, name: 'a' } });
  db.addUndo('migration', { name: 'migration.settle-container', args: { vmid: 100, running: 1, volids } });
  db.addUndo('migration', { name: 'later', args: {} });
  db.addUndo('current', { name: 'migration.settle-container', args: { vmid: 102, running: 1, volids: '' } });
  const current = db.newestUndo('current');

  for (const isUpgrade of [true, false]) await undoRecords.run(testServices({ paths }), { isUpgrade });
  expect(db.undoArgs('removal')).toEqual([{ vmid: 101, name: 'a', parts: -1 }]);
  expect(db.undoArgs('migration')).toEqual([
    { type: 'lxc', vmid: 100, volids },
    { vmid: 100, running: 1 },
    {},
  ]);
  expect(db.undosNamed('migration.release-source')).toHaveLength(1);
  expect(db.newestUndo('current')).toEqual(current);
});
