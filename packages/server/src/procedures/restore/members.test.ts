/** @module-tag safety */
import { copyFileSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test } from 'vitest';
import { formerAddress } from '../../cluster/former-member.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { markForCluster, restoreConfig } from '../../config-store/backup-files.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { keepConfigsOfRenamedDisks } from './disks.ts';
import { correctRestoredOwners } from './owners.ts';

function temporaryPaths() {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-restore-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  return paths;
}

function open(file: string) {
  const store = openSqliteStore(file);
  onTestFinished(() => store.close());
  return store;
}

async function write(file: string, documents: Readonly<Record<string, string>>): Promise<void> {
  const store = openSqliteStore(file);
  await store.commit(
    [],
    Object.entries(documents).map(([path, text]) => ({ path, text })),
  );
  await store.close();
}

test('keeps a node that has joined since the backup, with its guests and storages', async () => {
  const paths = temporaryPaths();
  const backup = join(paths.root, 'backup.db');
  await write(backup, {
    'cluster.json': JSON.stringify({ version: 1, nodes: { pve1: { id: 1 }, gone: { id: 2 } } }),
    'storage.cfg': 'dir: local\n\tpath storage\n',
  });
  await write(paths.configDb, {
    'cluster.json': JSON.stringify({ version: 5, nodes: { pve1: { id: 1 }, pve3: { id: 3 } } }),
    'storage.cfg': 'dir: local\n\tpath storage\n\ndir: fast\n\tpath /fast\n\tnodes pve3\n',
    'vmlist/100': 'qemu pve1\n',
    'nodes/pve1/qemu-server/100.conf': 'memory: 32\n',
    'vmlist/300': 'qemu pve3\n',
    'nodes/pve3/qemu-server/300.conf': 'scsi0: fast:300/vm-300-disk-0.raw\n',
  });
  await markForCluster(paths, await restoreConfig(paths, backup));
  // This node has no cluster key, so its requests to the other nodes fail before they are sent.
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  const store = open(paths.configDb);
  expect(Object.keys(readMembers(store)?.nodes ?? {})).toEqual(['pve1', 'pve3']);
  expect(store.list('vmlist/').map(({ path }) => path)).toEqual(['vmlist/300']);
  expect(store.get('nodes/pve3/qemu-server/300.conf')?.text).toContain('fast:');
  expect(store.get('storage.cfg')?.text).toContain('dir: fast');
  expect(store.get('storage.cfg')?.text.match(/nodes pve3/g)).toHaveLength(1);
});

test('records the addresses of the nodes that have gone since the backup', async () => {
  const paths = temporaryPaths();
  const backup = join(paths.root, 'backup.db');
  const nodes = { pve1: { id: 1 }, left: { address: '127.0.0.2' }, removed: { address: '127.0.0.3' } };
  await write(backup, { 'cluster.json': JSON.stringify({ version: 1, nodes }) });
  await write(paths.configDb, {
    'cluster.json': JSON.stringify({ version: 5, nodes: { pve1: nodes.pve1 } }),
    'former-nodes/removed': JSON.stringify({ address: '127.0.0.4' }),
  });
  await markForCluster(paths, await restoreConfig(paths, backup));
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  const store = open(paths.configDb);
  expect(Object.keys(nodes).map((node) => formerAddress(store, node)?.address)).toEqual([
    undefined,
    '127.0.0.2',
    '127.0.0.4',
  ]);
});

test('restores the changes that a crash has left in the write-ahead log', async () => {
  const paths = temporaryPaths();
  const live = join(paths.root, 'live.db');
  await write(live, { a: 'old' });
  await open(live).commit([], [{ path: 'a', text: 'new' }]);
  for (const ending of ['', '-wal']) copyFileSync(live + ending, paths.configDb + ending);
  await restoreConfig(paths, paths.configDb);
  expect(open(paths.configDb).get('a')?.text).toBe('new');
});

