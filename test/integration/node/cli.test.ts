/** Tests the CLI against a running node: interactive commands, output that scripts parse, and exit codes. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { spawn as spawnPty } from '@lydell/node-pty';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import { projectRoot, startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';

let node: TestNode;
let folder: string;

beforeAll(async () => {
  node = await startNode();
  folder = await mkdtemp(join(tmpdir(), 'ryokan-cli-it-'));
});
afterAll(async () => {
  await node?.stop();
  if (folder) await rm(folder, { recursive: true, force: true });
});

/** Runs the CLI without throwing on failure, so that the test can check the exit code. */
const cli = (...args: string[]) => node.cliWith({ okCodes: [0, 1, 2, 130, 255] }, ...args);
const runCommandLine = (text: string) => cli(...text.split(' '));
const program = () => join(process.env.RYOKAN_TEST_CHECKOUT ?? projectRoot, 'bin', 'qm');
const environment = () => ({ ...process.env, RYOKAN_DATA: node.dataDir, LC_ALL: 'C.UTF-8' });

interface SpawnedCommand {
  readonly child: ChildProcess;
  readonly output: () => string;
  readonly code: Promise<number | null>;
}

/** Spawns `qm` as a separate process, so that the test can send it signals. */
function start(...args: string[]): SpawnedCommand {
  const child = spawn(program(), args, { env: environment(), stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (piece) => {
      output += piece;
    });
  }
  const code = new Promise<number | null>((resolve) => child.on('close', resolve));
  return { child, output: () => output, code };
}

describe('guests', () => {
  test('creates, lists, updates, starts, stops and destroys a VM', async () => {
    expect((await runCommandLine('qm list')).stdout).toBe('');
    const created = await runCommandLine(
      'qm create 100 --name web --memory 64 --scsi0 local:1 --tags a --tags b',
    );
    expect(created).toMatchObject({ code: 0, stderr: '' });
    expect(created.stdout).toContain("created volume 'local:100/vm-100-disk-0.qcow2'");
    const listed = (await runCommandLine('qm list')).stdout
      .split('\n')
      .map((line) => line.trim().split(/ +/));
    expect(listed.slice(0, 2)).toEqual([
      ['VMID', 'NAME', 'STATUS', 'MEM(MB)', 'BOOTDISK(GB)', 'PID'],
      ['100', 'web', 'stopped', '64', '1.00', '0'],
    ]);
    expect(await runCommandLine('qm set 100 --memory 80 --no-onboot --description=日本語')).toMatchObject({
      code: 0,
      stdout: '',
    });
    const config = (await runCommandLine('qm config 100')).stdout;
    expect(config).toMatch(/^memory: 80$/m);
    expect(config).toMatch(/^description: 日本語$/m);
    expect(config).toMatch(/^tags: a[,;]b$/m);
    expect(config).not.toContain('digest');
    expect(await runCommandLine('qm start 100')).toMatchObject({ code: 0, stderr: '' });
    expect((await runCommandLine('qm status 100')).stdout).toBe('status: running\n');
    await runCommandLine('qm set 100 --memory 96');
    expect((await runCommandLine('qm pending 100')).stdout).toContain('cur memory: 80\nnew memory: 96\n');
    expect((await runCommandLine('qm stop 100')).code).toBe(0);
    expect(await runCommandLine('qm wait 100 --timeout 5')).toMatchObject({ code: 0 });
    expect((await runCommandLine('qm destroy 100')).code).toBe(0);
    expect((await runCommandLine('qm list -o json')).stdout).toBe('[]\n');
  });

  test('prints the reason for a rejected command and exits with the code that scripts expect', async () => {
    expect(await runCommandLine('qm start 999')).toMatchObject({
      code: 255,
      stdout: '',
      stderr: `Configuration file 'nodes/${node.name}/qemu-server/999.conf' does not exist\n`,
    });
    const wrong = await runCommandLine('qm create 101 --memory x --name -');
    expect(wrong.code).toBe(255);
    expect(wrong.stderr).toMatch(/^Parameter verification failed.\n/);
    expect(wrong.stderr).toMatch(/^memory: /m);
    expect(wrong.stderr).toMatch(/^name: /m);
    expect((await runCommandLine('qm create 101 --memroy 5')).code).toBe(2);
    expect((await runCommandLine('qm list --data /nowhere')).code).toBe(1);
    expect((await runCommandLine('qm list')).stdout).not.toContain('101');
  });

  test('fails the command when its task fails', async () => {
    await runCommandLine('qm create 102 --memory 64 --net0 virtio,bridge=nobr0');
    const failed = await runCommandLine('qm start 102');
    expect(failed.code).toBe(255);
    expect(failed.stderr).toContain("bridge 'nobr0' does not exist");
    await runCommandLine('qm destroy 102');
  });

  test('stops the running task on Ctrl-C', async () => {
    await runCommandLine('qm create 103 --memory 64');
    await runCommandLine('qm start 103');
    const shutdown = start('shutdown', '103', '--timeout', '120');
    await waitFor(
      async () => (await runCommandLine('qm list')).stdout.includes('running') && isTaskRunning('qmshutdown'),
      {
        timeout: 10,
        what: 'the task to run',
      },
    );
    shutdown.child.kill('SIGINT');
    expect(await shutdown.code).toBe(255);
    expect(shutdown.output()).toContain('Stopping the task.');
    expect(await isTaskRunning('qmshutdown')).toBe(false);
    expect((await runCommandLine('qm status 103')).stdout).toBe('status: running\n');
    await runCommandLine('qm stop 103');
    await runCommandLine('qm destroy 103');
  });

  test('prints the UPID with --detach, so that the task can be followed later', async () => {
    await runCommandLine('qm create 104 --memory 64');
    const { stdout } = await runCommandLine('qm start 104 --detach');
    expect(stdout).toMatch(/^UPID:.*:qmstart:104:root@pam:\n$/);
    const followed = await cli('pvenode', 'task', 'follow', stdout.trim());
    expect(followed.code).toBe(0);
    const log = await cli('pvenode', 'task', 'log', stdout.trim());
    expect(log.stdout).toMatch(/^TASK OK$/m);
    await runCommandLine('qm stop 104');
    await runCommandLine('qm destroy 104');
  });
});

