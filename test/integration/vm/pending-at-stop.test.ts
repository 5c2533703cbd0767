/** Tests that the pending changes of a VM or container apply when it stops. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { powerOff } from '../../support/vm/power-off.ts';

let node: TestNode;
let admin: ApiSession;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
});
afterAll(() => node?.stop());

const vm = (vmid: number) => `${node.path}/qemu/${vmid}`;
const current = (guest: string) => admin.get<Record<string, unknown>>(`${guest}/config`, { current: 1 });

/** Starts a VM with 32 MiB, and 64 MiB pending. */
async function startWithPendingMemory(vmid: number, options: Record<string, string> = {}): Promise<void> {
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    memory: 32,
    scsi0: 'local:0.01',
    start: 1,
    ...options,
  });
  await admin.call('PUT', `${vm(vmid)}/config`, { memory: 64 });
  expect(await current(vm(vmid))).toMatchObject({ memory: '32' });
}

test('a shutdown removes a deleted cloud-init drive, and a clone gets the new values', async () => {
  await startWithPendingMemory(100, { ide2: 'local:cloudinit', ciuser: 'builder' });
  await admin.call('PUT', `${vm(100)}/config`, { delete: 'ide2,ciuser' });
  await admin.run('POST', `${vm(100)}/status/shutdown`, { timeout: 1, forceStop: 1 });
  expect(await current(vm(100))).not.toHaveProperty('ide2');
  expect(await admin.get(`${node.path}/storage/local/content`, { vmid: 100 })).toHaveLength(1);
  await admin.run('POST', `${vm(100)}/clone`, { newid: 101 });
  expect(await current(vm(101))).toMatchObject({ memory: '64' });
});

test('applies them when the guest powers off by itself', async () => {
  await startWithPendingMemory(102);
  await powerOff(node, 102);
  await expect.poll(() => current(vm(102)), { timeout: 30_000 }).toMatchObject({ memory: '64' });
});

test('keeps them while the VM is hibernated', async () => {
  await startWithPendingMemory(103);
  await admin.run('POST', `${vm(103)}/status/suspend`, { todisk: 1 });
  await admin.run('POST', `${vm(103)}/status/start`);
  expect(await current(vm(103))).toMatchObject({ memory: '32' });
  await admin.run('POST', `${vm(103)}/status/stop`);
  expect(await current(vm(103))).toMatchObject({ memory: '64' });
});

test('a conversion to a template applies those that the stop had to leave', async () => {
  await startWithPendingMemory(104);
  await node.cli('qm', 'set', '104', '--lock', 'backup');
  await node.cli('qm', 'stop', '104', '--skiplock', '1');
  expect(await current(vm(104))).toMatchObject({ memory: '32' });
  await node.cli('qm', 'unlock', '104');
  await node.cli('qm', 'template', '104');
  expect(await current(vm(104))).toMatchObject({ memory: '64', template: 1 });
});

// The sequence is that of the last three steps in packer-plugin-proxmox 1.2.4. The VM has no system that could shut down.
test.each([
  { builder: 'clone', vmid: 110, drive: 'local:cloudinit', before: 'ide2,ciuser,ipconfig0', after: '' },
  { builder: 'ISO', vmid: 111, drive: 'none,media=cdrom', before: 'ciuser', after: 'ide2' },
])("finishes a template as Packer's $builder builder does", async ({ vmid, drive, before, after }) => {
  await startWithPendingMemory(vmid, { ide2: drive, ciuser: 'builder', ipconfig0: 'ip=dhcp' });
  await admin.run('POST', `${vm(vmid)}/config`, { delete: before });
  await admin.run('POST', `${vm(vmid)}/status/shutdown`, { timeout: 1, forceStop: 1 });
  await admin.run('POST', `${vm(vmid)}/template`);
  const final = { name: 'built', description: '', ide0: 'local:cloudinit', delete: after };
  await admin.run('POST', `${vm(vmid)}/config`, final);
  const config = await current(vm(vmid));
  expect(config).toMatchObject({
    template: 1,
    name: 'built',
    ide0: expect.stringContaining(`vm-${vmid}-cloudinit`),
  });
  for (const key of ['ide2', 'ciuser']) expect(config).not.toHaveProperty(key);
});

test('applies those of a container', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-pending-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeBusyboxTemplate(join(folder, 'busybox.tar.gz'));
  await node.cli('pvesm', 'upload', 'local', join(folder, 'busybox.tar.gz'));
  const options = { ostemplate: 'local:vztmpl/busybox.tar.gz', rootfs: 'local:0.05', ostype: 'unmanaged' };
  await admin.run('POST', `${node.path}/lxc`, { vmid: 200, start: 1, ...options });
  const container = `${node.path}/lxc/200`;
  await admin.call('PUT', `${container}/config`, { tty: 1 });
  expect(await current(container)).not.toHaveProperty('tty');
  await admin.run('POST', `${container}/status/stop`);
  expect(await current(container)).toMatchObject({ tty: 1 });
});
