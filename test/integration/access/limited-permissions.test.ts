/**
 * Tests users with limited permissions who attempt operations that those permissions do not cover.
 *
 * @module-tag safety
 */
import { request as httpsRequest } from 'node:https';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type ApiSession, logIn, tokenSession } from '../../support/node/api-session.ts';
import { multipartOf, type Parameters } from '../../support/node/http-client.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';

let node: TestNode;
let admin: ApiSession;
/** PVEVMUser on guest 300 (console, power, CD-ROM, cloud-init), PVEDatastoreUser on `local`. */
let user: ApiSession;
/** PVEVMAdmin on all guests, PVEDatastoreUser on `local`. */
let operator: ApiSession;
const sessions: ApiSession[] = [];

async function makeUser(userid: string, acls: readonly (readonly [string, string])[]): Promise<ApiSession> {
  const password = 'a-long-password';
  await admin.call('POST', '/access/users', { userid, password });
  for (const [path, roles] of acls) await admin.call('PUT', '/access/acl', { path, roles, users: userid });
  const session = await logIn(node.url, userid, password);
  sessions.push(session);
  return session;
}

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 300,
    memory: 32,
    scsi0: 'local:1',
    ide2: 'none,media=cdrom',
    serial0: 'socket',
  });
  await admin.run('POST', `${node.path}/qemu`, { vmid: 301, memory: 32, scsi0: 'local:1' });
  user = await makeUser('user@pve', [
    ['/vms/300', 'PVEVMUser'],
    ['/storage/local', 'PVEDatastoreUser'],
  ]);
  operator = await makeUser('operator@pve', [
    ['/vms', 'PVEVMAdmin'],
    ['/storage/local', 'PVEDatastoreUser'],
  ]);
});
afterAll(async () => {
  for (const session of sessions) session.close();
  await node?.stop();
});

const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const config = (vmid: number) => admin.get<Record<string, string>>(qemu(vmid, '/config'));
const put = (session: ApiSession, vmid: number, values: Parameters) =>
  session.request('PUT', qemu(vmid, '/config'), values);
const taskPath = (upid: string) => `${node.path}/tasks/${encodeURIComponent(upid)}`;

describe('tasks', () => {
  test("stopping a user's own console task closes the console without killing the daemon", async () => {
    await user.run('POST', qemu(300, '/status/start'));
    const daemon = await node.daemonPid();
    const { upid } = await user.call<{ upid: string }>('POST', qemu(300, '/termproxy'));
    await user.call('DELETE', taskPath(upid));
    expect((await user.waitForTask(upid, 5)).exitstatus).toBe('interrupted by signal');
    await sleep(1000);
    expect(await node.daemonPid()).toBe(daemon);
    expect((await admin.request('GET', '/version')).status).toBe(200);
    await user.run('POST', qemu(300, '/status/stop'));
  });

  test('a privilege-separated token cannot see or stop the tasks of its user', async () => {
    const { value } = await admin.call<{ value: string }>('POST', '/access/users/user@pve/token/t1', {
      privsep: 1,
    });
    const token = tokenSession(node.url, `user@pve!t1=${value}`);
    sessions.push(token);
    const upid = await user.call<string>('POST', qemu(300, '/status/start'));
    await user.waitForTask(upid);
    expect((await token.request('GET', `${taskPath(upid)}/log`)).status).toBe(403);
    expect((await token.request('DELETE', taskPath(upid))).status).toBe(403);
    expect(await token.get(`${node.path}/tasks`, { source: 'all' })).toEqual([]);
    expect(await token.get('/cluster/tasks')).toEqual([]);
    await user.run('POST', qemu(300, '/status/stop'));
  });

  test("the task list contains only the caller's own tasks", async () => {
    const { upid } = await admin.run('POST', qemu(301, '/config'), { name: 'other' });
    const visible = await user.get<{ upid: string; user: string }[]>('/cluster/tasks');
    expect(visible.map((task) => task.upid)).not.toContain(upid);
    expect(new Set(visible.map((task) => task.user))).toEqual(new Set(['user@pve']));
  });
});

