/**
 * Tests container clones, volume moves, templates and snapshot rollback. Uses a dir storage, whose volumes
 * are images, and a btrfs storage, whose volumes are directories that support snapshots.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { stagingDir } from '../../../packages/server/src/guests/lxc/host-input.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { processStat } from '../../../packages/server/src/host/process/procfs.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { type FaultAction, type Faults, prepareFaults } from '../../support/node/faults.ts';
import { waitFor } from '../../support/node/wait.ts';

let lab: ContainerLab;
let faults: Faults;
/** Parent directory of the test storages. */
let folder: string;

beforeAll(async () => {
  faults = await prepareFaults();
  lab = await openContainerLab('ctc', { withoutTrash: true, env: faults.env });
  folder = await mkdtemp('/tmp/ryokan-copies-');
  const [pool, image] = [join(folder, 'pool'), join(folder, 'pool.img')];
  await mkdir(pool);
  await run('truncate', ['--size', '1500M', image]);
  await run('mkfs.btrfs', ['-q', image]);
  await run('mount', ['-o', 'loop', image, pool]);
  for (const [storage, params] of Object.entries({
    pool: { type: 'btrfs', path: pool },
    second: { type: 'dir', path: join(folder, 'second') },
  })) {
    await lab.node.addStorage({ storage, ...params, content: 'rootdir,images' });
  }
  await lab.create(300, { mp0: 'local:0.05,mp=/srv/data', net0: 'name=eth0,hwaddr=BC:24:11:00:00:01' });
  await lab.power(300, 'start');
  await lab.inside(300, createFilesCommand);
});
afterAll(async () => {
  await lab?.close();
  await run('umount', [join(folder, 'pool')]);
  await rm(folder, { recursive: true });
  await faults?.remove();
});

/** Shell command that creates files whose attributes a naive copy would lose. */
const createFilesCommand = [
  'echo word > /root/word && chmod 640 /root/word && chown 7:8 /root/word',
  'ln /root/word /root/second-name && ln -s /etc/passwd /root/link && ln -s ../../../../etc/shadow /root/far',
  'dd if=/dev/zero of=/root/holes bs=1 count=1 seek=20000000 2>/dev/null',
  'chmod 4755 /bin/busybox && mkdir -p /srv/data/deep/er && echo data > /srv/data/deep/er/file',
  'head -c 3000000 /dev/urandom > /root/noise',
].join(' && ');
const describeFilesCommand = [
  'stat -c "%a %u:%g %h" /root/word && ls -l /root/link /root/far | grep -o "/root.*"',
  'stat -c "%s" /root/holes && [ $(stat -c %b /root/holes) -lt 1000 ] && echo sparse',
  'stat -c "%a %u" /bin/busybox /root /tmp && cat /root/second-name /srv/data/deep/er/file',
  'cksum < /root/noise 2>/dev/null || wc -c < /root/noise',
].join(' && ');

const task = (verb: 'POST' | 'PUT' | 'DELETE', vmid: number, path: string, params = {}) =>
  lab.admin.run(verb, lab.path(vmid, path), params);
const clone = (vmid: number, newid: number, params = {}) =>
  task('POST', vmid, '/clone', { newid, ...params });
const move = (vmid: number, volume: string, params = {}) =>
  task('POST', vmid, '/move_volume', { volume, ...params });
const feature = (vmid: number, name: string, snapname?: string) =>
  lab.admin.get<{ hasFeature: number; reason?: string }>(
    lab.path(vmid, `/feature?feature=${name}${snapname ? `&snapname=${snapname}` : ''}`),
  );
/** Starts a container, returns a description of its test files, and stops it. */
async function startAndDescribeFiles(vmid: number): Promise<string> {
  await lab.power(vmid, 'start');
  const found = await lab.inside(vmid, describeFilesCommand);
  await lab.power(vmid, 'stop');
  return found;
}
let original: string;

