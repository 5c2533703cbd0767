/** Follows the manual's steps for adopting the guests of a failed Proxmox VE host. */
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createOldImage, writeConfigDb } from '../../support/import/old-host.ts';
import { node, useImportNode } from '../../support/storage/import-node.ts';

useImportNode();

test('adopts and starts a VM, whose disk survives the removal of a guest with its old VMID', async () => {
  const root = await mkdtemp(join(tmpdir(), 'ryokan-old-host-'));
  onTestFinished(() => rm(root, { recursive: true }));
  await chmod(root, 0o755);
  const files: Record<string, string> = {
    'user.cfg': 'user:ann@pve:1:0::::::\nacl:1:/vms/701:ann@pve:PVEVMUser:\n',
  };
  for (const vmid of [700, 701]) {
    const disk = `${vmid}/vm-${vmid}-disk-0.qcow2`;
    const image = await createOldImage(root, disk);
    // Proxmox VE runs QEMU as root.
    await Promise.all([chmod(image, 0o640), chmod(dirname(image), 0o740)]);
    files[`nodes/pve/qemu-server/${vmid}.conf`] =
      `name: vm${vmid}\nmemory: 64\nvirtio0: local:${disk},size=1M\n`;
  }
  const path = await writeConfigDb(root, files);
  const ryokan = async (...args: string[]) => (await node.cli('ryokan', 'import', ...args)).stdout;

  await node.cli('qm', 'create', '701');
  expect(await ryokan('adopt-plan', path)).toMatch(
    /VM 700 \(vm700\) of pve: ready.*VM 701 \(vm701\) of pve: blocked/s,
  );
  await ryokan('adopt', path, '--vmids', '700', '--hosts-are-off', 'pve');
  await node.cli('qm', 'start', '700');
  await node.cli('qm', 'stop', '700');
  await node.cli('qm', 'destroy', '701', '--destroy-unreferenced-disks', '1');
  expect(await ryokan('adopt', path, '--vmid-map', '701=702', '--hosts-are-off', 'pve')).toContain(
    'adopted VM 702',
  );
  expect(await ryokan('settings', '--path', path)).toContain('/vms/702 ann@pve PVEVMUser');
  expect((await ryokan('read-file', path, 'user.cfg')).trim()).toBe(files['user.cfg']?.trim());
}, 180_000);
