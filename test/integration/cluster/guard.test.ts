/**
 * The guard of HA guests (packages/guard): real control groups and processes, a heartbeat process that this test steers, and a socket in
 * place of a watchdog, as in ./ryokan lab.
 */
import { type ChildProcess, spawn } from 'node:child_process';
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
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cgroupMounts } from '@ryokan/server/host/process/cgroup.ts';
import { processStat } from '@ryokan/server/host/process/procfs.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { projectRoot } from '../../support/node/node.ts';
import { signal } from '../../support/node/signal.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';

const program = join(projectRoot, 'dist', 'ryokan-guard');
const { v1, v2 } = cgroupMounts();
const mounts = [...new Set(v1.cpu ? [v1.cpu, v1.freezer] : [v2?.path])].filter((one) => one !== undefined);
/** Milliseconds until the guard kills, and seconds until the watchdog resets. */
const deadline = 1200;
const timeout = 1;

/** Writes that a heartbeat has succeeded as long as the file `on` is there, and down what it is told. */
const heartbeat = `
const { appendFileSync, existsSync } = require('node:fs');
process.stdin.on('data', (data) => appendFileSync(process.argv[1] + '/told', data));
process.stdin.on('end', () => process.exit(0));
setInterval(() => {
  if (existsSync(process.argv[1] + '/on')) process.stdout.write('sent ' + process.hrtime.bigint() + '\\n');
}, 50);`;

let folder: string;
let parents: string[];
let guard: ChildProcess;
let guests: ChildProcess[];
let watchdog: Server;
let connections: Socket[];
/** What the watchdog has heard: F for each feeding. */
let heard: string;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-guard-'));
  parents = mounts.map((mount) => join(mount, `ryokan-guard-${process.pid}`));
  [guests, connections, heard] = [[], [], ''];
  watchdog = createServer((socket) => {
    connections.push(socket);
    socket.on('error', () => {});
    socket.on('data', (bytes) => {
      heard += [...bytes]
        .map((byte) => (byte === 0 ? 'F' : byte === timeout ? 'T' : String.fromCharCode(byte)))
        .join('');
    });
  });
  await new Promise<void>((resolve) => watchdog.listen(join(folder, 'watchdog'), resolve));
  guard = spawn(
    program,
    [
      ...[
        'serve',
        join(folder, 'guard'),
        join(folder, 'watchdog'),
        String(deadline),
        String(timeout),
        ...parents,
      ],
      ...['--', process.execPath, '-e', heartbeat, folder],
    ],
    { stdio: 'inherit' },
  );
  await waitFor(() => existsSync(join(folder, 'guard')), { timeout: 10, what: 'the socket of the guard' });
});

afterEach(async () => {
  guard.kill('SIGKILL');
  for (const guest of guests) guest.kill('SIGKILL');
  for (const socket of connections) socket.destroy();
  watchdog.close();
  for (const parent of parents) await removeGroups(parent);
  rmSync(folder, { recursive: true });
});

/** With all that still runs in them. */
async function removeGroups(parent: string): Promise<void> {
  const groups = ['100', '101', '102-start']
    .map((name) => join(parent, name))
    .filter((group) => existsSync(group));
  const members = () =>
    groups.flatMap((group) => readFileSync(join(group, 'cgroup.procs'), 'utf8').split('\n').filter(Boolean));
  for (const pid of members()) signal(Number(pid), 'SIGKILL');
  await waitFor(() => members().length === 0, { timeout: 10, what: 'the end of all guests' });
  for (const group of [...groups, parent].filter((one) => existsSync(one))) rmdirSync(group);
}

function ask(request: string): Promise<string> {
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
const phase = async (): Promise<string> => JSON.parse(await ask('status')).phase;
const untilPhase = (wanted: string, seconds = 10) =>
  waitFor(async () => (await phase()) === wanted, {
    timeout: seconds,
    every: 20,
    what: `the phase ${wanted}`,
  });
const beat = (isOn: boolean) => (isOn ? writeFileSync(join(folder, 'on'), '') : rmSync(join(folder, 'on')));
const told = () => (existsSync(join(folder, 'told')) ? readFileSync(join(folder, 'told'), 'utf8') : '');

/** Starts a process as a guest, through the guard. `name`: of its control group. */
function enter(vmid: number, name = String(vmid), script = 'sleep 300'): ChildProcess {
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
const lives = (guest: ChildProcess) => guest.exitCode === null && guest.signalCode === null;

test('guests die in time when heartbeats fail, and start again when they succeed', async () => {
  // Before the first heartbeat nothing starts.
  await ask('guests 100 101');
  const early = enter(100);
  await waitFor(() => !lives(early), { timeout: 10, what: 'the refusal' });
  expect(readFileSync(join(folder, 'errors'), 'utf8')).toContain('no contact with the majority');
  expect(heard).toBe('');

  beat(true);
  await untilPhase('alive');
  // One that forks is killed whole.
  const forking = enter(100, '100', 'while :; do sleep 0.01; done');
  const other = enter(101);
  await sleep(1500);
  expect([lives(forking), lives(other)]).toEqual([true, true]);
  expect(heard).toMatch(/^TFF/);
  expect(told()).toContain('guests 100 101\n');

  beat(false);
  const begin = performance.now();
  await waitFor(() => !lives(forking) && !lives(other), { timeout: 10, every: 5, what: 'the end of both' });
  const waited = performance.now() - begin;
  expect(waited).toBeGreaterThan(deadline - 100);
  expect(waited).toBeLessThan(deadline + 700);
  await untilPhase('idle');
  // Another process writes it down.
  await waitFor(() => told().includes('gone\n'), { timeout: 10, what: 'the news that all are gone' });
  // Nothing is left that could do harm, so the node stays on.
  const before = heard.length;
  await sleep(1500);
  expect(heard.slice(before)).toMatch(/^F+$/);
  const late = enter(100);
  await waitFor(() => !lives(late), { timeout: 10, what: 'the refusal' });

  beat(true);
  await untilPhase('alive');
  const again = enter(100);
  await sleep(300);
  expect(lives(again)).toBe(true);
  expect(await ask('end fenced')).toBe('an HA guest runs on this node');
  // It waits for hours of a busy node: it must need next to nothing.
  const stat = processStat(guard.pid ?? 0);
  expect((stat?.utime ?? 0) + (stat?.stime ?? 0)).toBeLessThan(50);
});

test('the watchdog is not fed while a guest may still write, and resets a node with guests that only a reset ends', async () => {
  await ask('guests 100! 101');
  beat(true);
  await untilPhase('alive');
  const guest = enter(100, '100');
  await sleep(300);
  expect(lives(guest)).toBe(true);
  beat(false);
  await waitFor(() => !lives(guest), { timeout: 10, what: 'the end of the guest' });
  await sleep(200);
  const before = heard;
  await waitFor(() => heard.endsWith('R'), { timeout: 10, what: 'the reset' });
  expect(heard.slice(before.length)).toMatch(/^R+$/);
  expect(await phase()).toBe('killing');
});

test('a guard that stood still for too long resets the node at once', async () => {
  await ask('guests 100');
  beat(true);
  await untilPhase('alive');
  const guest = enter(102, '102-start');
  await sleep(200);
  guard.kill('SIGSTOP');
  const before = heard;
  await sleep(deadline + timeout * 1000 + 300);
  expect(heard).toBe(before);
  guard.kill('SIGCONT');
  // By now others may have the guest: the node goes at once.
  await waitFor(() => heard.includes('R'), { timeout: 5, what: 'the reset' });
  await waitFor(() => !lives(guest), { timeout: 5, what: 'the end of the guest' });
});
