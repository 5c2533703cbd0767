/** Uses a fake sysfs with the layout of Linux 6.12. test/lab/san.test.ts uses the real kernel and tools. */
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { testServices } from '../../../node/testing/services.ts';
import { writeConfigFiles } from './apply.ts';
import { restrictAutoActivation, watchAutoActivation } from './auto-activation.ts';
import { waitForBaseLun } from './base-lun.ts';
import { combineReports } from './cluster-status.ts';
import { readContents } from './contents.ts';
import { sanPathsCheck } from './health.ts';
import { duplicateInitiators } from './initiator.ts';
import { assertMappingsReachable, sparePaths, unreachableDevices } from './lvm-filter.ts';
import { createEntry, overridesProblems, readEntries, removeEntry, updateEntry } from './multipath-config.ts';
import { nvmePortalsOf, parseDiscovery } from './nvme.ts';
import { stopWaitingForPaths } from './shutdown.ts';
import { readSanDevices } from './topology.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-san-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function put(folder: string, files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, folder, name)), { recursive: true });
    writeFileSync(join(root, folder, name), `${text}\n`);
  }
}

function addPath(disk: string, host: number, { target = 'iqn.a', state = 'running' } = {}): void {
  const place = `sys/devices/host${host}/session${host}/target${host}:0:0/${host}:0:0:1`;
  put(place, { state, wwid: 'naa.6001' });
  put('sys/class', { [`iscsi_session/session${host}/targetname`]: target, [`block/${disk}/size`]: '2048' });
  symlinkSync(join(root, place), join(root, 'sys/class/block', disk, 'device'));
}

test('shows LVM one path of a LUN, and keeps to the path that volumes use', () => {
  const spare = () => [...sparePaths(readSanDevices(root), root)];
  addPath('sda', 1);
  addPath('sdb', 2);
  addPath('sdc', 3, { target: 'iqn.other-disk-with-the-same-wwid' });
  expect(spare()).toEqual([['sdb', 'sda']]);
  put('sys/class/block', { 'sdb/holders/dm-3': '' });
  expect(spare()).toEqual([['sda', 'sdb']]);
});

test('hides a multipath device from LVM only while it has no path', () => {
  addPath('sda', 1, { state: 'blocked' });
  put('sys/class/block/dm-0', { 'dm/uuid': 'mpath-36001', 'slaves/sda': '' });
  expect(unreachableDevices(readSanDevices(root))).toEqual(['dm-0', 'sda']);
  addPath('sdb', 2);
  expect(unreachableDevices(readSanDevices(root))).toEqual([]);
});

test('reports a logical volume as unreachable only while its own LUN has no path', () => {
  addPath('sda', 1, { state: 'blocked' });
  put('sys/class/block/dm-0', { 'dm/uuid': 'mpath-36001', 'slaves/sda': '', 'holders/dm-1': '' });
  put('sys/class/block/dm-1', { 'dm/name': 'san-disk' });
  expect(() => assertMappingsReachable(['san-disk'], root)).toThrow('LUN 36001 has no working path');
  expect(() => assertMappingsReachable(['local-disk'], root)).not.toThrow();
  addPath('sdb', 2);
  expect(() => assertMappingsReachable(['san-disk'], root)).not.toThrow();
});

test('shortens the timeouts of all remote connections for a shutdown, even if one of them fails', async () => {
  addPath('sda', 1);
  put('sys/class/iscsi_session', {
    'session1/state': 'LOGGED_IN',
    'session2/state': 'FAILED',
    'session2/recovery_tmo/unwritable': '',
  });
  put('sys/class/nvme', {
    'nvme0/transport': 'pcie',
    'nvme1/transport': 'tcp',
    'nvme1/ctrl_loss_tmo/unwritable': '',
    'nvme2/transport': 'tcp',
    'nvme2/ctrl_loss_tmo': 'off',
  });
  expect(await stopWaitingForPaths(root)).toEqual([expect.stringContaining('nvme1')]);
  const read = (path: string) => readFileSync(join(root, 'sys/class', path), 'utf8');
  expect([read('nvme/nvme2/ctrl_loss_tmo'), read('iscsi_session/session1/recovery_tmo')]).toEqual(['0', '5']);
  expect(readdirSync(join(root, 'sys/class/nvme/nvme0'))).toEqual(['transport']);
});

