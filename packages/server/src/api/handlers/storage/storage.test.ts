import { link, mkdir, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { Testbed } from './storage-testbed.ts';

const node = '/nodes/pve1';
const local = `${node}/storage/local`;
const content = `${local}/content`;

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make({
    'uploader@pve': { '/storage/local': ['Datastore.AllocateTemplate'] },
    'looker@pve': { '/storage/local': ['Datastore.Audit'] },
    'user@pve': {
      '/storage/local': ['Datastore.Audit', 'Datastore.AllocateSpace', 'Datastore.AllocateTemplate'],
      '/vms/100': ['VM.Config.Disk', 'VM.Backup'],
    },
    'keeper@pve': { '/storage/local': ['Datastore.Allocate'], '/storage': ['Datastore.Allocate'] },
    'nobody@pve': {},
  });
});
afterEach(() => bed.cleanup());

const rows = (data: unknown) => data as Record<string, unknown>[];
const volids = async (params: Record<string, unknown> = {}, user?: string) =>
  rows((await bed.call('GET', content, params, { user })).data).map((row) => row.volid);
const adopt = async (type: 'iso' | 'backup' | 'snippets', name: string) => {
  const path = join(bed.root, 'source');
  await writeFile(path, 'x');
  return bed.services.storage.adopt('local', type, name, path);
};

