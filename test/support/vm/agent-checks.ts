/**
 * Shared tests of the guest agent API, for any suite that has a running Debian VM. The agent runs as root in
 * the guest.
 */
import { expect, test } from 'vitest';
import type { ApiSession } from '../node/api-session.ts';
import { waitFor } from '../node/wait.ts';

export interface AgentGuest {
  readonly session: ApiSession;
  /** API path of the VM, such as `/nodes/n/qemu/100`. */
  readonly path: string;
  readonly cores: number;
}

export interface ExecStatus {
  readonly exited: number;
  readonly exitcode?: number;
  readonly signal?: number;
  readonly 'out-data'?: string;
  readonly 'err-data'?: string;
  readonly 'out-truncated'?: number;
}

/** Runs a program in the guest and waits for it to exit. */
export async function execute(
  { session, path }: Pick<AgentGuest, 'session' | 'path'>,
  command: readonly string[],
  input?: string,
): Promise<ExecStatus> {
  const { pid } = await session.call<{ pid: number }>('POST', `${path}/agent/exec`, {
    command: [...command],
    ...(input === undefined ? {} : { 'input-data': input }),
  });
  return waitFor(
    async () => {
      const state = await session.get<ExecStatus>(`${path}/agent/exec-status`, { pid });
      return state.exited === 1 ? state : undefined;
    },
    { timeout: 300, every: 300, what: `the end of ${command.join(' ')}` },
  );
}

/** Runs a shell script in the guest and returns its stdout. Throws if the exit code is not 0. */
export async function shell(guest: Pick<AgentGuest, 'session' | 'path'>, script: string): Promise<string> {
  const end = await execute(guest, ['/bin/sh', '-c', script]);
  if (end.exitcode !== 0) throw new Error(`${script}: ${JSON.stringify(end)}`);
  return end['out-data'] ?? '';
}

export async function waitForGuestAgent(
  { session, path }: Pick<AgentGuest, 'session' | 'path'>,
  timeout = 120,
) {
  await waitFor(async () => (await session.request('POST', `${path}/agent/ping`)).status === 200, {
    timeout,
    every: 1000,
    what: 'an answer of the guest agent',
  });
}

