import type { Method } from '@ryokan/api/method.ts';
import { backupJobCreate, backupJobUpdate } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { matchers } from '@ryokan/api/methods/cluster/notifications.ts';
import { powerJobCreate } from '@ryokan/api/methods/guests/power-jobs.ts';
import { snapshotJobCreate } from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { updateJobCreate } from '@ryokan/api/methods/guests/update-jobs.ts';
import { replicationCreate } from '@ryokan/api/methods/migration/replication.ts';
import { qemuConfigSet } from '@ryokan/api/methods/qemu/qemu.ts';
import { storageCreate } from '@ryokan/api/methods/storage/storage.ts';
import { msg, textsIn, withTexts } from '@ryokan/api/text.ts';
import { expect, test } from 'vitest';
import { testServices } from '../../node/testing/services.ts';
import { Reply } from '../handler-table.ts';
import { withNotes } from './notes.ts';

const documents: Readonly<Record<string, string>> = {
  'jobs.cfg': 'vzdump: limited\n\tschedule daily\n\tnode pve2\n\tvmid 100\n',
  'notifications.cfg': 'matcher: typo\n\tmatch-field exact:typ=vzdump\n',
  'vmlist/100': 'qemu pve1\n',
  'nodes/pve1/qemu-server/100.conf': 'memory: 256\nballoon: 128\nscsi0: nas:100/vm-100-disk-0.raw\n',
  'vmlist/101': 'qemu pve2\n',
  'nodes/pve2/qemu-server/101.conf': 'scsi0: local:101/vm-101-disk-0.raw\n',
};
const services = testServices({
  membership: { members: { nodes: { pve1: {}, pve2: {} } } },
  storage: {
    configs: () => [{ storage: 'usb', properties: { disable: '1' } }],
    config: (id: string) => ({ id, type: 'dir', properties: { shared: id === 'nas' ? '1' : '0' } }),
  },
  store: { get: (path: string) => (documents[path] ? { text: documents[path], revision: 1 } : undefined) },
});

const notesOf = (method: Method, params: Record<string, unknown>) =>
  (withNotes(services, method, params, null) as Reply | null)?.extra.notes;

test('points out unknown nodes only', () => {
  expect(notesOf(storageCreate, { nodes: 'pve2,pve9' })).toEqual([expect.stringContaining("'pve9'")]);
  expect(notesOf(storageCreate, { nodes: 'pve1,pve2' })).toBeUndefined();
});

test('keeps the result of the call', () => {
  expect(withNotes(services, storageCreate, { nodes: 'pve9' }, { storage: 'typo' })).toMatchObject({
    data: { storage: 'typo' },
    extra: { notes: [expect.stringContaining("'pve9'")] },
  });
});

test('points out a backup job that never runs or misses its guests', () => {
  expect(notesOf(backupJobCreate, { schedule: '2020-01-01 03:00', vmid: '100,999', node: 'pve2' })).toEqual([
    expect.stringContaining('never runs'),
    expect.stringContaining("Guest 100 is on node 'pve1'"),
    expect.stringContaining('Guest 999 does not exist'),
  ]);
  expect(notesOf(backupJobCreate, { schedule: 'daily', vmid: '100' })).toBeUndefined();
});

test.each([{ vmid: '100' }, { node: 'pve2' }])(
  'checks the update %o against the saved backup job',
  (change) => {
    expect(notesOf(backupJobUpdate, { id: 'limited', ...change })).toEqual([
      expect.stringContaining("Guest 100 is on node 'pve1'"),
    ]);
  },
);

test('checks a change against the stored config and keeps the warnings of the response', () => {
  const warning = msg`[test.kept] kept`;
  const reply = new Reply(null, withTexts({ warnings: [warning] }));
  const { extra } = withNotes(services, qemuConfigSet, { vmid: 100, memory: '64' }, reply) as Reply;
  const body = extra as { warnings: string[]; notes: string[] };
  expect(textsIn(body, 'warnings')).toEqual([warning]);
  expect(textsIn(body, 'notes')).toMatchObject([{ id: 'config.balloonAboveMemory' }]);
});

test('points out a backup job on a disabled storage', () => {
  expect(notesOf(backupJobCreate, { storage: 'usb' })).toEqual([expect.stringContaining('is disabled')]);
});

test('points out a replication job for a guest without local disks', () => {
  expect(notesOf(replicationCreate, { id: '100-0' })).toEqual([expect.stringContaining('no disks on local')]);
  expect(notesOf(replicationCreate, { id: '101-0' })).toBeUndefined();
});

test('points out a misspelled field in a notification matcher', () => {
  for (const method of [matchers.create, matchers.update])
    expect(notesOf(method, { name: 'typo' })).toEqual([expect.stringContaining("'typ'")]);
});

test.each([
  ['snapshot', snapshotJobCreate],
  ['power', powerJobCreate],
  ['update', updateJobCreate],
])('points out that a %s job selects no guest', async (type, method) => {
  const own = testServices({ membership: {} });
  const text = `${type}: typo\n\tschedule daily\n\ttags typo\n\taction start\n`;
  await own.store.commit([], [{ path: 'jobs.cfg', text }], { author: 'test' });
  expect(withNotes(own, method, { id: 'typo' }, null)).toMatchObject({
    extra: { notes: ['the job selects no guest'] },
  });
});
