import { expect, test } from 'vitest';
import type { QmpClient } from '../qmp/client.ts';
import { startDirtyBitmap } from './dirty-bitmaps.ts';

test.each([
  ['continues from the last backup', [], 'ryokan:nas:old', ['add ryokan:nas:new']],
  ['drops the bitmap of an untracked disk', ['scsi0'], undefined, ['remove ryokan:nas:old']],
])('%s', async (_title, untracked, base, expected) => {
  const changes: string[] = [];
  const execute = async (command: string, args?: { name?: string }) => {
    if (command.startsWith('block-dirty-bitmap-'))
      return void changes.push(`${command.split('-').at(-1)} ${args?.name}`);
    return command === 'query-blockstats'
      ? [{ 'node-name': 'drive-scsi0', parent: { 'node-name': 'format-scsi0' } }]
      : [{ 'node-name': 'format-scsi0', 'dirty-bitmaps': [{ name: 'ryokan:nas:old', recording: true }] }];
  };
  const since = new Map([['scsi0', 'old']]);
  const tracking = { storage: 'nas', uuid: 'new', since, untracked: new Set<string>(untracked) };
  const found = await startDirtyBitmap({ execute } as unknown as QmpClient, 'scsi0', tracking);
  expect(found?.name).toBe(base);
  expect(changes).toEqual(expected);
});