test('only administrators can use skiplock', async () => {
  const refused = await operator.request('POST', qemu(301, '/status/start'), { skiplock: 1 });
  expect([refused.status, refused.reason]).toEqual([403, 'Permission check failed (/, Sys.Modify)']);
});

describe('visibility', () => {
  test('node metrics require Sys.Audit, also in the event stream', async () => {
    const [row] = await user.get<Record<string, unknown>[]>('/cluster/resources', { type: 'node' });
    expect(row).toMatchObject({ type: 'node', status: 'online' });
    expect(Object.keys(row ?? {})).not.toContain('maxmem');
    const [adminRow] = await admin.get<Record<string, unknown>[]>('/cluster/resources', { type: 'node' });
    expect(adminRow?.maxmem).toBeTypeOf('number');
    const stream = events(user);
    await waitFor(() => /"type":"node"/.test(stream.text()), { timeout: 25, what: 'a row of the node' });
    expect(stream.text()).not.toContain('maxmem');
    stream.end();
  }, 40_000);

  test('datacenter options other than the UI settings require Sys.Audit', async () => {
    await admin.call('PUT', '/cluster/options', {
      http_proxy: 'http://me:secret@proxy.test:3128',
      language: 'ja',
    });
    const visible = await user.get<Record<string, string>>('/cluster/options');
    expect(visible.language).toBe('ja');
    expect(JSON.stringify(visible)).not.toContain('secret');
    expect((await admin.get<Record<string, string>>('/cluster/options')).http_proxy).toContain('secret');
    await admin.call('PUT', '/cluster/options', { delete: 'http_proxy,language' });
  });

  test('the cloud-init password is masked for every user', async () => {
    await admin.call('PUT', qemu(300, '/config'), { cipassword: 'opensesame' });
    expect((await config(300)).cipassword).toBe('**********');
    const pending = await admin.get<{ key: string; value?: string }[]>(qemu(300, '/pending'));
    expect(pending.find((row) => row.key === 'cipassword')?.value).toBe('**********');
    await admin.run('POST', `${node.path}/qemu`, { vmid: 305, memory: 32, cipassword: 'opensesame' });
    expect((await config(305)).cipassword).toBe('**********');
    await admin.run('DELETE', qemu(305));
    const files = await node.cli('pvesh', 'get', qemu(300, '/config'), '--output-format', 'json');
    expect(files.stdout).not.toContain('opensesame');
  });
});

/** Opens the event stream for a session. */
function events(session: ApiSession): { text(): string; ended(): boolean; end(): void } {
  let text = '';
  let ended = false;
  const stream = httpsRequest(`${node.url}/api2/json/cluster/events`, {
    rejectUnauthorized: false,
    headers: { ...session.headers },
  });
  stream.on('response', (response) => {
    response.on('data', (chunk: Buffer) => {
      text += chunk.toString();
    });
    response.on('close', () => {
      ended = true;
    });
  });
  stream.on('error', () => {});
  stream.end();
  return { text: () => text, ended: () => ended, end: () => void stream.destroy() };
}

describe('events', () => {
  test('omits guests that the user may no longer see, and closes the stream of a disabled user', async () => {
    const revokedUser = await makeUser('gone@pve', [['/vms/300', 'PVEVMUser']]);
    const stream = events(revokedUser);
    await waitFor(() => stream.text().includes('hello'), { timeout: 5, what: 'the stream' });
    await admin.call('PUT', qemu(300, '/config'), { name: 'seen' });
    await waitFor(() => stream.text().includes('"name":"seen"'), { timeout: 5, what: 'the event' });
    await admin.call('PUT', '/access/acl', {
      path: '/vms/300',
      roles: 'PVEVMUser',
      users: 'gone@pve',
      delete: 1,
    });
    await admin.call('PUT', qemu(300, '/config'), { name: 'unseen' });
    await sleep(300);
    expect(stream.text()).not.toContain('unseen');
    expect(stream.ended()).toBe(false);
    await admin.call('PUT', '/access/users/gone@pve', { enable: 0 });
    await waitFor(() => stream.ended(), { timeout: 3, what: 'the end of the stream' });
    stream.end();
  });
});

