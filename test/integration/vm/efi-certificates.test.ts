/** Microsoft's Secure Boot certificates of 2023 on new and existing EFI disks. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { planCertificateUpdate } from '../../../packages/server/src/guests/qemu/firmware/certificate-update.ts';
import { cpuFacts } from '../../../packages/server/src/guests/qemu/qemu-facts.ts';
import { startNode } from '../../support/node/node.ts';

test('enrolls the certificates in a new disk, and in an old disk by command or by a change of ms-cert', async () => {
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
  for (const newid of [102, 103]) await admin.run('POST', `${vms}/101/clone`, { newid, format: 'raw' });
  const request = (vmid: number) => {
    const value = `local:${vmid}/vm-${vmid}-disk-0.raw,efitype=4m,pre-enrolled-keys=1,ms-cert=2023k`;
    return node.cli('qm', 'set', String(vmid), '--efidisk0', value);
  };

  await admin.run('POST', `${vms}/103/status/start`);
  const { pid } = await admin.get<{ pid: number }>(`${vms}/103/status/current`);
  expect((await readFile(`/proc/${pid}/cmdline`, 'utf8')).includes('rdrand=on')).toBe(
    !cpuFacts().lacksRdrand,
  );
  await expect(admin.run('POST', `${vms}/103/enroll-efi-keys`)).rejects.toThrow('is running');
  await request(103);
  for (const vmid of [101, 102, 103]) expect(await missing(vmid)).not.toEqual([]);
  for (const action of ['stop', 'start', 'stop']) await admin.run('POST', `${vms}/103/status/${action}`);
  await request(102);
  await node.cli('qm', 'enroll-efi-keys', '101');

  for (const vmid of [100, 101, 102, 103]) {
    expect(await missing(vmid)).toEqual([]);
    const config = await admin.get(`${vms}/${vmid}/config`);
    expect(config).toMatchObject({ efidisk0: expect.stringContaining('ms-cert=2023k') });
    expect(config).not.toHaveProperty('rng0');
  }
});