test.each([
  ['8:0 / / rw - ext4 /dev/root', '120\n'],
  ['0:31 /@rootfs / rw shared:1 - btrfs /dev/sda', '120\n'],
  ['0:31 / / rw - zfs rpool/ROOT/debian', '120\n'],
  ['0:31 / / rw - zfs local/ROOT/debian', '5'],
])('keeps the timeouts only if the node boots from the SAN: %s', async (mount, timeout) => {
  addPath('sda', 1);
  put('sys/class', {
    'block/sda/dev': '8:0',
    'iscsi_session/session1/state': 'LOGGED_IN',
    'iscsi_session/session1/recovery_tmo': '120',
  });
  put('', {
    'dev/sda': '',
    'run/udev/data/b8:0': 'E:ID_FS_LABEL=rpool',
    'proc/self/mountinfo': `25 1 ${mount} rw`,
  });
  expect(await stopWaitingForPaths(root)).toEqual([]);
  expect(readFileSync(join(root, 'sys/class/iscsi_session/session1/recovery_tmo'), 'utf8')).toBe(timeout);
});

test('waits after a login until the base LUN and its multipath device exist', async () => {
  const volid = 'base:0.0.1.dm-uuid-mpath-36001';
  put('sys/class', { 'iscsi_session/session1/targetname': 'iqn.a' });
  put('etc/multipath', { wwids: '/36001/' });
  const waiting = waitForBaseLun(volid, 'iqn.a', root);
  const state = () => Promise.race([waiting, sleep(300, 'waiting')]);
  expect(await state()).toBe('waiting');
  addPath('sda', 1);
  expect(await state()).toBe('waiting');
  put('sys/class/block/dm-0', { 'dm/uuid': 'mpath-36001', 'slaves/sda': '' });
  expect(await state()).toBe('waiting');
  put('dev/disk/by-id', { 'dm-uuid-mpath-36001': '' });
  await waiting;
});

test('does not wait for a base LUN that needs no multipath device, or whose target has no connection', async () => {
  const state = (target: string) =>
    Promise.race([waitForBaseLun('base:0.0.1.scsi-36001', target, root), sleep(0, 'waiting')]);
  expect(await state('iqn.a')).toBeUndefined();
  addPath('sda', 1);
  expect(await state('iqn.a')).toBeUndefined();
});

test('reports a LUN that is absent, lacks a path or has none', async () => {
  const services = testServices();
  const text =
    'nvmeof: base\n\tsubsysnqn nqn.a\n\tportals 192.0.2.1,192.0.2.2\n\nlvm: san\n\tvgname san\n\tbase base:nvme-uuid.1\n';
  await services.store.commit([], [{ path: 'storage.cfg', text }]);
  const findings = async () =>
    (await sanPathsCheck(services, root).run()).map(
      (found) => `${found.severity} ${found.subject} ${found.text}`,
    );
  const connect = (id: number, state: string) =>
    put(`sys/class/nvme/nvme${id}`, {
      transport: 'tcp',
      subsysnqn: 'nqn.a',
      state,
      [`nvme1c${id}n1/ana_state`]: 'optimized',
    });
  expect(await findings()).toEqual(['danger storage/san This node does not see LUN uuid.1.']);
  put('sys/class/block/nvme1n1', { wwid: 'uuid.1' });
  connect(1, 'live');
  expect(await findings()).toEqual(['warning storage/san LUN uuid.1 has 1 of 2 paths.']);
  connect(2, 'live');
  expect(await findings()).toEqual([]);
  put('sys/class/nvme/nvme2', { 'nvme1c2n1/ana_state': 'inaccessible' });
  expect(await findings()).toEqual([]);
  for (const id of [1, 2]) connect(id, 'connecting');
  expect(await findings()).toEqual(['danger storage/san LUN uuid.1 has no working path.']);
});

test('combines the worst state of a LUN, silent nodes and duplicate initiator names', async () => {
  const { luns, nodes } = await combineReports(testServices(), ['a', 'b', 'c'], async (node) => {
    if (node === 'c') throw new Error('offline');
    return {
      'iscsi-initiator-name': 'iqn.same',
      luns: [{ wwid: '36001', native: 0, state: node === 'a' ? 'degraded' : 'optimal' }],
    };
  });
  expect(luns).toMatchObject([{ state: 'degraded', nodes: { b: { state: 'optimal' } } }]);
  expect(nodes.c?.state).toBe('no-report');
  expect(duplicateInitiators(nodes, ['iscsi'])).toMatchObject([{ name: 'iqn.same' }]);
  expect(duplicateInitiators(nodes, ['nvmeof'])).toEqual([]);
});