test('offers snapshots and copies of a running container on a dir storage, but no move', async () => {
  original = await lab.inside(300, describeFilesCommand);
  expect(original).toMatch(/^640 7:8 2\n.*sparse\n4755 0\n/s);
  expect(await feature(300, 'snapshot')).toEqual({ hasFeature: 1 });
  expect(await feature(300, 'copy')).toEqual({ hasFeature: 1 });
  await expect(move(300, 'rootfs', { storage: 'pool' })).rejects.toThrow('Stop CT 300');
  await lab.power(300, 'stop');
  expect(await feature(300, 'copy')).toEqual({ hasFeature: 1 });
  expect(await feature(300, 'clone')).toMatchObject({ hasFeature: 0 });
});

test('creates a full clone with all files and its own hostname and MAC address', async () => {
  await clone(300, 301, { hostname: 'twin', description: 'a copy' });
  const config = await lab.config(301);
  expect(config).toMatchObject({ hostname: 'twin', description: 'a copy\n', unprivileged: 1 });
  expect(config.rootfs).toMatch(/^local:301\/vm-301-disk-0\.raw,size=103M$/);
  expect(config.net0).not.toContain('BC:24:11:00:00:01');
  expect(await startAndDescribeFiles(301)).toBe(original);
  await clone(301, 302, { storage: 'second' });
  expect(await lab.config(302)).toMatchObject({ hostname: 'Copy-of-CT-twin' });
});

test('converts volumes from an image to a subvolume and back', async () => {
  for (const volume of ['rootfs', 'mp0']) await move(300, volume, { storage: 'pool', delete: 1 });
  expect((await lab.config(300)).rootfs).toMatch(/^pool:300\/subvol-300-disk-0\.subvol/);
  expect(await startAndDescribeFiles(300)).toBe(original);
  await clone(300, 303, { storage: 'second' });
  expect((await lab.config(303)).rootfs).toMatch(/^second:303\/vm-303-disk-0\.raw/);
  expect(await startAndDescribeFiles(303)).toBe(original);
  await move(303, 'rootfs', { storage: 'local' });
  const moved = await lab.config(303);
  expect(moved).toMatchObject({ unused0: 'second:303/vm-303-disk-0.raw' });
  await expect(move(303, 'rootfs', { storage: 'local' })).rejects.toThrow('same storage');
  expect(await lab.leftovers(300)).toEqual([]);
  expect(await lab.leftovers(303)).toEqual([]);
});

test('restores a broken container by rolling back to a snapshot', async () => {
  expect(await feature(300, 'snapshot')).toEqual({ hasFeature: 1 });
  await lab.power(300, 'start');
  await task('POST', 300, '/snapshot', { snapname: 'whole', description: 'before the end' });
  expect(await lab.inside(300, 'cat /root/word')).toBe('word');
  await lab.inside(300, 'rm -r /sbin/init /root /srv/data/deep');
  await lab.set(300, { description: 'broken' });
  await task('POST', 300, '/snapshot/whole/rollback', { start: 1 });
  expect(await lab.inside(300, describeFilesCommand)).toBe(original);
  const rows = await lab.admin.get<Record<string, unknown>[]>(lab.path(300, '/snapshot'));
  expect(rows).toMatchObject([
    { name: 'whole', description: 'before the end' },
    { name: 'current', parent: 'whole', running: 1 },
  ]);
  await expect(task('POST', 300, '/snapshot', { snapname: 'whole' })).rejects.toThrow('already used');
});