/** Returns true if a task of this type is running. */
async function isTaskRunning(type: string): Promise<boolean> {
  const { stdout } = await cli(
    ...['pvesh', 'get', `/nodes/${node.name}/tasks`, '--source', 'active', '-o', 'json'],
  );
  return (JSON.parse(stdout) as { type: string }[]).some((row) => row.type === type);
}

describe('storage', () => {
  test('uploads, lists, locates and frees a volume', async () => {
    const file = join(folder, 'tool.iso');
    // The volume descriptor at 32 KiB identifies the file as an ISO 9660 image.
    const image = Buffer.alloc(64 * 1024);
    image.write('\x01CD001\x01', 0x8000, 'latin1');
    await writeFile(file, image);
    const uploaded = await cli('pvesm', 'upload', 'local', file);
    expect(uploaded.code).toBe(0);
    expect(existsSync(file)).toBe(true);
    const listed = (await runCommandLine('pvesm list local --content iso')).stdout;
    expect(listed).toMatch(/^local:iso\/tool.iso +iso +iso +65536$/m);
    const path = (await runCommandLine('pvesm path local:iso/tool.iso')).stdout.trim();
    expect(path).toBe(join(node.dataDir, 'storage/template/iso/tool.iso'));
    expect((await cli('pvesm', 'free', 'local:iso/tool.iso')).code).toBe(0);
    expect(existsSync(path)).toBe(false);
    expect(await readdir(join(node.dataDir, 'spool'))).toEqual([]);
  });

  test('leaves no file behind when the checksum is wrong', async () => {
    const file = join(folder, 'bad.iso');
    await writeFile(file, 'x');
    const sum = ['--checksum-algorithm', 'md5', '--checksum', '0'.repeat(32)];
    const refused = await cli('pvesm', 'upload', 'local', file, ...sum);
    expect(refused.code).toBe(255);
    expect(refused.stderr).toMatch(/checksum/i);
    expect((await runCommandLine('pvesm list local --content iso')).stdout).toBe('');
    expect(await readdir(join(node.dataDir, 'spool'))).toEqual([]);
  });

  test('prints the status in KiB with the columns that scripts expect', async () => {
    const [header, local] = (await runCommandLine('pvesm status')).stdout.split('\n');
    expect(header).toMatch(/^Name +Type +Status +Total \(KiB\) +Used \(KiB\) +Available \(KiB\) +%$/);
    expect(local).toMatch(/^local +dir +active +\d+ +\d+ +\d+ +\d+\.\d\d%$/);
  });

  test('creates an image with pvesm alloc', async () => {
    const allocated = await cli('pvesm', 'alloc', 'local', '105', '', '4M', '--format', 'raw');
    expect(allocated.stdout).toBe("successfully created 'local:105/vm-105-disk-0.raw'\n");
    expect((await runCommandLine('pvesm free local:105/vm-105-disk-0.raw')).code).toBe(0);
  });
});