/** Registers the tests that leave the guest unchanged: queries, programs, files and file systems. */
export function agentTests(getGuest: () => AgentGuest): void {
  const query = async <T>(name: string): Promise<T> =>
    (await getGuest().session.get<{ result: T }>(`${getGuest().path}/agent/${name}`)).result;
  const post = async <T>(name: string, params = {}): Promise<T> =>
    (await getGuest().session.call<{ result: T }>('POST', `${getGuest().path}/agent/${name}`, params)).result;
  const errorOf = async (verb: 'GET' | 'POST', name: string, params = {}) =>
    (await getGuest().session.request(verb, `${getGuest().path}/agent/${name}`, params)).reason;

  test('reports system, hardware, file system and network information', async () => {
    expect(await post('ping')).toEqual({});
    const info = await query<{ version: string; supported_commands: { name: string }[] }>('info');
    expect(info.supported_commands.map(({ name }) => name)).toContain('guest-exec');
    expect(await query('get-osinfo')).toMatchObject({ id: 'debian', machine: 'x86_64' });
    expect(await query('get-host-name')).toEqual({
      'host-name': (await shell(getGuest(), 'hostname')).trim(),
    });
    expect(Math.abs((await query<number>('get-time')) / 1e9 - Date.now() / 1000)).toBeLessThan(120);
    expect(await query('get-timezone')).toMatchObject({ offset: 0, zone: 'UTC' });
    expect(await query('get-users')).toBeInstanceOf(Array);
    expect(await query('get-vcpus')).toHaveLength(getGuest().cores);
    const block = await query<{ size: number }>('get-memory-block-info');
    const blocks = await query<{ online: boolean }[]>('get-memory-blocks');
    expect(blocks.length * block.size).toBeGreaterThanOrEqual(256 * 1024 ** 2);
    const systems = await query<{ mountpoint: string; type: string }[]>('get-fsinfo');
    expect(systems.find(({ mountpoint }) => mountpoint === '/')).toMatchObject({ type: 'ext4' });
    const interfaces = await query<{ name: string }[]>('network-get-interfaces');
    expect(interfaces.map(({ name }) => name)).toContain('lo');
    const { result } = await getGuest().session.call<{ result: unknown }>(
      'POST',
      `${getGuest().path}/agent`,
      {
        command: 'get-osinfo',
      },
    );
    expect(result).toMatchObject({ id: 'debian' });
  });

  test('runs programs with stdin and reports large or binary output, exit codes and signals', async () => {
    const echo = await execute(getGuest(), ['/bin/sh', '-c', 'cat; echo 失敗 >&2; exit 3'], '旅館\n');
    expect(echo).toMatchObject({ exitcode: 3, 'out-data': '旅館\n', 'err-data': '失敗\n' });
    const bytes = await execute(getGuest(), ['/usr/bin/printf', '\\377\\000A']);
    expect(bytes['out-data']).toBe('\u00ff\u0000A');
    const long = await execute(getGuest(), ['/usr/bin/head', '-c', '3000000', '/dev/zero']);
    expect([long['out-data']?.length, long['out-truncated'] ?? 0]).toEqual([3_000_000, 0]);
    const killed = await execute(getGuest(), ['/bin/sh', '-c', 'kill -9 $$']);
    expect(killed).toMatchObject({ exited: 1, signal: 9 });
    const { pid } = await getGuest().session.call<{ pid: number }>('POST', `${getGuest().path}/agent/exec`, {
      command: ['/bin/sleep', '2'],
    });
    expect(await getGuest().session.get(`${getGuest().path}/agent/exec-status`, { pid })).toEqual({
      exited: 0,
    });
    expect(await errorOf('POST', 'exec', { command: ['/no/such/program'] })).toMatch(
      /^Agent error: .*no.such/i,
    );
  });

  test('writes and reads text, binary data and byte ranges, and reports write errors', async () => {
    const { session, path } = getGuest();
    const write = (params: Record<string, string | number>) =>
      session.call('POST', `${path}/agent/file-write`, params);
    const read = (params: Record<string, string | number>) => session.get(`${path}/agent/file-read`, params);
    await write({ file: '/tmp/text', content: '旅館\n' });
    expect(await read({ file: '/tmp/text' })).toEqual({ content: '旅館\n', 'bytes-read': 7 });
    await write({ file: '/tmp/bytes', content: '/wAB', encode: 0 });
    expect(await read({ file: '/tmp/bytes', decode: 0 })).toEqual({ content: '/wAB', 'bytes-read': 3 });
    expect(await shell(getGuest(), 'od -An -tx1 /tmp/bytes')).toBe(' ff 00 01\n');
    expect(await read({ file: '/tmp/text', offset: 3, count: 3 })).toEqual({
      content: '館',
      'bytes-read': 3,
      truncated: 1,
    });
    await shell(getGuest(), 'rm /tmp/text /tmp/bytes');
    const refused = await errorOf('POST', 'file-write', { file: '/no/such/folder/x', content: 'x' });
    expect(refused).toMatch(/^Agent error: .*\/no\/such\/folder\/x/);
  });

  test('freezes, thaws and trims file systems', async () => {
    expect(await post('fsfreeze-status')).toBe('thawed');
    expect(await post<number>('fsfreeze-freeze')).toBeGreaterThan(0);
    try {
      expect(await post('fsfreeze-status')).toBe('frozen');
      expect(await errorOf('POST', 'exec', { command: ['/bin/true'] })).toMatch(/^Agent error: .*guest-exec/);
    } finally {
      expect(await post<number>('fsfreeze-thaw')).toBeGreaterThan(0);
    }
    expect(await post('fsfreeze-status')).toBe('thawed');
    const { paths } = await post<{ paths: { path: string }[] }>('fstrim');
    expect(paths.map((entry) => entry.path)).toContain('/');
  });
}

/**
 * Registers the tests that modify the guest. They change the root password, and stop and restart the agent.
 */
