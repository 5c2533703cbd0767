/** Tests ext4's multiple-mount protection of container volumes on shared storage. */
import { readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readMountProtection } from '../../../packages/server/src/guests/lxc/volumes/mount-protection.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { waitFor } from '../../support/node/wait.ts';

let lab: ContainerLab;
const share = () => join(lab.node.dataDir, 'storage/nas');
const image = (disk: number, folder = share()) => join(folder, `images/470/vm-470-disk-${disk}.raw`);
const localImage = (disk: number) => image(disk, join(lab.node.dataDir, 'storage'));
const stateOf = async (path: string) => (await readMountProtection(path))?.state;

async function stop(): Promise<void> {
  await lab.power(470, 'stop');
  for (const disk of [0, 1])
    await waitFor(async () => (await stateOf(image(disk))) === 'clean', { timeout: 60, what: 'the unmount' });
}

beforeAll(async () => {
  lab = await openContainerLab('mmp', { natBridge: false });
  await lab.node.cli(
    'pvesm',
    'add',
    'dir',
    'nas',
    '--path',
    share(),
    '--shared',
    '1',
    '--content',
    'rootdir',
  );
  await lab.create(470, { rootfs: 'nas:0.05', mp0: 'local:0.02,mp=/data' });
});
afterAll(() => lab?.close());

test('protects volumes that are created on shared storage or moved there', async () => {
  expect(await readMountProtection(image(0))).toMatchObject({ state: 'clean', delaySeconds: 22 });
  expect(await stateOf(localImage(0))).toBeUndefined();
  await lab.node.cli('pct', 'move-volume', '470', 'mp0', 'nas', '--delete', '1');
  expect(await readMountProtection(image(1))).toMatchObject({ state: 'clean', delaySeconds: 22 });
});

test('starts from volumes that a failed node has left mounted, and records the delay', async () => {
  await lab.power(470, 'start');
  await lab.inside(470, 'echo kept > /data/file');
  const { pid } = await lab.admin.get<{ pid: number }>(lab.path(470, '/status/current'));
  for (const [disk, point] of ['/', '/data'].entries()) {
    const freeze = (option: string) => run('fsfreeze', [option, `/proc/${pid}/root${point}`]);
    await freeze('--freeze');
    await run('cp', [image(disk), `${image(disk)}.crashed`]).finally(() => freeze('--unfreeze'));
  }
  await stop();
  for (const disk of [0, 1]) await rename(`${image(disk)}.crashed`, image(disk));
  const { stdout, stderr } = await lab.node.cli('pct', 'start', '470');
  expect((stdout + stderr).match(/waiting about 22 s/g)).toHaveLength(2);
  expect(await lab.inside(470, 'cat /data/file')).toBe('kept');
  expect(await readFile(join(lab.node.dataDir, 'run/lxc/470/recovery-delay'), 'utf8')).toBe('22');
  await stop();
}, 300_000);

test('mounts a volume whose check was killed', async () => {
  // debugfs sets the same mark as e2fsck, and has it on disk when it runs its first command.
  const script = '!kill -KILL $PPID\n';
  await run('debugfs', ['-w', '-f', '-', image(1)], { input: script }).catch(() => {});
  expect(await stateOf(image(1))).toBe('checking');
  // The mark stays while another test runs one of the ext4 tools.
  const mounts = () => lab.node.cli('pct', 'mount', '470').catch(() => false as const);
  await waitFor(mounts, { timeout: 90, what: 'the mount' });
  await lab.node.cli('pct', 'unmount', '470');
}, 300_000);

test('removes the protection of a volume that moves to local storage', async () => {
  await lab.node.cli('pct', 'move-volume', '470', 'mp0', 'local', '--delete', '1');
  expect(await stateOf(localImage(0))).toBeUndefined();
  await run('e2fsck', ['-f', '-n', localImage(0)]);
});