const disks = (efi: number, data: number) =>
  `efidisk0: lvm:vm-100-disk-${efi}\nscsi1: lvm:vm-100-disk-${data}\n`;

test.each([
  ['keeps the present config of a guest whose disks were renamed by a migration', 'pve2', disks(2, 1), true],
  ['keeps the present config of a guest that has migrated away and back', 'pve1', disks(2, 1), true],
  ['restores the config of a guest that has moved with the same disks', 'pve2', disks(1, 2), false],
  ['restores the config of a guest whose disk was replaced on its node', 'pve1', disks(1, 3), false],
])('%s', async (_title, node, presentDisks, isKept) => {
  const paths = temporaryPaths();
  const backup = join(paths.root, 'backup.db');
  const guest = (owner: string, config: string) => ({
    'vmlist/100': `qemu ${owner}\n`,
    [`nodes/${owner}/qemu-server/100.conf`]: config,
  });
  const [before, present] = [`cores: 1\n${disks(1, 2)}`, `cores: 2\n${presentDisks}`];
  await write(backup, guest('pve1', before));
  // The first write gives the guest a later epoch than it has in the backup.
  await write(paths.configDb, { a: '', b: '', c: '' });
  await write(paths.configDb, guest(node, present));
  await markForCluster(paths, await restoreConfig(paths, backup));
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  expect(open(paths.configDb).get(`nodes/${node}/qemu-server/100.conf`)?.text).toBe(
    isKept ? present : before,
  );
});

const source = 'nas:100/vm-100-disk-0.raw';

test.each([
  ['to another storage', 'scsi0: lvm:vm-100-disk-0\n', true],
  ['with its source kept', `scsi0: lvm:vm-100-disk-0\nunused0: ${source}\n`, true],
  ['to another format', 'scsi0: nas:100/vm-100-disk-1.qcow2\n', true],
  ['before the backup, unknown to this node', 'scsi0: lvm:vm-100-disk-0\n', false],
])('attaches the current volume of a disk that was moved %s', async (_title, present, isLater) => {
  const paths = temporaryPaths();
  const backup = join(paths.root, 'backup.db');
  const [path, before] = ['nodes/pve1/qemu-server/100.conf', `scsi0: ${source}\n`];
  for (const file of [backup, paths.configDb]) await write(file, { 'vmlist/100': 'qemu pve1\n' });
  await write(isLater ? paths.configDb : backup, { a: '' });
  await write(backup, { [path]: before });
  await write(paths.configDb, { [path]: present });
  await markForCluster(paths, await restoreConfig(paths, backup));
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  expect(open(paths.configDb).get(path)?.text).toBe(isLater ? present : before);
});

test('keeps the present config of a running guest whose disk was replaced', async () => {
  const [store, replaced] = [new MemoryStore(), new MemoryStore()];
  const path = 'nodes/pve1/qemu-server/100.conf';
  const writes = [
    { path: 'vmlist/100', text: 'qemu pve1\n' },
    { path, text: disks(1, 2) },
  ];
  await store.commit([], writes);
  await replaced.commit([], writes);
  await replaced.commit([], [{ path, text: disks(1, 3) }]);
  await keepConfigsOfRenamedDisks({ store, log: createLogger('test', 'silent') }, replaced, new Set([100]));
  expect(store.get(path)?.text).toBe(disks(1, 3));
});

test.each([
  ['qemu pve1', 'nodes/pve1/qemu-server/100.conf'],
  ['lxc pve2', 'nodes/pve2/lxc/100.conf'],
])('keeps a guest that has reused the VMID of a guest in the backup (%s)', async (claim, path) => {
  const paths = temporaryPaths();
  const backup = join(paths.root, 'backup.db');
  await write(backup, {
    'vmlist/100': 'qemu pve1\n',
    'nodes/pve1/qemu-server/100.conf': 'meta: uid=destroyed\n',
  });
  await write(paths.configDb, { a: '', b: '', c: '' });
  await write(paths.configDb, { 'vmlist/100': `${claim}\n`, [path]: 'meta: uid=new\n' });
  await markForCluster(paths, await restoreConfig(paths, backup));
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  const store = open(paths.configDb);
  expect(store.list('nodes/')).toMatchObject([{ path, text: 'meta: uid=new\n' }]);
  expect(store.get('vmlist/100')?.text).toBe(`${claim}\n`);
});

