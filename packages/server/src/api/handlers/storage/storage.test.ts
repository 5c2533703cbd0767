import { mkdir, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import * as mountTable from '../../../host/mount-table.ts';
import { bed, content, local, node, rows, useTestbed } from './testing/local-storage-testbed.ts';

useTestbed();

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
    [{ type: 'gluster' }, 'type', /supported: btrfs, cephfs, cifs, dir/],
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

  it('require the mount by default if their path is a mount point', async () => {
    const mounts = await mountTable.readMounts();
    const path = `${bed.root}-disk`;
    await mkdir(path);
    onTestFinished(() => rm(path, { recursive: true }));
    const table = vi
      .spyOn(mountTable, 'readMounts')
      .mockResolvedValue([...mounts, ...mounts.slice(0, 1).map((mount) => ({ ...mount, point: path }))]);
    onTestFinished(() => table.mockRestore());
    expect((await bed.call('POST', '/storage', { type: 'dir', storage: 'disk', path })).status).toBe(200);
    expect((await bed.call('GET', '/storage/disk')).data).toMatchObject({ is_mountpoint: 'yes' });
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

it('keeps a storage if the request to remove it has a stale digest', async () => {
  const response = await bed.call('DELETE', '/storage/local', { digest: '0'.repeat(40) });
  expect(response.reason).toMatch(/modified configuration/);
  expect((await bed.call('GET', '/storage/local')).data).toMatchObject({ storage: 'local' });
});
