import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { type ApiLogin, PveApi } from './api.ts';
import { checkPermissions, guestControl } from './control.ts';
import { currentPower, findGuest, lastChange, listGuests } from './guests.ts';
import type { ClusterReader } from './reader.ts';
import { openView } from './view.ts';

const { stdout: pem } = await run('openssl', [
  'req',
  '-x509',
  '-newkey',
  'ed25519',
  '-nodes',
  '-subj',
  '/CN=pve',
  '-keyout',
  '-',
]);
const vm = '/nodes/two/qemu/100';

/** `routes` maps paths to their data, or to a function that returns it. A number is an error status. */
async function serve(routes: Record<string, unknown>, changes: Partial<ApiLogin> = {}) {
  const defaults: Record<string, unknown> = {
    '/access/ticket': { ticket: 'PVE:root@pam:1::a+b', CSRFPreventionToken: 'c' },
    '/cluster/resources': [{ vmid: 100, type: 'qemu', node: 'two', status: 'stopped' }],
  };
  const writes: string[] = [];
  const server = createServer({ cert: pem, key: pem }, async (request, response) => {
    const path = (request.url ?? '').replace(/^\/api2\/json|\?.*/g, '');
    if (request.method !== 'GET') writes.push(`${path} ${await text(request)}`);
    const route = routes[path] ?? defaults[path] ?? null;
    const data: unknown = typeof route === 'function' ? route() : route;
    response.writeHead(typeof data === 'number' ? data : 200).end(JSON.stringify({ data }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const { fingerprint256: fingerprint } = new X509Certificate(pem);
  const login = {
    server: '127.0.0.1',
    port,
    username: 'root@pam',
    password: 'secret',
    fingerprint,
    ...changes,
  };
  return { api: new PveApi(login, new AbortController().signal), writes };
}

test.each([401, { ticket: 'PVE:!tfa!', NeedTFA: 1 }])(
  'sends the password only once if the login returns %j',
  async (result) => {
    const { api, writes } = await serve({ '/access/ticket': result });
    const attempt = () => expect(listGuests(api)).rejects.toMatchObject({ code: 'failed' });
    await Promise.all([attempt(), attempt()]);
    await attempt();
    expect(writes).toHaveLength(1);
  },
);

test.each(['AA:BB', undefined])(
  'sends no password to an unknown certificate with the fingerprint %s',
  async (fingerprint) => {
    const { api, writes } = await serve({}, { fingerprint });
    await expect(listGuests(api)).rejects.toMatchObject({
      code: 'failed',
      text: { id: 'pveSource.wrongCertificate' },
    });
    expect(writes).toEqual([]);
  },
);

test('rejects an invalid node name', async () => {
  const { api } = await serve({ '/cluster/resources': [{ vmid: 100, type: 'qemu', node: '../a b' }] });
  await expect(listGuests(api)).rejects.toThrow('invalid response');
});

test('does not report a guest as off during a backup or while its node is unreachable', async () => {
  const states = [{ status: 'stopped', lock: 'backup' }, 595];
  const { api } = await serve({ [`${vm}/status/current`]: () => states.shift() });
  const guest = await findGuest(api, '100');
  expect(await currentPower(api, guest)).toBe('unknown');
  await expect(currentPower(api, guest)).rejects.toMatchObject({ code: 'unavailable' });
});

test.each([
  ['stopped', 'stopped', 'unavailable'],
  ['running', 'prelaunch', 'unavailable'],
  ['running', 'running', 'state'],
])('retries a copy after a backup unless the guest itself runs (%s, %s)', async (status, qmpstatus, code) => {
  const { api } = await serve({
    [`${vm}/status/current`]: { status, qmpstatus, lock: 'backup' },
    '/nodes/two/tasks': [],
  });
  const reader = partial<ClusterReader>({ clusterFile: async () => 'memory: 64\n' });
  const view = openView({ api, reader }, await findGuest(api, '100'), { name: 'view', live: false });
  await expect(view).rejects.toMatchObject({ code });
});

test('counts a start as a change, but not a console or a shutdown', async () => {
  const tasks = ['vncproxy', 'qmshutdown', 'qmstart', 'qmcreate'].map((type) => ({ type, upid: type }));
  const { api } = await serve({ '/nodes/two/tasks': tasks });
  expect(await lastChange(api, await findGuest(api, '100'))).toBe('qmstart');
});

test('waits until the HA manager has released the guest, and restores HA and autostart', async () => {
  const rounds = [{ 'vm:100': { state: 'started' } }, {}];
  const routes: Record<string, unknown> = {
    '/cluster/ha/resources': [{ sid: 'vm:100' }],
    '/cluster/ha/status/manager_status': () => ({ manager_status: { service_status: rounds.shift() } }),
    [`${vm}/config`]: { onboot: 1 },
  };
  const { api, writes } = await serve(routes);
  const control = guestControl(api);
  const state = await control.readAutostart('100');
  await control.disableAutostart('100');
  expect(rounds).toEqual([]);
  routes['/cluster/ha/resources'] = [{ sid: 'vm:100', state: 'ignored' }];
  routes[`${vm}/config`] = { onboot: 0 };
  await control.disableAutostart('100');
  await control.restoreAutostart('100', state);
  expect(writes.slice(1)).toEqual([
    '/cluster/ha/resources/vm:100 state=ignored',
    `${vm}/config onboot=0`,
    `${vm}/config onboot=1`,
    '/cluster/ha/resources/vm:100 state=started',
  ]);
});

test('reports a refused shutdown and never forces it', async () => {
  const { api, writes } = await serve({
    [`${vm}/status/current`]: { status: 'running' },
    [`${vm}/status/shutdown`]: 'UPID',
    '/nodes/two/tasks/UPID/status': { status: 'stopped', exitstatus: 'VM is locked (backup)' },
  });
  await expect(guestControl(api).shutDown('100')).rejects.toThrow('VM is locked');
  expect(writes.slice(1)).toEqual([`${vm}/status/shutdown timeout=60&forceStop=0`]);
});

test('names the missing privileges and accepts those that do not propagate', async () => {
  const audit = { 'Sys.Audit': 0 };
  const { api } = await serve({
    '/cluster/ha/resources': [{ sid: 'vm:100' }],
    '/access/permissions': { '/': audit, '/nodes/two': audit, '/vms/100': { 'VM.PowerMgmt': 0 } },
  });
  const notes = await checkPermissions(api, await findGuest(api, '100'));
  expect(notes.filter(({ level }) => level === 'blocker').map(({ message }) => String(message))).toEqual([
    expect.stringContaining('Sys.Console on / '),
    expect.stringContaining('VM.Config.Options on /vms/100'),
  ]);
});

test.each([0, 1])('can start a guest only in a cluster with quorum (quorate: %i)', async (quorate) => {
  const granted = { 'Sys.Audit': 1, 'VM.PowerMgmt': 1, 'VM.Config.Options': 1 };
  const { api } = await serve({
    '/cluster/ha/resources': [],
    '/cluster/status': [{ type: 'node' }, { type: 'cluster', quorate }],
    '/access/permissions': { '/': granted, '/nodes/two': granted, '/vms/100': granted },
  });
  expect((await guestControl(api).startObstacle('100')) === undefined).toBe(quorate === 1);
});
