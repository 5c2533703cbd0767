/** Runs NUT's server and dummy driver next to a node. The node shares its machine, so it never powers that off. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { writeFileAtomic } from '../../../packages/server/src/host/files.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { packageFiles } from '../../support/network/network-machine.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { freePort, startNode, type TestNode } from '../../support/node/node.ts';

const polling = { timeout: 150_000, interval: 1000 };
const processes: ChildProcess[] = [];
let node: TestNode;
let admin: ApiSession;
let folder: string;
let server: string;

const setUps = (status: string, runtime: number) =>
  writeFileAtomic(
    join(folder, 'ups.seq'),
    `battery.runtime: ${runtime}\nbattery.charge: 80\nups.model: Test 1500\nups.status: ${status}\n`,
  );
const configure = (ups: string) => admin.call('PUT', `${node.path}/config`, { ups });
const units = () => admin.get(`${node.path}/ups`);
const history = async () =>
  (await admin.get<{ id: string; change: string; severity: string }[]>('/cluster/health/history'))
    .filter(({ id }) => id.startsWith('ups1:ups-power'))
    .map(({ change, severity }) => (change === 'resolved' ? change : severity));
const log = () => readFile(join(node.dataDir, 'log/ups-shutdown.log'), 'utf8').catch(() => '');
const guestStatus = async () =>
  (await admin.get<{ status: string }>(`${node.path}/qemu/100/status/current`)).status;

beforeAll(async () => {
  const { stdout } = await run('apt-cache', ['depends', '--important', 'nut-server']);
  const files = await packageFiles([
    'nut-server',
    ...(stdout.match(/lib(?:upsclient|wrap|nss|nspr)\S+/g) ?? []),
  ]);
  folder = await mkdtemp(join(tmpdir(), 'ryokan-nut-'));
  node = await startNode({ name: 'ups1' });
  admin = await node.admin();
  const port = await freePort();
  server = `127.0.0.1:${port}`;
  await writeFile(join(folder, 'ups.conf'), 'pollinterval = 1\n[rack]\ndriver = dummy-ups\nport = ups.seq\n');
  await writeFile(join(folder, 'upsd.conf'), `LISTEN 127.0.0.1 ${port}\n`);
  await writeFile(join(folder, 'upsd.users'), '');
  await setUps('OL', 900);
  const env = {
    PATH: process.env.PATH,
    NUT_CONFPATH: folder,
    NUT_STATEPATH: folder,
    NUT_ALTPIDPATH: folder,
    LD_LIBRARY_PATH: ['lib', 'usr/lib'].map((path) => join(files, path, 'x86_64-linux-gnu')).join(':'),
  };
  for (const [program, ...args] of [['dummy-ups', '-a', 'rack'], ['upsd']]) {
    const command = [`${files}/usr/lib/nut/${program}`, ...args, '-F', '-u', 'root'];
    processes.push(spawn('setpriv', ['--pdeathsig', 'KILL', ...command], { env, stdio: 'ignore' }));
  }
}, 300_000);

async function stopProcess(child: ChildProcess | undefined): Promise<void> {
  if (child?.kill('SIGKILL')) await once(child, 'exit');
}

afterAll(async () => {
  await Promise.all(processes.map(stopProcess));
  await node?.stop();
  await rm(folder, { recursive: true, force: true });
});

test('explains a wrong name, and shows the state for the right one', async () => {
  await configure(`other@${server}`);
  await expect
    .poll(units, polling)
    .toMatchObject([{ state: 'unknown', error: expect.stringContaining('no UPS of this name') }]);
  await configure(`rack@${server},timeout=10`);
  await expect.poll(units, polling).toMatchObject([{ state: 'online', charge: 80, runtime: 900 }]);
  expect((await node.cli('pvenode', 'ups')).stdout).toContain('Test 1500');
}, 240_000);

test('announces an outage, and starts the guests again if power returns during the shutdown', async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, memory: 32 });
  await admin.run('POST', `${node.path}/qemu/100/status/start`);
  await setUps('OB DISCHRG', 900);
  await expect.poll(history, polling).toContain('warning');
  expect(await guestStatus()).toBe('running');

  // The VM ignores the power button, so the shutdown lasts until the test stops QEMU.
  await configure(`rack@${server},timeout=600`);
  const { pid } = await admin.get<{ pid: number }>(`${node.path}/qemu/100/status/current`);
  await setUps('OB DISCHRG', 700);
  await expect.poll(log, polling).toContain('shutting down the guests');
  await expect.poll(history, polling).toContain('danger');
  await setUps('OL CHRG', 700);
  await expect.poll(units, polling).toMatchObject([{ state: 'online' }]);
  process.kill(pid);
  await expect.poll(log, polling).toContain('mains power has returned');
  await expect.poll(guestStatus, polling).toBe('running');
  await expect.poll(history, polling).toContain('resolved');
}, 400_000);

test('shuts down the guests in time if the driver dies during an outage', async () => {
  await configure(`rack@${server},timeout=10`);
  await setUps('OB DISCHRG', 205);
  await expect.poll(units, polling).toMatchObject([{ state: 'battery' }]);
  await stopProcess(processes[0]);
  await expect.poll(log, polling).toContain('cannot power off its machine');
  expect(await guestStatus()).toBe('stopped');
}, 400_000);