describe('export and import', () => {
  test('transfers a disk with its data through a file and through a pipe', async () => {
    await cli('pvesm', 'alloc', 'local', '106', 'vm-106-disk-0.qcow2', '8M');
    const pathOf = async (volume: string) => (await cli('pvesm', 'path', volume)).stdout.trim();
    const source = await pathOf('local:106/vm-106-disk-0.qcow2');
    await run('qemu-io', ['-f', 'qcow2', '-c', 'write -q -P 65 3M 100k', source]);
    const file = join(folder, 'disk.raw');
    const exported = await cli('pvesm', 'export', 'local:106/vm-106-disk-0.qcow2', 'raw+size', file);
    expect(exported.code).toBe(0);
    expect((await stat(file)).size).toBe(8 * 1024 ** 2 + 8);
    expect((await cli('pvesm', 'import', 'local:107/vm-107-disk-0.raw', 'raw+size', file)).code).toBe(0);
    const bin = join(process.env.RYOKAN_TEST_CHECKOUT ?? projectRoot, 'bin/pvesm');
    const pipe = `${bin} export local:107/vm-107-disk-0.raw raw+size - | ${bin} import local:108/vm-108-disk-0.qcow2 raw+size -`;
    await run('bash', ['-o', 'pipefail', '-c', pipe], { env: environment() });
    for (const copy of ['local:107/vm-107-disk-0.raw', 'local:108/vm-108-disk-0.qcow2']) {
      await run('qemu-img', ['compare', '-q', source, await pathOf(copy)]);
      expect((await cli('pvesm', 'free', copy)).code).toBe(0);
    }
    const again = await cli('pvesm', 'import', 'local:106/vm-106-disk-0.qcow2', 'raw+size', file);
    expect(again.code).not.toBe(0);
    expect((await cli('pvesm', 'free', 'local:106/vm-106-disk-0.qcow2')).code).toBe(0);
  });
});

describe('generic API access', () => {
  test('pvesh gets, lists and describes API paths', async () => {
    const tasks = await runCommandLine('pvesh get /cluster/tasks --limit 2 -o json');
    expect(JSON.parse(tasks.stdout)).toHaveLength(2);
    expect((await runCommandLine('pvesh ls /nodes')).stdout).toBe(`Dr---      ${node.name}\n`);
    const version = await runCommandLine('pvesh get /version --output-format yaml');
    expect(version.stdout).toMatch(/^---\n[\s\S]*product: Ryokan /);
    expect((await runCommandLine('pvesh usage /nodes/localhost/qemu')).stdout).toContain(
      'pvesh create /nodes/localhost/qemu',
    );
    expect((await runCommandLine('pvesh get /nodes/localhost/status -o json')).code).toBe(0);
    expect((await runCommandLine('pvesh get /nothing')).code).toBe(2);
  });

  test('pveversion prints the version in the format that scripts expect', async () => {
    expect((await runCommandLine('pveversion')).stdout).toMatch(
      /^pve-manager\/9\.\S+ \(running kernel: \S+\)\n$/,
    );
    expect((await runCommandLine('pveversion -v')).stdout).toMatch(/^accelerator: (kvm|tcg)/m);
  });

  test('pvesh get succeeds on the top-level paths without parameters', async () => {
    const paths = [
      '/',
      '/access',
      '/cluster',
      '/cluster/resources',
      '/nodes',
      '/nodes/localhost',
      '/storage',
    ];
    for (const path of paths) expect((await cli('pvesh', 'get', path)).code, path).toBe(0);
  });
});

