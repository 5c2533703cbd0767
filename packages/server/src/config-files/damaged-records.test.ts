/** @module-tag safety */
import { expect, test } from 'vitest';
import { backupState, backupsInUse, restoreRecords, updateBackupState } from '../backup/core/guest-state.ts';
import { documentsWhere, identifyDocument } from '../config-store/catalog/catalog.ts';
import { sampleDocuments, storeWith } from '../config-store/catalog/testing/samples.fixture.ts';
import { removeGuest } from '../guests/core/guest-store.ts';
import { haGuests } from '../guests/core/ha-start.ts';
import { StatusReader } from '../ha/runtime/status-reader.ts';
import { SetAsideRecords, setAsideRecordId } from '../storage/deletion/set-aside-records.ts';
import { assertValidDocument } from './validate.ts';

const records = Object.entries(sampleDocuments('pve1')).filter(
  ([path]) => identifyDocument(path).kind?.schema,
);

test.each(records)('/etc/pve rejects an edit that damages %s', (path, text) => {
  assertValidDocument(path, text);
  for (const damaged of ['{', 'null'])
    expect(() => assertValidDocument(path, damaged, text)).toThrow('line 1');
});

test.each([
  '{',
  '',
  'null',
  '[]',
  '{"liveRestore":null}',
  '{"liveRestore":{"archive":"a:b"}}',
  '{"replaced":[{}]}',
])('the backup state %j does not read as absent', async (text) => {
  const store = await storeWith({ 'vmlist/100': 'qemu pve1\n', 'backup-state/100.json': text });
  expect(() => restoreRecords(store, 100)).toThrow('/etc/pve/backup-state/100.json is damaged');
  await expect(updateBackupState(store, 100, {})).rejects.toThrow('is damaged');
  expect(backupState(store, 100)).toEqual({});
  const backups = [
    { vmid: 100, volid: 'nas:backup/vzdump-qemu-100-2026_01_01-00_00_00.vma' },
    { vmid: 101, volid: 'nas:backup/vm/101/2026-01-01T00:00:00Z' },
    { vmid: 101, volid: 'nas:backup/vzdump-qemu-101-2026_01_01-00_00_00.vma' },
    { vmid: 102, volid: 'nas:backup/ct/102/2026-01-01T00:00:00Z' },
  ];
  expect(backups.map(backupsInUse(store).mayBeInUse)).toEqual([true, false, false, false]);
  await store.commit(
    [],
    [{ path: 'nodes/pve1/qemu-server/100.conf', text: 'scsi0: local:100/vm-100-disk-0.qcow2\n' }],
  );
  expect(backups.map(backupsInUse(store).mayBeInUse)).toEqual([true, true, false, false]);
});

test('HA continues with its last intact status', async () => {
  const store = await storeWith({
    'ha/manager_status': '{"disarm":{"mode":"freeze"}}',
    'nodes/pve1/lrm_status': '{',
  });
  const reader = new StatusReader();
  reader.manager(store);
  const revision = await store.commit([], [{ path: 'ha/manager_status', text: '{' }]);
  expect(reader.manager(store)).toMatchObject({ revision, value: { disarm: { mode: 'freeze' } } });
  expect(reader.agent(store, 'pve1')).toBeUndefined();
  expect(haGuests(store).size).toBe(0);
});

test.each([
  ['active', 1000, undefined],
  ['active', 500, 'disarmed'],
  ['wait_for_agent_lock', 1000, 'disarmed'],
])(
  'after a restart, a damaged HA status follows an agent that was %s at %i',
  async (state, timestamp, disarm) => {
    const node = { id: 1, address: '192.0.2.1', port: 8006, fingerprint: '', publicKey: '' };
    const store = await storeWith({
      'cluster.json': JSON.stringify({ name: 'a', version: 1, nodes: { pve1: node, pve2: node } }),
      'ha/resources.cfg': 'vm: 100\n',
      'ha/manager_status': '{',
      'nodes/pve1/lrm_status': JSON.stringify({ state, timestamp }),
      'nodes/pve2/lrm_status': '{"state":"wait_for_agent_lock","timestamp":1000}',
    });
    expect(new StatusReader().manager(store)?.value.disarm?.state).toBe(disarm);
    expect(haGuests(store).size).toBe(disarm ? 0 : 1);
  },
);

test('a volume with a damaged record stays set aside until the record is dropped', async () => {
  const store = await storeWith({ [`set-aside/${setAsideRecordId('lvm', 'vm-100-disk-0')}.json`]: '{' });
  const setAside = new SetAsideRecords(store, 'pve1', {
    storage: 'lvm',
    type: 'lvm',
    properties: { vgname: 'a' },
  });
  expect(setAside.find('vm-100-disk-0')).toBeDefined();
  expect(setAside.find('vm-100-disk-1')).toBeUndefined();
  await setAside.drop('vm-100-disk-0');
  expect(store.list('')).toEqual([]);
});

test('removing a guest removes all of its documents, also damaged ones, except its disk key and due fences', async () => {
  const store = await storeWith({ ...sampleDocuments('pve1'), 'backup-state/100.json': '{' });
  await removeGuest(store, 'qemu', 'pve1', 100, 'test');
  expect(documentsWhere(store, ({ scope }) => scope === 'guest')).toMatchObject([{ path: 'due-fences/100' }]);
  expect(store.get('priv/disk-keys/100.key')).toBeDefined();
});

test.each([
  ['priv/acme/sedAb12Cd', 'standalone: standalone\n', undefined],
  ['priv/lock/my-script', 'pve2\n', 'pve1\n'],
])('/etc/pve accepts %s, which is in a folder of records but is not one', (path, text, previous) => {
  expect(() => assertValidDocument(path, text, previous)).not.toThrow();
});
