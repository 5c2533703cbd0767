/**
 * Tests container backup and restore in all modes, on a storage with snapshots (btrfs) and on one without.
 * The first container is restored from an archive in the format of Proxmox VE.
 *
 * @module-tag safety
 */
import { createHash } from 'node:crypto';
import { chmod, copyFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, mountBtrfs, openContainerLab } from '../../support/containers/containers.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import { projectRoot } from '../../support/node/node.ts';
import { expectIdleIoPriority } from '../../support/storage/disk-priority.ts';

let lab: ContainerLab;
let pool: Awaited<ReturnType<typeof mountBtrfs>>;
beforeAll(async () => {
  pool = await mountBtrfs();
  lab = await openContainerLab('bkc', { withoutTrash: true, natBridge: true, controlGroups: true });
  await lab.node.addStorage({ storage: 'pool', type: 'btrfs', path: pool.path, content: 'rootdir' });
});
afterAll(async () => {
  await lab?.close();
  await pool?.remove();
});

const dump = () => join(lab.node.dataDir, 'storage/dump');
const foreign = 'vzdump-lxc-105-2026_01_31-01_02_03.tar.zst';

/**
 * Writes an archive like `vzdump` of Proxmox VE does: first the config, then the root file system, each from
 * its own directory.
 */
async function writeForeignArchive(): Promise<void> {
  const folder = await mkdtemp('/tmp/ryokan-foreign-');
  const [root, config] = [join(folder, 'root'), join(folder, 'config')];
  await mkdir(root);
  await mkdir(join(config, 'etc/vzdump'), { recursive: true });
  await writeBusyboxTemplate(join(folder, 'template'));
  await run('tar', ['-C', root, '-xzf', join(folder, 'template')]);
  await mkdir(join(root, 'tmp'), { recursive: true });
  await chmod(join(root, 'tmp'), 0o1777);
  await writeFile(join(root, 'tmp/rubbish'), 'x');
  await copyFile('/bin/busybox', join(root, 'bin/bind-low'));
  await run('setcap', ['cap_net_bind_service+ep', join(root, 'bin/bind-low')]);
  await writeFile(join(root, 'root/word'), 'word\n');
  await run('setfattr', ['-n', 'user.note', '-v', 'kept', join(root, 'root/word')]);
  await run('chown', ['7:8', join(root, 'root/word')]);
  const lines = [
    ...['#made elsewhere', 'arch: amd64', 'cores: 1', 'hostname: old', 'memory: 64', 'ostype: unmanaged'],
    ...['net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:01:05,type=veth', 'swap: 0', 'unprivileged: 1'],
    'rootfs: local-lvm:vm-105-disk-0,size=128M',
  ];
  await writeFile(join(config, 'etc/vzdump/pct.conf'), `${lines.join('\n')}\n`);
  await writeFile(join(config, 'etc/vzdump/pct.fw'), '[OPTIONS]\n\nenable: 0\n');
  await mkdir(dump(), { recursive: true });
  const attributeOptions = [
    '--acls',
    '--xattrs',
    '--xattrs-include=user.*',
    '--xattrs-include=security.capability',
  ];
  await run('tar', [
    ...[
      'cpf',
      join(dump(), foreign),
      '--zstd',
      '--sparse',
      '--numeric-owner',
      ...attributeOptions,
      '--one-file-system',
    ],
    ...['--directory', config, './etc/vzdump/pct.conf', './etc/vzdump/pct.fw', '--directory', root],
    ...['--no-anchored', '--exclude=lost+found', '--anchored', '--exclude=./tmp/?*', './'],
  ]);
  await rm(folder, { recursive: true });
}

/** Backs up a container with the CLI. Returns the volume ID of the backup and the task log. */
async function backUp(vmid: number, ...options: string[]): Promise<{ volid: string; log: string }> {
  const before = new Set(await readdir(dump()));
  const args = ['vzdump', String(vmid), '--storage', 'local', ...options];
  const { code, stdout } = await lab.node.cliWith({ okCodes: [0, 255] }, ...args);
  if (code !== 0) throw new Error(stdout);
  const newArchives = (await readdir(dump())).filter(
    (name) => !before.has(name) && /\.tar(\.\w+)?$/.test(name),
  );
  expect(newArchives).toHaveLength(1);
  return { volid: `local:backup/${newArchives[0]}`, log: stdout };
}

const restore = (vmid: number, volid: string, ...options: string[]) =>
  lab.node.cli('pct', 'restore', String(vmid), volid, ...options);

/**
 * Returns the contents and metadata of a running container's test files, including attributes that only root
 * on the node can see.
 */
