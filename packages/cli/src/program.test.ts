/** Tests the built CLI as a real process: invoked through a symlink, on a terminal and in a pipeline. */
import { type ChildProcess, spawn } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type IPty, spawn as spawnPty } from '@lydell/node-pty';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { buildCli } from '../build.ts';
import { FakeDaemon } from './testing/daemon-testbed.ts';

// Each test spawns processes, which is slow when other tests load the machine.
vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });

const folder = mkdtempSync(join(tmpdir(), 'ryokan-program-'));
const data = join(folder, 'data');
const daemon = new FakeDaemon();

beforeAll(async () => {
  await buildCli({ folder: join(import.meta.dirname, '..'), outdir: join(folder, 'dist'), version: '9.9.9' });
  for (const name of ['qm', 'pct', 'pvesh', 'pvesm', 'pveum', 'qmrestore', 'vzdump'])
    symlinkSync(join(folder, 'dist', 'cli.cjs'), join(folder, name));
  mkdirSync(join(data, 'run', 'qemu'), { recursive: true });
  writeFileSync(join(data, 'node.json'), '{"node":"pve1"}');
  await daemon.open();
  symlinkSync(daemon.socket, join(data, 'run', 'daemon.sock'));
});
afterAll(async () => {
  await daemon.close();
  rmSync(folder, { recursive: true, force: true });
});

interface ProcessResult {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

function start(command: string, args: readonly string[]): ChildProcess {
  return spawn(command, args, { env: { ...process.env, RYOKAN_DATA: data, LC_ALL: 'C.UTF-8' } });
}

function run(name: string, ...args: string[]): Promise<ProcessResult> {
  return waitForExit(start(join(folder, name), args));
}

function waitForExit(child: ChildProcess): Promise<ProcessResult> {
  let out = '';
  let err = '';
  child.stdout?.on('data', (chunk) => {
    out += chunk;
  });
  child.stderr?.on('data', (chunk) => {
    err += chunk;
  });
  child.stdin?.end();
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => resolve({ code, out, err }));
  });
}

