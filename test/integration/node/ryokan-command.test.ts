/**
 * Tests `./ryokan up`, `down` and `status` with real processes and data directories, including invalid input.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Server } from 'node:net';
import { dirname, join } from 'node:path';
import { isAlive, processStat } from '@ryokan/server/host/process/procfs.ts';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  aptCalls,
  command,
  createAptStubs,
  expectRejected,
  folder,
  freePort,
  httpsGet,
  newData,
  ryokan,
  upArgs,
  useDataFolders,
} from '../../support/node/ryokan-command.ts';

useDataFolders();

describe('up, status and down', () => {
  test('keeps its exit code when the reader of its output has exited', async () => {
    const child = spawn(ryokan, ['status', '--data', newData()], { stdio: ['ignore', 'pipe', 'ignore'] });
    child.stdout.destroy();
    expect(await once(child, 'exit')).toEqual([3, null]);
  });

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
    ['v20.19.2', 'found: v20.19.2'],
    ['v25.9.0', 'found: v25.9.0'],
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

  test('reports a Node.js binary that fails to run', async () => {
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