export function agentChangeTests(getGuest: () => AgentGuest): void {
  const setPassword = (params: Record<string, string | number>) =>
    getGuest().session.request('POST', `${getGuest().path}/agent/set-user-password`, params);
  const ping = async () => (await getGuest().session.request('POST', `${getGuest().path}/agent/ping`)).reason;

  test('sets a password from plain text and from a hash', async () => {
    const text = 'geheimes Wort 秘密';
    expect((await setPassword({ username: 'root', password: text })).status).toBe(200);
    const nobody = ['/usr/bin/setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'];
    const root = (input: string) => execute(getGuest(), [...nobody, 'su', '-c', 'id -u'], `${input}\n`);
    expect(await root(text)).toMatchObject({ exitcode: 0, 'out-data': '0\n' });
    expect((await root('wrong')).exitcode).not.toBe(0);
    const hash = '$5$saltsalt$Qi58WwgBrEOBE8s5w3wtdCAaL.mGdA8LMVzPt44vSw5';
    expect((await setPassword({ username: 'root', password: hash, crypted: 1 })).status).toBe(200);
    expect(await shell(getGuest(), "grep '^root:' /etc/shadow | cut -d: -f2")).toBe(`${hash}\n`);
    const unknown = await setPassword({ username: 'nosuch', password: '12345' });
    expect(unknown.reason).toMatch(/^Agent error: /);
  });

  test('reports a stopped or hung agent and reconnects when it recovers', async () => {
    const later = (script: string) =>
      execute(getGuest(), ['/usr/bin/systemd-run', '--no-block', '/bin/sh', '-c', `sleep 1; ${script}`]);
    const waitForPingReason = (pattern: RegExp) =>
      waitFor(async () => pattern.test(await ping()), { timeout: 60, every: 500, what: String(pattern) });
    await later('systemctl stop qemu-guest-agent; sleep 20; systemctl start qemu-guest-agent');
    await waitForPingReason(/^QEMU guest agent is not running$/);
    await waitForGuestAgent(getGuest(), 90);
    await later('pkill -STOP qemu-ga; sleep 20; pkill -CONT qemu-ga');
    await waitForPingReason(/^QEMU guest agent is not running: no answer/);
    await waitForGuestAgent(getGuest(), 90);
  });
}

/** Registers the suspend and shutdown tests. The guest is stopped afterward. */
export function agentPowerTests(getGuest: () => AgentGuest): void {
  const postCommand = (name: string) =>
    getGuest().session.request('POST', `${getGuest().path}/agent/${name}`);
  const state = () =>
    getGuest().session.get<{ status: string; qmpstatus: string }>(`${getGuest().path}/status/current`);

  test('suspends to RAM and resumes, and keeps running when suspend to disk is impossible', async () => {
    // Without swap, the kernel still stops its CPUs and takes an image before it gives up, which can hang under
    // emulation. Hiding the mode makes the attempt fail earlier.
    await shell(getGuest(), 'echo freeze mem > /run/state && mount -o bind,ro /run/state /sys/power/state');
    for (const mode of ['suspend-disk', 'suspend-hybrid']) {
      // If the agent can tell that the mode is unsupported, it returns an error right away. Otherwise it
      // attempts the operation, and the request reports OK unless an error arrives before the timeout.
      expect((await postCommand(mode)).reason).toMatch(/^(OK$|Agent error: )/);
      await waitForGuestAgent(getGuest());
      expect((await state()).qmpstatus).toBe('running');
    }
    await shell(getGuest(), 'umount /sys/power/state');
    expect((await postCommand('suspend-ram')).status).toBe(200);
    const asleep = { timeout: 60, every: 500, what: 'the guest to sleep' };
    await waitFor(async () => (await state()).qmpstatus === 'suspended', asleep);
    await getGuest().session.run('POST', `${getGuest().path}/status/resume`);
    await waitForGuestAgent(getGuest(), 60);
  });

  test('shuts down the guest', async () => {
    await waitForGuestAgent(getGuest());
    expect((await postCommand('shutdown')).status).toBe(200);
    const down = { timeout: 120, every: 500, what: 'the end of the guest' };
    await waitFor(async () => (await state()).status === 'stopped', down);
  });
}