describe('storage definitions', () => {
  it('are listed and read with the types that clients expect', async () => {
    const list = rows((await bed.call('GET', '/storage')).data);
    expect(list).toHaveLength(1);
    expect(list[0]).toMatchObject({ storage: 'local', type: 'dir', path: join(bed.root, 'storage') });
    expect((await bed.call('GET', '/storage/local')).data).toEqual(list[0]);
    expect(await bed.call('GET', '/storage/nope')).toMatchObject({
      status: 500,
      reason: "storage 'nope' does not exist",
    });
    expect(rows((await bed.call('GET', '/storage', {}, { user: 'nobody@pve' })).data)).toEqual([]);
    expect(rows((await bed.call('GET', '/storage', { type: 'nfs' })).data)).toEqual([]);
  });

  it('can be created, updated and removed', async () => {
    // Use a path next to the data directory, because the data directory holds node state.
    const outside = `${bed.root}-extra`;
    const params = { type: 'dir', storage: 'extra', path: outside, content: 'iso;backup', shared: 1 };
    const created = await bed.call('POST', '/storage', params);
    expect(created.data).toEqual({ storage: 'extra', type: 'dir' });
    expect((await bed.call('GET', '/storage/extra')).data).toMatchObject({
      content: 'iso,backup',
      shared: 1,
    });
    expect(await readdir(outside)).toContain('template');
    expect(await bed.call('POST', '/storage', params)).toMatchObject({
      reason: "storage ID 'extra' already defined",
    });

    const digest = (await bed.call('GET', '/storage/extra')).data as { digest: string };
    const change = { content: 'iso,images', disable: true, delete: 'shared', digest: digest.digest };
    expect((await bed.call('PUT', '/storage/extra', change)).status).toBe(200);
    const changed = (await bed.call('GET', '/storage/extra')).data as Record<string, unknown>;
    expect(changed).toMatchObject({ content: 'iso,images', disable: 1 });
    expect(changed.shared).toBeUndefined();
    expect(await bed.call('PUT', '/storage/extra', { ...change, delete: '' })).toMatchObject({
      status: 500,
      reason: 'detected modified configuration - file changed by other user? Try again.',
    });
    expect((await bed.call('PUT', '/storage/extra', { delete: 'path' })).status).toBe(400);
    const days = { 'immutable-days': 7 };
    expect(await bed.call('PUT', '/storage/extra', days)).toMatchObject({
      status: 400,
      errors: { 'immutable-days': expect.stringContaining("also set 'deduplicate'") },
    });
    expect((await bed.call('PUT', '/storage/extra', { ...days, deduplicate: 1 })).status).toBe(200);

    expect((await bed.call('DELETE', '/storage/extra')).data).toBeNull();
    expect((await bed.call('DELETE', '/storage/extra')).reason).toBe("storage 'extra' does not exist");
    await rm(outside, { recursive: true });
  });

  it.each([
    [{ type: 'gluster' }, 'type', /supported: btrfs, cifs, dir/],
    [{ type: 'nfs' }, 'server', /missing/],
    [{ type: 'nfs', server: '192.0.2.1', export: '/x', path: '/home/x' }, 'path', /below/],
    [{ server: 'a b' }, 'server', /valid server/],
    [{ blocksize: '3k' }, 'blocksize', /power of two/],
    [{ path: undefined }, 'path', /missing/],
    [{ path: '/etc' }, 'path', /system/],
    [{ path: '/' }, 'path', /valid|system/],
    [{ path: '/tmp/../etc/x' }, 'path', /valid/],
    [{ path: 'relative' }, 'path', /valid/],
    [{ path: '/tmp/x\n\tcontent images' }, 'path', /valid/],
    [{ is_mountpoint: 'yes\ndir: evil' }, 'is_mountpoint', /control/],
    [{ content: 'isos' }, 'content', /content type/],
    [{ 'content-dirs': 'iso=../../etc' }, 'content-dirs', /folder/],
    [{ unknown: 1 }, 'unknown', /not defined/],
    [{ 'prune-backups': 'keep-some=1' }, 'prune-backups', /keep-some/],
    [{ sparse: 1 }, 'sparse', /type 'dir' do not have this option/],
    [{ content: 'none,iso' }, 'content', /combine 'none'/],
    [{ type: 'lvm', vgname: 'vg', path: undefined, content: 'iso' }, 'content', /cannot hold .*'iso'/],
  ])('are rejected for %j', async (wrong, key, text) => {
    const params = { type: 'dir', storage: 'extra', path: '/tmp/ryokan-never-made', ...wrong };
    const response = await bed.call('POST', '/storage', params);
    expect(response.status).toBe(400);
    expect(response.errors?.[key]).toMatch(text);
    await expect(stat('/tmp/ryokan-never-made')).rejects.toThrow();
    expect(rows((await bed.call('GET', '/storage')).data)).toHaveLength(1);
  });

  it("cannot point at the node's data or at an unmounted mount point", async () => {
    const inState = { type: 'dir', storage: 'extra', path: join(bed.root, 'pki') };
    expect(await bed.call('POST', '/storage', inState)).toMatchObject({
      status: 403,
      reason: expect.stringMatching(/data of this node/),
    });
    const unmounted = { ...inState, path: join(bed.root, 'storage/sub'), is_mountpoint: true };
    const response = await bed.call('POST', '/storage', unmounted);
    expect(response.reason).toMatch(/offline: nothing is mounted at/);
    expect(rows((await bed.call('GET', '/storage')).data)).toHaveLength(1);
  });

  it('require Datastore.Allocate', async () => {
    const params = { type: 'dir', storage: 'extra', path: '/tmp/ryokan-never-made' };
    for (const user of ['looker@pve', 'user@pve', 'nobody@pve']) {
      expect((await bed.call('POST', '/storage', params, { user })).status).toBe(403);
      expect((await bed.call('GET', '/storage/local', {}, { user })).status).toBe(403);
      expect((await bed.call('DELETE', '/storage/local', {}, { user })).status).toBe(403);
    }
  });

  it('cannot be changed while storage.cfg is damaged', async () => {
    const { store } = bed.services;
    const damaged = `${store.get('storage.cfg')?.text}\nwhat is this\n`;
    await store.commit([], [{ path: 'storage.cfg', text: damaged }]);
    expect((await bed.call('GET', `${local}/status`)).data).toMatchObject({ active: 1 });
    expect((await bed.call('PUT', '/storage/local', { content: 'iso' })).reason).toMatch(/repaired/);
    expect(store.get('storage.cfg')?.text).toBe(damaged);
  });
});