test.each([
  ['iscsi-initiator-name', '/etc/iscsi/initiatorname.iscsi'],
  ['nvme-host-nqn', '/etc/nvme/hostnqn'],
  ['nvme-host-id', '/etc/nvme/hostid'],
])('does not report nodes with the same %s as ok', async (key, file) => {
  const { nodes } = await combineReports(testServices(), ['a', 'b', 'c'], async (node) => ({
    luns: [],
    [key]: node === 'c' ? 'own' : 'same',
    ...(node === 'a' ? { error: 'multipathd is down.' } : {}),
  }));
  expect(Object.values(nodes).map(({ state }) => state)).toEqual(['unavailable', 'unavailable', 'ok']);
  expect(nodes.a?.error).toMatch(/^multipathd is down. The nodes a, b have the same/);
  expect(nodes.b?.error).toContain(file);
});

test('creates, changes and removes multipath entries', async () => {
  const [{ store }, edit] = [testServices(), { author: 'test' }];
  await createEntry(store, { wwid: '36001', alias: 'one' }, edit);
  for (const entry of [
    { wwid: '36001' },
    { wwid: '36002', alias: 'one' },
    { wwid: 'one' },
    { wwid: 'eui.1' },
  ])
    await expect(createEntry(store, entry, edit)).rejects.toThrow();
  await updateEntry(store, { wwid: '36001', 'paths-expected': 4 }, ['alias'], edit);
  expect(readEntries(store)).toEqual([{ wwid: '36001', 'paths-expected': 4 }]);
  await expect(removeEntry(store, '36001', { ...edit, digest: 'old' })).rejects.toThrow();
  await removeEntry(store, '36001', edit);
  expect(readEntries(store)).toEqual([]);
});

test.each([
  'multipaths {\n}',
  'defaults { a b }',
  'defaults {\n',
  '}',
  'a b',
  'defaults {\nmultipaths {\n}\n}',
])('rejects the overrides %j', (text) => expect(overridesProblems(text)).toHaveLength(1));

test("writes its own multipath files, and never an administrator's", async () => {
  const overrides = 'devices { # array\n device {\n  product "A{2}#"\n }\n}\n';
  const entries = [{ wwid: '36001', alias: 'one' }];
  expect(await writeConfigFiles(root, entries, overrides)).toBe(true);
  expect(await writeConfigFiles(root, entries, overrides)).toBe(false);
  await writeConfigFiles(root, [], '');
  put('', { 'ryokan-overrides.conf': 'mine' });
  await expect(writeConfigFiles(root, entries, '')).rejects.toThrow('not written by Ryokan');
  expect(readdirSync(root).map((name) => readFileSync(join(root, name), 'utf8'))).toEqual(['mine\n']);
});

test('recognizes a blank LUN, data without a signature and a VMFS partition', async () => {
  const [path, disk] = [join(root, 'lun'), Buffer.alloc(8 * 1024 ** 2)];
  await expect(readContents(path, disk.length)).rejects.toThrow();
  const contentsWith = (hex: string, offset: number) => {
    disk.write(hex, offset, 'hex');
    writeFileSync(path, disk);
    return readContents(path, disk.length);
  };
  expect(await contentsWith('00', 0)).toEqual([]);
  expect(await contentsWith('01', disk.length - 9)).toEqual(['data']);
  disk.write('55aa', 510, 'hex');
  expect(await contentsWith('00000000fb0000000008000000100000', 446)).toEqual(['VMFS', 'dos']);
});

test('reads NVMe portals in canonical form, and drops announced ones that are invalid', () => {
  expect(nvmePortalsOf('[2001:DB8:0::1],[2001:db8::1]:4420')).toEqual(['[2001:db8::1]:4420']);
  const record = { subtype: 'nvme subsystem', trtype: 'tcp', subnqn: 'nqn.a ', trsvcid: '4420 ' };
  const records = ['192.0.2.1 ', '--help', 'fe80::1'].map((traddr) => ({ ...record, traddr }));
  expect(parseDiscovery(JSON.stringify({ records }))).toEqual([
    { subsysnqn: 'nqn.a', portals: '192.0.2.1:4420' },
  ]);
});

