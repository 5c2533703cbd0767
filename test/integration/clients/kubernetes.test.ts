/** Tests the sequences of calls that proxmox-csi-plugin and the Cluster API provider of IONOS depend on. */
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
});
afterAll(() => node?.stop());

test('creates, attaches, resizes, copies, detaches and deletes a volume of a running VM', async () => {
  const vm = `${node.path}/qemu/100`;
  const content = `${node.path}/storage/local/content`;
  const [volume, snapshot] = ['9999/vm-9999-pvc-1.raw', '9999/vm-9999-snapshot-1.raw'];
  const image = (name: string) => join(node.dataDir, 'storage/images', name);
  await admin.call('POST', content, { vmid: 9999, filename: 'vm-9999-pvc-1.raw', size: '8192' });
  await run('qemu-io', ['-f', 'raw', '-c', 'write -q -P 65 3M 100k', image(volume)]);
  // On this controller, disks come and go without the help of an operating system.
  const hardware = { memory: 32, scsihw: 'virtio-scsi-pci', scsi0: 'local:0.01' };
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, ...hardware, start: 1 });
  await admin.run('POST', `${vm}/config`, { scsi1: `local:${volume},backup=0,wwn=0x5056432d49443031` });
  await admin.run('PUT', `${vm}/resize`, { disk: 'scsi1', size: '16M' });

  await admin.run('POST', `${content}/${volume}`, { target: snapshot });
  await run('cmp', [image(volume), image(snapshot)]);
  expect(await admin.get(`${vm}/status/current`)).toMatchObject({ qmpstatus: 'running' });

  await admin.call('PUT', `${vm}/unlink`, { idlist: 'scsi1' });
  await admin.run('DELETE', `${content}/${volume}`);
  expect(await admin.get(content, { vmid: 9999 })).toMatchObject([
    { volid: `local:${snapshot}`, size: 16 * 1024 ** 2 },
  ]);
  await admin.run('POST', `${vm}/status/stop`);
});

test('makes a linked clone of a VM that was created as a template', async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 900, scsi0: 'local:0.01', template: 1 });
  await admin.run('POST', `${node.path}/qemu/900/clone`, { newid: 901 });
  expect(await admin.get(`${node.path}/qemu/901/config`)).toMatchObject({
    scsi0: expect.stringContaining('base-900-disk-0.qcow2/901/'),
  });
});
