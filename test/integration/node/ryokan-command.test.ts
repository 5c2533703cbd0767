/**
 * Tests `./ryokan up`, `down` and `status` with real processes and data directories, including invalid input.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { get } from 'node:https';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { isAlive, processStat } from '@ryokan/server/host/process/procfs.ts';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { type Lab, openLab } from '../../support/network/network-lab.ts';

const ryokan = fileURLToPath(new URL('../../../ryokan', import.meta.url));
let folder = '';
/** Data directories whose nodes are shut down after each test, whatever its outcome. */
const started = new Set<string>();

beforeAll(() => {
  // Keep the path short, because the length of Unix socket paths below it is limited.
  folder = mkdtempSync(join(tmpdir(), 'ryo-'));
  chmodSync(folder, 0o755);
});
afterEach(async () => {
  for (const data of started) await command(['down', '--data', data]);
  started.clear();
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

interface Outcome {
  code: number;
  stdout: string;
  stderr: string;
}

function command(args: string[], env: NodeJS.ProcessEnv = {}, prefix: string[] = []): Promise<Outcome> {
  const [program = '', ...rest] = [...prefix, ryokan, ...args];
  return new Promise((resolve) => {
    const child = execFile(program, rest, { env: { ...process.env, ...env } }, (error, stdout, stderr) => {
      const code = typeof error?.code === 'number' ? error.code : error ? -1 : 0;
      resolve({ code, stdout, stderr });
    });
    child.stdin?.end();
  });
}

/** Fetches `url` without verifying the certificate, asserts status 200 and returns the body. */
function httpsGet(url: string): Promise<string> {
  return new Promise((resolve, reject) => {
    get(url, { rejectUnauthorized: false }, (response) => {
      expect(response.statusCode).toBe(200);
      text(response).then(resolve, reject);
    }).on('error', reject);
  });
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  server.close();
  return typeof address === 'object' && address ? address.port : 0;
}

const aptCalls = () => join(folder, 'apt-calls');

/** Returns a directory for PATH with apt and npm stubs that record their calls and fail. */
async function createAptStubs(): Promise<string> {
  const bin = join(folder, 'bin-without-apt');
  mkdirSync(bin, { recursive: true });
  for (const name of ['apt-get', 'apt-cache', 'apt', 'npm'])
    writeFileSync(join(bin, name), `#!/bin/sh\necho "${name} $*" >>${aptCalls()}\nexit 100\n`, {
      mode: 0o755,
    });
  return bin;
}

let sequence = 0;
const newData = () => {
  const data = join(folder, `n${++sequence}`);
  started.add(data);
  return data;
};
const upArgs = async (data: string) => [
  'up',
  '--data',
  data,
  '--listen',
  '127.0.0.1',
  '--port',
  String(await freePort()),
  '--node',
  'pve1',
];

/**
 * Asserts that the command fails with a single line on stderr that contains `text`. If `data` is given, also
 * asserts that this directory does not exist.
 */
async function expectRejected(outcome: Promise<Outcome>, text: string, data?: string): Promise<void> {
  const { code, stderr, stdout } = await outcome;
  expect(stderr.trim().split('\n')).toHaveLength(1);
  expect(stderr).toContain(text);
  expect(stdout).toBe('');
  expect(code).toBeGreaterThan(0);
  if (data) expect(existsSync(data)).toBe(false);
}

describe('up, status and down', () => {
  test('starts a detached node, reports its status, rejects a second start and shuts it down', async () => {
    const data = newData();
    const first = await command([...(await upArgs(data)), '--detach']);
    expect(first.stderr).not.toContain('ryokan: the daemon');
    expect(first.code).toBe(0);
    const url = /^URL: +(https:\S+)$/m.exec(first.stdout)?.[1];
    expect(first.stdout).toMatch(/^User: +admin@pve/m);
    const passwordFile = /^Password: in the file (\S+)$/m.exec(first.stdout)?.[1] ?? '';
    expect(statSync(passwordFile).mode & 0o777).toBe(0o600);
    expect(readFileSync(passwordFile, 'utf8').trim().length).toBeGreaterThanOrEqual(16);

    const status = await command(['status', '--data', data, '--output-format', 'json']);
    const nodeStatus = JSON.parse(status.stdout);
    expect(nodeStatus).toMatchObject({ running: true, ready: true, node: 'pve1', url, data, guests: 0 });
    expect(status.code).toBe(0);
    const { pid } = nodeStatus as { pid: number };
    expect(processStat(pid)?.state).toMatch(/[SR]/);

    // The daemon leads its own session, so it has no controlling terminal and survives when the terminal
    // closes.
    const session = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ')[3];
    expect(Number(session)).toBe(pid);

    await expectRejected(
      command(['up', '--data', data, '--detach']),
      `a node is already running on ${data} (pid ${pid}`,
    );

    const down = await command(['down', '--data', data]);
    expect(down).toMatchObject({ code: 0, stdout: `the node at ${data} is down\n` });
    expect(isAlive(pid)).toBe(false);
    expect((await command(['status', '--data', data])).code).toBe(3);
    expect((await command(['down', '--data', data])).stdout).toContain('no node runs');
  });

  test('restarts from the stored settings without building or calling apt or npm', async () => {
    const data = newData();
    const args = await upArgs(data);
    await command([...args, '--detach']);
    await command(['down', '--data', data]);
    const settings = readFileSync(join(data, 'node.json'), 'utf8');
    const env = { PATH: `${await createAptStubs()}:${process.env.PATH}` };
    const again = await command(['up', '--data', data, '--detach'], env);
    expect(again.code, again.stderr).toBe(0);
    // Installing and building are what would make a restart slow. A time limit would only measure the load.
    expect(again.stderr).not.toMatch(/building|installing/);
    expect(existsSync(aptCalls())).toBe(false);
    expect(again.stdout).toContain(`:${args[6]}/`);
    expect(readFileSync(join(data, 'node.json'), 'utf8')).toBe(settings);
    const node = await command(['up', '--data', data, '--node', 'other']);
    expect(node.stderr).toContain('already');
    await command(['down', '--data', data]);
    await expectRejected(command(['up', '--data', data, '--node', 'other']), "belongs to node 'pve1'");
  });

  test('runs the daemon in the foreground and exits on Ctrl-C', async () => {
    const data = newData();
    const child: ChildProcess = spawn(ryokan, await upArgs(data), { stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    child.stdout?.on('data', (text) => {
      output += text;
    });
    await expect.poll(() => output, { timeout: 60_000 }).toMatch(/^Password: /m);
    expect(output).toMatch(/^URL: +https:/m);
    const { stdout } = await command(['status', '--data', data, '--output-format', 'json']);
    expect(JSON.parse(stdout)).toMatchObject({ running: true, pid: child.pid });
    child.kill('SIGINT');
    const [code] = await once(child, 'exit');
    expect(code).toBe(0);
    expect((await command(['status', '--data', data])).code).toBe(3);
  });

  // This test can be flaky under heavy load (1 of 11 runs failed, at a load average of 7 on 2 cores), so the
  // assertion message includes each command's stderr.
  test('starts one node and rejects the other attempts when starts race on one data directory', async () => {
    const data = newData();
    const calls = [await upArgs(data), await upArgs(data), await upArgs(data)];
    const outcomes = await Promise.all(calls.map((args) => command([...args, '--detach'])));
    const diagnostics = JSON.stringify(outcomes.map(({ code, stderr }) => ({ code, stderr })));
    expect(outcomes.map((outcome) => outcome.code).sort(), diagnostics).toEqual([0, 1, 1]);
    for (const outcome of outcomes.filter(({ code }) => code === 1)) {
      expect(outcome.stderr).toContain(`a node is already running on ${data}`);
    }
    const status = await command(['status', '--data', data, '--output-format', 'json']);
    expect(JSON.parse(status.stdout)).toMatchObject({ running: true, ready: true });
    expect(existsSync(join(data, 'pki'))).toBe(true);
  });

  test('starts despite files left by a first start that was killed', async () => {
    const data = newData();
    mkdirSync(join(data, 'run'), { recursive: true });
    mkdirSync(join(data, 'pki'));
    // The start time does not match that of PID 1, so the PID file refers to a process that has exited.
    writeFileSync(join(data, 'run', 'daemon.pid'), '1 999999999\n');
    const outcome = await command([...(await upArgs(data)), '--detach']);
    expect(outcome.code, outcome.stderr).toBe(0);
  });

  test('reports a killed daemon as not running and starts it again', async () => {
    const data = newData();
    await command([...(await upArgs(data)), '--detach']);
    const { pid } = JSON.parse((await command(['status', '--data', data, '--output-format', 'json'])).stdout);
    process.kill(pid, 'SIGKILL');
    await expect.poll(() => isAlive(pid)).toBe(false);
    expect((await command(['status', '--data', data])).code).toBe(3);
    // The orphaned gateway exits by itself and frees the port.
    await expect
      .poll(async () => (await command(['up', '--data', data, '--detach'])).code, {
        timeout: 20_000,
        interval: 500,
      })
      .toBe(0);
  });
});

test('starts from a checkout in a home directory that only its owner can access', async () => {
  const home = join(folder, 'private');
  mkdirSync(join(home, 'ryokan'), { recursive: true });
  chmodSync(home, 0o700);
  // Bind-mount the checkout in a private mount namespace that only this command and its node can see.
  const script = `mount --bind "$1" ${home}/ryokan && shift 2 && exec ${home}/ryokan/ryokan "$@"`;
  const namespacePrefix = ['unshare', '--mount', 'sh', '-c', script, 'sh', dirname(ryokan)];
  const args = await upArgs(newData());
  const outcome = await command([...args, '--detach'], {}, namespacePrefix);
  expect(outcome.code, outcome.stderr).toBe(0);
  const page = await httpsGet(`https://127.0.0.1:${args[6]}/`);
  expect(page).toContain('<title>');
});

test('down leaves guests running and reports them, while down --guests shuts them down first', async () => {
  const data = newData();
  const nodeStatus = async () =>
    JSON.parse((await command(['status', '--data', data, '--output-format', 'json'])).stdout);
  await command([...(await upArgs(data)), '--detach']);
  const created = await command(['qm', 'create', '100', '--memory', '32', '--data', data]);
  expect(created.code, created.stderr).toBe(0);
  const start = await command(['qm', 'start', '100', '--data', data]);
  expect(start.code, start.stderr).toBe(0);
  expect(await nodeStatus()).toMatchObject({ running: true, guests: 1 });
  const nobody = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'];
  const seen = await command(['status', '--data', data], {}, nobody);
  expect(seen).toMatchObject({ code: 0, stdout: expect.stringContaining('only root can see them') });

  const down = await command(['down', '--data', data]);
  expect(down.stdout).toContain('1 guest goes on running (100)');
  expect(await nodeStatus()).toMatchObject({ running: false, guests: 1 });
  const refusedDown = await command(['down', '--data', data, '--guests']);
  expect(refusedDown.code).toBe(1);
  expect(refusedDown.stderr).toContain("guests run (100), but the node does not; start it with 'ryokan up'");

  await command(['up', '--data', data, '--detach']);
  expect((await command(['qm', 'status', '100', '--data', data])).stdout).toContain('running');
  const end = await command(['down', '--data', data, '--guests', '--timeout', '1']);
  expect(end.code, end.stderr).toBe(0);
  expect(end.stdout).not.toContain('running');
  expect(await nodeStatus()).toMatchObject({ running: false, guests: 0 });
});

test('shutdown-guests, which systemd runs before a reboot, shuts down the running guests', async () => {
  const data = newData();
  await command([...(await upArgs(data)), '--detach']);
  await command(['qm', 'create', '100', '--memory', '32', '--startup', 'down=1', '--data', data]);
  const start = await command(['qm', 'start', '100', '--data', data]);
  expect(start.code, start.stderr).toBe(0);

  const shutdown = await command(['shutdown-guests', '--data', data]);
  expect(shutdown.code, shutdown.stderr).toBe(0);
  expect((await command(['qm', 'status', '100', '--data', data])).stdout).toContain('stopped');
});

test('shutdown-guests starts a stopped node for the duration of the shutdown', async () => {
  const data = newData();
  await command([...(await upArgs(data)), '--detach']);
  await command(['qm', 'create', '100', '--memory', '32', '--startup', 'down=1', '--data', data]);
  expect((await command(['qm', 'start', '100', '--data', data])).code).toBe(0);
  await command(['down', '--data', data]);

  const shutdown = await command(['shutdown-guests', '--data', data]);
  expect(shutdown.code, shutdown.stderr).toBe(0);
  const { stdout } = await command(['status', '--data', data, '--output-format', 'json']);
  expect(JSON.parse(stdout)).toMatchObject({ running: false, guests: 0 });
});

describe('--with-nat-bridge', () => {
  let lab: Lab;
  let namespacePrefix: string[] = [];
  beforeAll(async () => {
    lab = await openLab();
    namespacePrefix = ['ip', 'netns', 'exec', await lab.addNamespace('host')];
  });
  afterAll(() => lab.close());

  test('creates vmbr0 once, keeps it while the node is down and removes it on request', async () => {
    const data = newData();
    const args = [...(await upArgs(data)), '--detach', '--with-nat-bridge'];
    const first = await command(args, {}, namespacePrefix);
    expect(first.code).toBe(0);
    expect(first.stderr).toContain('NAT bridge vmbr0: guests get addresses of 10.77.0.1/24 by DHCP');
    await command(['down', '--data', data], {}, namespacePrefix);
    const link = await lab.inside('host', 'ip', '-o', 'link', 'show', 'vmbr0');
    expect(
      (await command(['up', '--data', data, '--detach', '--with-nat-bridge'], {}, namespacePrefix)).code,
    ).toBe(0);
    expect(await lab.inside('host', 'ip', '-o', 'link', 'show', 'vmbr0')).toBe(link);
    const removed = await command(['ryokan', 'nat-bridge', 'remove', '--data', data], {}, namespacePrefix);
    expect(removed).toMatchObject({ code: 0 });
    expect(await lab.inside('host', 'ip', '-br', 'link')).not.toContain('vmbr0');
    expect(await lab.inside('host', 'nft', 'list', 'ruleset')).toBe('');
    await command(['down', '--data', data], {}, namespacePrefix);
  });

  test('rolls back the bridge when the start fails', async () => {
    const data = newData();
    const args = [...(await upArgs(data)), '--detach', '--with-nat-bridge'];
    const outcome = await command(args, { RYOKAN_LOG_LEVEL: 'nonsense' }, namespacePrefix);
    expect(outcome.code).toBe(1);
    expect(existsSync(data)).toBe(false);
    expect(await lab.inside('host', 'ip', '-br', 'link')).not.toContain('vmbr0');
    expect(await lab.inside('host', 'nft', 'list', 'ruleset')).toBe('');
  });

  test('leaves an existing host bridge unchanged', async () => {
    await lab.inside('host', 'ip', 'link', 'add', 'vmbr0', 'type', 'bridge');
    const data = newData();
    const outcome = await command(
      [...(await upArgs(data)), '--detach', '--with-nat-bridge'],
      {},
      namespacePrefix,
    );
    expect(outcome.code).toBe(0);
    expect(outcome.stderr).toContain('network interface vmbr0 exists already; guests can use it');
    expect(await lab.inside('host', 'nft', 'list', 'ruleset')).toBe('');
    await command(['down', '--data', data], {}, namespacePrefix);
  });
});

describe('failed start', () => {
  test('reports the cause and removes a newly created data directory', async () => {
    const data = newData();
    const args = [...(await upArgs(data)), '--detach'];
    const { code, stderr, stdout } = await command(args, { RYOKAN_LOG_LEVEL: 'nonsense' });
    expect(code).toBe(1);
    expect(stderr).toContain('the daemon ended with exit code 1 instead of serving; its last lines:');
    expect(stderr).toContain('level:nonsense');
    expect(stdout).toBe('');
    expect(existsSync(data)).toBe(false);
  });

  test('leaves an existing data directory unchanged', async () => {
    const data = newData();
    const args = [...(await upArgs(data)), '--detach'];
    await command(args);
    await command(['down', '--data', data]);
    const settings = readFileSync(join(data, 'node.json'), 'utf8');
    const outcome = await command(['up', '--data', data, '--port', String(await freePort()), '--detach'], {
      RYOKAN_LOG_LEVEL: 'nonsense',
    });
    expect(outcome.code).toBe(1);
    expect(readFileSync(join(data, 'node.json'), 'utf8')).toBe(settings);
    expect(existsSync(join(data, 'config.db'))).toBe(true);
    expect((await command(['status', '--data', data])).code).toBe(3);
    expect((await command(['up', '--data', data, '--detach'])).code).toBe(0);
  });
});

describe('precondition errors', () => {
  let blocker: Server;
  let blockedPort = 0;

  beforeAll(async () => {
    blocker = createServer().listen(0, '127.0.0.1');
    await once(blocker, 'listening');
    const address = blocker.address();
    blockedPort = typeof address === 'object' && address ? address.port : 0;
  });
  afterAll(() => blocker.close());

  test('rejects a port that is in use and names the process that holds it', async () => {
    const data = newData();
    const args = ['up', '--data', data, '--listen', '127.0.0.1', '--port', String(blockedPort)];
    await expectRejected(command(args), `port ${blockedPort} is taken by`, data);
    await expectRejected(command(args), `(pid ${process.pid})`, data);
  });

  test.each([
    [['--port', '0'], '--port takes a number'],
    [['--port', 'x'], '--port takes a number'],
    [['--port', '65536'], '--port takes a number'],
    [['--listen', 'localhost'], "takes an IP address, not 'localhost'"],
    [['--listen', '192.0.2.77'], 'no network interface of this machine has the address 192.0.2.77'],
    [['--node', 'a_b'], "'a_b' is no node name"],
    [['--node', ''], 'no node name'],
    [['--wrong'], "Unknown option '--wrong'"],
    [['stray'], 'Unexpected argument'],
    [['--data'], "Option '--data <value>' argument missing"],
  ])('rejects the arguments %j', async (args, text) => {
    const data = newData();
    await expectRejected(command(['up', '--data', data, ...args]), text, data);
  });

  test('rejects a directory that contains other files and leaves it unchanged', async () => {
    const data = newData();
    mkdirSync(data, { mode: 0o755 });
    writeFileSync(join(data, 'thesis.txt'), 'years of work');
    await expectRejected(command(['up', '--data', data]), 'has other files in it (thesis.txt)');
    expect(statSync(data).mode & 0o777).toBe(0o755);
    expect(readdirSync(data)).toEqual(['thesis.txt']);
    await expectRejected(
      command(['up', '--data', join(data, 'thesis.txt', 'x')]),
      'cannot be the data folder',
    );
  });

  test('rejects a data directory path that is too long for Unix sockets', async () => {
    const data = join(folder, 'a'.repeat(100));
    await expectRejected(command(['up', '--data', data]), 'bytes too long', data);
  });

  test('rejects a data directory that the gateway and guest users cannot access', async () => {
    const home = join(folder, 'home');
    mkdirSync(home, { mode: 0o700 });
    const data = join(home, 'n');
    await expectRejected(command(['up', '--data', data]), `${home} lets its owner in only`, data);
  });

  test('rejects a malformed node.json', async () => {
    const data = newData();
    mkdirSync(data);
    writeFileSync(join(data, 'node.json'), '{"node": ');
    await expectRejected(command(['up', '--data', data]), 'node.json is not JSON');
  });

  test('rejects a file system with too little free space', async () => {
    const mount = join(folder, 'small');
    mkdirSync(mount);
    const script = `mount -t tmpfs -o size=64m none ${mount} && exec "$@"`;
    const namespacePrefix = ['unshare', '--mount', 'sh', '-c', script, 'sh'];
    const args = [
      'up',
      '--data',
      join(mount, 'n'),
      '--listen',
      '127.0.0.1',
      '--port',
      String(await freePort()),
    ];
    await expectRejected(command(args, {}, namespacePrefix), 'MiB are free on the file system of');
  });

  test('requires root for up and down but not for status', async () => {
    const nobody = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'];
    const data = newData();
    await expectRejected(command(['up', '--data', data], {}, nobody), "'up' needs root: sudo", data);
    await expectRejected(command(['down', '--data', data], {}, nobody), "'down' needs root");
    expect((await command(['status', '--data', data], {}, nobody)).code).toBe(3);
  });

  test.each([
    ['v18.19.0', 'found: v18.19.0'],
    ['v20.18.3', 'found: v20.18.3'],
    ['v22.11.0', 'found: v22.11.0'],
  ])('rejects Node.js %s', async (version, text) => {
    const bin = join(folder, `bin-${version}`);
    mkdirSync(bin);
    writeFileSync(join(bin, 'node'), `#!/bin/sh\necho ${version}\n`, { mode: 0o755 });
    // Keep apt-get off PATH so that the test cannot install anything.
    for (const name of ['uname', 'id', 'readlink', 'dirname', 'dpkg-query']) {
      writeFileSync(join(bin, name), `#!/bin/sh\nexec /usr/bin/${name} "$@"\n`, { mode: 0o755 });
    }
    const data = newData();
    const outcome = command(['up', '--data', data], { PATH: bin });
    await expectRejected(outcome, text, data);
    expect((await outcome).stderr).toContain('nodejs.org');
  });

  test('reports a Node.js binary that fails to run instead of installing another', async () => {
    const bin = join(folder, 'bin-broken');
    mkdirSync(bin);
    writeFileSync(join(bin, 'node'), '#!/bin/sh\necho "cannot allocate memory" >&2\nexit 1\n', {
      mode: 0o755,
    });
    const path = `${bin}:${await createAptStubs()}:${process.env.PATH}`;
    const data = newData();
    await expectRejected(
      command(['up', '--data', data], { PATH: path }),
      'does not run: cannot allocate memory',
      data,
    );
    expect(existsSync(aptCalls())).toBe(false);
  });

  test('stops on a Proxmox VE host before it installs anything', async () => {
    const bin = join(folder, 'bin-proxmox');
    mkdirSync(bin);
    writeFileSync(join(bin, 'dpkg-query'), '#!/bin/sh\ncase $* in *pve-manager) printf installed ;; esac\n', {
      mode: 0o755,
    });
    const data = newData();
    const env = { PATH: `${bin}:${await createAptStubs()}:${process.env.PATH}` };
    await expectRejected(command(['up', '--data', data], env), 'this machine runs Proxmox VE', data);
    expect(existsSync(aptCalls())).toBe(false);
  });

  test('serve does not create a node in an empty data folder', async () => {
    const data = newData();
    await expectRejected(command(['serve', '--data', data]), 'is its file system mounted?', data);
  });

  test('rejects an unknown command', async () => {
    const { code, stderr } = await command(['nonsense']);
    expect(code).toBeGreaterThan(0);
    expect(stderr).toContain('nonsense');
  });
});