const allowedVolumes = () =>
  readdirSync(join(root, 'var/lib/ryokan-autoactivate'))
    .filter((name) => !name.startsWith('.'))
    .sort();

function addMapping(device: string, name: string): void {
  put(`sys/class/block/${device}/dm`, { uuid: 'LVM-abc', name });
  put('sys/class/block/dm-9', { 'dm/uuid': 'mpath-36001', [`holders/${device}`]: '' });
}

test('lets udev activate the groups and arrays that the node uses, but not those with only guest disks', async () => {
  const uuid = '01234567-89ab-cdef-0123-456789abcdef';
  addMapping('dm-0', 'my--data-home');
  addMapping('dm-1', 'shared-vm--100--disk--0');
  addMapping('dm-2', 'shared-snap_vm--100--disk--0_one.qcow2');
  put('sys/class/block/dm-3/dm', { uuid: 'LVM-abc', name: 'local-root' });
  put('sys/devices/host1/rport-1:0-0/sda', { 'holders/md0': '', dev: '8:0' });
  symlinkSync(join(root, 'sys/devices/host1/rport-1:0-0/sda'), join(root, 'sys/class/block/sda'));
  put('run/udev', { control: '', 'data/b8:0': `E:ID_FS_UUID_ENC=${uuid}` });
  put('dev', { 'local/root': '' });
  put('etc', {
    fstab:
      '/dev/local/root / ext4\n/dev/mapper/a--b-c /a ext4\n/dev/d/e\t/d xfs\n#/dev/old/e /o xfs\n/dev/md/0 /m xfs',
    'mdadm/mdadm.conf': 'ARRAY /dev/md/1 metadata=1.2 UUID=F1234567:89abcdef:01234567:89abcdef',
  });
  await restrictAutoActivation(root);
  expect(allowedVolumes()).toEqual([`md-${uuid}`, `md-f${uuid.slice(1)}`, 'vg-a-b', 'vg-d', 'vg-my-data']);
});

test('reads fstab again if it was unreadable, and exempts the active groups meanwhile', async () => {
  addMapping('dm-0', 'active-home');
  put('', { 'run/udev/control': '', 'etc/fstab/unreadable': '' });
  await restrictAutoActivation(root);
  expect(allowedVolumes()).toEqual(['vg-active']);
  rmSync(join(root, 'etc/fstab'), { recursive: true });
  put('etc', { fstab: '/dev/later/home /home ext4' });
  await watchAutoActivation(testServices(), root)();
  expect(allowedVolumes()).toEqual(['vg-active', 'vg-later']);
});

test('restricts the activation once the node has a LUN, and records a group at the stop of the daemon', async () => {
  put('run/udev', { control: '' });
  await watchAutoActivation(testServices(), root)();
  expect(readdirSync(join(root, 'run/udev'))).toEqual(['control']);
  const stop = watchAutoActivation(testServices(), root);
  await sleep(20);
  addMapping('dm-1', 'late-home');
  await stop();
  expect(allowedVolumes()).toEqual(['vg-late']);
  expect(readdirSync(join(root, 'run/udev/rules.d'))).toHaveLength(2);
});

test('restricts the activation before the first LUN of a Fibre Channel adapter appears', async () => {
  put('', { 'run/udev/control': '', 'sys/class/fc_host/host1': '' });
  await watchAutoActivation(testServices(), root)();
  expect(readdirSync(join(root, 'run/udev/rules.d'))).toHaveLength(2);
});

test('does not exempt the arrays that a later installation of mdadm has found', async () => {
  put('run/udev', { control: '' });
  await restrictAutoActivation(root);
  put('etc/mdadm', { 'mdadm.conf': 'ARRAY /dev/md/1 UUID=01234567:89abcdef:01234567:89abcdef' });
  await watchAutoActivation(testServices(), root)();
  expect(allowedVolumes()).toEqual([]);
});

test('restricts the activation although the system disk is not writable', async () => {
  put('', { 'run/udev/control': '', var: 'not a folder' });
  addMapping('dm-0', 'data-home');
  await restrictAutoActivation(root);
  expect(readdirSync(join(root, 'run/udev/rules.d'))).toHaveLength(2);
});
