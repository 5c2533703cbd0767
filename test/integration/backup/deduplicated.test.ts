/**
 * Tests deduplicated backups: incremental backups of a running VM, stored chunks, restores, corruption and a
 * killed worker.
 *
 * @module-tag safety
 */
import { chmod, copyFile, mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { loadCertificate } from '../../../packages/server/src/cluster/pki/node-certificate.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { TestBackupServer } from '../../../packages/server/src/storage/datastore/pbs/testing/server-testbed.ts';
import { sevenZip } from '../../../packages/server/src/storage/sources/uploads/seven-zip.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { projectRoot, startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { emptyTrash } from '../../support/storage/trash.ts';
import { qmp } from '../../support/vm/qmp.ts';
import {
  findRecordViolations,
  installRecordGuest,
  readReports,
  reportTo,
} from '../../support/vm/record-guest.ts';
import { waitForTinyGuestBoot } from '../../support/vm/serial-shell.ts';

let node: TestNode;
let admin: ApiSession;
let folder: string;
beforeAll(async () => {
  node = await startNode({ withoutTrash: true });
  admin = await node.admin();
  folder = await mkdtemp('/tmp/ryokan-datastore-');
  // A later test creates a node's data directory inside this directory, so other users must be able to
  // traverse it.
  await chmod(folder, 0o711);
  await node.addStorage({ storage: 'store', type: 'dir', path: folder, content: 'backup', deduplicate: 1 });
  const tiny = await buildTinyGuest(testCacheDir());
  const isoDir = join(node.dataDir, 'storage/template/iso');
  await mkdir(isoDir, { recursive: true });
  await copyFile(tiny.iso, join(isoDir, 'tiny.iso'));
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 440,
    name: 'web',
    memory: 128,
    scsihw: 'virtio-scsi-pci',
    serial0: 'socket',
    boot: 'order=ide2',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    scsi0: 'local:0.25,format=qcow2',
    virtio0: 'local:0.01,format=raw',
  });
  const { scsi0 = '' } = await config(440);
  await run('qemu-io', [
    '-f',
    'qcow2',
    '-c',
    'write -q -P 1 0 5M',
    '-c',
    'write -q -P 2 100M 5k',
    pathOf(scsi0),
  ]);
  await admin.run('POST', `${node.path}/qemu/440/status/start`);
  await waitForTinyGuestBoot(node.guestSocket(440, 'serial0'));
});
afterAll(async () => {
  await node?.stop();
  await rm(folder, { recursive: true });
});

const config = (vmid: number) => admin.get<Record<string, string>>(`${node.path}/qemu/${vmid}/config`);
const pathOf = (text: string) =>
  join(node.dataDir, 'storage/images', (text.split(',')[0] ?? '').replace(/^local:/, ''));
const write = async (what: string) => {
  const line = `qemu-io -d scsi0 "write ${what}"`;
  expect(
    await qmp(node.guestSocket(440, 'qmp'), 'human-monitor-command', { 'command-line': line }),
  ).not.toMatch(/failed|rror/);
};
const begin = (params = {}) =>
  admin.call<string>('POST', `${node.path}/vzdump`, { vmid: 440, storage: 'store', ...params });

async function backUp(params = {}): Promise<string> {
  const { exitstatus, log } = await admin.waitForTask(await begin(params));
  expect([exitstatus, log.join('\n')]).toEqual(['OK', expect.any(String)]);
  return log.join('\n');
}

const backups = () =>
  admin.get<{ volid: string; notes?: string; protected?: number }[]>(
    `${node.path}/storage/store/content?content=backup`,
  );

async function chunks(): Promise<string[]> {
  const { stdout } = await run('find', [join(folder, 'dump/.chunks'), '-type', 'f']);
  return stdout.split('\n').filter(Boolean);
}