describe('built CLI', () => {
  it('selects the command by symlink name or first argument', async () => {
    daemon.handle = () => ({ body: { data: [{ vmid: 100, status: 'running', name: 'a' }] } });
    const { code, out } = await run('qm', 'list', '--output-format', 'yaml');
    expect(out).toBe('---\n- vmid: 100\n  status: running\n  name: a\n');
    expect(code).toBe(0);
    expect((await run('pvesh', 'usage', '/nodes')).out).toBe('USAGE: pvesh get /nodes\n');
    expect((await run('dist/cli.cjs', '--version')).out).toBe('ryokan 9.9.9\n');
    // Node.js must not take this option for itself.
    expect((await run('dist/cli.cjs', 'qm', 'list', '--env-file', 'x')).err).toContain('unknown option');
    expect((await run('dist/cli.cjs', 'qm', 'help', 'start')).out).toContain('USAGE: qm start <vmid>');
  });

  it('contains no schemas, whose construction would delay every command', () => {
    expect(readFileSync(join(folder, 'dist', 'cli-main.js'), 'utf8').includes('TypeBox')).toBe(false);
  });

  it('ignores the code cache of another build with the same length, and runs without one', async () => {
    const other = join(folder, 'other');
    cpSync(join(folder, 'dist'), other, { recursive: true });
    const { length } = readFileSync(join(other, 'cli-main.js'), 'utf8');
    writeFileSync(join(other, 'cli-main.js'), "// other\n(() => console.log('other'))".padEnd(length));
    expect((await run('other/cli.cjs', '--version')).out).toBe('other\n');
    rmSync(join(other, 'cli-main.cache'));
    expect((await run('other/cli.cjs', '--version')).out).toBe('other\n');
  });

  it('reports a Node.js that is too old in one line', async () => {
    const preload = join(folder, 'old-node.cjs');
    writeFileSync(preload, "Object.defineProperty(process.versions, 'node', { value: '20.19.2' })");
    const { code, err } = await waitForExit(
      start(process.execPath, ['-r', preload, join(folder, 'qm'), 'list']),
    );
    expect(err).toMatch(/^ryokan: Node\.js 26 or newer is needed, found: v[\d.]+\n$/);
    expect(code).toBe(1);
  });

  it('loads no slow modules of Node.js for a simple query', async () => {
    daemon.handle = () => ({ body: { data: { status: 'stopped' } } });
    const probe = join(folder, 'probe.cjs');
    writeFileSync(probe, "process.on('exit', () => console.error(process.moduleLoadList.join('\\n')))");
    const { out, err } = await waitForExit(
      start(process.execPath, ['-r', probe, join(folder, 'qm'), 'status', '100']),
    );
    expect(out).toBe('status: stopped\n');
    expect(err.match(/(?<=NativeModule )(?:http|crypto|child_process|tls|readline)$/gm)).toEqual(['http']);
  });

  it('exits with 0 and no error when the reader closes the pipe early', async () => {
    const rows = Array.from({ length: 20_000 }, (_, i) => ({
      vmid: 100 + i,
      status: 'running',
      name: 'x'.repeat(50),
    }));
    daemon.handle = () => ({ body: { data: rows } });
    const shell = start('bash', [
      '--norc',
      '-c',
      `${join(folder, 'qm')} list | head -1; echo "\${PIPESTATUS[0]}"`,
    ]);
    const { out, err } = await waitForExit(shell);
    expect(out).toMatch(/^ *VMID.*\n0\n$/);
    expect(err).toBe('');
  });

  it('writes a large response to a pipe without truncating it', async () => {
    const { out } = await run('qm', 'list', '-o', 'json');
    expect(JSON.parse(out)).toHaveLength(20_000);
  });

  it('fails when the reader of a backup closes the pipe early', async () => {
    daemon.handle = ({ params }) => {
      const pipe = params.get('pipe');
      if (pipe === null) return { body: { data: [{ vmid: 100, node: 'pve1', type: 'qemu' }] } };
      writeFile(pipe, Buffer.alloc(8 * 1024 ** 2)).catch(() => {});
      return { body: { data: daemon.upid('vzdump') } };
    };
    const script = '"$0" 100 --stdout | head -c 1 >/dev/null; exit "$PIPESTATUS"';
    const { code, err } = await waitForExit(start('bash', ['--norc', '-c', script, join(folder, 'vzdump')]));
    expect(err).toContain('The data on standard output is incomplete');
    expect(code).toBe(1);
    daemon.received.length = 0;
  });

  it('exits when a backup to standard output is refused', async () => {
    daemon.handle = ({ params }) =>
      params.has('pipe')
        ? { status: 500, body: { data: null, message: 'no such guest\n' } }
        : { body: { data: [{ vmid: 100, node: 'pve1', type: 'qemu' }] } };
    expect(await run('vzdump', '100', '--stdout')).toEqual({ code: 255, out: '', err: 'no such guest\n' });
    daemon.received.length = 0;
  });

  it('exits with the result of its task when the reader of the log is gone', async () => {
    const upid = daemon.upid();
    daemon.log(upid, 'starting');
    daemon.end(upid, 'no such disk');
    daemon.handle = () => ({ body: { data: upid } });
    const child = start(join(folder, 'qm'), ['start', '100']);
    child.stdout?.destroy();
    expect(await waitForExit(child)).toMatchObject({ code: 255, err: 'no such disk\n' });
    daemon.received.length = 0;
  });

  it('stops its task on SIGINT', async () => {
    const upid = daemon.upid();
    daemon.handle = () => ({ body: { data: upid } });
    const child = start(join(folder, 'qm'), ['start', '100']);
    const result = waitForExit(child);
    await expect
      .poll(() => daemon.received.some((request) => request.path.includes('/tasks/')), { timeout: 30_000 })
      .toBe(true);
    child.kill('SIGINT');
    const { code, err } = await result;
    expect(code).toBe(255);
    expect(err).toContain('Stopping the task.');
    expect(daemon.tasks.get(upid)?.exitstatus).toBe('interrupted by signal');
  });
});

