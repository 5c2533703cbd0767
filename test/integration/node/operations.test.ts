/** Tests the success path of API methods that no other suite covers. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { allMethods } from '../../../packages/api/src/method.ts';
import '../../../packages/api/src/methods/index.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';

let node: TestNode;
let admin: ApiSession;
/** A web server in the node's network namespace, and the directory that it serves. */
let web: ChildProcess | undefined;
let files: string | undefined;

beforeAll(async () => {
  node = await startNode({ natBridge: true });
  admin = await node.admin();
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, name: 'one', memory: 32, scsi0: 'local:1' });
  files = await mkdtemp(join(tmpdir(), 'ryokan-web-'));
  await writeFile(join(files, 'Debian 12.txt'), Buffer.alloc(4096));
  const [program = '', ...args] = [...node.namespace.prefix, 'busybox', 'httpd', '-f'];
  web = spawn(program, [...args, '-p', '127.0.0.1:8080', '-h', files], { stdio: 'ignore' });
});
afterAll(async () => {
  web?.kill('SIGKILL');
  await node?.stop();
  if (files) await rm(files, { recursive: true });
});

const qemu = (path = '') => `${node.path}/qemu/100${path}`;

describe('directory indexes', () => {
  /** Returns the static path segments directly below `path`, according to the method definitions. */
  const subpathsOf = (path: string) => {
    const start = path === '/' ? '/' : `${path}/`;
    const paths = allMethods().map((method) => method.path);
    const segments = paths.flatMap((methodPath) =>
      methodPath.startsWith(start) ? [methodPath.slice(start.length).split('/')[0]] : [],
    );
    return [...new Set(segments)].filter((segment) => segment && !segment.startsWith('{')).sort();
  };

  test('list all of their subpaths', async () => {
    const { upid } = await admin.run('POST', qemu('/config'), { name: 'one' });
    await admin.run('POST', qemu('/snapshot'), { snapname: 'before' });
    const directories: [template: string, path: string, key: string][] = [
      ['/', '/', 'subdir'],
      ['/access', '/access', 'subdir'],
      ['/cluster', '/cluster', 'name'],
      ['/nodes/{node}', node.path, 'name'],
      ['/nodes/{node}/qemu/{vmid}', qemu(), 'subdir'],
      ['/nodes/{node}/qemu/{vmid}/status', qemu('/status'), 'subdir'],
      ['/nodes/{node}/qemu/{vmid}/agent', qemu('/agent'), 'name'],
      ['/nodes/{node}/qemu/{vmid}/snapshot/{snapname}', qemu('/snapshot/before'), 'cmd'],
      ['/nodes/{node}/storage/{storage}', `${node.path}/storage/local`, 'subdir'],
      ['/nodes/{node}/tasks/{upid}', `${node.path}/tasks/${encodeURIComponent(upid)}`, 'name'],
    ];
    for (const [template, path, key] of directories) {
      const rows = await admin.get<Record<string, string>[]>(path);
      expect([path, rows.map((row) => row[key])]).toEqual([path, subpathsOf(template)]);
    }
    await admin.run('DELETE', qemu('/snapshot/before'));
  });
});