describe('storage status', () => {
  it('reports disk usage, and image formats on request', async () => {
    const [row] = rows((await bed.call('GET', `${node}/storage`, { format: 1 })).data);
    expect(row).toMatchObject({
      storage: 'local',
      type: 'dir',
      active: 1,
      enabled: 1,
      shared: 0,
      formats: { default: 'qcow2', supported: ['qcow2', 'raw', 'vmdk', 'luks'] },
    });
    expect(row?.used_fraction).toBeGreaterThan(0);
    expect((await bed.call('GET', `${local}/status`)).data).toMatchObject({ active: 1, total: row?.total });
    expect(rows((await bed.call('GET', local)).data).map((entry) => entry.subdir)).toContain('content');
  });

  it('filters by content type, name, node, enabled state and permissions', async () => {
    await bed.call('PUT', '/storage/local', { content: 'iso' });
    const list = async (params: Record<string, unknown>, user?: string) =>
      rows((await bed.call('GET', `${node}/storage`, params, { user })).data).length;
    expect(await list({ content: 'iso,images' })).toBe(1);
    expect(await list({ content: 'images' })).toBe(0);
    expect(await list({ target: 'pve2' })).toBe(0);
    for (const params of [{}, { storage: 'local' }, { storage: 'nope' }])
      expect(await list(params, 'nobody@pve')).toBe(0);
    const missing = { status: 400, errors: { storage: 'No such storage.' } };
    expect(await bed.call('GET', `${node}/storage`, { storage: 'nope' })).toMatchObject(missing);
    expect(await bed.call('GET', `${node}/storage/nope/status`)).toMatchObject(missing);
    expect(await list({ target: 'localhost' })).toBe(1);
    await bed.call('PUT', '/storage/local', { nodes: 'pve2' });
    expect((await bed.call('GET', `${local}/status`)).data).toMatchObject({ enabled: 0 });
    await bed.call('PUT', '/storage/local', { delete: 'nodes' });
    await bed.call('PUT', '/storage/local', { disable: 1 });
    expect(await list({})).toBe(1);
    expect(await list({ enabled: 1 })).toBe(0);
    expect((await bed.call('GET', content)).reason).toBe("storage 'local' is disabled");
    expect((await bed.call('GET', `${local}/status`)).data).toMatchObject({ active: 0, enabled: 0 });
  });
});

