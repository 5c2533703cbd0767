/**
 * Tests the permissions required for cloning, reassigning a disk and using snippets, in addition to those on
 * the guest itself.
 *
 * @module-tag safety
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;
/** Starts with PVEVMAdmin on VMIDs 500 and 501 only. The tests grant further roles. */
let user: ApiSession;
const userid = 'cloner@pve';
const grant = (path: string, roles: string, params: Parameters = {}) =>
  admin.call('PUT', '/access/acl', { path, roles, users: userid, ...params });
const revoke = (path: string, roles: string) => grant(path, roles, { delete: 1 });

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  await admin.run('POST', `${node.path}/qemu`, { vmid: 500, memory: 32, scsi0: 'local:1' });
  await admin.run('POST', `${node.path}/qemu`, { vmid: 502, memory: 32 });
  await admin.call('POST', '/access/users', { userid, password: 'a-long-password' });
  for (const vmid of [500, 501]) await grant(`/vms/${vmid}`, 'PVEVMAdmin');
  user = await logIn(node.url, userid, 'a-long-password');
});
afterAll(async () => {
  user?.close();
  await node?.stop();
});

const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const forbiddenReason = async (path: string, params: Parameters) => {
  const answer = await user.request(path.endsWith('/config') ? 'PUT' : 'POST', path, params);
  expect(answer.status).toBe(403);
  return answer.reason;
};
const expectCloneSucceeds = async (params: Parameters = {}) => {
  await user.run('POST', qemu(500, '/clone'), { newid: 501, ...params });
  await admin.run('DELETE', qemu(501));
  // Deleting a guest also deletes its ACL entries.
  await grant('/vms/501', 'PVEVMAdmin');
};

test('cloning requires Datastore.AllocateSpace on the storage of the new disks', async () => {
  expect(await forbiddenReason(qemu(500, '/clone'), { newid: 501 })).toMatch(
    /storage\/local, Datastore.AllocateSpace/,
  );
  await grant('/storage/local', 'PVEDatastoreUser');
  await expectCloneSucceeds();
});

test('cloning to another VMID requires permission on the target pool', async () => {
  expect(await forbiddenReason(qemu(500, '/clone'), { newid: 600 })).toBe('Permission check failed');
  const params = { newid: 600, pool: 'team' };
  expect(await forbiddenReason(qemu(500, '/clone'), params)).toBe('Permission check failed');
  await grant('/pool/team', 'PVEVMAdmin');
  const answer = await user.request('POST', qemu(500, '/clone'), params);
  expect(answer.reason).toBe("pool 'team' does not exist");
});

test('cloning requires access to the bridges and mapped devices of the source config or snapshot', async () => {
  await node.cli('qm', 'set', '500', '--net0', 'virtio,bridge=vmbr7');
  expect(await forbiddenReason(qemu(500, '/clone'), { newid: 501 })).toMatch(/localnetwork\/vmbr7, SDN.Use/);
  await admin.run('POST', qemu(500, '/snapshot'), { snapname: 'bridged' });
  await node.cli('qm', 'set', '500', '--delete', 'net0', '--usb0', 'mapping=stick');
  expect(await forbiddenReason(qemu(500, '/clone'), { newid: 501 })).toMatch(
    /mapping\/usb\/stick, Mapping.Use/,
  );
  await grant('/mapping/usb/stick', 'PVEMappingUser');
  await expectCloneSucceeds();
  expect(await forbiddenReason(qemu(500, '/clone'), { newid: 501, snapname: 'bridged' })).toMatch(
    /vmbr7, SDN.Use/,
  );
  await grant('/sdn/zones/localnetwork/vmbr7', 'PVESDNUser');
  await expectCloneSucceeds({ snapname: 'bridged' });
  await admin.run('DELETE', qemu(500, '/snapshot/bridged'));
});

test("cloning requires root for a host USB device and Sys.Console for the host's CD drive", async () => {
  await node.cli('qm', 'set', '500', '--delete', 'usb0', '--usb1', 'host=1234:5678');
  const answer = await admin.request('POST', qemu(500, '/clone'), { newid: 501 });
  expect(`${answer.status} ${answer.reason}`).toMatch(/^403 only root can set 'usb1'/);
  await node.cli('qm', 'set', '500', '--delete', 'usb1', '--ide2', 'cdrom,media=cdrom');
  expect(await forbiddenReason(qemu(500, '/clone'), { newid: 501 })).toMatch(/\(\/, Sys.Console\)/);
  await node.cli('qm', 'set', '500', '--delete', 'ide2');
});

test('reassigning a disk requires permissions on the target guest and the storage', async () => {
  const params = { disk: 'scsi0', 'target-vmid': 502 };
  expect(await forbiddenReason(qemu(500, '/move_disk'), params)).toMatch(/vms\/502, VM.Config.Disk/);
  await grant('/vms/502', 'PVEVMAdmin');
  await revoke('/storage/local', 'PVEDatastoreUser');
  expect(await forbiddenReason(qemu(500, '/move_disk'), params)).toMatch(
    /storage\/local, Datastore.AllocateSpace/,
  );
  await grant('/storage/local', 'PVEDatastoreUser');
  await user.run('POST', qemu(500, '/move_disk'), params);
});

test('setting a cloud-init snippet requires permission to read it', async () => {
  const folder = join(node.dataDir, 'storage/snippets');
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, 'web.yaml'), '#cloud-config\n');
  const cicustom = { cicustom: 'user=local:snippets/web.yaml' };
  expect(await forbiddenReason(qemu(502, '/config'), cicustom)).toMatch(
    /storage\/local, no access to this volume/,
  );
  expect(await forbiddenReason(`${node.path}/qemu`, { vmid: 501, ...cicustom })).toMatch(
    /no access to this volume/,
  );
  await admin.call('PUT', qemu(502, '/config'), cicustom);
  await user.call('PUT', qemu(502, '/config'), { ciuser: 'me' });
  await grant('/storage/local', 'PVEDatastoreAdmin');
  await user.call('PUT', qemu(502, '/config'), { cicustom: 'vendor=local:snippets/web.yaml' });
});

test('rescanning disks requires VM.Config.Disk on the given guest or on all guests', async () => {
  expect(await forbiddenReason(`${node.path}/qemu/rescan`, {})).toMatch(/\/vms, VM.Config.Disk/);
  await user.run('POST', `${node.path}/qemu/rescan`, { vmid: 502 });
});