/** Restores a backup, by default the newest one, and compares its disks with the current disks of VM 440. */
async function expectRestored(vmid: number, requestedVolid?: string): Promise<void> {
  const volid =
    requestedVolid ??
    (await backups())
      .map((backup) => backup.volid)
      .sort()
      .at(-1) ??
    '';
  await node.cli('qmrestore', volid, String(vmid), '--unique', '1');
  const [before, after] = [await config(440), await config(vmid)];
  for (const [key, format] of [
    ['scsi0', 'qcow2'],
    ['virtio0', 'raw'],
  ] as const) {
    const paths = [pathOf(before[key] ?? ''), pathOf(after[key] ?? '')];
    const { code } = await run('qemu-img', ['compare', '-U', '-f', format, '-F', format, ...paths], {
      okCodes: [0, 1],
    });
    expect([key, code]).toEqual([key, 0]);
  }
  await admin.run('DELETE', `${node.path}/qemu/${vmid}`);
}

test('stores all data in the first backup and only the changes in the next', async () => {
  const first = await backUp({ 'notes-template': '{{guestname}}' });
  expect(first).toMatch(/scsi0: 256.*12(\.\d+)? MiB with data/);
  expect(await backups()).toMatchObject([{ notes: 'web' }]);
  const before = await chunks();
  await expectRestored(441);
  await write('-P 7 50M 1M');
  const second = await backUp();
  expect(second).toMatch(/scsi0: 256.* 4(\.\d+)? MiB changed since the last backup/);
  expect(second).toMatch(/virtio0: .* 0 B changed/);
  expect((await chunks()).length).toBe(before.length + 1);
  await expectRestored(441);
});

test('includes the changes made during a failed backup in the next backup', async () => {
  await write('-P 8 60M 1M');
  const upid = await begin({ bwlimit: 500 });
  const isFleecing = async () => {
    const nodes = await qmp(node.guestSocket(440, 'qmp'), 'query-named-block-nodes');
    return JSON.stringify(nodes).includes('moment-virtio0');
  };
  await waitFor(isFleecing, { timeout: 30, what: 'the disks held for the backup' });
  await write('-P 9 70M 1M');
  await killWorker(upid);
  await admin.waitForTask(upid);
  expect((await backups()).length).toBe(2);
  expect(await backUp()).toMatch(/scsi0: 256.* 8(\.\d+)? MiB changed/);
  await expectRestored(441);
  expect((await readdir(join(folder, 'dump/vm/440'))).filter((name) => name !== 'owner').length).toBe(3);
});

test('prunes old backups and keeps protected ones', async () => {
  const [first, second] = (await backups()).map((backup) => backup.volid).sort();
  await admin.call('PUT', `${node.path}/storage/store/content/${encodeURIComponent(first ?? '')}`, {
    protected: 1,
  });
  const before = (await chunks()).length;
  await backUp({ 'prune-backups': 'keep-last=1' });
  expect((await backups()).map((backup) => backup.volid)).toContain(first);
  expect((await backups()).map((backup) => backup.volid)).not.toContain(second);
  expect((await backups()).length).toBe(2);
  expect((await chunks()).length).toBeLessThanOrEqual(before);
  await expectRestored(441);
});

test('stores incremental backups on a backup server and restores from them', async () => {
  const keys = await loadCertificate(join(folder, 'pki'), 'backup');
  const server = await TestBackupServer.start(keys);
  try {
    await node.addStorage({
      storage: 'pbs',
      type: 'pbs',
      server: '127.0.0.1',
      port: server.port,
      datastore: 'store',
      username: server.token,
      password: server.secret,
      fingerprint: server.fingerprint,
      'encryption-key': 'autogen',
    });
    const [definition] = (await admin.get<object[]>('/storage?type=pbs')) ?? [];
    expect(definition).toMatchObject({ 'encryption-key': expect.stringMatching(/^..:/) });
    await backUp({ storage: 'pbs', 'notes-template': 'kept' });
    await write('-P 10 90M 1M');
    const second = await backUp({ storage: 'pbs' });
    expect(second).toMatch(/scsi0: 256.* 4(\.\d+)? MiB changed since the last backup/);
    const found = await admin.get<{ volid: string; notes?: string; encrypted?: string }[]>(
      `${node.path}/storage/pbs/content`,
    );
    expect(found).toMatchObject([{ notes: 'kept', encrypted: expect.stringMatching(/^..:/) }, {}]);
    await node.cli('vzdump', 'verify', found[1]?.volid ?? '');
    await expectRestored(441, found[1]?.volid);
  } finally {
    await admin.call('DELETE', '/storage/pbs');
    await server.close();
  }
  // The following tests expect an up-to-date backup on the `store` storage.
  await backUp();
});