describe('volumes', () => {
  it('can be allocated, listed, read and removed', async () => {
    const named = { vmid: 100, filename: 'vm-100-disk-3.raw', size: '2M' };
    expect((await bed.call('POST', content, named)).data).toBe('local:100/vm-100-disk-3.raw');
    const next = { vmid: 101, filename: '', size: '4096', format: 'qcow2' };
    expect((await bed.call('POST', content, next)).data).toBe('local:101/vm-101-disk-0.qcow2');
    expect(await volids()).toEqual(['local:100/vm-100-disk-3.raw', 'local:101/vm-101-disk-0.qcow2']);
    expect(await volids({ vmid: 101 })).toEqual(['local:101/vm-101-disk-0.qcow2']);
    expect(await volids({ content: 'iso' })).toEqual([]);

    const path = join(bed.root, 'storage/images/101/vm-101-disk-0.qcow2');
    const facts = { path, size: 4096 * 1024, format: 'qcow2' };
    for (const volume of ['101/vm-101-disk-0.qcow2', 'local:101/vm-101-disk-0.qcow2']) {
      expect((await bed.call('GET', `${content}/${volume}`)).data).toMatchObject(facts);
      expect((await bed.call('GET', `${content}/${encodeURIComponent(volume)}`)).data).toMatchObject(facts);
    }
    const query = { volume: 'local:101/vm-101-disk-0.qcow2' };
    expect((await bed.call('GET', `${node}/volume-path`, query)).data).toBe(path);

    const task = await bed.task('DELETE', `${content}/local:101/vm-101-disk-0.qcow2`);
    expect(task.status).toBe('OK');
    expect((await bed.call('DELETE', `${content}/100/vm-100-disk-3.raw`, { delay: 5 })).data).toBeNull();
    expect(await volids()).toEqual([]);
    expect(await readdir(join(bed.root, 'storage/images'))).toEqual([]);
    expect((await bed.call('DELETE', `${content}/100/vm-100-disk-3.raw`)).reason).toBe(
      "volume 'local:100/vm-100-disk-3.raw' does not exist",
    );
  });

  it('are not allocated with an invalid size, name, format or content type', async () => {
    const make = (params: Record<string, unknown>) =>
      bed.call('POST', content, { vmid: 100, filename: '', size: '1M', ...params });
    expect((await make({ size: '8000000G' })).reason).toMatch(/needs 7.63 PiB, but .* has only .* free/);
    expect((await make({ size: '99999999G' })).reason).toBe('A disk of 95.37 PiB is too large.');
    expect((await make({ size: '1T' })).status).toBe(400);
    expect((await make({ filename: 'vm-101-disk-0.raw' })).reason).toMatch(/illegal name/);
    expect((await make({ filename: '../vm-100-disk-0.raw' })).reason).toMatch(/illegal name/);
    expect((await make({ filename: 'vm-100-x.raw', format: 'qcow2' })).reason).toMatch(/illegal name/);
    expect((await make({ format: 'subvol' })).reason).toMatch(/does not support images in format 'subvol'/);
    await bed.call('PUT', '/storage/local', { content: 'iso' });
    expect((await make({})).reason).toBe(
      "storage 'local' does not support content type 'images' (allowed: iso)",
    );
  });

  it.each([
    '../../etc/passwd',
    '..%2f..%2fetc%2fpasswd',
    'iso/..%2f..%2f..%2f..%2fetc%2fpasswd',
    'iso/%252e%252e',
    'local:../x',
    'local:/etc/passwd',
    'iso/x%00.iso',
    'iso/x%0a.iso',
    'other:iso/x.iso',
    ':iso/x.iso',
  ])('cannot be accessed through the invalid ID %s', async (volume) => {
    for (const method of ['GET', 'PUT', 'DELETE']) {
      const response = await bed.call(method, `${content}/${volume}`);
      expect([400, 500, 501]).toContain(response.status);
      expect(response.data).toBeNull();
      if (response.status === 500) expect(response.reason).toMatch(/does not exist/);
    }
    expect(bed.tasks).toEqual([]);
  });

  it('cannot escape the storage through symbolic links', async () => {
    await bed.services.storage.driver('local');
    const iso = join(bed.root, 'storage/template/iso');
    await writeFile(join(bed.root, 'secret'), 'secret');
    await symlink(join(bed.root, 'secret'), join(iso, 'evil.iso'));
    await writeFile(join(iso, 'real.iso'), '1234');
    await symlink('real.iso', join(iso, 'same-folder.iso'));
    await mkdir(join(bed.root, 'outside/vm'), { recursive: true });
    await symlink(join(bed.root, 'outside'), join(bed.root, 'storage/images/100'));
    await writeFile(join(bed.root, 'outside/vm-100-disk-0.raw'), 'x');
    expect(await volids()).toEqual(['local:iso/real.iso', 'local:iso/same-folder.iso']);
    for (const volume of ['iso/evil.iso', '100/vm-100-disk-0.raw']) {
      expect((await bed.call('GET', `${content}/${volume}`)).reason).toMatch(/points outside its storage/);
      expect((await bed.call('DELETE', `${content}/${volume}`)).reason).toMatch(/points outside its storage/);
      const query = { volume: `local:${volume}` };
      expect((await bed.call('GET', `${node}/volume-path`, query)).reason).toMatch(/points outside/);
    }
    const created = await bed.call('POST', content, { vmid: 100, filename: '', size: '1M' });
    expect(created.reason).toMatch(/points outside/);
    expect(await readFile(join(bed.root, 'secret'), 'utf8')).toBe('secret');
    expect((await readdir(join(bed.root, 'outside'))).sort()).toEqual(['vm', 'vm-100-disk-0.raw']);
  });

  it('cannot be removed while a guest uses them', async () => {
    await bed.call('POST', content, { vmid: 100, filename: 'vm-100-disk-0.raw', size: '1M' });
    const config = 'name: x\nscsi0: local:100/vm-100-disk-0.raw,size=1M\n';
    await bed.services.store.commit([], [{ path: 'nodes/pve1/qemu-server/100.conf', text: config }]);
    const response = await bed.call('DELETE', `${content}/100/vm-100-disk-0.raw`);
    expect(response.reason).toMatch(/is used by guest 100 as 'scsi0'/);
    expect(await volids()).toHaveLength(1);
  });

  it('cannot be removed while a guest other than the owner has them attached', async () => {
    await bed.call('POST', content, { vmid: 100, filename: 'vm-100-disk-0.raw', size: '1M' });
    const config = 'mp0: volume=local:100/vm-100-disk-0.raw,mp=/data\n';
    await bed.services.store.commit([], [{ path: 'nodes/pve1/lxc/200.conf', text: config }]);
    const response = await bed.call('DELETE', `${content}/100/vm-100-disk-0.raw`);
    expect(response.reason).toMatch(/is used by guest 200 as 'mp0'/);
    expect(await volids()).toHaveLength(1);
  });

  it('are marked as orphaned only if no guest references them under any name', async () => {
    const alias = { type: 'dir', storage: 'alias', path: join(bed.root, 'storage'), content: 'images' };
    await bed.call('POST', '/storage', alias);
    const make = async (vmid: number) =>
      bed.call('POST', content, { vmid, filename: `vm-${vmid}-disk-0.raw`, size: '1M' });
    for (const vmid of [100, 101, 102, 103, 104]) await make(vmid);
    const texts = {
      100: 'scsi0: local:100/vm-100-disk-0.raw,size=1M\n',
      101: 'unused0: alias:101/vm-101-disk-0.raw\n',
      102: '[before]\nscsi0: local:99/base-99-disk-0.raw/102/vm-102-disk-0.raw\n',
      // A task is still creating this guest.
      103: 'lock: clone\n',
      104: 'scsi0: other:104/vm-104-disk-0.raw\n',
    };
    const documents = Object.entries(texts).map(([vmid, text]) => ({
      path: `nodes/pve1/qemu-server/${vmid}.conf`,
      text,
    }));
    await bed.services.store.commit([], documents);
    const orphans = rows((await bed.call('GET', content)).data).filter((row) => row.orphaned === 1);
    expect(orphans.map((row) => row.volid)).toEqual(['local:104/vm-104-disk-0.raw']);
  });

  it('are classified as rootdir or images by the type of the owning guest', async () => {
    await bed.services.store.commit([], [{ path: 'vmlist/200', text: 'lxc pve1' }]);
    await bed.call('POST', content, { vmid: 200, filename: '', size: '1M' });
    await bed.call('POST', content, { vmid: 100, filename: '', size: '1M' });
    expect(await volids({ content: 'rootdir' })).toEqual(['local:200/vm-200-disk-0.qcow2']);
    expect(await volids({ content: 'images' })).toEqual(['local:100/vm-100-disk-0.qcow2']);
  });

  it('have the narrower content types of Proxmox VE 9.3', async () => {
    await bed.call('PUT', '/storage/local', { content: 'vm-vol,vm-state' });
    for (const filename of ['vm-100-disk-0.raw', 'vm-100-state-before.raw'])
      await bed.call('POST', content, { vmid: 100, filename, size: '1M' });
    const vtypes = rows((await bed.call('GET', content)).data).map((row) => row.vtype);
    expect(vtypes.sort()).toEqual(['vm-state', 'vm-vol']);
    expect(await volids({ content: 'vm-vol' })).toEqual(['local:100/vm-100-disk-0.raw']);
  });

  it('support notes and protection if they are backups', async () => {
    const name = 'vzdump-qemu-100-2026_01_31-10_20_30.vma.zst';
    await adopt('backup', name);
    const volume = `${content}/backup/${name}`;
    expect((await bed.call('PUT', volume, { notes: 'before\nupgrade', protected: true })).data).toBeNull();
    expect((await bed.call('GET', volume)).data).toMatchObject({ notes: 'before\nupgrade', protected: 1 });
    expect(rows((await bed.call('GET', content)).data)[0]).toMatchObject({ protected: 1, vmid: 100 });
    expect((await bed.call('DELETE', volume)).reason).toMatch(/protected/);
    await bed.call('PUT', volume, { protected: 0 });
    expect((await bed.task('DELETE', volume)).status).toBe('OK');
    await adopt('iso', 'x.iso');
    expect((await bed.call('PUT', `${content}/iso/x.iso`, { notes: 'x' })).reason).toMatch(
      /only for backups/,
    );
  });

  it('cannot be protected beyond `max-protected-backups`', async () => {
    const names = [1, 2, 3].map((day) => `vzdump-qemu-100-2026_01_0${day}-10_20_30.vma`);
    for (const name of names) await adopt('backup', name);
    await bed.call('PUT', '/storage/local', { 'max-protected-backups': 1 });
    const protect = (name?: string) => bed.call('PUT', `${content}/backup/${name}`, { protected: 1 });
    expect((await protect(names[0])).status).toBe(200);
    expect((await protect(names[1])).reason).toMatch(/per guest is limited to 1 on storage 'local'/);
    expect((await protect(names[0])).status).toBe(200);
    await bed.call('PUT', '/storage/local', { delete: 'max-protected-backups' });
    expect((await protect(names[1])).status).toBe(200);
  });

  it('are visible and removable only with the required permissions', async () => {
    await adopt('iso', 'x.iso');
    await adopt('snippets', 'secret.yaml');
    await adopt('backup', 'vzdump-qemu-100-2026_01_31-10_20_30.vma');
    await adopt('backup', 'vzdump-qemu-101-2026_01_31-10_20_30.vma');
    for (const vmid of [100, 101]) await bed.call('POST', content, { vmid, filename: '', size: '1M' });
    expect(await volids({}, 'looker@pve')).toEqual(['local:iso/x.iso']);
    expect(await volids({}, 'user@pve')).toEqual([
      'local:100/vm-100-disk-0.qcow2',
      'local:iso/x.iso',
      'local:backup/vzdump-qemu-100-2026_01_31-10_20_30.vma',
      // Users who may write snippets can also list them.
      'local:snippets/secret.yaml',
    ]);
    for (const user of ['keeper@pve', 'nobody@pve']) {
      expect((await bed.call('GET', content, {}, { user })).status).toBe(403);
    }

    const as = (user: string, method: string, volume: string) =>
      bed.call(method, `${content}/${volume}`, {}, { user });
    expect((await as('looker@pve', 'GET', 'snippets/secret.yaml')).status).toBe(403);
    expect((await as('nobody@pve', 'GET', 'iso/missing.iso')).status).toBe(403);
    expect((await as('user@pve', 'GET', '101/vm-101-disk-0.qcow2')).status).toBe(403);
    expect((await as('user@pve', 'DELETE', 'iso/x.iso')).status).toBe(403);
    expect((await as('user@pve', 'DELETE', '100/vm-100-disk-0.qcow2')).status).toBe(403);
    const backup = (vmid: number) => `backup/vzdump-qemu-${vmid}-2026_01_31-10_20_30.vma`;
    expect((await as('user@pve', 'DELETE', backup(101))).status).toBe(403);
    expect((await as('user@pve', 'DELETE', backup(100))).status).toBe(200);
    expect((await as('keeper@pve', 'DELETE', 'iso/x.iso')).status).toBe(200);
    await Promise.all(bed.tasks.map((task) => task.ended));
    expect(await volids({ content: 'iso' })).toEqual([]);
  });

  it('can be copied, with format conversion for images', async () => {
    await bed.call('POST', content, { vmid: 100, filename: 'vm-100-disk-0.qcow2', size: '2M' });
    const path = await bed.services.storage.path('local:100/vm-100-disk-0.qcow2');
    await run('qemu-io', ['-f', 'qcow2', '-c', 'write -q -P 7 1M 4k', path]);
    const target = 'local:101/vm-101-disk-5.raw';
    const task = await bed.task('POST', `${content}/100/vm-100-disk-0.qcow2`, { target });
    expect(task.status).toBe('OK');
    const copy = await readFile(await bed.services.storage.path(target));
    expect([copy.length, copy[0], copy[1024 * 1024]]).toEqual([2 * 1024 * 1024, 0, 7]);

    await adopt('iso', 'x.iso');
    const file = await bed.task('POST', `${content}/iso/x.iso`, { target: 'local:iso/y.iso' });
    expect(file.status).toBe('OK');
    expect(await volids({ content: 'iso' })).toEqual(['local:iso/x.iso', 'local:iso/y.iso']);
    const again = await bed.call('POST', `${content}/iso/x.iso`, { target: 'local:iso/y.iso' });
    expect(again.reason).toMatch(/already exists/);
    expect((await bed.call('POST', `${content}/iso/x.iso`, { target })).reason).toMatch(
      /cannot store content/,
    );
  });

  it('can be moved unless they are in use or protected', async () => {
    await adopt('iso', 'x.iso');
    const move = (volume: string, target: string) =>
      bed.call('POST', `${content}/${volume}`, { target, delete: 1 });
    await move('iso/x.iso', 'local:iso/y.iso');
    await Promise.all(bed.tasks.map((task) => task.ended));
    expect(await volids({ content: 'iso' })).toEqual(['local:iso/y.iso']);

    await bed.call('POST', content, { vmid: 100, filename: 'vm-100-disk-0.raw', size: '1M' });
    const text = 'scsi0: local:100/vm-100-disk-0.raw\n';
    await bed.services.store.commit([], [{ path: 'nodes/pve1/qemu-server/100.conf', text }]);
    const refused = await move('100/vm-100-disk-0.raw', 'local:101/vm-101-disk-0.raw');
    expect(refused.reason).toMatch(/is used by guest 100/);
    const backup = 'backup/vzdump-qemu-100-2026_01_31-10_20_30.vma';
    await adopt('backup', backup.slice(7));
    await bed.call('PUT', `${content}/${backup}`, { notes: 'before the upgrade' });
    await bed.call('POST', `${content}/${backup}`, { target: `local:${backup}.zst` });
    await Promise.all(bed.tasks.map((task) => task.ended));
    expect((await bed.call('GET', `${content}/${backup}.zst`)).data).toMatchObject({
      notes: 'before the upgrade',
    });
    await bed.call('PUT', `${content}/${backup}`, { protected: 1 });
    expect((await move(backup, 'local:backup/vzdump-qemu-100-2026_01_31-10_20_31.vma')).reason).toMatch(
      /is protected/,
    );
  });

  it('can be copied only by administrators of both storages, and snippets only by root', async () => {
    await adopt('iso', 'x.iso');
    const copy = async (user: string, to: string) =>
      (await bed.call('POST', `${content}/iso/x.iso`, { target: to }, { user })).status;
    expect(await copy('user@pve', 'local:iso/y.iso')).toBe(403);
    expect(await copy('keeper@pve', 'local:snippets/y.sh')).toBe(403);
    expect(await copy('keeper@pve', 'local:iso/y.iso')).toBe(200);
    await Promise.all(bed.tasks.map((task) => task.ended));
    expect(await volids({ content: 'iso' })).toEqual(['local:iso/x.iso', 'local:iso/y.iso']);
  });
});