test('creates full and linked clones of a snapshot, updates its description and deletes it with pct', async () => {
  expect(await feature(300, 'clone', 'whole')).toEqual({ hasFeature: 1 });
  await lab.inside(300, 'echo later > /root/word');
  await clone(300, 304, { snapname: 'whole', full: 1, storage: 'second' });
  await clone(300, 305, { snapname: 'whole', full: 0 });
  for (const vmid of [304, 305]) expect(await startAndDescribeFiles(vmid)).toBe(original);
  await lab.admin.call('PUT', lab.path(300, '/snapshot/whole/config'), { description: 'other words' });
  expect(await lab.admin.get(lab.path(300, '/snapshot/whole/config'))).toMatchObject({
    description: 'other words\n',
    unprivileged: 1,
  });
  expect((await lab.node.cli('pct', 'listsnapshot', '300')).stdout).toContain('other words');
  await lab.node.cli('pct', 'delsnapshot', '300', 'whole');
  await expect(lab.admin.get(lab.path(300, '/snapshot/whole/config'))).rejects.toThrow('does not exist');
  expect(await lab.inside(300, 'cat /root/word')).toBe('later');
});

test('clones a running container from a temporary storage snapshot', async () => {
  expect(await feature(300, 'copy')).toEqual({ hasFeature: 1 });
  const { log } = await clone(300, 310, { storage: 'second' });
  expect(log.join('\n')).toMatch(/the container was frozen for \d+ ms/);
  expect((await readdir(join(folder, 'pool/images/300'))).filter((name) => name.includes('@'))).toEqual([]);
  await lab.power(310, 'start');
  expect(await lab.inside(310, 'cat /root/word')).toBe('later');
});

test('preserves ACLs, extended attributes, capabilities and special files in a move, and honors bwlimit', async () => {
  await lab.power(300, 'stop');
  const tree = join(folder, 'pool/images/300/subvol-300-disk-0.subvol');
  await run('setfacl', ['-m', 'u:100033:rw,d:g:100044:r', join(tree, 'root')]);
  await run('setfattr', ['-n', 'user.note', '-v', 'kept', join(tree, 'root/word')]);
  await run('setcap', ['cap_net_raw=ep', join(tree, 'bin/busybox')]);
  await run('mknod', [join(tree, 'root/pipe'), 'p']);
  const begin = performance.now();
  await move(300, 'rootfs', { storage: 'second', delete: 1, bwlimit: 2000 });
  expect(performance.now() - begin).toBeGreaterThan(1500);
  await move(300, 'rootfs', { storage: 'pool', delete: 1 });
  const attributes = async (path: string) =>
    (await run('getfacl', ['-np', join(tree, path)])).stdout.replaceAll(tree, '') +
    (await run('getfattr', ['-d', '-m', '-', '-e', 'hex', join(tree, path)])).stdout;
  expect(await attributes('root')).toMatch(/user:100033:rw-.*default:group:100044:r--/s);
  expect(await attributes('root/word')).toContain('user.note=0x6b657074');
  expect(await attributes('bin/busybox')).toContain('security.capability=0x');
  expect((await run('stat', ['-c', '%F %u', join(tree, 'root/pipe')])).stdout).toBe('fifo 0\n');
  await lab.power(300, 'start');
});

/**
 * Creates container 320 on the btrfs pool, with an image volume in addition to its root subvolume. The file
 * system on the image is frozen while snapshots are taken.
 */
async function createFreezableContainer(): Promise<void> {
  await lab.create(320, { rootfs: 'pool:0.1' });
  const volume = await lab.admin.call<string>('POST', `${lab.node.path}/storage/pool/content`, {
    vmid: 320,
    filename: 'vm-320-disk-1.raw',
    size: '64M',
    format: 'raw',
  });
  await run('mkfs.ext4', [
    '-q',
    '-E',
    'root_owner=100000:100000',
    join(folder, 'pool/images/320/vm-320-disk-1/disk.raw'),
  ]);
  await lab.set(320, { mp0: `${volume},mp=/srv/image` });
  await lab.power(320, 'start');
  await lab.inside(320, 'echo first > /root/word && echo first > /srv/image/word');
  await task('POST', 320, '/snapshot', { snapname: 'first' });
}