describe('command lines of Proxmox VE', () => {
  /** Runs a shell command in `folder`. `sent` holds the parameters of its last request. */
  async function shell(line: string, response: unknown = null) {
    daemon.received.length = 0;
    daemon.handle = ({ path, params }) => {
      const target = params.get('filename');
      if (path.endsWith('-export') && target?.endsWith('/pipe')) writeFileSync(target, 'disk');
      return { body: { data: response } };
    };
    const result = await waitForExit(
      start('bash', ['--norc', '-c', `cd "$0"; PATH=$0:$PATH; ${line}`, folder]),
    );
    return { ...result, sent: Object.fromEntries(daemon.received.at(-1)?.params ?? []) };
  }

  it('exports to its own /dev/stdout', async () => {
    expect(await shell('pvesm export local:a raw+size /dev/stdout')).toMatchObject({ code: 0, out: 'disk' });
  });

  it('passes text to a guest unchanged, and refuses binary data', async () => {
    const exec = 'qm guest exec 100 --pass-stdin --synchronous 0 cat';
    expect((await shell(`printf 'a\\0b\\0' | ${exec}`)).sent['input-data']).toBe('a\0b\0');
    const { code, sent } = await shell(`echo a | gzip | ${exec}`);
    expect({ code, sent }).toEqual({ code: 1, sent: {} });
  });

  it.each([
    ['pvesm set a', 'keyring'],
    ['pvesm add pbs a', 'encryption-key'],
    ['pvesm set a', 'master-pubkey'],
    ['pct create 100 local:vztmpl/a.tar', 'ssh-public-keys'],
  ])('%s takes --%s from a file or inline', async (command, name) => {
    const key = `${'A'.repeat(300)}=`;
    writeFileSync(join(folder, 'key'), key);
    for (const value of ['key', key])
      expect((await shell(`${command} --${name} ${value}`)).sent[name]).toBe(key);
  });

  it.each(['missing.keyring', '/dev/null'])('does not store %s as a keyring', async (path) => {
    const { code, sent } = await shell(`pvesm set a --keyring ${path}`);
    expect({ code, sent }).toEqual({ code: 2, sent: {} });
  });

  it.each(['qm set 100 --sshkeys', 'pct create 100 local:vztmpl/a.tar --ssh-public-keys'])(
    '%s does not send the name of a missing file as a key',
    async (command) => {
      const { code, sent } = await shell(`${command} missing.pub`);
      expect({ code, sent }).toEqual({ code: 2, sent: {} });
    },
  );

  it('accepts inline SSH keys that are longer than a file name', async () => {
    const keys = `ssh-rsa%20${'A'.repeat(400)}`;
    expect((await shell(`pvesh set /nodes/pve1/qemu/100/config --sshkeys ${keys}`)).sent.sshkeys).toBe(keys);
  });

  it('prints plain numbers in the verbose status of a guest', async () => {
    const { out } = await shell('qm status 100 --verbose', { maxmem: 2048, uptime: 90 });
    expect(out).toBe('maxmem: 2048\nuptime: 90\n');
  });

  it('does not take an empty --dumpdir for the current directory', async () => {
    expect((await shell('vzdump 100 --dumpdir ""')).sent.dumpdir).toBe('');
  });

  it.each([
    ['qm set 100 --onboot True --protection=NO', { onboot: '1', protection: '0' }],
    ['pct create 100 a.tar', { ostemplate: join(folder, 'a.tar') }],
    ['qmrestore /a.vma 100 --ha-managed 1', { 'ha-managed': '1' }],
    ['pvesm import local:a zfs /a -with-snapshots 1', { filename: '/a' }],
    ['pveum user tfa unlock a@pve', {}],
  ])('accepts %s', async (line, sent) => {
    expect(await shell(line)).toMatchObject({ code: 0, sent });
  });
});

