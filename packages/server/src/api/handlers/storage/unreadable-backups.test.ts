/**
 * Tests that an unreadable backup is listed, stops the pruning of its guest and affects nothing else.
 *
 * @module-tag safety
 */
import { rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { pruneBackups } from '../../../backup/retention/prune.ts';
import { Testbed } from './storage-testbed.ts';

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

async function backUp(vmid: number): Promise<string> {
  const { datastore } = await bed.services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'ct', vmid, time: 1000 });
  await backup?.addBlob('pct.conf', Buffer.from('hostname: web\n'));
  await backup?.finish();
  return `local:backup/${backup?.name}`;
}

test.each(['unreadable', 'corrupt'])(
  'a manifest that is %s blocks only the pruning of its guest',
  async (kind) => {
    const { storage } = bed.services;
    const [good, bad] = [await backUp(100), await backUp(100)];
    const manifest = join(await storage.path(bad), 'index.json.blob');
    await rm(manifest);
    await (kind === 'corrupt' ? writeFile(manifest, '') : symlink('index.json.blob', manifest));
    const later = await backUp(100);
    await backUp(101);
    const other = await backUp(101);
    const warnings: string[] = [];
    const task = {
      log() {},
      warn: (line: unknown) => void warnings.push(String(line)),
      signal: new AbortController().signal,
    };
    await pruneBackups(storage, 'local', { 'keep-last': 1 }, {}, task);
    expect(warnings).toEqual([expect.stringContaining(bad)]);
    expect((await bed.call('GET', '/nodes/pve1/storage/local/content')).data).toMatchObject([
      { volid: good },
      { volid: bad, unreadable: expect.any(String) },
      { volid: later },
      { volid: other },
    ]);
    // After a read error, the backup may still be intact and immutable.
    if (kind === 'corrupt') await storage.remove(bad, 'requested');
    else await expect(storage.remove(bad, 'requested')).rejects.toThrow(/ELOOP/);
  },
);