describe('cluster and node', () => {
  test('reports the status, version and time', async () => {
    const status = await admin.get<Record<string, unknown>[]>('/cluster/status');
    expect(status).toEqual([expect.objectContaining({ type: 'node', name: node.name, online: 1, local: 1 })]);
    const { version, release } = await admin.get<{ version: string; release: string }>('/version');
    expect(await admin.get(`${node.path}/version`)).toMatchObject({ version, release });
    const { time, localtime } = await admin.get<{ time: number; localtime: number }>(`${node.path}/time`);
    expect(Math.abs(time - Date.now() / 1000)).toBeLessThan(60);
    expect(time - localtime).toBe(new Date().getTimezoneOffset() * 60);
  });

  test("updates the node's DNS settings and hosts file", async () => {
    const dns = { search: 'example.org', dns1: '192.0.2.53', dns2: '2001:db8::53' };
    await admin.call('PUT', `${node.path}/dns`, dns);
    expect(await admin.get(`${node.path}/dns`)).toEqual(dns);
    await admin.call('PUT', `${node.path}/dns`, { search: 'example.org', dns1: '192.0.2.54' });
    expect(await admin.get(`${node.path}/dns`)).toEqual({ search: 'example.org', dns1: '192.0.2.54' });
    await admin.call('POST', `${node.path}/hosts`, { data: '127.0.0.1 localhost' });
    const { data, digest } = await admin.get<{ data: string; digest: string }>(`${node.path}/hosts`);
    expect(data).toBe('127.0.0.1 localhost\n');
    await admin.call('POST', `${node.path}/hosts`, { data: '127.0.0.1 localhost\n::1 localhost\n', digest });
    await expect(admin.call('POST', `${node.path}/hosts`, { data: 'older', digest })).rejects.toThrow(
      'detected modified configuration',
    );
  });

  test('lists a bridge only for users who may use it or one of its VLANs', async () => {
    const userid = 'network@pve';
    await admin.call('POST', '/access/users', { userid, password: 'a-long-password' });
    const session = await logIn(node.url, userid, 'a-long-password');
    const bridges = async (who: ApiSession) => {
      const rows = await who.get<{ iface: string }[]>(`${node.path}/network`, { type: 'any_bridge' });
      return rows.map(({ iface }) => iface);
    };
    const grant = (path: string, remove = 0) =>
      admin.call('PUT', '/access/acl', { path, roles: 'PVESDNUser', users: userid, delete: remove });
    expect(await bridges(admin)).toEqual(['vmbr0']);
    expect(await bridges(session)).toEqual([]);
    for (const path of ['/sdn/zones/localnetwork/vmbr0/7', '/sdn/zones/localnetwork']) {
      await grant(path);
      expect(await bridges(session)).toEqual(['vmbr0']);
      await grant(path, 1);
    }
    await grant('/sdn/zones/localnetwork/vmbr1/7');
    expect(await bridges(session)).toEqual([]);
    session.close();
  });

  test('returns metric time series for the node and a guest', async () => {
    await admin.run('POST', qemu('/status/start'));
    const latestSample = (path: string) =>
      waitFor(
        async () => {
          const points = await admin.get<Record<string, number>[]>(`${path}/rrddata`, { timeframe: 'hour' });
          return points.at(-1);
        },
        { timeout: 30, every: 500, what: `a measurement of ${path}` },
      );
    expect((await latestSample(node.path)).memtotal).toBeGreaterThan(0);
    const point = await latestSample(qemu());
    expect(point.time).toBeGreaterThan(Date.now() / 1000 - 600);
    expect(point.maxmem).toBe(32 * 1024 ** 2);
    await admin.run('POST', qemu('/status/stop'));
  });

  test('renders metrics as a PNG graph', async () => {
    for (const [path, ds] of [
      [qemu(), 'cpu,mem'],
      [node.path, 'loadavg'],
    ] as const) {
      const query = `ds=${ds}&timeframe=hour`;
      const picture = await admin.client.send(`/api2/png${path}/rrd?${query}`, { headers: admin.headers });
      expect(picture.headers['content-type']).toBe('image/png');
      expect(picture.body.subarray(1, 4).toString()).toBe('PNG');
      expect(picture.body.length).toBeGreaterThan(1000);
      const { filename } = await admin.get<{ filename: string }>(`${path}/rrd`, { ds, timeframe: 'hour' });
      // The graph is rendered again and may contain one more sample, so it cannot be compared byte by byte.
      const file = await readFile(filename);
      expect(file.subarray(1, 4).toString()).toBe('PNG');
      expect(file.length).toBeGreaterThan(1000);
    }
    const unknown = await admin.request('GET', qemu('/rrd'), { ds: 'moon', timeframe: 'hour' });
    expect(unknown.body.toString()).toContain("unknown data source 'moon'");
    const config = await admin.client.send(`/api2/png${qemu('/config')}`, { headers: admin.headers });
    expect(config.status).toBe(501);
  });
});

