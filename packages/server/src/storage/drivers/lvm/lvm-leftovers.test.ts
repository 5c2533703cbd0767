/**
 * Checks which temporary volumes a removal takes along, with fake LVM commands.
 *
 * @module-tag safety
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createLvmDriver } from './lvm.ts';

it('removes the volume of a killed allocation only with a disk of the same guest', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-lvm-'));
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await rm(folder, { recursive: true });
  });
  const lv = Object.entries({
    'vm-200-disk-0': 'pve-vm-200',
    'tmp_vm-200-disk-1.qcow2': 'pve-vm-200',
    'tmp_vm-200-manual.qcow2': '',
    'tmp_vm-2000-disk-0.qcow2': 'pve-vm-2000',
  }).map(([name, tags]) => ({ lv_name: name, lv_tags: tags, lv_attr: '-wi-------', lv_size: '4096' }));
  const programs = {
    lvs: `echo '${JSON.stringify({ report: [{ lv }] })}'`,
    lvremove: `shift 3; echo "$*" >> ${folder}/removed`,
    lvmconfig: '',
  };
  for (const [name, script] of Object.entries(programs))
    await writeFile(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  const driver = createLvmDriver(
    { storage: 'san', type: 'lvm', properties: { vgname: 'san', 'snapshot-as-volume-chain': '1' } },
    { runFolder: folder, secret: () => undefined, exclusive: (_name, work) => work() },
  );
  await driver.remove('vm-200-disk-0');
  expect(await readFile(join(folder, 'removed'), 'utf8')).toBe(
    'san/vm-200-disk-0\nsan/tmp_vm-200-disk-1.qcow2\n',
  );
});
