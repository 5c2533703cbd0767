/** Microsoft's Secure Boot certificates of 2023 on new and existing EFI disks. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { planCertificateUpdate } from '../../../packages/server/src/guests/qemu/firmware/certificate-update.ts';
import { startNode } from '../../support/node/node.ts';

test('enrolls the certificates in a new disk, and in the old disk of a stopped VM', async () => {
  const node = await startNode();
  onTestFinished(async () => {
    await node.stop();
  });
  const admin = await node.admin();
  const vms = `${node.path}/qemu`;
  const missing = async (vmid: number) =>
    planCertificateUpdate(
      await readFile(join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.raw`)),
      'vars',
    ).added;
  const efidisk0 = 'local:1,efitype=4m,pre-enrolled-keys=1,format=raw';
  const common = { memory: 64, machine: 'q35', bios: 'ovmf', freeze: 1, net0: 'virtio' };
  await admin.run('POST', vms, { ...common, vmid: 100, efidisk0 });
  await admin.run('POST', vms, { ...common, vmid: 101, efidisk0: `${efidisk0},ms-cert=2011` });

  await admin.run('POST', `${vms}/101/status/start`);
  await expect(admin.run('POST', `${vms}/101/enroll-efi-keys`)).rejects.toThrow('is running');
  await admin.run('POST', `${vms}/101/status/stop`);
  expect(await missing(101)).not.toEqual([]);
  await node.cli('qm', 'enroll-efi-keys', '101');

  for (const vmid of [100, 101]) {
    expect(await missing(vmid)).toEqual([]);
    expect(await admin.get(`${vms}/${vmid}/config`)).toMatchObject({
      efidisk0: expect.stringContaining('ms-cert=2023k'),
      rng0: 'source=/dev/urandom',
    });
  }
});