describe('completion', () => {
  test('suggests the guests and storages of the node', async () => {
    await runCommandLine('qm create 106 --memory 64 --name tab');
    expect((await cli('qm', '--complete', 'start', '10')).stdout).toContain('106\ttab\n');
    expect((await cli('qm', '--complete', 'create', '1', '--memory', '5', '--sto')).code).toBe(0);
    expect((await cli('pvesm', '--complete', 'list', '')).stdout).toBe('local\tdir\n');
    await runCommandLine('qm destroy 106');
  });
});

describe('qm terminal', () => {
  test('runs a shell in the guest over its serial port', async () => {
    const guest = await buildTinyGuest(testCacheDir());
    expect((await cli('pvesm', 'upload', 'local', guest.iso, '--filename', 'tiny.iso')).code).toBe(0);
    const disk = '--ide2 local:iso/tiny.iso,media=cdrom';
    expect((await runCommandLine(`qm create 107 --memory 256 ${disk} --serial0 socket`)).code).toBe(0);
    expect(await runCommandLine('qm start 107')).toMatchObject({ code: 0, stderr: '' });
    let screen = '';
    const terminal = spawnPty(program(), ['terminal', '107'], { env: environment(), cols: 100, rows: 30 });
    terminal.onData((text) => {
      screen += text;
    });
    const code = new Promise<number>((resolve) => terminal.onExit(({ exitCode }) => resolve(exitCode)));
    const waitForOutput = (text: string | RegExp) =>
      waitFor(() => (typeof text === 'string' ? screen.includes(text) : text.test(screen)), {
        timeout: 120,
        what: () => `${String(text)} on the terminal, which shows:\n${screen.slice(-2000)}`,
      });
    await waitForOutput('ryokan-guest: ready');
    terminal.write('\r');
    await waitForOutput(/[#$] /);
    terminal.write('echo sum=$((20+22))\r');
    await waitForOutput('sum=42');
    terminal.write('\x0f');
    expect(await code).toBe(0);
    await runCommandLine('qm stop 107');
    await runCommandLine('qm destroy 107');
  }, 300_000);
});

describe('when the daemon is down', () => {
  test('reports that the node is not running, while help and completion still work', async () => {
    await node.down();
    const result = await runCommandLine('qm list');
    expect(result.code).toBe(1);
    expect(result.stderr).toContain('the node is not running');
    expect((await runCommandLine('qm help start')).code).toBe(0);
    const started = performance.now();
    await run(program(), ['--complete', 'start', ''], { env: environment() });
    expect(performance.now() - started).toBeLessThan(2000);
    await node.up();
    expect((await runCommandLine('qm list')).code).toBe(0);
  });

  test('follows a task to completion across a daemon restart', async () => {
    await runCommandLine('qm create 108 --memory 64');
    await runCommandLine('qm start 108');
    const shutdown = start('shutdown', '108', '--timeout', '15', '--forceStop');
    await waitFor(() => isTaskRunning('qmshutdown'), { timeout: 10, what: 'the task to run' });
    process.kill(await node.daemonPid(), 'SIGKILL');
    await node.up();
    expect(await shutdown.code).toBe(0);
    expect((await runCommandLine('qm status 108')).stdout).toBe('status: stopped\n');
    await runCommandLine('qm destroy 108');
  });
});