test('captures all writes that completed before the backup, with no out-of-order writes', async () => {
  const reports = join(folder, 'reports');
  await writeFile(reports, '');
  await chmod(reports, 0o666);
  await node.cli(
    'qm',
    'create',
    '445',
    '--memory',
    '32',
    '--virtio0',
    'local:0.02,format=raw',
    '--args',
    reportTo(reports),
  );
  await installRecordGuest(pathOf((await config(445)).virtio0 ?? ''));
  await admin.run('POST', `${node.path}/qemu/445/status/start`);
  const written = async () => (await readReports(reports)).length;
  await waitFor(async () => (await written()) > 5, { timeout: 60, what: 'the first records' });
  await backUp({ vmid: 445 });
  const before = await written();
  // The second backup is incremental and runs while the guest keeps writing.
  expect(await backUp({ vmid: 445 })).toMatch(/changed since the last backup/);
  const volid = (await backups())
    .map((backup) => backup.volid)
    .filter((candidate) => candidate.includes('/445/'))
    .sort()
    .at(-1);
  await node.cli('qmrestore', volid ?? '', '446', '--unique', '1');
  const image = pathOf((await config(446)).virtio0 ?? '');
  const all = await readReports(reports);
  const lost = (await findRecordViolations(image, all)).length;
  expect(lost).toBeLessThanOrEqual(all.length - before);
  expect(await findRecordViolations(image, all.slice(0, all.length - lost))).toEqual([]);
  await admin.run('POST', `${node.path}/qemu/445/status/stop`);
  for (const vmid of [445, 446]) await admin.run('DELETE', `${node.path}/qemu/${vmid}`);
});

const newest = async () =>
  (await backups())
    .map((backup) => backup.volid)
    .filter((volid) => volid.includes('/440/'))
    .sort()
    .at(-1) ?? '';

test('boot-tests a backup and removes the temporary guest afterwards', async () => {
  const guests = async () =>
    (await admin.get<{ vmid: number }[]>(`${node.path}/qemu`)).map(({ vmid }) => vmid);
  const before = await guests();
  const markerArgs = ['--marker', 'ready boot=', '--screen-marker', 'Ryokan-Guest: READY'];
  await node.cli('vzdump', 'boot-test', await newest(), ...markerArgs, '--timeout', '120');
  expect(await guests()).toEqual(before);
  expect((await readdir(join(node.dataDir, 'storage/images'))).sort()).toEqual(['440']);
  const { screenshot = '' } = await admin.get<{ screenshot?: string }>(`${node.path}/vzdump/boot-test/440`);
  expect(Buffer.from(screenshot, 'base64').toString('latin1', 1, 4)).toBe('PNG');
  await admin.call('DELETE', '/cluster/backup/default-backup');
  const [state] = await admin.get<object[]>('/cluster/backup-info/guests');
  expect(state).toMatchObject({
    vmid: 440,
    'last-test': { volume: await newest() },
    findings: ['no-job', 'same-disk'],
  });
  const tested = await node.cli('vzdump', '440', '--storage', 'store', '--test-only', '1');
  expect(tested.stdout).toMatch(/backups tested: 1/);
  const timedOut = node.cli(
    'vzdump',
    'boot-test',
    await newest(),
    '--marker',
    'never said',
    '--timeout',
    '10',
  );
  await expect(timedOut).rejects.toThrow(/was not up after 10 seconds/);
  expect(await guests()).toEqual(before);
});

test('runs the VM during a live restore and leaves no dependency on the backup', async () => {
  await node.cli('qmrestore', await newest(), '443', '--unique', '1', '--live-restore', '1');
  expect(await admin.get(`${node.path}/qemu/443/status/current`)).toMatchObject({ status: 'running' });
  const { scsi0 = '' } = await config(443);
  const { stdout } = await run('qemu-img', ['info', '-U', '--output=json', pathOf(scsi0)]);
  expect(JSON.parse(stdout)).not.toHaveProperty('backing-filename');
  await admin.run('POST', `${node.path}/qemu/443/status/stop`);
  const paths = [pathOf((await config(440)).scsi0 ?? ''), pathOf(scsi0)];
  expect((await run('qemu-img', ['compare', '-U', ...paths], { okCodes: [0, 1] })).code).toBe(0);
  await admin.run('DELETE', `${node.path}/qemu/443`);
});