describe('qm terminal', () => {
  let guest: Server;
  let port: Socket | undefined;
  let received = '';
  beforeAll(async () => {
    guest = createServer((socket) => {
      port = socket;
      socket.write('login: ');
      socket.on('data', (chunk) => {
        received += chunk;
      });
    });
    await new Promise<void>((resolve) => guest.listen(join(data, 'run', 'qemu', '100.serial0'), resolve));
  });
  afterAll(async () => {
    port?.destroy();
    await new Promise((resolve) => guest.close(resolve));
  });

  interface Terminal {
    readonly pty: IPty;
    readonly screen: () => string;
    readonly code: Promise<number>;
  }

  /**
   * Runs `qm terminal` in a pseudo-terminal and then `stty -a`, so that tests can check that the terminal
   * mode was restored.
   */
  function open(args: string): Terminal {
    let screen = '';
    received = '';
    const program = `echo "pid $$"; exec ${join(folder, 'qm')} terminal "$@"`;
    const script = `sh -c '${program}' sh ${args}; echo "code $?"; stty -a`;
    const pty = spawnPty('sh', ['-c', script], {
      env: { ...process.env, RYOKAN_DATA: data },
      cols: 100,
      rows: 30,
    });
    pty.onData((text) => {
      screen += text;
    });
    const code = new Promise<number>((resolve) => pty.onExit(({ exitCode }) => resolve(exitCode)));
    return { pty, screen: () => screen, code };
  }

  const restored = / echo .*/;
  const poll = (read: () => string) => expect.poll(read, { timeout: 30_000, interval: 10 });

  it('forwards input and output, including Ctrl-C, and exits on Ctrl-O', async () => {
    const terminal = open('100');
    await poll(terminal.screen).toContain('login: ');
    terminal.pty.write('root\x03');
    await poll(() => received).toBe('root\x03');
    terminal.pty.write('a\x0fb');
    await terminal.code;
    expect(received).toBe('root\x03a');
    expect(terminal.screen()).toContain('code 0');
    expect(terminal.screen()).toMatch(restored);
    expect(terminal.screen()).toMatch(/ icanon /);
  });

  it('restores the terminal when the guest disconnects', async () => {
    const terminal = open('100');
    await poll(terminal.screen).toContain('login: ');
    port?.destroy();
    await terminal.code;
    expect(terminal.screen()).toMatch(/ icanon /);
  });

  it('restores the terminal on SIGTERM', async () => {
    const terminal = open('100');
    await poll(terminal.screen).toContain('login: ');
    process.kill(Number(/pid (\d+)/.exec(terminal.screen())?.[1]), 'SIGTERM');
    await terminal.code;
    expect(terminal.screen()).toMatch(/ icanon /);
  });

  it('uses the escape key given with --escape', async () => {
    const terminal = open("100 --escape '^]'");
    await poll(terminal.screen).toContain('login: ');
    terminal.pty.write('\x0f\x1d');
    await terminal.code;
    expect(received).toBe('\x0f');
  });

  it('explains how to add a missing serial port and rejects invalid arguments', async () => {
    const { code, err } = await run('qm', 'terminal', '101');
    expect(code).toBe(1);
    expect(err).toContain('qm set 101 --serial0 socket');
    expect((await run('qm', 'terminal', '100', '--iface', 'serial9')).code).toBe(2);
    expect((await run('qm', 'terminal', '../../x')).code).toBe(2);
  });
});

describe('qm monitor', () => {
  it('runs the remaining commands and exits normally if Ctrl-D arrives during a command', async () => {
    let count = 0;
    daemon.handle = ({ path }) => ({ body: { data: path.endsWith('/monitor') ? `reply ${++count}` : null } });
    const pty = spawnPty(join(folder, 'qm'), ['monitor', '100'], {
      env: { ...process.env, RYOKAN_DATA: data },
    });
    let screen = '';
    pty.onData((text) => {
      screen += text;
    });
    const code = new Promise<number>((resolve) => pty.onExit(({ exitCode }) => resolve(exitCode)));
    await expect.poll(() => screen, { timeout: 30_000 }).toContain('qm> ');
    pty.write('info status\rinfo block\r\x04');
    expect(await code).toBe(0);
    expect(count).toBe(2);
  });
});
