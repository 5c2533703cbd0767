import { expect, onTestFinished, test } from 'vitest';
import { Testbed } from '../api/handlers/storage/testing/storage-testbed.ts';
import { retentionOf } from '../backup/core/options.ts';
import { withTransactionHooks } from '../config-store/hooks/transaction-hooks.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { rejectInvalidChanges } from './change-validation.ts';

const storage = (lines: string) => `dir: data\n\tpath /mnt/data\n${lines}`;
const guest = 'nodes/pve1/qemu-server/100.conf';

async function change(path: string, from: string, to: string, author = 'root@pam') {
  const engine = new MemoryStore();
  await engine.commit([], [{ path, text: from }]);
  await withTransactionHooks(engine, [rejectInvalidChanges]).commit([], [{ path, text: to }], { author });
  return engine.get(path)?.text;
}

test.each([
  ['storage.cfg', storage(''), storage('\tprune-backups keep-all=1,keep-last=3\n'), 'keep-all'],
  ['jobs.cfg', '', 'vzdump: a\n\tschedule daily\n\tmode fast\n', "'mode'"],
  [guest, 'cores: 1\n', 'cores: many\n', "'cores'"],
])('refuses a change that makes %s invalid', async (path, from, to, reason) => {
  await expect(change(path, from, to)).rejects.toThrow(reason);
});

test.each([
  ['keeps an earlier error', 'cores:   many\n', 'cores: many\nmemory: 64\n', 'root@pam'],
  ['restores a guest', 'lock: create\n', 'cores: many\n', 'root@pam'],
  ['the product makes on its own', 'cores: 1\n', 'cores: many\n', 'ha'],
])('accepts a change that %s', async (_title, from, to, author) => {
  expect(await change(guest, from, to, author)).toBe(to);
});

async function testbed(): Promise<Testbed> {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  return bed;
}

test('an empty value removes the option of a storage', async () => {
  const bed = await testbed();
  await bed.call('PUT', '/storage/local', { nodes: 'pve1', 'prune-backups': 'keep-last=3' });
  expect((await bed.call('PUT', '/storage/local', { nodes: '', 'prune-backups': '' })).status).toBe(200);
  expect(bed.services.store.get('storage.cfg')?.text).not.toMatch(/nodes|prune-backups/);
});

test('a contradictory retention is refused, and keeps all backups if it is already stored', async () => {
  const bed = await testbed();
  const set = (value: string) => bed.call('PUT', '/storage/local', { 'prune-backups': value });
  expect((await set('keep-all=1,keep-last=3')).status).toBe(400);
  expect((await set('keep-all=1,keep-last=0')).status).toBe(200);
  const text = storage('\tprune-backups keep-all=1,keep-last=3\n');
  await bed.services.store.commit([], [{ path: 'storage.cfg', text }]);
  expect(retentionOf(bed.services.storage, 'data', undefined)['keep-all']).toBe(true);
});