describe('configuration', () => {
  test('the CD-ROM privilege does not allow adding, removing or replacing a disk', async () => {
    const { scsi0 = '' } = await config(300);
    expect((await put(user, 300, { ide2: 'none,media=cdrom' })).status).toBe(200);
    expect((await put(user, 300, { scsi0: 'none,media=cdrom' })).status).toBe(403);
    expect((await put(user, 300, { scsi0: `${scsi0.split(',')[0]},media=cdrom` })).status).toBe(403);
    expect((await put(user, 300, { delete: 'scsi0' })).status).toBe(403);
    expect((await put(user, 300, { ide2: 'local:1' })).status).toBe(403);
    expect((await config(300)).scsi0).toBe(scsi0);
  });

  test('only root can replace a host device that root has attached', async () => {
    await node.cli('qm', 'set', '301', '--serial0', '/dev/ttyS9', '--usb0', '1234:5678');
    expect((await put(operator, 301, { serial0: 'socket' })).status).toBe(403);
    expect((await put(operator, 301, { usb0: 'spice' })).status).toBe(403);
    expect((await put(operator, 301, { usb1: 'spice,mapping=x1' })).status).toBe(403);
    expect((await put(operator, 301, { usb1: 'spice' })).status).toBe(200);
    await node.cli('qm', 'set', '301', '--delete', 'serial0,usb0,usb1');
  });

  test.each([
    ['args', '-device x'],
    ['hookscript', 'local:snippets/x.sh'],
    ['hostpci0', '0000:01:00.0'],
    ['serial1', '/dev/ttyS0'],
    ['parallel0', '/dev/parport0'],
    ['usb0', '1234:5678'],
    ['virtiofs0', 'x1'],
    ['lock', 'backup'],
    ['ivshmem', 'size=1,name=301'],
    ['arch', 'x86_64'],
    ['hugepages', '2'],
    ['scsi1', '/dev/sda'],
    ['cdrom', '/etc/shadow'],
    ['ide3', '/etc/shadow,media=cdrom'],
    ['ide3', 'cdrom,media=cdrom'],
    ['scsi1', 'local:0,import-from=/etc/shadow'],
  ])('only root can set %s=%s, which gives access to the host', async (key, value) => {
    const values = { [key]: value };
    expect((await put(operator, 301, values)).status).toBe(403);
    expect((await operator.request('POST', qemu(301, '/config'), values)).status).toBe(403);
    const created = await operator.request('POST', `${node.path}/qemu`, { vmid: 399, ...values });
    expect(created.status).toBe(403);
  });

  test("another guest's disk cannot be attached without permission on that guest", async () => {
    const tenant = await makeUser('tenant@pve', [
      ['/vms/301', 'PVEVMAdmin'],
      ['/vms/398', 'PVEVMAdmin'],
      ['/storage/local', 'PVEDatastoreUser'],
    ]);
    const volume = (await config(300)).scsi0?.split(',')[0] ?? '';
    const before = await config(301);
    for (const values of [
      { scsi1: volume },
      { unused1: volume },
      { ide3: `${volume},media=cdrom` },
      { scsi1: `local:301/../300/${volume.split('/')[1]}` },
    ]) {
      expect([400, 403]).toContain((await put(tenant, 301, values)).status);
      const created = await tenant.request('POST', `${node.path}/qemu`, { vmid: 398, ...values });
      const status = created.status === 200 ? await tenant.waitForTask(dataOf(created.body)) : undefined;
      expect([400, 403, 'failed']).toContain(
        status && status.exitstatus !== 'OK' ? 'failed' : created.status,
      );
    }
    expect(await config(301)).toEqual(before);
    const copied = await put(operator, 301, { scsi1: `local:0,import-from=${volume}` });
    expect(copied.status).toBe(200);
    await operator.call('PUT', qemu(301, '/unlink'), { idlist: 'scsi1', force: 1 });
    expect((await put(operator, 301, { scsi1: 'none,import-from=local:iso/x.iso' })).status).toBe(400);
  });

  test('an import image can be copied but not attached, since guests would write to it', async () => {
    const upload = await admin.upload(
      `${node.path}/storage/local/upload`,
      'shared.raw',
      Buffer.alloc(1024 * 1024),
      { content: 'import' },
    );
    await admin.waitForTask(dataOf(upload.body));
    expect((await put(operator, 301, { scsi1: 'local:import/shared.raw' })).status).toBe(400);
    expect((await put(operator, 301, { scsi1: 'local:0,import-from=local:import/shared.raw' })).status).toBe(
      200,
    );
  });

  test('a volume cannot be attached twice', async () => {
    const volume = (await config(301)).scsi0?.split(',')[0] ?? '';
    expect((await put(operator, 301, { virtio0: volume })).status).toBe(400);
    expect((await put(operator, 301, { ide3: `${volume},media=cdrom` })).status).toBe(400);
  });

  test('resizing works only on disks and requires the storage permission and free space', async () => {
    const iso = await admin.upload(`${node.path}/storage/local/upload`, 'a.iso', Buffer.alloc(2048 * 20), {
      content: 'iso',
    });
    await admin.waitForTask(dataOf(iso.body));
    await admin.call('PUT', qemu(300, '/config'), { ide2: 'local:iso/a.iso,media=cdrom' });
    const end = await operator.request('PUT', qemu(300, '/resize'), { disk: 'ide2', size: '1G' });
    expect(end.status).toBe(400);
    const noStorageUser = await makeUser('poor@pve', [['/vms', 'PVEVMAdmin']]);
    expect(
      (await noStorageUser.request('PUT', qemu(300, '/resize'), { disk: 'scsi0', size: '2G' })).status,
    ).toBe(403);
    const huge = await operator.request('PUT', qemu(300, '/resize'), { disk: 'scsi0', size: '900T' });
    expect([huge.status, huge.reason]).toEqual([500, expect.stringMatching(/does not fit/)]);
  });

  test('line breaks in values cannot inject lines into the config', async () => {
    const attempts = {
      name: 'a\nargs: -x',
      tags: 'a\nargs: -x',
      description: 'fine\nargs: -x\n[PENDING]',
      searchdomain: 'a\nargs: -x',
      ciuser: 'a\rargs: -x',
      smbios1: 'uuid=1\nargs: -x',
    };
    for (const [key, value] of Object.entries(attempts)) await put(operator, 301, { [key]: value });
    const after = await config(301);
    expect(after.args).toBeUndefined();
    expect(after.description).toBe('fine\nargs: -x\n[PENDING]');
  });
});