const guestConfig = 'nodes/pve1/qemu-server/100.conf';

/** Returns a node whose guest 100 has the config `before` in the backup, and `present` now. */
async function changedSinceBackup(before: string, present: string, more: Record<string, string> = {}) {
  const paths = temporaryPaths();
  const backup = join(paths.root, 'backup.db');
  for (const file of [backup, paths.configDb])
    await write(file, { 'vmlist/100': 'qemu pve1\n', [guestConfig]: before });
  await write(paths.configDb, { [guestConfig]: present, ...more });
  return { paths, backup };
}

test.each([
  ['has reused a VMID', `meta: uid=old\nscsi0: ${source}\n`, `meta: uid=new\nscsi0: ${source}\n`, true],
  ['has a moved disk', `scsi0: ${source}\n`, 'scsi0: lvm:vm-100-disk-0\n', true],
  ['has other changes', 'memory: 32\n', 'memory: 64\n', false],
])('on a standalone node, handles a guest that %s', async (_title, before, present, isKept) => {
  const { paths, backup } = await changedSinceBackup(before, present);
  await restoreConfig(paths, backup);
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  expect(open(paths.configDb).get(guestConfig)?.text).toBe(isKept ? present : before);
});

test('leaves a guest alone that an earlier release has changed since the restore', async () => {
  const { paths, backup } = await changedSinceBackup(`scsi0: ${source}\n`, 'scsi0: lvm:vm-100-disk-0\n');
  await restoreConfig(paths, backup);
  utimesSync(join(paths.root, 'restored-config'), 1, 1);
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  expect(open(paths.configDb).get(guestConfig)?.text).toContain(source);
});

test('warns if the replaced config of a standalone node is damaged', async () => {
  const { paths, backup } = await changedSinceBackup('memory: 32\n', 'memory: 64\n');
  writeFileSync(paths.configDb, 'damaged'.repeat(1000));
  await restoreConfig(paths, backup);
  const warnings: unknown[] = [];
  await correctRestoredOwners(paths, 'pve1', partial({ warn: (text: unknown) => warnings.push(text) }));
  expect(warnings.at(-1)).toContain('check the disks');
});

test.each([true, false])('keeps the lock of a remote migration (--cluster: %s)', async (isCluster) => {
  const present = 'lock: migrate\nonboot: 0\n';
  const { paths, backup } = await changedSinceBackup('onboot: 1\n', present, {
    'remote-migration/100': '1\n',
  });
  const replaced = await restoreConfig(paths, backup);
  if (isCluster) await markForCluster(paths, replaced);
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  expect(open(paths.configDb).get(guestConfig)?.text).toBe(present);
});

test('removes the HA resource of a guest that has left with its node', async () => {
  const paths = temporaryPaths();
  const backup = join(paths.root, 'backup.db');
  await write(backup, {
    'cluster.json': JSON.stringify({ version: 1, nodes: { pve1: { id: 1 }, gone: { id: 2 } } }),
    'ha/resources.cfg': 'vm: 100\n\nvm: 101\n',
    'vmlist/100': 'qemu gone\n',
    'vmlist/101': 'qemu gone\n',
  });
  await write(paths.configDb, {
    'cluster.json': JSON.stringify({ version: 5, nodes: { pve1: { id: 1 } } }),
    'vmlist/101': 'qemu gone\n',
  });
  await markForCluster(paths, await restoreConfig(paths, backup));
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  expect(open(paths.configDb).get('ha/resources.cfg')?.text.trim()).toBe('vm: 101');
});