async function describeFiles(vmid: number): Promise<string> {
  const inside = await lab.inside(
    vmid,
    'stat -c "%n %a %u:%g %h" /root/word /root/twin /srv/data/file /root /srv/data && cat /root/word /srv/data/file && ls -l /root/link | grep -o "/root.*" && wc -c < /root/noise',
  );
  const { pid } = await lab.status(vmid);
  const root = `/proc/${pid}/root`;
  const noise = createHash('sha256')
    .update(await readFile(`${root}/root/noise`))
    .digest('hex');
  const note = await run('getfattr', ['--only-values', '-n', 'user.note', `${root}/root/word`]);
  const capability = await run('getcap', ['-n', `${root}/bin/bind-low`]);
  return `${inside}\n${noise}\n${note.stdout}\n${capability.stdout.replace(root, '')}`;
}

async function startAndDescribeFiles(vmid: number): Promise<string> {
  await lab.power(vmid, 'start');
  const found = await describeFiles(vmid);
  await lab.power(vmid, 'stop');
  return found;
}

async function expectNothingLeft(vmid: number, volumes: number): Promise<void> {
  expect((await readdir(dump())).filter((name) => name.startsWith('.'))).toEqual([]);
  expect((await lab.config(vmid)).lock).toBeUndefined();
  expect(await readdir(join(lab.node.dataDir, 'storage/images', String(vmid)))).toHaveLength(volumes);
}

/** Writes a hook script that logs each phase with its arguments and environment. */
async function writeHookScript(): Promise<{ volid: string; notes: string }> {
  const folder = join(lab.node.dataDir, 'storage/snippets');
  const notes = join(lab.node.dataDir, 'phases');
  await mkdir(folder, { recursive: true });
  const loggedValues = `"$*" "$VMTYPE" "$HOSTNAME" "$STOREID" "\${TARGET##*/}" "\${LOGFILE##*/}"`;
  const text = `#!/bin/sh\nset -- ${loggedValues}\necho $* >> ${notes}\n`;
  await writeFile(join(folder, 'phases.sh'), text, { mode: 0o755 });
  return { volid: 'local:snippets/phases.sh', notes };
}

let original: string;

test('restores a Proxmox VE archive with its owners, extended attributes and capabilities', async () => {
  await writeForeignArchive();
  await expect(restore(350, `local:backup/${foreign}`)).rejects.toThrow(
    "storage 'local-lvm', which does not",
  );
  await restore(350, `local:backup/${foreign}`, '--storage', 'local');
  const config = await lab.config(350);
  expect(config).toMatchObject({ hostname: 'old', unprivileged: 1, memory: 64, ostype: 'unmanaged' });
  expect(config.rootfs).toMatch(/^local:350\/vm-350-disk-0\.raw,size=128M$/);
  expect(config.net0).toContain('hwaddr=BC:24:11:00:01:05');
  await lab.set(350, { mp0: 'local:0.05,mp=/srv/data', mp1: 'local:0.05,mp=/srv/cache,backup=0' });
  await lab.power(350, 'start');
  await lab.inside(
    350,
    'ln /root/word /root/twin && ln -s /etc/passwd /root/link && echo data > /srv/data/file && chmod 751 /srv/data && echo left out > /srv/cache/file && head -c 3000000 /dev/urandom > /root/noise && echo gone > /tmp/gone && mkdir -p /var/cache && echo gone > /var/cache/gone',
  );
  original = await describeFiles(350);
  expect(original).toMatch(/\/root\/word 640? 7:8 2|\/root\/word 644 7:8 2/);
  expect(original).toMatch(/kept\n.*bind-low cap_net_bind_service[+=]ep \[rootid=100000\]/s);
});

test('falls back to suspend mode for a running container whose snapshot would be a full copy', async () => {
  const options = ['--mode', 'snapshot', '--exclude-path', '/var/cache/?*', '--ionice', '8'];
  const [{ volid, log }] = await Promise.all([
    backUp(350, ...options, '--bwlimit', '4000'),
    expectIdleIoPriority(lab.admin, lab.node.path, ['tar', 'zstd']),
  ]);
  // The container is suspended only briefly, because the second pass reads only the files that changed since
  // the first copy.
  expect(log).toMatch(/trying 'suspend' mode instead.*copying the files.*was suspended for [012] seconds/s);
  expect((await readdir(lab.node.dataDir)).filter((name) => name.startsWith('.staging'))).toEqual([]);
  expect(log).toMatch(/excluding mount point mp1/);
  expect((await lab.status(350)).status).toBe('running');
  await lab.inside(350, 'echo alive');
  await expectNothingLeft(350, 3);
  await restore(351, volid, '--unique', '1');
  expect((await lab.config(351)).net0).not.toContain('BC:24:11:00:01:05');
  expect(await startAndDescribeFiles(351)).toBe(original);
  await lab.power(351, 'start');
  expect(await lab.inside(351, 'ls /tmp /var/cache /srv/cache | grep -v -e : -e lost')).toBe('');
  await lab.power(351, 'stop');
});