describe('uploads', () => {
  const fields = { content: 'iso', filename: 'My installer.iso' };
  const begin = (more: Record<string, string> = {}, size = 1000, user?: string) =>
    bed.call(
      'POST',
      `${local}/upload`,
      {},
      { user, upload: { phase: 'begin', fields: { ...fields, ...more }, size } },
    );
  const spooled = async (data: string | Buffer = isoLike()) => {
    const path = join(bed.services.paths.spool, `pveupload-${Math.random().toString(16).slice(2)}`);
    await writeFile(path, data, { mode: 0o600 });
    return path;
  };
  const commit = async (tmpfilename: string, more: Record<string, string> = {}) =>
    bed.task(
      'POST',
      `${local}/upload`,
      {},
      { upload: { phase: 'commit', fields: { ...fields, ...more, tmpfilename }, size: 1000 } },
    );
  const leftovers = async () => [
    ...(await readdir(bed.services.paths.spool)),
    ...(await readdir(join(bed.root, 'storage/template/iso'))).filter((name) => name.startsWith('.')),
  ];
  /** Returns data that looks like an ISO image, with a volume descriptor at sector 16. */
  const isoLike = () => {
    const data = Buffer.alloc(34 * 1024);
    data.write('CD001', 16 * 2048 + 1);
    return data;
  };

  it('become volumes with a sanitized name', async () => {
    expect(await begin()).toMatchObject({ status: 200, data: null });
    expect(bed.tasks).toEqual([]);
    const task = await commit(await spooled());
    expect(task.status).toBe('OK');
    expect(await volids()).toEqual(['local:iso/My_installer.iso']);
    const path = await bed.services.storage.path('local:iso/My_installer.iso');
    expect((await stat(path)).mode & 0o777).toBe(0o644);
    expect(await leftovers()).toEqual([]);
  });

  it('replace a file of the same name, but only if the new file is valid', async () => {
    await commit(await spooled('old'));
    const path = await bed.services.storage.path('local:iso/My_installer.iso');
    await commit(await spooled('damaged'), { checksum: '0'.repeat(32), 'checksum-algorithm': 'md5' });
    expect(await readFile(path, 'utf8')).toBe('old');
    expect((await commit(await spooled('new'))).status).toBe('OK');
    expect(await readFile(path, 'utf8')).toBe('new');
    expect((await stat(path)).mode & 0o777).toBe(0o644);
    expect(await leftovers()).toEqual([]);
  });

  it('do not replace a file whose name only matches without its non-ASCII characters', async () => {
    await commit(await spooled('old'), { filename: '設計.iso' });
    expect((await begin({ filename: '写真.iso' })).reason).toMatch(/already exists.*ASCII/);
    expect(await readFile(await bed.services.storage.path('local:iso/__.iso'), 'utf8')).toBe('old');
    expect((await commit(await spooled('new'), { filename: '__.iso' })).status).toBe('OK');
  });

  it('do not replace a file that the user may not remove', async () => {
    await commit(await spooled());
    expect((await begin({}, 10, 'uploader@pve')).reason).toMatch(/already exists.*Datastore.Allocate/);
  });

  it('are validated before any data is received', async () => {
    expect((await begin({ filename: 'x.exe' })).errors?.filename).toMatch(/wrong file extension/);
    expect((await begin({ content: 'images' })).errors?.content).toMatch(/enumeration/);
    expect((await begin({ checksum: 'zz', 'checksum-algorithm': 'md5' })).errors?.checksum).toMatch(/32 hex/);
    expect((await begin({ checksum: 'aa' })).errors?.['checksum-algorithm']).toMatch(/missing property/);
    expect((await begin({}, 2 ** 52)).reason).toMatch(/the file needs 4.00 PiB, but/);
    expect((await begin({}, 10, 'looker@pve')).status).toBe(403);
    await bed.call('PUT', '/storage/local', { content: 'images' });
    expect((await begin()).reason).toMatch(/does not support content type 'iso' \(allowed: images\)/);
    expect(bed.tasks).toEqual([]);
  });

  it('are verified against their checksum', async () => {
    const data = isoLike();
    const { createHash } = await import('node:crypto');
    for (const algorithm of ['md5', 'sha1', 'sha224', 'sha256', 'sha384', 'sha512']) {
      const checksum = createHash(algorithm).update(data).digest('hex');
      const more = { filename: `${algorithm}.iso`, 'checksum-algorithm': algorithm };
      const good = await commit(await spooled(data), { ...more, checksum: checksum.toUpperCase() });
      expect(good.status).toBe('OK');
      const wrong = `0000${checksum.slice(4)}`;
      const bad = await commit(await spooled(data), { ...more, filename: 'bad.iso', checksum: wrong });
      expect(bad.status).toContain(checksum);
      expect(bad.status).toContain(wrong);
    }
    expect(await volids()).toHaveLength(6);
    expect(await leftovers()).toEqual([]);
  });

  it('are accepted with a hint if they do not look like an ISO image', async () => {
    const task = await commit(await spooled('not an iso'));
    expect(task.status).toBe('OK');
    expect(task.lines.join()).toContain('does not look like an ISO image');
    expect(await volids()).toHaveLength(1);
  });

  it('are rejected if the image references a backing file', async () => {
    const path = await spooled('');
    const secret = join(bed.root, 'secret');
    await writeFile(secret, 'x'.repeat(65536));
    await run('qemu-img', ['create', '-q', '-f', 'qcow2', '-b', secret, '-F', 'raw', path]);
    const task = await commit(path, { content: 'import', filename: 'evil.qcow2' });
    expect(task.status).toMatch(/needs a backing file/);
    expect(await volids()).toEqual([]);
    expect(await leftovers()).toEqual([]);
  });

  it('are accepted only as regular files in the spool directory', async () => {
    const secret = join(bed.root, 'secret');
    await writeFile(secret, 'secret');
    const inSpool = (name: string) => join(bed.services.paths.spool, name);
    await symlink(secret, inSpool('link'));
    await mkdir(inSpool('folder'));
    const paths = [secret, 'secret', '/etc/passwd', inSpool('../secret'), inSpool('link'), inSpool('folder')];
    for (const path of [...paths, inSpool('missing'), inSpool('.'), '']) {
      await expect(commit(path)).rejects.toThrow(/upload directory|no longer exists/);
    }
    // A hard link to another file is detected only in the task, because until then the spool file could still
    // be swapped.
    await link(secret, inSpool('hardlink'));
    expect((await commit(inSpool('hardlink'))).status).toMatch(/not a regular file/);
    expect(await readFile(secret, 'utf8')).toBe('secret');
    expect((await stat(secret)).mode & 0o777).toBe(0o644);
    expect(await volids()).toEqual([]);
  });

  it('reject a `tmpfilename` that does not come from the gateway', async () => {
    const tmpfilename = await spooled();
    const response = await bed.call('POST', `${local}/upload`, { ...fields, tmpfilename });
    expect(response.errors?.filename).toMatch(/multipart/);
    expect(bed.tasks).toEqual([]);
  });

  it('leave one whole file when run concurrently with the same name', async () => {
    const paths = await Promise.all([spooled(), spooled(), spooled()]);
    const tasks = await Promise.all(paths.map((path) => commit(path)));
    expect(tasks.map((task) => task.status)).toEqual(['OK', 'OK', 'OK']);
    expect(await readFile(await bed.services.storage.path('local:iso/My_installer.iso'))).toEqual(isoLike());
    expect(await leftovers()).toEqual([]);
  });
});

it('keeps a storage if the request to remove it has a stale digest', async () => {
  const response = await bed.call('DELETE', '/storage/local', { digest: '0'.repeat(40) });
  expect(response.reason).toMatch(/modified configuration/);
  expect((await bed.call('GET', '/storage/local')).data).toMatchObject({ storage: 'local' });
});
