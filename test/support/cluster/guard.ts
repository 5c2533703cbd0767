/**
 * Runs the HA guard (packages/guard) with real cgroups and processes. The test controls the heartbeat
 * process, and a socket replaces the watchdog, as in `./ryokan lab`.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { basename, join } from 'node:path';
import { cgroupMounts } from '@ryokan/server/host/process/cgroup.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest';
import { buildSanitized } from '../native/sanitized.ts';
import { signal } from '../node/signal.ts';
import { sleep, waitFor } from '../node/wait.ts';

/** A memory error or undefined behavior ends this guard, which fails the test. The tests of fencing use the shipped one. */
const buildFolder = mkdtempSync('/tmp/ryokan-guard-build-');
const program = join(buildFolder, 'ryokan-guard');

/** Test files that run at the same time share the cgroups, and can have the same PID in their namespaces. */
const groupName = basename(buildFolder);
const { v1, v2 } = cgroupMounts();
const mounts = [...new Set(v1.cpu ? [v1.cpu, v1.freezer] : [v2?.path])].filter(
  (mount) => mount !== undefined,
);
/**
 * Time without a heartbeat until the guard kills the guests (ms), and time until the watchdog resets the node
 * (s).
 */
export const deadlineMs = 1200;
export const timeout = 1;

/**
 * Fake heartbeat process. It reports successful heartbeats while the file `on` exists, appends their send
 * times to the file `sent`, and appends its stdin to the file `told`. It forwards the file `say` to the guard once.
 */
const heartbeat = `
const { appendFileSync, existsSync, readFileSync, rmSync } = require('node:fs');
process.stdin.on('data', (data) => appendFileSync(process.argv[1] + '/told', data));
process.stdin.on('end', () => process.exit(0));
setInterval(() => {
  const say = process.argv[1] + '/say';
  const text = existsSync(say) ? readFileSync(say, 'utf8') : '';
  if (text) rmSync(say), process.stdout.write(text.replaceAll('NOW', process.hrtime.bigint()));
  if (!existsSync(process.argv[1] + '/on')) return;
  const time = process.hrtime.bigint();
  appendFileSync(process.argv[1] + '/sent', time + '\\n');
  process.stdout.write('sent ' + time + '\\n');
}, 50);`;

export let folder: string;
export let parents: string[];
export let guard: ChildProcess;
export let guests: ChildProcess[];
let watchdog: Server;
let connections: Socket[];
/** Messages that the watchdog has received, one character each. `F` is a keepalive. */
export let watchdogLog: string;

/** The guard gets its own network namespace, because it changes devices and firewall rules. */
export async function startGuard(
  groupParents = parents,
  watchdogSeconds = timeout,
  launcher = 'unshare',
  network = ['--net'],
): Promise<void> {
  parents = groupParents;
  rmSync(join(folder, 'guard'), { force: true });
  guard = spawn(
    launcher,
    [
      ...network,
      program,
      ...[
        'serve',
        join(folder, 'guard'),
        join(folder, 'watchdog'),
        String(deadlineMs),
        String(watchdogSeconds),
        ...parents,
      ],
      ...['--', process.execPath, '-e', heartbeat, folder],
    ],
    { stdio: 'inherit' },
  );
  // The socket file appears before the guard listens on it.
  await waitFor(() => phase().catch(() => false), { timeout: 10, what: 'the first response of the guard' });
}

/** The new guard has the real watchdog time, because it must kill and run nft within it on a busy machine. */
export async function replaceGuard(groupParents?: string[]): Promise<void> {
  guard.kill('SIGKILL');
  await once(guard, 'exit');
  await startGuard(groupParents, 5);
}

/** Removes the cgroups and kills all processes that still run in them. */
async function removeGroups(parent: string): Promise<void> {
  const groups = ['100/ns', '100', '100-monitor', '101', '102-start']
    .map((name) => join(parent, name))
    .filter((group) => existsSync(group));
  const members = () =>
    groups.flatMap((group) => readFileSync(join(group, 'cgroup.procs'), 'utf8').split('\n').filter(Boolean));
  for (const pid of members()) signal(Number(pid), 'SIGKILL');
  for (const file of groups.map((group) => join(group, 'freezer.state')))
    if (existsSync(file)) writeFileSync(file, 'THAWED');
  await waitFor(() => members().length === 0, { timeout: 10, what: 'the end of all guests' });
  for (const group of [...groups, parent].filter((path) => existsSync(path))) rmdirSync(group);
}

