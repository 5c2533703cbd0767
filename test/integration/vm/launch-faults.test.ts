/** Kills the worker of a launch, and checks that no scratch file remains. */
import { chmod, chown, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { busyboxTemplate, type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { type Faults, prepareFaults } from '../../support/node/faults.ts';

let lab: ContainerLab;
let faults: Faults;

beforeAll(async () => {
  faults = await prepareFaults();
  lab = await openContainerLab('launchkill', { natBridge: true, withoutTrash: true, env: faults.env });
}, 600_000);
afterAll(async () => {
  await lab?.close();
  await faults?.remove();
});

const stagedFiles = async () =>
  (await readdir(lab.node.dataDir, { recursive: true })).filter((path) => path.includes('.staging-'));

async function launchAndKill(image: string, step: string): Promise<void> {
  await faults.arm(step, 'kill-after');
  const words = [
    '--image',
    image,
    '--name',
    'box',
    '--memory',
    '64',
    '--disk',
    '1',
    '--password',
    'a long password',
  ];
  await lab.node.cliWith({ okCodes: [0, 1, 255] }, 'pvesh', 'create', `${lab.node.path}/launch`, ...words);
  expect(await faults.disarm()).toBe(step);
}

test("removes tar's list of files after the worker is killed while it unpacks a container", async () => {
  await launchAndKill(busyboxTemplate, 'run unshare');
  expect(await stagedFiles()).toEqual([]);
});

test('removes the copy of a private image after the worker is killed', async () => {
  const image = join(lab.folder, 'private.img');
  await run('qemu-img', ['create', '-f', 'qcow2', image, '8M']);
  await chown(image, 1234, 1234);
  await chmod(image, 0o600);
  await launchAndKill(image, 'run cp');
  expect(await stagedFiles()).toEqual([]);
});