describe('access', () => {
  test("lists realms before login, and sets a realm's comment and default flag", async () => {
    const anonymous = await admin.client.send('/api2/json/access/domains', { method: 'GET' });
    expect(anonymous.body.toString()).toContain('"pve"');
    const { digest } = await admin.get<{ digest: string }>('/access/domains/pve');
    await admin.call('PUT', '/access/domains/pve', { comment: '旅館', default: 1, digest });
    expect(await admin.get('/access/domains/pve')).toMatchObject({
      type: 'pve',
      comment: '旅館',
      default: 1,
    });
    const stale = await admin.request('PUT', '/access/domains/pve', { comment: 'x', digest });
    expect(stale.reason).toMatch(/^detected modified configuration/);
    const rows = await admin.get<{ realm: string; default?: number }[]>('/access/domains');
    expect(rows.filter((row) => row.default === 1).map((row) => row.realm)).toEqual(['pve']);
    await admin.call('PUT', '/access/domains/pve', { delete: 'default,comment' });
  });

  test('returns effective permissions, changes a password and verifies a console ticket', async () => {
    const login = { userid: 'guest@pve', password: 'first-password' };
    await admin.call('POST', '/access/users', login);
    await admin.call('PUT', '/access/acl', { path: '/vms/100', roles: 'PVEVMUser', users: login.userid });
    const all = await admin.get<Record<string, Record<string, number>>>('/access/permissions', {
      userid: login.userid,
    });
    expect(all['/vms/100']).toMatchObject({ 'VM.Console': 1 });
    expect(all['/storage'] ?? {}).toEqual({});
    await admin.call('PUT', '/access/password', {
      userid: login.userid,
      password: 'other-password',
      'confirmation-password': await node.adminPassword(),
    });
    await expect(logIn(node.url, login.userid, login.password)).rejects.toThrow(/401/);
    const session = await logIn(node.url, login.userid, 'other-password');
    await admin.run('POST', qemu('/status/start'));
    const { ticket, port } = await session.call<{ ticket: string; port: string }>('POST', qemu('/vncproxy'), {
      websocket: 1,
    });
    const check = (params: Record<string, string>) =>
      session.request('POST', '/access/vncticket', {
        authid: login.userid,
        vncticket: ticket,
        path: '/vms/100',
        privs: 'VM.Console',
        port,
        ...params,
      });
    expect((await check({})).status).toBe(200);
    expect((await check({ path: '/vms/101' })).status).not.toBe(200);
    expect((await check({ authid: 'admin@pve' })).status).not.toBe(200);
    session.close();
    await admin.run('POST', qemu('/status/stop'));
  });
});

describe('storage', () => {
  test('returns the file name, size and MIME type of a URL', async () => {
    const url = 'http://127.0.0.1:8080/Debian%2012.txt';
    const found = await admin.get(`${node.path}/query-url-metadata`, { url });
    expect(found).toEqual({ filename: 'Debian 12.txt', size: 4096, mimetype: 'text/plain' });
    const missing = await admin.request('GET', `${node.path}/query-url-metadata`, { url: `${url}x` });
    expect([missing.status, missing.body.toString()]).toEqual([400, expect.stringMatching(/404/)]);
  });

  test("returns the storage status and a volume's details and path, and copies the volume", async () => {
    const state = await admin.get<{ total: number; avail: number }>(`${node.path}/storage/local/status`);
    expect(state.total).toBeGreaterThan(state.avail);
    const { scsi0 = '' } = await admin.get<Record<string, string>>(qemu('/config'));
    const [volid = ''] = scsi0.split(',');
    const content = `${node.path}/storage/local/content`;
    const info = await admin.get<{ path: string; format: string; size: number }>(`${content}/${volid}`);
    expect(info).toMatchObject({ format: 'qcow2', size: 1024 ** 3 });
    expect((await node.cli('pvesm', 'path', volid)).stdout.trim()).toBe(info.path);
    const copy = 'local:100/vm-100-copy.qcow2';
    await node.cli('pvesh', 'create', `${content}/${volid}`, '--target', copy);
    const volumes = await admin.get<{ volid: string }[]>(content, { content: 'images', vmid: 100 });
    expect(volumes.map((volume) => volume.volid).sort()).toEqual([copy, volid].sort());
    await admin.call('DELETE', `${content}/${copy}`);
  });
});