export function queryGuard(request: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let answer = '';
    const socket = connect(join(folder, 'guard'));
    socket.on('data', (data) => {
      answer += String(data);
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(answer.trim()));
    socket.write(`${request}\n`);
  });
}
export const phase = async (): Promise<string> => JSON.parse(await queryGuard('status')).phase;
export const waitForPhase = (wanted: string, seconds = 10) =>
  waitFor(async () => (await phase()) === wanted, {
    timeout: seconds,
    every: 20,
    what: `the phase ${wanted}`,
  });
export const setHeartbeat = (isOn: boolean) =>
  isOn ? writeFileSync(join(folder, 'on'), '') : rmSync(join(folder, 'on'));
export const readLog = (name: string) =>
  existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'utf8') : '';
export const heartbeatInput = () => readLog('told');
export const millisecondsSinceLastHeartbeat = () =>
  Number(process.hrtime.bigint() - BigInt(readLog('sent').trim().split('\n').at(-1) ?? '')) / 1e6;

/** Starts a process as a guest through the guard. `name` is the name of its cgroup. */
export function startGuest(vmid: number, name = String(vmid), script = 'sleep 300'): ChildProcess {
  const groups = parents.map((parent) => join(parent, name));
  for (const group of groups) mkdirSync(group, { recursive: true });
  const guest = spawn(
    program,
    ['enter', join(folder, 'guard'), String(vmid), ...groups, '--', 'sh', '-c', script],
    {
      stdio: ['ignore', 'ignore', 'pipe'],
    },
  );
  guest.stderr?.on('data', (data) => appendFileSync(join(folder, 'errors'), data));
  guests.push(guest);
  return guest;
}

/** Resolves once the guest's program runs. Joining a cgroup can take long while other processes change theirs. */
export async function runGuest(
  vmid: number,
  name = String(vmid),
  script = 'sleep 300',
): Promise<ChildProcess> {
  const started = join(folder, `started-${guests.length}`);
  const guest = startGuest(vmid, name, `: > ${started}; ${script}`);
  await waitFor(() => existsSync(started), {
    timeout: 10,
    every: 10,
    what: () => `the start of guest ${vmid}: ${readLog('errors')}`,
  });
  return guest;
}
export const isRunning = (guest: ChildProcess) => guest.exitCode === null && guest.signalCode === null;

export const say = (line: string) => writeFileSync(join(folder, 'say'), `${line}\n`);
export const until = (what: string, check: () => boolean | Promise<boolean>) =>
  waitFor(check, { timeout: 10, every: 20, what });
export const inGuardNetwork = (...words: string[]) => ['--target', String(guard.pid), '--net', ...words];
export const shell = async (script: string) =>
  (await run('nsenter', inGuardNetwork('sh', '-ec', script))).stdout;
export const counting = () => `while :; do echo >> ${folder}/count; sleep 0.02; done`;

/** A long deadline keeps a busy machine from freezing the guests before the test does. */
export async function renew(proven = '100'): Promise<void> {
  say(`thaw NOW 600000 7 ${proven}`);
  await waitForPhase('alive');
}

/** Returns the progress of the counting guest, once the guard feeds the watchdog again. */
export async function freeze(): Promise<number> {
  say('limit NOW 1');
  await waitForPhase('frozen');
  await sleep(100);
  const fed = watchdogLog.length;
  await until('a keepalive', () => watchdogLog.length > fed);
  return readLog('count').length;
}

export const hierarchies = Object.entries({ 'v1 without a freezer': v1.cpu, v2: v2?.path }).flatMap(
  ([name, mount]) => (mount ? [{ name, groups: [join(mount, groupName)] }] : []),
);

/** Starts a new guard for each test of the calling file. The exported variables refer to the current one. */
export function useGuard(): void {
  beforeAll(() => buildSanitized('guard', program));
  afterAll(() => rmSync(buildFolder, { recursive: true }));
  beforeEach(async () => {
    // In memory, because a write to a busy disk can stall the heartbeat process for longer than the deadline.
    folder = mkdtempSync('/dev/shm/ryokan-guard-');
    parents = mounts.map((mount) => join(mount, groupName));
    [guests, connections, watchdogLog] = [[], [], ''];
    watchdog = createServer((socket) => {
      connections.push(socket);
      socket.on('error', () => {});
      socket.on('data', (bytes: Buffer) => {
        watchdogLog += [...bytes]
          .map((byte) => (byte === 0 ? 'F' : byte === timeout ? 'T' : String.fromCharCode(byte)))
          .join('');
      });
    });
    await new Promise<void>((resolve) => watchdog.listen(join(folder, 'watchdog'), resolve));
    await startGuard();
  });
  afterEach(async () => {
    guard.kill('SIGKILL');
    for (const guest of guests) guest.kill('SIGKILL');
    for (const socket of connections) socket.destroy();
    watchdog.close();
    for (const parent of parents.toReversed()) await removeGroups(parent);
    rmSync(folder, { recursive: true });
  });
}
