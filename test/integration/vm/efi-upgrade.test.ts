/**
 * Starts a VM whose EFI disk was made for the 2 MB firmware, on a node that no longer has that firmware.
 *
 * @module-tag safety
 */
import { readFile, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { hasLegacyFirmware } from '../../../packages/server/src/guests/qemu/firmware/efi-disk.ts';
import { ovmfFolder } from '../../../packages/server/src/guests/qemu/qemu-facts.ts';
import { startNode } from '../../support/node/node.ts';

test('copies the variables to a 4 MB disk once and keeps the old disk unchanged', async ({ skip }) => {
  skip(hasLegacyFirmware(), "this machine has the 2 MB firmware; run './ryokan test debian13'");
  const node = await startNode();
  try {
    const admin = await node.admin();
    const vm = `${node.path}/qemu/100`;
    // Shrink the template with enrolled keys to the old size. The new disk starts from the one without keys.
    const old = (await readFile(join(ovmfFolder, 'OVMF_VARS_4M.ms.fd'))).subarray(0, 0x2_00_00);
    old.writeUInt32LE(0xe000 - 72, 88);
    const source = join(node.dataDir, 'old-vars.raw');
    await writeFile(source, old);
    const efidisk0 = `local:0,format=raw,import-from=${source}`;
    const firmware = ['--bios', 'ovmf', '--efidisk0', efidisk0, '--serial0', 'socket'];
    await node.cli('qm', 'create', '100', '--memory', '128', ...firmware);
    await admin.run('POST', `${vm}/status/start`);
    // The boot manager runs only if the firmware has accepted the variable store.
    let output = '';
    const serial = connect(join(node.dataDir, 'run/qemu/100.serial0'));
    serial.on('data', (chunk) => (output += chunk)).on('error', () => {});
    await expect.poll(() => output, { timeout: 180_000, interval: 500 }).toContain('BdsDxe');
    serial.destroy();
    for (const action of ['stop', 'start', 'stop']) await admin.run('POST', `${vm}/status/${action}`);

    const config = await admin.get<Record<string, string>>(`${vm}/config`);
    expect(config.efidisk0).toBe('local:100/vm-100-disk-1.raw,efitype=4m,size=528K');
    expect([config.unused0, config.unused1]).toEqual(['local:100/vm-100-disk-0.raw', undefined]);
    const volume = (index: number) =>
      readFile(join(node.dataDir, `storage/images/100/vm-100-disk-${index}.raw`));
    expect((await volume(0)).equals(old)).toBe(true);
    expect((await volume(1)).includes(Buffer.from('KEK', 'utf16le'))).toBe(true);
  } finally {
    await node.stop();
  }
});
