/**
 * Tests which backups retention removes.
 *
 * @module-tag safety
 */
import { parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { expect, test } from 'vitest';
import type { StorageManager } from '../storage/manager.ts';
import { markedBackups } from './prune.ts';

test('lists renamed archives for their guest, but neither removes nor counts them', async () => {
  const names = [
    '2026_01_04-00_00_00.keep.tar',
    '2026_01_03-00_00_00-before-upgrade.tar.zst',
    '2026_01_02-00_00_00.tar.zst',
    'golden.tar',
  ].map((name) => `backup/vzdump-lxc-101-${name}`);
  const list = async () => names.map((name) => ({ ...parseVolumeName(name), volid: `local:${name}` }));
  const storages = { list } as unknown as StorageManager;
  const marked = await markedBackups(storages, 'local', { 'keep-last': 1 }, { vmid: 101 });
  expect(marked.map(({ mark }) => mark)).toEqual(['renamed', 'renamed', 'keep', 'renamed']);
});