test('permissions on a deleted guest do not carry over to a new guest with the same VMID', async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 310, memory: 32 });
  const former = await makeUser('former@pve', [['/vms/310', 'PVEVMAdmin']]);
  expect((await former.request('GET', qemu(310, '/config'))).status).toBe(200);
  await former.run('DELETE', qemu(310));
  await admin.run('POST', `${node.path}/qemu`, { vmid: 310, memory: 32 });
  expect((await former.request('GET', qemu(310, '/config'))).status).toBe(403);
});

const dataOf = (body: Buffer): string => (JSON.parse(body.toString()) as { data: string }).data;

test('an upload ignores a tmpfilename supplied by the client', async () => {
  const uploader = await makeUser('uploader@pve', [['/storage/local', 'PVEDatastoreAdmin']]);
  const { contentType, body } = multipartOf(
    { content: 'iso', tmpfilename: '/etc/passwd' },
    { field: 'filename', fileName: 'b.iso', content: Buffer.alloc(4096) },
  );
  const spool = `${node.dataDir}/spool/pveupload-other`;
  const answer = await uploader.client.send(
    `/api2/json${node.path}/storage/local/upload?tmpfilename=${encodeURIComponent(spool)}`,
    { method: 'POST', headers: { ...uploader.headers, 'Content-Type': contentType }, body },
  );
  expect([answer.status, answer.reason]).toEqual([200, 'OK']);
  expect((await uploader.waitForTask(dataOf(answer.body))).exitstatus).toMatch(/^(OK|WARNINGS)/);
});
