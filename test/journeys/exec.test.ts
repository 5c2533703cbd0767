/** Runs commands and copies files in guests without a network, on this node and on another one. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type RunOptions, run } from '../../packages/server/src/host/process/exec.ts';
import { ensureTiny } from '../support/images/built-in-image.ts';
import { projectRoot, ryokanProgram } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

let folder: string;

const timeout = 600_000;
const program = ryokanProgram(projectRoot);
const lab = (...words: string[]) =>
  run(program, ['lab', ...words, '--data', join(folder, 'lab')], { timeout });
const env = () => ({
  ...process.env,
  HOME: folder,
  SUDO_USER: '',
  NODE_SECRET: 'of the caller',
  RYOKAN_DATA: join(folder, 'lab/pve1'),
});
const ryokan = (words: readonly string[], options: RunOptions = {}) =>
  run(program, words, { env: env(), cwd: folder, timeout, ...options });

beforeAll(async () => {
  await ensureTiny();
  folder = await mkdtemp(join(tmpdir(), 'ry-'));
  await chmod(folder, 0o755);
  await lab('up', '--nodes', '2');
  await ryokan('launch tiny vm --disk 1 --node pve2 --nat'.split(' '));
  await ryokan('launch tiny near --container --disk 1 --nat --node pve1'.split(' '));
  await ryokan('launch tiny far --container --disk 1 --nat --node pve2'.split(' '));
  const hasAgent = async () => (await ryokan(['exec', 'vm', 'true'], { okCodes: [0, 255] })).code === 0;
  await waitFor(hasAgent, { timeout: 300, every: 1000, what: 'the guest agent' });
}, 900_000);

afterAll(async () => {
  await lab('down');
  await rm(folder, { recursive: true, force: true });
});

describe.each(['near', 'far', 'vm'])('the guest %s', { timeout }, (name) => {
  const shell = (script: string, options?: RunOptions) =>
    ryokan(['exec', name, '--', 'sh', '-c', script], options);

  test("returns the output and the exit code of a command, which gets none of the caller's variables", async () => {
    // Scripts open their streams by name. The tiny VM lacks the links such as /dev/stdin.
    const script =
      'tr a-z A-Z </proc/self/fd/0; echo "[$NODE_SECRET] $(id -u) $(umask)" >/proc/self/fd/2; exit 7';
    expect(await shell(script, { input: '日本 abc', okCodes: [7] })).toEqual({
      code: 7,
      stdout: '日本 ABC',
      stderr: '[] 0 0022\n',
    });
    const missing = await ryokan(['exec', name, 'no-such-program'], { okCodes: [127] });
    expect(missing.stderr).toContain('no-such-program');
  });

  test('answers input while the command runs, and stops the command with Ctrl-C', async () => {
    const script = 'read word; echo "got $word"; sleep 4321; true';
    const child = spawn(program, ['exec', name, '--', 'sh', '-c', script], { env: env() });
    onTestFinished(() => void child.kill());
    child.stdin.write('one\n');
    expect(String(await once(child.stdout, 'data'))).toBe('got one\n');
    child.kill('SIGINT');
    const processes = async () => (await shell('ps')).stdout;
    await expect.poll(processes, { timeout: 60_000, interval: 500 }).not.toContain('4321');
  });

  test('copies a folder in and out again', async () => {
    const source = join(folder, `site-${name}`);
    await mkdir(join(source, '資料/empty'), { recursive: true });
    await writeFile(join(source, '資料/data'), randomBytes(2_500_000));
    await writeFile(join(source, '--run me'), 'echo ran', { mode: 0o755 });
    await symlink('資料/data', join(source, 'link'));
    await ryokan(['cp', '-r', source, `${name}:/srv/site`]);
    expect((await shell('cd /srv/site && "./--run me"')).stdout).toBe('ran\n');
    await ryokan(['cp', '-r', `${name}:/srv/site`, `back-${name}`]);
    await run('diff', ['-r', '--no-dereference', source, join(folder, `back-${name}`)]);
  });

  test('replaces a file in both directions, and keeps its owner and mode', async () => {
    await shell('echo old >/etc/app.conf; chown 5:6 /etc/app.conf; chmod 640 /etc/app.conf');
    await writeFile(join(folder, 'app.conf'), 'new\n', { mode: 0o600 });
    await ryokan(['cp', 'app.conf', `${name}:/etc`]);
    const listed = await shell(
      'cat /etc/app.conf*; stat -c %u:%g:%a /etc/app.conf; echo more >>/etc/app.conf',
    );
    expect(listed.stdout).toBe('new\n5:6:640\n');
    await ryokan(['cp', `${name}:/etc/app.conf`, '.']);
    expect(await readFile(join(folder, 'app.conf'), 'utf8')).toBe('new\nmore\n');
    expect((await stat(join(folder, 'app.conf'))).mode & 0o777).toBe(0o600);
  });

  test('explains a copy that fails, and leaves nothing behind', async () => {
    const refusal = async (...words: string[]) =>
      (await ryokan(['cp', ...words], { okCodes: [2, 255] })).stderr;
    expect(await refusal(`${name}:/nothing`, '.')).toContain("'/nothing' does not exist");
    expect(await refusal(`${name}:/etc`, '.')).toContain('Add -r');
    expect(await refusal(`site-${name}/資料/data`, `${name}:/nothing/file`)).toMatch(
      /reports: .*\/nothing\/file/,
    );
    expect(await refusal(`${name}:/proc/self/mem`, 'app.conf')).toContain('the copy is incomplete');
    expect(await readFile(join(folder, 'app.conf'), 'utf8')).toBe('new\nmore\n');
    expect((await readdir(folder)).filter((entry) => entry.startsWith('.ryokan-cp'))).toEqual([]);
  });
});

test('keeps a command in a VM running while a backup freezes its file systems', { timeout }, async () => {
  const child = spawn(program, ['exec', 'vm', '--', 'sh', '-c', 'echo ready; cat'], { env: env() });
  onTestFinished(() => void child.kill());
  await once(child.stdout, 'data');
  const output = child.stdout.toArray();
  const agent = (command: string) => ryokan(['pvesh', 'create', `/nodes/pve2/qemu/100/agent/${command}`]);
  await agent('fsfreeze-freeze');
  child.stdin.end('after the thaw');
  await agent('fsfreeze-status');
  await agent('fsfreeze-thaw');
  expect((await output).join('')).toBe('after the thaw');
  const folders = async () => (await ryokan(['exec', 'vm', 'ls', '/run'])).stdout.match(/ryokan-exec/g);
  await expect.poll(folders, { timeout: 30_000 }).toHaveLength(1);
});

test('forwards a port to a guest of another node by its name', { timeout }, async () => {
  await ryokan('port-forward add far 80 --port 2280'.split(' '));
  expect((await ryokan('port-forward list --node pve2'.split(' '))).stdout).toMatch(/2280.*tcp.*102/);
  const refusal = async (line: string) => (await ryokan(line.split(' '), { okCodes: [255] })).stderr;
  expect(await refusal('port-forward add far 81 --port 2280')).not.toContain('takes a VMID');
  expect((await ryokan('timeline far'.split(' '))).stdout).toContain('102');
  for (const command of ['port-forward add', 'standby unlock', 'timeline'])
    expect((await ryokan([...command.split(' '), '--help'])).stdout).toMatch(/<guest>.*Name or VMID/s);
  await ryokan('port-forward add near 9000-9002'.split(' '));
  expect(await refusal('port-forward remove 9001')).toContain('as part of 9000-9002');
});
