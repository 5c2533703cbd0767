/** Runs complete command lines against an HTTP server on a real Unix socket. */
import { describe, expect, it } from 'vitest';
import { runTest, type TestRun } from './test-support.ts';
import { fakeDaemon } from './testing/daemon-testbed.ts';

const daemon = fakeDaemon();

const run = (words: string, options: TestRun = {}) =>
  runTest(words.split(' ').filter(Boolean), { socket: daemon.socket, ...options });
const data = (value: unknown) => ({ body: { data: value } });

/** Waits until the server has received a request whose path satisfies `test`. */
async function waitForRequest(test: (path: string) => boolean): Promise<void> {
  for (let i = 0; i < 2000; i++) {
    if (daemon.received.some((request) => test(request.path))) return;
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  throw new Error(`not seen; only ${daemon.received.map((request) => request.path).join(' ')}`);
}

describe('abbreviated commands', () => {
  it.each([
    ['qm conf 100', '/nodes/pve1/qemu/100/config'],
    ['qm ag pi 100', '/nodes/pve1/qemu/100/agent/ping'],
    ['pvesh g /nodes/pve1/qemu/100/config', '/nodes/pve1/qemu/100/config'],
  ])('runs %s', async (line, path) => {
    daemon.handle = () => data({});
    expect((await run(line)).code).toBe(0);
    expect(daemon.received.at(-1)?.path).toBe(path);
  });

  it.each(['qm s 100', 'qm lis', 'qm boo 100'])(
    'refuses %s, which is ambiguous or abbreviates an alias',
    async (line) => {
      expect((await run(line)).err).toContain('unknown command');
    },
  );
});

describe('API calls', () => {
  it('fills in the local node and sends non-path parameters as a form body', async () => {
    daemon.handle = () => data(null);
    const result = await run('qm set 100 --memory 64 --delete net0 --delete net1');
    expect(result).toEqual({ code: 0, out: '', err: '' });
    const [request] = daemon.received;
    expect(request?.verb).toBe('PUT');
    expect(request?.path).toBe('/nodes/pve1/qemu/100/config');
    expect([...(request?.params ?? [])]).toEqual([
      ['memory', '64'],
      ['delete', 'net0'],
      ['delete', 'net1'],
    ]);
  });

  it('derives the storage from the volume ID and rejects a malformed ID', async () => {
    daemon.handle = () => data(null);
    await run('pvesm free local:iso/a.iso');
    expect(daemon.received[0]?.path).toBe('/nodes/pve1/storage/local/content/local%3Aiso%2Fa.iso');
    const rejected = await run('pvesm free a.iso');
    expect(rejected.code).toBe(2);
    expect(rejected.err).toContain("'a.iso' is no volume id");
  });

  it('prints the storage API version without contacting the node', async () => {
    expect((await run('pvesm apiinfo')).out).toBe('APIVER 15\nAPIAGE 6\n');
    expect((await run('pvesm apiinfo --output-format json')).out).toBe('{"apiver":15,"apiage":6}\n');
    expect(daemon.received).toEqual([]);
  });

  it('prints the QEMU command line with shell quoting', async () => {
    daemon.handle = () =>
      data(['/usr/bin/qemu-system-x86_64', '-name', 'my vm', '-blockdev', '{"a":1}', "it's"]);
    const line = `/usr/bin/qemu-system-x86_64 -name 'my vm' -blockdev '{"a":1}' 'it'\\''s'\n`;
    expect((await run('qm showcmd 100 --snapshot before')).out).toBe(line);
    expect(daemon.received[0]?.path).toBe('/nodes/pve1/qemu/100/command-line');
    expect(daemon.received[0]?.params.get('snapshot')).toBe('before');
    expect((await run('qm showcmd 100 --pretty')).out).toBe(line.replaceAll(' -', ' \\\n  -'));
  });

  it('targets another node with --node', async () => {
    daemon.handle = () => data([]);
    await run('qm list --node pve2 --full');
    expect(daemon.received[0]?.path).toBe('/nodes/pve2/qemu');
    expect(daemon.received[0]?.params.get('full')).toBe('1');
  });

  it('lists VMs with the same columns as Proxmox VE', async () => {
    daemon.handle = () =>
      data([
        { vmid: 101, name: '旅館', status: 'running', maxmem: 2 ** 31, maxdisk: 2 ** 33, pid: 4711 },
        { vmid: 100, status: 'stopped', maxmem: 2 ** 29 },
      ]);
    const { out } = await run('qm list');
    expect(out).toBe(
      [
        'VMID  NAME  STATUS   MEM(MB)  BOOTDISK(GB)   PID',
        ' 100  -     stopped      512          0.00     0',
        ' 101  旅館  running     2048          8.00  4711',
        '',
      ].join('\n'),
    );
    expect((await run('qm list --noheader --limit 1')).out).toMatch(/^101 /);
  });

  it('lists display names on a terminal, but not for a script', async () => {
    daemon.handle = () => data([{ vmid: 200, name: 'b', status: 'stopped', 'display-name': '経理 1' }]);
    expect((await run('pct list')).out).toMatch(/ b\n$/);
    expect((await run('pct list', { stdoutIsTerminal: true })).out).toMatch(/ b +経理 1\n$/);
  });

  it('lists containers and snapshots in the same format as Proxmox VE', async () => {
    daemon.handle = () =>
      data([
        { vmid: 201, name: 'b', status: 'running', lock: 'backup' },
        { vmid: 200, status: 'stopped' },
      ]);

    expect((await run('pct list')).out).toBe(
      ['VMID  Status   Lock    Name', '200   stopped', '201   running  backup  b', ''].join('\n'),
    );
    const snaptime = Date.parse('2026-11-22T05:11:00') / 1000;
    daemon.handle = () =>
      data([
        { name: 'current', parent: 'late', description: 'You are here!' },
        { name: 'late', parent: 'early', snaptime: snaptime + 60, description: 'two\nlines' },
        { name: 'other', parent: 'early', snaptime: snaptime + 30 },
        { name: 'early', snaptime },
      ]);
    expect((await run('qm listsnapshot 100')).out).toBe(
      [
        '`-> early                      2026-11-22 05:11:00     no-description',
        ' `-> other                     2026-11-22 05:11:30     no-description',
        ' `-> late                      2026-11-22 05:12:00     two',
        '  `-> current                                          You are here!',
        '',
      ].join('\n'),
    );
  });

  it('prints JSON, YAML or text and rejects unknown output formats', async () => {
    daemon.handle = () => data({ digest: 'x', name: 'a: b' });
    expect((await run('qm config 100 --output-format json')).out).toBe('{"digest":"x","name":"a: b"}\n');
    expect((await run('qm config 100 -o yaml')).out).toBe('---\ndigest: x\nname: "a: b"\n');
    expect((await run('qm config 100')).out).toBe('name: a: b\n');
    expect((await run('qm config 100 --output-format xml')).code).toBe(2);
  });

  it('prompts for a password and reads SSH keys from a file', async () => {
    daemon.handle = () => data(null);
    await run('qm create 100 --sshkeys /keys --cipassword', {
      readText: (path) => (path === '/keys' ? 'ssh-ed25519 AAAA me\n' : '{"node":"pve1"}'),
    });
    expect(daemon.received[0]?.params.get('cipassword')).toBe('secret');
    expect(daemon.received[0]?.params.get('sshkeys')).toBe('ssh-ed25519%20AAAA%20me');
  });
});

describe('errors', () => {
  it('prints the message and one line per parameter, and exits with 255', async () => {
    daemon.handle = () => ({
      status: 400,
      body: { data: null, message: 'Parameter verification failed.\n', errors: { memory: 'too much' } },
    });
    expect(await run('qm set 100 --memory 1')).toEqual({
      code: 255,
      out: '',
      err: 'Parameter verification failed.\nmemory: too much\n',
    });
  });

  it('prints the HTTP status text when the response has no error message', async () => {
    daemon.handle = () => ({ status: 401, body: 'x' });
    const { code, err } = await run('qm list');
    expect(code).toBe(255);
    expect(err).toBe('Unauthorized\n');
  });

  it('reports a dropped connection and exits with 1', async () => {
    daemon.handle = () => {
      void daemon.stop();
      return undefined;
    };
    const { code, err } = await run('qm list');
    expect(code).toBe(1);
    expect(err).toMatch(/the node closed the connection/);
  });
});

describe('tasks', () => {
  const start = () => {
    const upid = daemon.upid();
    daemon.handle = () => data(upid);
    return upid;
  };

  it('streams the task log and exits when the task finishes', async () => {
    const upid = start();
    daemon.log(upid, 'before');
    let out = '';
    const running = run('qm start 100', {
      out: (text) => {
        out += text;
      },
    });
    await waitForRequest((path) => path === '/cluster/events');
    await waitForRequest((path) => path.endsWith('/log'));
    daemon.log(upid, 'line 2');
    await expect.poll(() => out, { timeout: 3000 }).toBe('before\nline 2\n');
    daemon.end(upid, 'OK');
    expect((await running).code).toBe(0);
    expect(out).toBe('before\nline 2\n');
  });

  it('detects task completion from events without waiting for the next poll', async () => {
    const upid = start();
    const running = run('qm start 100');
    await waitForRequest((path) => path === '/cluster/events');
    await new Promise((resolve) => setTimeout(resolve, 100));
    const before = Date.now();
    daemon.end(upid, 'OK');
    await running;
    // Without events, the next poll would happen after 5 s.
    expect(Date.now() - before).toBeLessThan(3000);
    expect(daemon.received.filter((request) => request.path.endsWith('/status')).length).toBeLessThan(5);
  });

  it('exits with 255 and prints the error to stderr when the task fails', async () => {
    const upid = start();
    daemon.log(upid, 'trying');
    daemon.end(upid, 'no such disk');
    expect(await run('qm start 100')).toEqual({ code: 255, out: 'trying\n', err: 'no such disk\n' });
  });

  it('exits with 0 when the task finishes with warnings', async () => {
    const upid = start();
    daemon.end(upid, 'WARNINGS: 2');
    const { code, err } = await run('qm start 100');
    expect(code).toBe(0);
    expect(err).toBe('The task ended with WARNINGS: 2\n');
  });

  it('falls back to polling when there is no event stream', async () => {
    daemon.hasEvents = false;
    const upid = start();
    const running = run('qm start 100');
    await waitForRequest((path) => path.endsWith('/status'));
    daemon.log(upid, 'a');
    daemon.end(upid, 'OK');
    expect(await running).toEqual({ code: 0, out: 'a\n', err: '' });
  });

  it('keeps following a task across a daemon restart', async () => {
    const upid = start();
    daemon.log(upid, 'a');
    const running = run('qm start 100');
    await waitForRequest((path) => path.endsWith('/log'));
    await daemon.stop();
    await new Promise((resolve) => setTimeout(resolve, 300));
    daemon.log(upid, 'b');
    daemon.end(upid, 'OK');
    await daemon.open();
    expect(await running).toEqual({ code: 0, out: 'a\nb\n', err: '' });
  });

  it('on Ctrl-C, stops a task that the command started, but only detaches from a task that it watches', async () => {
    const upid = start();
    let interrupt = () => {};
    const onInterrupt = (handler: () => void) => {
      interrupt = handler;
      return () => {};
    };
    const running = run('qm start 100', { onInterrupt });
    await waitForRequest((path) => path.endsWith('/status'));
    interrupt();
    const stopped = await running;
    expect(stopped.code).toBe(255);
    expect(stopped.err).toBe(
      'Stopping the task. Press Ctrl-C again to leave it running.\ninterrupted by signal\n',
    );
    expect(
      daemon.received.some(
        (request) => request.verb === 'DELETE' && request.path.includes(encodeURIComponent(upid)),
      ),
    ).toBe(true);
    const watched = start();
    const following = run(`pvenode task follow ${watched}`, { onInterrupt });
    await waitForRequest((path) => path.includes(encodeURIComponent(watched)));
    interrupt();
    const left = await following;
    expect(left.code).toBe(130);
    expect(left.err).toContain('The task goes on.');
    expect(daemon.tasks.get(watched)?.exitstatus).toBeUndefined();
  });

  it('keeps the task log off stdout with --detach, JSON output and --quiet', async () => {
    const upid = start();
    expect((await run('qm start 100 --detach')).out).toBe(`${upid}\n`);
    daemon.log(upid, 'a');
    daemon.end(upid, 'OK');
    expect(await run('qm start 100 -o json')).toEqual({ code: 0, out: `"${upid}"\n`, err: 'a\n' });
    expect(await run('qm start 100 --quiet')).toEqual({ code: 0, out: '', err: '' });
  });

  it('shows and redraws a progress line when stderr is a terminal', async () => {
    const upid = start();
    let err = '';
    const running = run('qm start 100', {
      stderrIsTerminal: true,
      columns: 80,
      err: (text) => {
        err += text;
      },
    });
    await waitForRequest((path) => path === '/cluster/events');
    daemon.progress(upid, 0.427, 'copying');
    await expect.poll(() => err, { timeout: 3000 }).toBe(' 42 % copying');
    daemon.log(upid, 'half');
    await expect.poll(() => err, { timeout: 3000 }).toBe(' 42 % copying\r\x1b[K 42 % copying');
    daemon.end(upid, 'OK');
    expect(await running).toMatchObject({ code: 0, out: 'half\n' });
    expect(err).toBe(' 42 % copying\r\x1b[K 42 % copying\r\x1b[K');
  });
});

describe('pvesh', () => {
  it('prints a GET result as a table formatted by the result schema', async () => {
    daemon.handle = () => data([{ node: 'pve1', status: 'online', maxmem: 2 ** 30 }]);
    const { out } = await run('pvesh get /nodes');
    expect(out).toContain('│ node │ status │   maxmem │');
    expect(out).toContain('│ pve1 │ online │ 1.00 GiB │');
    expect((await run('pvesh get /nodes --noborder --noheader --human-readable 0')).out).toBe(
      'pve1  online  1073741824\n',
    );
  });

  it('resolves localhost to the local node and accepts only non-path parameters as options', async () => {
    daemon.handle = () => data(null);
    await run('pvesh set /nodes/localhost/qemu/100/config --memory 5');
    expect(daemon.received[0]?.path).toBe('/nodes/pve1/qemu/100/config');
    const rejected = await run('pvesh set /nodes/pve1/qemu/100/config --vmid 5');
    expect(rejected.code).toBe(2);
    const missing = await run('pvesh create /nodes/pve1/qemu');
    expect(missing.err).toContain('missing: --vmid');
  });

  it('follows a task and then prints its UPID', async () => {
    const upid = daemon.upid();
    daemon.handle = () => data(upid);
    daemon.log(upid, 'a');
    daemon.end(upid, 'OK');
    expect((await run('pvesh create /nodes/pve1/qemu/100/status/start')).out).toBe(`a\n${upid}\n`);
  });

  it('lists static and dynamic child paths with their capabilities', async () => {
    daemon.handle = ({ path }) => data(path.endsWith('/qemu') ? [{ vmid: 100 }, { vmid: 101 }] : []);
    expect((await run('pvesh ls /nodes/pve1/qemu')).out).toBe('D----      100\nD----      101\n');
    expect((await run('pvesh ls /nodes/pve1/qemu/100')).out).toBe(
      'D----      agent\n-rw--      config\n--w--      resize\n-r---      snapshot\nD----      status\n',
    );
    expect((await run('pvesh ls /nothing')).code).toBe(255);
  });
});

describe('alternative command names', () => {
  it('accepts groups as ryokan subcommands and the legacy form of agent commands', async () => {
    daemon.handle = () => data([]);
    await run('ryokan --data /data qm list');
    await run('qm --data=/data list');
    expect(daemon.received.map((request) => request.path)).toEqual(['/nodes/pve1/qemu', '/nodes/pve1/qemu']);
    daemon.handle = () => data({ result: {} });
    for (const words of ['qm agent 100 ping', 'qm guest cmd 100 ping']) {
      expect(await run(words)).toEqual({ code: 0, out: '', err: '' });
      expect(daemon.received.at(-1)?.path).toBe('/nodes/pve1/qemu/100/agent/ping');
    }
  });

  it('prints each event as a JSON line', async () => {
    const running = run('ryokan events --limit 1');
    await waitForRequest((path) => path === '/cluster/events');
    await new Promise((resolve) => setTimeout(resolve, 50));
    daemon.publish('resource', { id: 'qemu/100' });
    expect(await running).toEqual({
      code: 0,
      out: '{"event":"resource","data":{"id":"qemu/100"}}\n',
      err: '',
    });
  });
});