test('restarts the container for a stop mode backup, which can be restored over another container', async () => {
  const boots = await lab.inside(350, 'wc -l < /starts');
  const script = await writeHookScript();
  const { volid } = await backUp(350, '--mode', 'stop', '--compress', 'gzip', '--script', script.volid);
  expect(Number(await lab.inside(350, 'wc -l < /starts'))).toBe(Number(boots) + 1);
  const file = volid.replace('local:backup/', '');
  const guest = `stop 350 lxc old local ${file} ${file.replace('.tar.gz', '.log')}`;
  const phases = ['backup-start', 'pre-stop', 'backup-end', 'pre-restart', 'post-restart', 'log-end'];
  expect((await readFile(script.notes, 'utf8')).trim().split('\n')).toEqual([
    ...['job-init local', 'job-start local'],
    ...phases.map((phase) => `${phase} ${guest}`),
    'job-end local',
  ]);
  await lab.power(351, 'start');
  await expect(restore(351, volid, '--force', '1')).rejects.toThrow(/is running/);
  await lab.inside(351, 'rm /root/word && echo other > /root/other');
  await lab.power(351, 'stop');
  await expect(restore(351, volid)).rejects.toThrow(/already exists/);
  await restore(351, volid, '--force', '1', '--allow-identity-mismatch', '1');
  expect(await startAndDescribeFiles(351)).toBe(original);
  await expectNothingLeft(351, 3);
});

test('pipes a quiet backup into a restore, and calls the hook script around the pause', async () => {
  const script = await writeHookScript();
  await rm(script.notes, { force: true });
  const pipeline = `"$0" vzdump 350 --stdout --quiet --script ${script.volid} | "$0" pct restore 359 - --unique 1 --quiet`;
  const env = { ...process.env, RYOKAN_DATA: lab.node.dataDir };
  const ryokan = join(projectRoot, 'ryokan');
  expect((await run('bash', ['-o', 'pipefail', '-c', pipeline, ryokan], { env })).stderr).not.toContain(
    'INFO',
  );
  const phases = ['backup-start', 'pre-stop', 'pre-restart', 'post-restart', 'backup-end'];
  expect((await readFile(script.notes, 'utf8')).split('\n').slice(2, 7)).toEqual(
    phases.map((phase) => `${phase} suspend 350 lxc old -`),
  );
  expect(await startAndDescribeFiles(359)).toBe(original);
  await lab.node.cli('pct', 'destroy', '359');
});

test('keeps the container running during a snapshot mode backup', async () => {
  const { volid: first } = await backUp(350, '--compress', '0', '--mode', 'suspend');
  await restore(352, first, '--storage', 'pool');
  await lab.power(352, 'start');
  await lab.inside(352, '(while :; do echo line >> /root/log; sleep 0.1; done) > /dev/null 2>&1 &');
  const { volid, log } = await backUp(352, '--mode', 'snapshot');
  expect(log).not.toMatch(/suspend/);
  expect((await lab.status(352)).status).toBe('running');
  expect(await lab.node.cli('pct', 'listsnapshot', '352').then(({ stdout }) => stdout)).not.toMatch(/vzdump/);
  await lab.power(352, 'stop');
  await restore(353, volid, '--storage', 'local');
  expect(await startAndDescribeFiles(353)).toBe(original);
});

test('stores unchanged files only once in deduplicated backups', async () => {
  const path = `${lab.folder}/store`;
  await lab.node.addStorage({ storage: 'store', type: 'dir', path, content: 'backup', deduplicate: 1 });
  const run = async () =>
    (await lab.node.cli('vzdump', '350', '--storage', 'store', '--mode', 'suspend', '--boot-test', 'all'))
      .stdout;
  expect(await run()).toMatch(/copying the files of the running.*files: .* stored.*the guest was up after/s);
  // A new access time must not count as a change to the file.
  await lab.inside(350, 'touch -a /root/noise /bin/busybox');
  expect(await run()).toMatch(/files: .*, 0 B stored/);
  const found = await lab.admin.get<{ volid: string }[]>(`${lab.node.path}/storage/store/content`);
  await restore(354, found.at(-1)?.volid ?? '', '--unique', '1');
  expect(await startAndDescribeFiles(354)).toBe(original);
});

