/** Uses a container in the NAT network of one node by its name, from the command line of another node. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { ensureTiny } from '../support/images/built-in-image.ts';
import { projectRoot, ryokanProgram } from '../support/node/node.ts';

let folder: string;

const timeout = 600_000;
const program = ryokanProgram(projectRoot);
const lab = (...words: string[]) =>
  run(program, ['lab', ...words, '--data', join(folder, 'lab')], { timeout });
const env = () => ({ ...process.env, HOME: folder, SUDO_USER: '', RYOKAN_DATA: join(folder, 'lab/pve1') });
const ryokan = async (line: string, ...more: string[]) =>
  (await run(program, [...line.split(' '), ...more], { env: env(), timeout })).stdout;

beforeAll(async () => {
  await ensureTiny();
  folder = await mkdtemp(join(tmpdir(), 'ry-'));
  await chmod(folder, 0o755);
  await lab('up', '--nodes', '2');
}, 900_000);

afterAll(async () => {
  await lab('down');
  await rm(folder, { recursive: true, force: true });
});

test('logs in to a guest whose address only its own node can reach', { timeout }, async () => {
  const launched = await ryokan('launch tiny box --container --disk 1 --node pve2 --nat');
  expect(launched).toMatch(/^ssh .*-J root@\S+ root@/m);
  expect(await ryokan('ssh box -- hostname')).toBe('box\n');
  expect(await ryokan('ssh box --', 'head -c 3000000 /dev/zero | tr "\\0" x')).toHaveLength(3_000_000);
});

test('opens the console of a guest on another node', { timeout }, async () => {
  const child = spawn(program, ['console', 'box'], { env: env() });
  onTestFinished(() => void child.kill());
  let screen = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (screen += data));
  child.stdin.write('\n');
  await expect.poll(() => screen, { timeout: 120_000 }).toContain('# ');
  child.stdin.write('echo $((6 * 7))$(hostname)\n');
  await expect.poll(() => screen, { timeout: 120_000 }).toContain('42box');
  const exited = once(child, 'exit');
  await ryokan('stop box');
  expect(await exited).toEqual([0, null]);
});

test('restarts, backs up, removes and restores a guest on another node', { timeout }, async () => {
  await ryokan('start box');
  await ryokan('ssh box --', 'echo kept >note');
  for (const line of ['restart box', 'stop box', 'backup box', 'start box', 'remove box --yes'])
    await ryokan(line);
  expect(await ryokan('list')).not.toContain('box');
  await ryokan('restore box --start');
  expect(await ryokan('ssh box -- cat note')).toBe('kept\n');
  await ryokan('remove box --yes');
  await ryokan('restore box --from-trash 0 --start');
  expect(await ryokan('ssh box -- cat note')).toBe('kept\n');
});
