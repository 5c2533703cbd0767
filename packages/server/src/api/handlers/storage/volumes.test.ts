import { mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { adopt, bed, content, node, rows, useTestbed, volids } from './testing/local-storage-testbed.ts';

useTestbed();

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

    const task = await bed.task('DELETE', `${content}/local:101/vm-101-disk-0.qcow2`, { permanent: 1 });
    expect(task.status).toBe('OK');
    expect((await bed.call('DELETE', `${content}/100/vm-100-disk-3.raw`, { delay: 5 })).data).toBeNull();
    expect(await volids()).toEqual([]);
    expect(await readdir(join(bed.root, 'storage/images'), { recursive: true })).toEqual([
      '100',
      expect.stringMatching(/^100\/vm-100-aside-/),
    ]);
    expect((await bed.call('DELETE', `${content}/100/vm-100-disk-3.raw`)).reason).toBe(
      "volume 'local:100/vm-100-disk-3.raw' does not exist",
    );
  });

  it('are not allocated with an invalid size, name, format or content type', async () => {
    const make = (params: Record<string, unknown>) =>
      bed.call('POST', content, { vmid: 100, filename: '', size: '1M', ...params });
    expect((await make({ size: '8000000G' })).reason).toMatch(/needs 7.63 PiB, but .* has only .* free/);
    expect((await make({ size: '99999999G' })).reason).toBe('a disk of 95.37 PiB is too large');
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