const operations = {
  snapshot: () => lab.admin.call<string>('POST', lab.path(320, '/snapshot'), { snapname: 'made' }),
  removal: () => lab.admin.call<string>('DELETE', lab.path(320, '/snapshot/made')),
  clone: () => lab.admin.call<string>('POST', lab.path(320, '/clone'), { newid: 321, storage: 'second' }),
  rollback: () => lab.admin.call<string>('POST', lab.path(320, '/snapshot/first/rollback'), { start: 1 }),
};

/** The snapshot step that runs while the container and its file system are frozen. */
const frozenStep = 'run btrfs (3)';
const faultCases: readonly (readonly [keyof typeof operations, string, FaultAction])[] = [
  ['snapshot', 'run nsenter', 'fail'],
  ['snapshot', 'run nsenter', 'kill-after'],
  ['snapshot', frozenStep, 'fail'],
  ['clone', 'run mount', 'kill-after'],
  ['removal', 'run btrfs', 'kill-after'],
  ['rollback', 'run btrfs (3)', 'kill-after'],
];

test('leaves the container usable, unlocked and consistent with its volumes after an interrupted task', async () => {
  await createFreezableContainer();
  for (const [name, step, action] of faultCases) {
    const label = `${name}, ${step}: ${action}`;
    if (name === 'removal') await task('POST', 320, '/snapshot', { snapname: 'made' });
    await faults.arm(step, action);
    const { exitstatus, log } = await lab.admin.waitForTask(await operations[name]());
    expect(await faults.disarm(), label).toBe(step);
    expect(exitstatus, label).not.toBe('OK');
    expect(
      log.filter((line) => line.startsWith('failed to revert')),
      label,
    ).toEqual([]);
    if (name === 'rollback') await lab.power(320, 'start');
    // This would block forever in a frozen container or on a frozen file system.
    expect(
      await lab.inside(320, 'echo on > /root/on && echo on > /srv/image/on && sync && cat /root/word'),
      label,
    ).toBe('first');
    expect(await lab.config(320), label).not.toHaveProperty('lock');
    if (name === 'removal') await task('DELETE', 320, '/snapshot/made');
    const rows = await lab.admin.get<{ name: string }[]>(lab.path(320, '/snapshot'));
    expect(
      rows.map((row) => row.name),
      label,
    ).toEqual(['first', 'current']);
    // Ignore the temporary files of an interrupted rollback. The storage removes them later.
    const images = (await readdir(join(folder, 'pool/images/320'))).filter((image) => !image.startsWith('.'));
    expect(images.sort(), label).toEqual([
      ...[
        'subvol-320-disk-0.subvol',
        'subvol-320-disk-0.subvol@first',
        'vm-320-disk-1',
        'vm-320-disk-1@first',
      ],
    ]);
    await expect(lab.config(321), label).rejects.toThrow('does not exist');
    expect(await lab.leftovers(321), label).toEqual([]);
  }
  const volumes = await lab.admin.get<unknown[]>(`${lab.node.path}/storage/second/content?vmid=321`);
  expect(volumes).toEqual([]);
});

const hasLoop = async () => {
  const image = join(folder, 'pool/images/320/vm-320-disk-1/disk.raw');
  return (await run('losetup', ['--associated', image])).stdout !== '';
};

/**
 * Starts a snapshot and halts its worker while everything is frozen. Returns the UPID and the PIDs of the
 * worker and the container's monitor.
 */
async function haltWhileFrozen(): Promise<{ worker: number; monitor: number; upid: string }> {
  const monitor = await lab.monitor(320);
  await faults.arm(frozenStep, 'halt');
  const upid = await operations.snapshot();
  const worker = Number.parseInt(upid.split(':')[2] ?? '', 16);
  await waitFor(() => processStat(worker)?.state === 'T', { timeout: 60, what: 'the held container' });
  expect(await faults.disarm()).toBe(frozenStep);
  const freezeArgs = [
    '--target',
    String(monitor),
    '--mount',
    '--',
    'fsfreeze',
    '--freeze',
    `${stagingDir}/mp0`,
  ];
  await expect(run('nsenter', freezeArgs)).rejects.toThrow('busy');
  return { worker, monitor, upid };
}

