/**
 * Checks which volumes count as leftovers and which ones a removal takes along, with fake LVM commands.
 *
 * @module-tag safety
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createLvmDriver, VolumeGroup } from './lvm.ts';
import { leftoversIn } from './lvm-leftovers.ts';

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
    pvs: `echo '${JSON.stringify({ report: [{ pv: [] }] })}'`,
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

it('lists temporary volumes and orphaned snapshots, but no volume that an image needs', () => {
  const needed = [
    ...['vm-200-disk-0', 'snap_vm-200-disk-0_a_b', 'restored_vm-200-disk-1', 'snap_vm-200-disk-1_a'],
    ...['new_vm-200-disk-2.qcow2', 'old_vm-200-disk-2.qcow2', 'old_snap_vm-200-disk-2_a.qcow2'],
    ...['tmp_vm-300-untagged.qcow2', 'root'],
  ];
  const left = ['restored_vm-200-disk-0', 'tmp_vm-200-disk-3.qcow2', 'snap_vm-200-disk-4_a.qcow2'];
  const row = {
    lv_tags: 'pve-vm-200',
    lv_attr: '-wi-------',
    lv_size: '4096',
    lv_time: '1',
    data_percent: '',
  };
  expect(leftoversIn([...needed, ...left].map((name) => ({ ...row, lv_name: name })))).toMatchObject([
    { name: left[0], kind: 'temporary', vmid: 200, used: 4096 },
    { name: left[1], kind: 'temporary' },
    { name: left[2], kind: 'snapshot', image: 'vm-200-disk-4.qcow2' },
  ]);
});

it('lists a partly zeroed disk as a leftover instead of a disk, and zeroes it again on removal', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-lvm-'));
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    vi.restoreAllMocks();
    await rm(folder, { recursive: true });
  });
  const row = { lv_name: '%s', lv_tags: '', lv_attr: '-wi-------', lv_size: '4096', pool_lv: '' };
  const programs = {
    lvs: `printf '${JSON.stringify({ report: [{ lv: [row] }] })}' "$(cat ${folder}/name)"`,
    lvrename: `for last; do :; done; echo "$last" > ${folder}/name`,
    lvremove: `echo other > ${folder}/name`,
    blkdiscard: `test -e ${folder}/zeroed; status=$?; echo "$2" >> ${folder}/zeroed; exit $status`,
    lvmconfig: '',
  };
  for (const [name, script] of Object.entries(programs))
    await writeFile(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  await writeFile(join(folder, 'name'), 'vm-200-disk-0');
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  vi.spyOn(VolumeGroup.prototype, 'activateVolumes').mockResolvedValue();
  const driver = createLvmDriver(
    { storage: 'san', type: 'lvm', properties: { vgname: 'san', saferemove: '1' } },
    { runFolder: folder, secret: () => undefined, exclusive: (_name, work) => work() },
  );
  await expect(driver.remove('vm-200-disk-0')).rejects.toThrow(/blkdiscard/);
  expect(await driver.list()).toEqual([]);
  const [{ name = '', vmid = 0 } = {}] = (await driver.leftovers?.()) ?? [];
  expect(vmid).toBe(200);
  await driver.removeLeftover?.(name);
  expect(await readFile(join(folder, 'zeroed'), 'utf8')).toBe(`/dev/san/${name}\n`.repeat(2));
  expect(await driver.leftovers?.()).toEqual([]);
});
