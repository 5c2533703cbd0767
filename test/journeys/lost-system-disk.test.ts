/**
 * A user who never sets up a backup loses the system disk. The second disk and the recovery key bring back every record.
 *
 * @module-tag safety
 */
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { startDockerRegistry } from '../support/containers/docker-registry.ts';
import { nginxImage } from '../support/images/application-images.ts';
import { ensureTiny } from '../support/images/built-in-image.ts';
import { projectRoot, ryokanProgram, startNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

const timeout = 600_000;
const nextDay = {
  LD_PRELOAD: '/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1',
  FAKETIME: '+1d',
  FAKETIME_DONT_FAKE_MONOTONIC: '1',
  FAKETIME_FORCE_MONOTONIC_FIX: '0',
  NO_FAKE_STAT: '1',
};

test('restores a VM, a container and an application from the default job', {
  timeout: 1_800_000,
}, async () => {
  await ensureTiny();
  const folder = await mkdtemp(join(tmpdir(), 'ry-'));
  const [dataDir, disk] = [join(folder, 'node'), join(folder, 'disk')];
  await chmod(folder, 0o755);
  await mkdir(disk);
  // Mounted first, because the node may get a mount namespace of its own.
  await run('mount', ['-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', disk]);
  const env: Record<string, string> = { HOME: folder };
  const options = { dataDir, natBridge: true, controlGroups: true };
  let node = await startNode({ ...options, env });
  const ryokan = async (line: string, ...more: string[]) => {
    const [program = '', ...args] = [...node.prefix, ryokanProgram(projectRoot), ...line.split(' '), ...more];
    const user = { HOME: folder, SUDO_USER: '', RYOKAN_DATA: dataDir };
    return (await run(program, args, { timeout, env: { ...process.env, ...user } })).stdout;
  };
  const json = async (line: string) => JSON.parse(await ryokan(`${line} --output-format json`));
  const powerOff = async () => {
    for (const vmid of [101, 102]) await ryokan(`pct stop ${vmid}`).catch(() => {});
    await node.stop();
  };
  onTestFinished(async () => {
    await powerOff();
    await run('umount', ['--lazy', disk]);
    await rm(folder, { recursive: true, force: true });
  });

  const registry = await startDockerRegistry({ enter: [...node.prefix] });
  const image = await registry.push(await nginxImage(), 'team/web:latest');
  await ryokan('launch tiny vm');
  await ryokan('launch tiny box --container');
  await ryokan('pct set 101 --mp0 local:0.05,mp=/data');
  await ryokan('restart box');
  await ryokan(`launch ${image} app`).finally(() => registry.stop());
  const places = [
    ['ssh vm --', '/root/record'],
    ['pct exec 101 -- sh -c', '/data/record'],
    ['pct exec 102 -- sh -c', '/record'],
  ] as const;
  for (const [shell, path] of places) await ryokan(shell, `echo 'in ${path}' >${path} && sync`);
  await ryokan(`pvesm add dir second --path ${disk}`);
  const { key } = await json('vzdump recovery-key');

  // The scheduler makes up for the night that has passed.
  await node.down();
  Object.assign(env, nextDay);
  await node.up();
  const ended = async () =>
    (await json('pvesh get /cluster/backup-info/runs')).find(
      ({ status }: { status: string }) => status !== 'running',
    );
  const result = await waitFor<object>(ended, { timeout: 600, every: 3000, what: 'the run of the job' });
  expect(result).toMatchObject({ id: 'default-backup', status: expect.stringMatching(/^(ok|warning)$/) });

  await powerOff();
  for (const lost of [dataDir, join(folder, '.ssh')]) await rm(lost, { recursive: true });
  const copy = join(disk, 'dump/ryokan-node-test1.sealed');
  await run(ryokanProgram(projectRoot), ['restore-node', copy, '--data', dataDir], {
    input: `${key}\n`,
    env: { ...process.env, HOME: folder },
  });
  node = await startNode(options);
  await ryokan('vzdump restore-missing');
  for (const name of ['vm', 'box', 'app']) await ryokan(`start ${name}`);
  for (const [shell, path] of places) expect(await ryokan(shell, `cat ${path}`)).toBe(`in ${path}\n`);
  expect(await json('pvesh get /cluster/backup')).toMatchObject([{ storage: 'second' }]);
});
