/**
 * Tests a client of one node that works with the guests and storages of another node: consoles, files, tasks
 * and logins.
 */
import { createHash, randomBytes } from 'node:crypto';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { loadCertificate } from '../../../packages/server/src/cluster/pki/node-certificate.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { ApiSession, logIn, tokenSession } from '../../support/node/api-session.ts';
import { openTerminal, rfbGreeting } from '../../support/vm/console-client.ts';

interface Row {
  readonly id: string;
  readonly status?: string;
  readonly reason?: string;
}

const waitOptions = { timeout: 60_000, interval: 100 };

describe('client connected to one cluster node', () => {
  const nodes = clusterNodes(2);
  const [entryNode, remoteNode] = nodes as [ClusterNode, ClusterNode];
  const urlOf = ({ address }: ClusterNode) => `https://${address}:8006`;
  const shared = `${entryNode.data}-shared`;
  let admin: ApiSession;

  beforeAll(async () => {
    await Promise.all(nodes.map((node) => node.up()));
    await entryNode.cli('pvecm', 'create', 'test');
    await joinCluster(remoteNode, entryNode);
    const password = readFileSync(join(entryNode.data, 'initial-admin-password'), 'utf8').trim();
    admin = await logIn(urlOf(entryNode), 'admin@pve', password);
    await vi.waitFor(async () => {
      const rows = await admin.get<Row[]>('/cluster/resources', { type: 'node' });
      expect(rows.map(({ status }) => status)).toEqual(['online', 'online']);
    }, waitOptions);
  });
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(shared, { recursive: true, force: true });
  });

  test('opens the VNC and serial consoles of a guest on another node', async () => {
    const hardware = { vmid: 200, memory: 32, serial0: 'socket', acpi: false };
    await admin.run('POST', '/nodes/pve2/qemu', hardware);
    await admin.run('POST', '/nodes/pve2/qemu/200/status/start');
    expect(await rfbGreeting(admin, '/nodes/pve2/qemu/200')).toMatch(/^RFB 003/);
    const serial = await openTerminal(admin, '/nodes/pve2/qemu/200');
    serial.close();
    await expect(openTerminal(admin, '/nodes/pve2/qemu/201')).rejects.toThrow('does not exist');
    await admin.run('POST', '/nodes/pve2/qemu/200/status/stop');
  });

  test('undoes the change and the removal of a guest on another node', async () => {
    await admin.run('POST', '/nodes/pve2/qemu', { vmid: 210, memory: 32, scsi0: 'local:1' });
    await remoteNode.cli('qm', 'set', '210', '--memory', '48');
    await remoteNode.cli('qm', 'destroy', '210');
    for (const memory of ['48', '32']) {
      await entryNode.cli('ryokan', 'undo', '--yes');
      expect(await admin.get('/nodes/pve2/qemu/210/config')).toMatchObject({ memory });
    }
    await admin.run('DELETE', '/nodes/pve2/qemu/210', { permanent: 1 });
  });

  test('uploads a file to a storage on another node and downloads the task log', async () => {
    const content = Buffer.alloc(3_000_000, 'iso');
    const checksum = createHash('sha256').update(content).digest('hex');
    const path = '/nodes/pve2/storage/local/upload';
    const fields = { content: 'iso', checksum, 'checksum-algorithm': 'sha256' };
    const answer = await admin.upload(path, 'far.iso', content, fields);
    expect(answer.status).toBe(200);
    const { data } = JSON.parse(answer.body.toString()) as { data: string };
    expect((await admin.waitForTask(data)).exitstatus).toBe('OK');
    expect(readFileSync(join(remoteNode.data, 'storage/template/iso/far.iso')).equals(content)).toBe(true);
    const log = `/nodes/pve2/tasks/${encodeURIComponent(data)}/log`;
    const download = await admin.request('GET', log, { download: true });
    expect(download.headers['content-type']).toContain('text/plain');
    expect(download.body.toString()).toContain('far.iso');
    const refused = await admin.upload(path, 'far.txt', content, { content: 'iso' });
    expect(refused.status).toBe(400);
  });

  test('lists the tasks of all nodes', async () => {
    await vi.waitFor(async () => {
      const tasks = await admin.get<{ type: string; node: string; status?: string }[]>('/cluster/tasks');
      expect(tasks.find(({ type }) => type === 'qmstop')).toMatchObject({ node: 'pve2', status: 'OK' });
    }, waitOptions);
  });

  test('is authenticated on every node by ticket and by token', async () => {
    const there = new ApiSession(urlOf(remoteNode), admin.headers);
    const options = { comment: 'from near' };
    await there.call('POST', '/pools', { poolid: 'everywhere', ...options });
    expect(await admin.get('/pools/everywhere')).toMatchObject(options);
    const token = await there.call<{ value: string }>('POST', '/access/users/admin@pve/token/test', {
      privsep: false,
    });
    const Authorization = `PVEAPIToken=admin@pve!test=${token.value}`;
    for (const node of nodes) {
      const byToken = new ApiSession(urlOf(node), { Authorization });
      expect(await byToken.get('/nodes/pve1/version')).toBeTruthy();
      expect(await byToken.get('/nodes/pve2/version')).toBeTruthy();
    }
  });

  test('copies a disk and moves a backup to another node', async () => {
    const local = '/nodes/pve1/storage/local/content';
    const disk = await admin.call<string>('POST', local, { vmid: 300, filename: '', size: '8M' });
    const file = disk.slice('local:'.length);
    const [here, there] = [entryNode, remoteNode].map(({ data }) => join(data, 'storage'));
    await run('qemu-io', ['-f', 'qcow2', '-c', 'write -q -P 5 1M 64k', `${here}/images/${file}`]);
    await admin.run('POST', `${local}/${file}`, { target: disk, target_node: 'pve2' });
    await run('qemu-img', ['compare', `${here}/images/${file}`, `${there}/images/${file}`]);

    const backup = 'backup/vzdump-qemu-300-2026_01_31-10_20_30.vma';
    writeFileSync(`${here}/dump/${backup.slice(7)}`, 'backup');
    await admin.call('PUT', `${local}/${backup}`, { notes: 'first\nsecond' });
    await admin.run('POST', `${local}/${backup}`, {
      target: `local:${backup}`,
      target_node: 'pve2',
      delete: true,
    });
    const copy = await admin.get(`/nodes/pve2/storage/local/content/${backup}`);
    expect(copy).toMatchObject({ notes: 'first\nsecond', size: 6 });
    await expect(admin.get(`${local}/${backup}`)).rejects.toThrow('does not exist');
  });

  test('backs up a guest that migrates to another node while it is queued for backup', async () => {
    const [path, there] = ['/nodes/pve1', '/nodes/pve2'];
    await admin.run('POST', `${path}/qemu`, { vmid: 301, memory: 32, scsi0: 'local:0.1,format=raw' });
    await admin.run('POST', `${path}/qemu`, { vmid: 302, memory: 32 });
    const disk = join(entryNode.data, 'storage/images/301/vm-301-disk-0.raw');
    writeFileSync(disk, randomBytes(12_000_000), { flag: 'r+' });
    const params = { vmid: '301,302', storage: 'local', compress: '0', bwlimit: 3000, protected: true };
    const upid = await admin.call<string>('POST', `${path}/vzdump`, params);
    await vi.waitFor(async () => {
      expect((await admin.get<{ lock?: string }>(`${path}/qemu/301/config`)).lock).toBe('backup');
    }, waitOptions);
    await admin.run('POST', `${path}/qemu/302/migrate`, { target: 'pve2' });
    expect((await admin.waitForTask(upid)).exitstatus).toBe('OK');
    const backups = (node: string, vmid: number) =>
      admin.get<Row[]>(`${node}/storage/local/content`, { content: 'backup', vmid });
    expect(await backups(path, 301)).toHaveLength(1);
    await vi.waitFor(
      async () => expect(await backups(there, 302)).toMatchObject([{ protected: 1 }]),
      waitOptions,
    );
  });

  test('clones a template to another node if its disk is shared', async () => {
    await entryNode.cli(
      'pvesm',
      'add',
      'dir',
      'both',
      '--path',
      shared,
      '--shared',
      '1',
      '--content',
      'images',
    );
    await admin.run('POST', '/nodes/pve1/qemu', { vmid: 400, memory: 32, scsi0: 'both:0.01' });
    await admin.run('POST', '/nodes/pve1/qemu/400/template');
    const clone = (params: object) =>
      admin.run('POST', '/nodes/pve1/qemu/400/clone', { newid: 401, ...params });
    await expect(clone({ target: 'pve9' })).rejects.toThrow("no such node 'pve9'");
    await expect(clone({ target: 'pve2', full: true, storage: 'local' })).rejects.toThrow('is not shared');
    await clone({ target: 'pve2' });
    const config = await admin.get<Record<string, string>>('/nodes/pve2/qemu/401/config');
    expect(config.scsi0).toContain('vm-401-disk-0');
    expect(config.lock).toBeUndefined();
  });

  test("runs bulk actions with the caller's permissions on every node", async () => {
    await admin.call('POST', '/access/roles', { roleid: 'Mover', privs: 'VM.Migrate,VM.Audit' });
    await admin.call('POST', '/access/users', { userid: 'mover@pve' });
    await admin.call('PUT', '/access/acl', { path: '/vms', users: 'mover@pve', roles: 'Mover' });
    const { value } = await admin.call<{ value: string }>('POST', '/access/users/mover@pve/token/api', {
      privsep: false,
    });
    const mover = tokenSession(urlOf(entryNode), `mover@pve!api=${value}`);
    const migrate = async (vms: string, target: string) =>
      mover.waitForTask(
        await mover.call<string>('POST', '/cluster/bulk-action/guest/migrate', { vms, target }),
      );
    for (const [vmid, node, target] of [['410', 'pve1', 'pve2'] as const, ['411', 'pve2', 'pve1'] as const]) {
      await admin.run('POST', `/nodes/${node}/qemu`, { vmid, memory: 32, scsi0: 'local:0.01' });
      expect((await migrate(vmid, target)).log.join('\n')).toContain('Permission check failed');
      expect(await admin.get(`/nodes/${node}/qemu/${vmid}/config`)).toHaveProperty('scsi0');
    }
    expect((await migrate('401', 'pve1')).exitstatus).toBe('OK');
    mover.close();
  });

  test('keeps the graphs of a guest that has moved to another node', async () => {
    await admin.run('POST', '/nodes/pve2/qemu/200/status/start');
    const points = (node: string) =>
      admin.get<object[]>(`/nodes/${node}/qemu/200/rrddata`, { timeframe: 'day' });
    await vi.waitFor(async () => expect(await points('pve2')).not.toEqual([]), waitOptions);
    const [trend] = await admin.get<{ cpu: unknown[] }[]>('/cluster/trends', { vmids: '200' });
    expect(trend?.cpu).toContainEqual(expect.any(Number));
    await admin.run('POST', '/nodes/pve2/qemu/200/status/stop');
    await admin.run('POST', '/nodes/pve2/qemu/200/migrate', { target: 'pve1' });
    expect(await points('pve1')).not.toEqual([]);
  });

  test('stays reachable in both directions after its certificate has changed', async () => {
    const folder = join(remoteNode.data, 'other-pki');
    const { fingerprint } = await loadCertificate(folder, 'pve2');
    for (const name of ['node.key', 'node.pem'])
      copyFileSync(join(folder, name), join(remoteNode.data, 'pki', name));
    await vi.waitFor(async () => {
      expect(await admin.get('/nodes')).toContainEqual(
        expect.objectContaining({ node: 'pve2', status: 'online', ssl_fingerprint: fingerprint }),
      );
      await admin.get('/nodes/pve2/status');
    }, waitOptions);
    await admin.run('POST', '/nodes/pve2/qemu/302/migrate', { target: 'pve1' });
  });

  test('lists the tasks of the other node and each configuration change once in the timeline', async () => {
    await admin.run('POST', '/nodes/pve2/qemu', { vmid: 990, memory: 64 });
    await vi.waitFor(async () => {
      expect(await admin.get('/cluster/timeline', { vmid: 990 })).toMatchObject({
        entries: [
          { changes: expect.arrayContaining(['+memory: 64']) },
          { text: 'VM 990 was created', user: 'admin@pve' },
          { text: 'qmcreate 990: OK', node: 'pve2' },
        ],
        missing: [],
      });
    }, waitOptions);
  });

  test('sees within 5 s that a node is offline, and gets the reason when a request to it fails', async () => {
    await remoteNode.kill('daemon');
    const begin = performance.now();
    const expectOffline = async () => {
      const rows = await admin.get<Row[]>('/cluster/resources', { type: 'node' });
      expect(rows).toContainEqual(
        expect.objectContaining({ id: 'node/pve2', status: 'offline', reason: 'stopped' }),
      );
    };
    await vi.waitFor(expectOffline, { timeout: 5000, interval: 50 });
    expect(performance.now() - begin).toBeLessThan(5000);
    expect(await admin.get('/nodes')).toContainEqual(
      expect.objectContaining({ node: 'pve2', status: 'offline' }),
    );
    const answer = await admin.request('GET', '/nodes/pve2/status');
    expect([answer.status, answer.reason]).toEqual([595, expect.stringContaining('cannot be reached')]);
    expect(await admin.get('/cluster/timeline')).toMatchObject({ missing: ['pve2'] });
  });
});