test.each([
  ['the monitor', true, false],
  ['the worker', false, true],
  ['both', true, true],
])(
  'leaves nothing frozen or mounted after killing %s during the freeze',
  async (_who, killsMonitor, killsWorker) => {
    const { worker, monitor, upid } = await haltWhileFrozen();
    if (killsMonitor) process.kill(monitor, 'SIGKILL');
    process.kill(worker, killsWorker ? 'SIGKILL' : 'SIGCONT');
    expect((await lab.admin.waitForTask(upid)).exitstatus === 'OK').toBe(!killsWorker);
    if (killsMonitor) {
      await lab.waitForCleanup(320);
      expect(await hasLoop()).toBe(false);
      await lab.power(320, 'start');
    }
    expect(
      await lab.inside(320, 'echo on > /root/on && echo on > /srv/image/on && sync && cat /root/word'),
    ).toBe('first');
    if (!killsWorker) await task('DELETE', 320, '/snapshot/made');
  },
);

test('refuses to start a template, and creates linked clones of it if the storage supports them', async () => {
  await expect(lab.admin.call('POST', lab.path(300, '/template'))).rejects.toThrow('running');
  await lab.power(300, 'stop');
  const dryRunReport = await lab.admin.call('POST', lab.path(300, '/template'), { 'dry-run': 1 });
  expect(dryRunReport).toMatchObject({
    accepted: 1,
    complete: 1,
    effects: [/subvol-300/, /subvol-300/].map((pattern) => expect.stringMatching(pattern)),
  });
  expect(await lab.config(300)).not.toHaveProperty('template');
  await lab.admin.call('POST', lab.path(300, '/template'));
  expect(await lab.config(300)).toMatchObject({
    template: 1,
    rootfs: expect.stringMatching(/^pool:300\/basevol-300-disk-0\.subvol/),
  });
  await expect(lab.power(300, 'start')).rejects.toThrow('template');
  await Promise.all([clone(300, 306), clone(300, 307, { full: 1, storage: 'local' })]);
  expect(await feature(300, 'clone')).toEqual({ hasFeature: 1 });
  await lab.power(306, 'start');
  expect(await lab.inside(306, 'cat /root/word; echo own > /root/word; cat /root/word')).toBe('later\nown');
  await lab.admin.call('POST', lab.path(301, '/template'));
  await expect(clone(301, 308)).rejects.toThrow('full clone');
  await clone(301, 308, { full: 1 });
  expect(await startAndDescribeFiles(308)).toBe(original);
});

test('reassigns a volume only to a container with the same ID mapping', async () => {
  await move(302, 'mp0', { 'target-vmid': 308, 'target-volume': 'mp5' });
  expect((await lab.config(308)).mp5).toMatch(/^second:308\/vm-308-disk-0\.raw,mp=\/srv\/data/);
  expect(await lab.config(302)).not.toHaveProperty('mp0');
  await expect(move(302, 'rootfs', { 'target-vmid': 308 })).rejects.toThrow('root file system');
  await lab.node.cli(
    'pct',
    'create',
    '309',
    'local:vztmpl/busybox.tar.gz',
    '--rootfs',
    'local:0.1',
    '--unprivileged',
    '0',
  );
  await expect(move(308, 'mp5', { 'target-vmid': 309 })).rejects.toThrow('different user IDs');
  await lab.node.cli(
    'pct',
    'move-volume',
    '308',
    'mp5',
    '--target-vmid',
    '302',
    '--target-volume',
    'unused3',
  );
  expect(await lab.config(302)).toMatchObject({ unused3: 'second:302/vm-302-disk-1.raw' });
});