/** Returns helpers that list and download the files in a backup through the file-restore API. */
function filesIn(volume: string) {
  const files = `${node.path}/storage/${volume.split(':')[0]}/file-restore`;
  const query = (path: string) =>
    new URLSearchParams({ volume, filepath: path === '/' ? path : Buffer.from(path).toString('base64') });
  return {
    names: async (path: string) =>
      (await admin.get<{ text: string; type: string }[]>(`${files}/list?${query(path)}`)).map(
        ({ text, type }) => `${type} ${text}`,
      ),
    download: (path: string) => admin.request('GET', `${files}/download?${query(path)}`),
  };
}

test('restores single files from a partition in a deduplicated backup', async () => {
  const image = join(folder, 'guest.img');
  const tree = join(folder, 'tree');
  await mkdir(join(tree, 'etc/ssh'), { recursive: true });
  await writeFile(join(tree, 'etc/motd'), 'hello\n');
  await writeFile(join(tree, 'etc/ssh/日本 語'), 'kept\n');
  await run('truncate', ['--size', '20M', image]);
  await run('mke2fs', ['-q', '-t', 'ext4', '-d', tree, '-E', 'offset=1048576', image, '18M']);
  await run('sgdisk', ['--new=1:2048:0', image]);
  await admin.run('POST', `${node.path}/qemu`, { vmid: 444, memory: 32, scsi0: 'local:0.02,format=raw' });
  await run('dd', [`if=${image}`, `of=${pathOf((await config(444)).scsi0 ?? '')}`, 'bs=1M', 'conv=notrunc']);
  await backUp({ vmid: 444 });
  const volume = (await backups()).find((backup) => backup.volid.includes('/444/'))?.volid ?? '';
  const { names, download } = filesIn(volume);
  expect(await names('/')).toEqual(['v drive-scsi0']);
  expect(await names('drive-scsi0')).toEqual(['v 1']);
  expect((await names('drive-scsi0/1/etc')).sort()).toEqual(['d ssh', 'f motd']);
  expect((await download('drive-scsi0/1/etc/motd')).body.toString()).toBe('hello\n');
  const zip = join(folder, 'saved.zip');
  await writeFile(zip, (await download('drive-scsi0/1/etc')).body);
  expect((await run(sevenZip(), ['x', '-so', zip, 'etc/ssh/日本 語'])).stdout).toBe('kept\n');
  expect((await readdir(join(node.dataDir, 'spool'))).filter((name) => !name.startsWith('.'))).toEqual([]);
});

test('restores single files from a VMA archive after its disk is unpacked', async () => {
  await admin.run('POST', `${node.path}/vzdump`, { vmid: 444, storage: 'local' });
  const [name = ''] = (await readdir(join(node.dataDir, 'storage/dump'))).filter((file) =>
    file.endsWith('.vma.zst'),
  );
  const volume = `local:backup/${name}`;
  const { names, download } = filesIn(volume);
  expect(await names('/')).toEqual(['v drive-scsi0']);
  await expect(names('drive-scsi0')).rejects.toThrow(/has to be unpacked/);
  await admin.run('POST', `${node.path}/vzdump/unpack-disk`, { volume, disk: 'drive-scsi0' });
  expect(await names('drive-scsi0')).toEqual(['v 1']);
  expect((await download('drive-scsi0/1/etc/motd')).body.toString()).toBe('hello\n');
  const unpacked = await readdir(join(node.dataDir, 'run/unpacked'));
  expect(unpacked).toEqual([expect.stringMatching(/^[0-9a-f]{64}$/)]);
});

