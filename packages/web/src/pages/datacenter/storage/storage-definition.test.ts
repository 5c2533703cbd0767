import { storageUpdate } from '@ryokan/api/methods/storage/storage.ts';
import { describe, expect, it } from 'vitest';
import { updateOf } from '../../../forms/core/edit-request.ts';
import {
  draftOf,
  formatStorageLocation,
  formOptions,
  inputOf,
  newDraft,
  type StorageDraft,
  withoutHiddenChanges,
  withRetentionCount,
  wizardDraft,
} from './storage-definition.ts';

const changesOf = (type: string, before: StorageDraft, after: StorageDraft) =>
  updateOf(storageUpdate, inputOf(type, before), {}, inputOf(type, after));

const nfs = { storage: 'nas', type: 'nfs', content: 'images,iso', server: 'nas.example', disable: 1 };

it('lists the options of a storage type and omits fixed options when editing', () => {
  expect(formOptions('nfs', true).slice(0, 3)).toEqual(['server', 'export', 'options']);
  expect(formOptions('nfs', false)).not.toContain('export');
  expect(formOptions('unknown', true)).toEqual([]);
  expect(formOptions('lvm', false).slice(-2)).toEqual(['tagged_only', 'nodes']);
  expect(formOptions('pbs', false).slice(-2)).toEqual(['prune-backups', 'nodes']);
  expect(newDraft('btrfs').content).toEqual(['images', 'rootdir', 'backup']);
});

it('formats the location of each storage type as a single line', () => {
  const places = [
    { type: 'nfs', server: 'nas', export: '/srv', path: '/mnt/pve/nas' },
    { type: 'iscsi', portal: '192.0.2.1', target: 'iqn.2026-01.example:disks' },
    { type: 's3', endpoint: 'https://s3.example.com', bucket: 'backups' },
    { type: 'lvmthin', vgname: 'pve', thinpool: 'data' },
    { type: 'zfspool', pool: 'tank/vms' },
    { type: 'dir', path: '/mnt/data' },
  ].map((definition) => formatStorageLocation({ storage: 'x', content: 'images', ...definition }));
  expect(places).toEqual([
    ...['nas:/srv', '192.0.2.1 iqn.2026-01.example:disks', 'https://s3.example.com/backups'],
    ...['pve/data', 'tank/vms', '/mnt/data'],
  ]);
});

it('sends changed values and deletes cleared options', () => {
  const before = draftOf(nfs);
  expect(changesOf('nfs', before, before)).toEqual({});
  const after = {
    content: ['iso', 'images', 'backup'],
    enabled: true,
    values: { server: 'new.example', options: 'vers=4.2' },
  };
  expect(changesOf('nfs', before, after)).toEqual({
    content: 'images,iso,backup',
    server: 'new.example',
    options: 'vers=4.2',
    delete: 'disable',
  });
});

it('treats a path in is_mountpoint as an enabled checkbox', () => {
  const before = draftOf({
    storage: 'usb',
    type: 'dir',
    path: '/mnt/usb/vz',
    is_mountpoint: '/mnt/usb',
    shared: 0,
  });
  expect(before.values).toEqual({ is_mountpoint: 'yes', shared: false });
  expect(changesOf('dir', before, { ...before, values: {} })).toEqual({ delete: 'is_mountpoint,shared' });
});

describe('withoutHiddenChanges', () => {
  const values = {
    path: '/mnt/a',
    deduplicate: true,
    'encryption-key': 'autogen',
    'prune-backups': 'keep-last=1',
  };
  const draft = { content: ['backup'], enabled: true, values };

  it('drops the key when deduplication is turned off again', () => {
    const after = { ...draft, values: { ...values, deduplicate: undefined } };
    expect(withoutHiddenChanges('dir', newDraft('dir'), after).values).toEqual({
      path: '/mnt/a',
      'prune-backups': 'keep-last=1',
    });
  });

  it('leaves the stored backup options alone when backups are turned off', () => {
    const after = { ...draft, content: ['iso'], values: { path: '/mnt/a' } };
    expect(changesOf('dir', draft, withoutHiddenChanges('dir', draft, after))).toEqual({ content: 'iso' });
  });
});

it('changes one retention count, replaces keep-all, and keeps all backups without a rule', () => {
  expect(withRetentionCount('keep-last=3,keep-daily=7', 'keep-last', '5')).toBe('keep-last=5,keep-daily=7');
  expect(withRetentionCount('keep-all=1', 'keep-daily', '7')).toBe('keep-daily=7');
  expect(withRetentionCount('keep-last=3', 'keep-last', '')).toBe('keep-all=1');
});

it('starts the wizard with a retention, and with deduplication for a folder', () => {
  const retention = { 'prune-backups': 'keep-daily=7,keep-weekly=4,keep-monthly=6' };
  for (const type of ['dir', 'nfs'])
    expect(wizardDraft(type).values).toEqual({ ...retention, deduplicate: true });
  expect(wizardDraft('s3').values).toEqual(retention);
});