/** Creates a stopped container without network devices or mount points. */
async function createPlain(vmid: number): Promise<void> {
  await writeForeignArchive();
  await restore(vmid, `local:backup/${foreign}`, '--storage', 'local');
  await lab.set(vmid, { delete: 'net0' });
}

test('backs up a read-only volume of a running container, and keeps a volume that another one hides', async () => {
  await createPlain(349);
  const twin = 'local:0.05,mp=/twin,backup=1';
  await lab.set(349, { mp0: twin, mp1: twin, mp2: 'local:0.05,mp=/fixed,backup=1,ro=1' });
  const hidden = String((await lab.config(349)).mp0).split(',')[0];
  await lab.power(349, 'start');
  await lab.inside(349, 'echo visible > /twin/file');
  const { volid, log } = await backUp(349);
  expect(log).toContain('mp0: this volume is not backed up, because mp1');
  await lab.power(349, 'stop');
  await restore(349, volid, '--force', '1');
  expect(Object.values(await lab.config(349))).toContain(hidden);
  await lab.node.cli('pct', 'destroy', '349');
});

test('a forced restore keeps the volumes that the backup does not contain', async () => {
  await createPlain(355);
  await lab.set(355, { mp0: 'local:0.05,mp=/excluded,backup=0' });
  const { volid } = await backUp(355);
  await lab.set(355, { mp1: 'local:0.05,mp=/added,backup=1' });
  await lab.power(355, 'start');
  await lab.inside(355, 'echo only copy > /excluded/file');
  await lab.power(355, 'stop');
  const before = await lab.config(355);
  await restore(355, volid, '--force', '1');
  expect(await lab.config(355)).toMatchObject({ mp0: before.mp0, unused0: String(before.mp1).split(',')[0] });
  await expectNothingLeft(355, 3);
  await lab.power(355, 'start');
  expect(await lab.inside(355, 'cat /excluded/file')).toBe('only copy');
  await lab.power(355, 'stop');
});

test('takes a snapshot mode backup of a container with a bind mount', async () => {
  const vmid = 348;
  await writeForeignArchive();
  await restore(vmid, `local:backup/${foreign}`, '--storage', 'pool');
  const media = await mkdtemp(join(lab.folder, 'media-'));
  await chmod(media, 0o777);
  await lab.node.cli('pct', 'set', String(vmid), '--mp0', `${media},mp=/media`, '--delete', 'net0');
  await lab.power(vmid, 'start');
  await lab.inside(vmid, 'echo own > /root/own && echo film > /media/film');
  const volumeEntries = () => readdir(join(pool.path, 'images', String(vmid)));
  const before = await volumeEntries();
  const { volid, log } = await backUp(vmid, '--mode', 'snapshot');
  expect(log).toContain('the container was frozen for');
  const { stdout: names } = await run('tar', ['-tf', join(dump(), volid.replace('local:backup/', ''))]);
  expect(names).toContain('./root/own');
  expect(names).not.toContain('film');
  expect(await volumeEntries()).toEqual(before);

  // After a killed worker, an undo removes the temporary snapshot.
  const script = join(lab.folder, 'kill-worker.sh');
  await writeFile(script, '#!/bin/sh\n[ "$1" != post-restart ] || kill -KILL $PPID\n', { mode: 0o755 });
  const failure = await backUp(vmid, '--mode', 'snapshot', '--script', script).catch(String);
  expect(failure).toContain('reverted temporary and unfinished changes');
  expect(failure).not.toContain('failed to revert');
  expect(await volumeEntries()).toEqual(before);
  expect(await lab.inside(vmid, 'cat /media/film')).toBe('film');
  await lab.power(vmid, 'stop');
  await lab.node.cli('pct', 'destroy', String(vmid));
});

test('a boot test cannot write to a bind mount of the original container', async () => {
  await createPlain(356);
  await lab.power(356, 'start');
  await lab.inside(356, 'echo "echo booted > /shared/state" > /etc/rc.local && chmod +x /etc/rc.local');
  await lab.power(356, 'stop');
  const shared = join(lab.folder, 'shared');
  await mkdir(shared);
  await chmod(shared, 0o777);
  await lab.node.cli('pct', 'set', '356', '--mp0', `${shared},mp=/shared`);
  const { log } = await backUp(356, '--boot-test', 'all');
  expect(log).toMatch(/the guest was up after/);
  expect(await readdir(shared)).toEqual([]);
  await expectNothingLeft(356, 1);
  // Verify that the original container does write to the shared directory. Otherwise the check for an empty
  // directory above would prove nothing.
  await lab.power(356, 'start');
  await expect.poll(() => readdir(shared), { timeout: 20_000 }).toEqual(['state']);
  await lab.power(356, 'stop');
});