test('restores a single disk or only the config, and keeps the old disks of an overwritten guest', async () => {
  const post = (path: string, params: object) => admin.run('POST', `${node.path}/${path}`, { ...params });
  const volume = (await backups()).find((backup) => backup.volid.includes('/444/'))?.volid ?? '';
  await post('vzdump/restore-disk', { volume, vmid: 440, disk: 'scsi0' });
  const { unused0 = '' } = await config(440);
  const before = pathOf((await config(444)).scsi0 ?? '');
  await run('qemu-img', ['compare', '-U', '-f', 'raw', '-F', 'raw', before, pathOf(unused0)]);
  await admin.call('PUT', `${node.path}/qemu/444/config`, { memory: 64, name: 'other' });
  await post('vzdump/restore-config', { volume, vmid: 444 });
  expect(await config(444)).toMatchObject({ memory: '32' });
  expect(await config(444)).not.toHaveProperty('name');
  await post('qemu', { vmid: 444, archive: volume, force: 1, 'keep-replaced': 2 });
  const [entry] = await admin.get<{ kind: string; vmid: number; expires: number }[]>('/cluster/trash');
  expect(entry).toMatchObject({ kind: 'restore', vmid: 444 });
  expect(((entry?.expires ?? 0) - Date.now() / 1000) / 86_400).toBeCloseTo(2, 1);
  await emptyTrash(admin);
});

test('copies backups to a second storage, where they are encrypted and temporarily immutable', async () => {
  const second = { storage: 'second', type: 'dir', path: join(folder, 'second'), content: 'backup' };
  await node.addStorage({ ...second, deduplicate: 1, 'immutable-days': 1 });
  const { stdout } = await node.cli('pvesm', 'set', 'second', '--encryption-key', 'autogen');
  expect(stdout).toMatch(/"kdf"|kdf/);
  await node.cli('vzdump', 'copy', 'store', 'second', '--vmid', '444');
  const content = `${node.path}/storage/second/content`;
  const [copy] = await admin.get<{ volid: string; encrypted?: string }[]>(content);
  expect(copy).toMatchObject({
    encrypted: expect.stringMatching(/^..:/),
    'immutable-until': expect.any(Number),
  });
  await node.cli('vzdump', 'verify', copy?.volid ?? '');
  await expect(node.cli('pvesm', 'free', copy?.volid ?? '')).rejects.toThrow(/immutable/);
});

test('restores the node and its guests from the backup storage alone', async () => {
  const { stdout } = await node.cli('vzdump', 'recovery-key');
  const key = /([A-Z2-7]{4}-){12}[A-Z2-7]{4}/.exec(stdout)?.[0] ?? '';
  await backUp();
  const data = join(folder, 'node');
  const copy = join(folder, 'dump/ryokan-node-test1.sealed');
  const restore = (recoveryKey: string) =>
    run(join(projectRoot, 'ryokan'), ['restore-node', copy, '--data', data], { input: `${recoveryKey}\n` });
  await expect(restore(key.replace(/^./, (first) => (first === 'A' ? 'B' : 'A')))).rejects.toThrow(
    /another one/,
  );
  await rm(data, { recursive: true, force: true });
  await restore(key);
  const password = await node.adminPassword();
  const volid = await newest();
  await node.stop();
  node = await startNode({ dataDir: data });
  admin = await logIn(node.url, 'admin@pve', password);
  expect(await config(440)).toMatchObject({ name: 'web' });
  await node.cli('qmrestore', volid, '440', '--force', '1');
  expect((await run('qemu-img', ['info', pathOf((await config(440)).scsi0 ?? '')])).stdout).toMatch(
    /256 MiB/,
  );
}, 120_000);

test('detects a corrupt chunk and leaves no guest behind when the restore fails', async () => {
  await node.cli('vzdump', 'verify', await newest());
  for (const path of await chunks()) await writeFile(path, 'rubbish');
  await expect(node.cli('vzdump', 'verify', await newest())).rejects.toThrow(/is damaged \(/);
  const params = { vmid: 442, archive: await newest() };
  const { exitstatus } = await admin.waitForTask(
    await admin.call<string>('POST', `${node.path}/qemu`, params),
  );
  expect(exitstatus).toMatch(/(damaged|missing). Restore another backup/);
  expect((await admin.request('GET', `${node.path}/qemu/442/config`)).status).toBe(500);
});
