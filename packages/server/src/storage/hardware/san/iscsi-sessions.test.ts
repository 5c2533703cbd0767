/** Checks the calls of a fake `iscsiadm` that prints the formats of open-iscsi. test/lab uses the real one. */
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { IscsiSessions } from './iscsi-sessions.ts';

const target = 'iqn.2003-01.org.example:disks';
let folder: string;
let servers: Server[];
let first: string;
let second: string;

const program = (home: string) => `#!/bin/sh
cd ${home}
case "$2 $7$5" in
  "session --rescan") echo "rescan $4" >> calls ;;
  "node --login"*) echo "login $6" >> calls
    grep -qx $6 refused && echo 'iscsiadm: Could not log into all portals' >&2 && exit 24
    echo "tcp: [9001] $6,1 $4 (non-flash)" >> session ;;
  "node --op"*) echo "new $6" >> calls ;;
  *) cat $2 2>/dev/null || exit 21 ;;
esac
`;

const set = (name: string, text = '') => writeFile(join(folder, name), text);
const listing = (...portals: string[]) => portals.map((portal) => `${portal},1 ${target}\n`).join('');
const calls = async () => (await readFile(join(folder, 'calls'), 'utf8')).split('\n').filter(Boolean);
const connect = (portal = first) => new IscsiSessions(target, portal, join(folder, 'run')).connect();

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-iscsiadm-'));
  await writeFile(join(folder, 'iscsiadm'), program(folder), { mode: 0o755 });
  await writeFile(join(folder, 'udevadm'), '#!/bin/sh\n', { mode: 0o755 });
  for (const name of ['calls', 'refused']) await set(name);
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  servers = [1, 2].map(() => createServer((socket) => socket.destroy()).listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  [first = '', second = ''] = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  for (const server of servers) server.close();
  await rm(folder, { recursive: true });
});

it('logs in once through each portal that the target announces', async () => {
  await set('discovery', `${listing(first, second)}127.0.0.1:1,1 iqn.2003-01.org.example:other\n`);
  const named = first.replace('127.0.0.1', 'localhost');
  await connect(named);
  expect(await calls()).toEqual([`new ${named}`, `login ${named}`, `new ${second}`, `login ${second}`]);
});

it('uses a recorded portal with its settings while the configured one is down', async () => {
  await set('node', listing(first, second));
  servers[0]?.close();
  await connect();
  expect(await calls()).toEqual([`login ${second}`]);
});

it('fails only if no portal accepts the login', async () => {
  await set('node', listing(first, second));
  await set('refused', `${first}\n${second}\n`);
  await expect(connect()).rejects.toThrow(/Could not log in/);
  await set('refused', `${first}\n`);
  await connect();
});

it('rescans an existing session, but not for every process', async () => {
  await set('session', `tcp: [9001] ${first},1 ${target} (non-flash)\n`);
  await connect();
  await connect();
  expect(await calls()).toEqual(['rescan 9001']);
});

it('adds no path to an existing session until the caller allows it', async () => {
  await set('node', listing(first, second));
  const sessions = new IscsiSessions(target, first, join(folder, 'run'));
  await set('session', `tcp: [9001] ${first},1 ${target} (non-flash)\n`);
  await sessions.connect(false);
  expect(await calls()).not.toContain(`login ${second}`);
  await sessions.connect(true);
  expect(await calls()).toContain(`login ${second}`);
});
