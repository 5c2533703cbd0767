/** @module-tag safety */
import { createHash } from 'node:crypto';
import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { assertGuestUnlocked, registerGuest } from '../../guests/core/guest-store.ts';
import { rollbackGuest } from '../../guests/core/snapshots/rollback.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { openSavedBitmaps } from '../../guests/qemu/saved-bitmaps/records.ts';
import { run } from '../../host/process/exec.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import { testTask } from '../../node/testing/services.ts';
import type { VolumeFormat } from '../../storage/core/driver.ts';
import { withImage } from '../../storage/images/image-server.ts';
import { backupsInUse } from '../core/guest-state.ts';
import { DifferentialBed, seededNumbers, vmid } from './testing/differential-testbed.ts';

const mib = 1024 ** 2;
const size = 10 * mib + 4096;
const timeout = 180_000;
const { qemu } = guestDrivers;
let bed: Testbed;
let vm: DifferentialBed;

beforeEach(async () => {
  bed = await Testbed.make();
  vm = new DifferentialBed(bed, 'qemu');
  await registerGuest(bed.services.store, 'qemu', 'pve1', vmid, 'meta: uid=own\nname: saved\n', 'test');
  await openSavedBitmaps(bed.services);
});
afterEach(() => bed.cleanup());

const allocate = (format: VolumeFormat, bytes = size, owner = vmid) =>
  bed.services.storage.allocate('local', { vmid: owner, format, size: bytes });
const volumeAt = (key: string) => vm.file.properties[key]?.split(',')[0] ?? '';
const imageArgs = async (volid: string) => [
  ...['-f', volid.endsWith('.raw') ? 'raw' : 'qcow2'],
  await bed.services.storage.path(volid),
];
const write = async (volid: string, ...ranges: string[]) =>
  run('qemu-io', [...ranges.flatMap((range) => ['-c', `write -q ${range}`]), ...(await imageArgs(volid))]);

async function contentOf(volid: string): Promise<Buffer> {
  const copy = join(bed.root, 'copy.raw');
  await run('qemu-img', ['convert', '-O', 'raw', ...(await imageArgs(volid)), copy]);
  return readFile(copy);
}
const sha = (data: Buffer) => createHash('sha256').update(data).digest('hex');
const hashOf = async (volid: string) => sha(await contentOf(volid));

/** Writes data and zeros in each of the three chunks. */
function scribble(volid: string, random: (below: number) => number) {
  const ranges = [0, 4, 8].flatMap((start) =>
    ['-z', `-P ${1 + random(255)}`].map((what) => `${what} ${start * mib + random(mib)} ${1 + random(mib)}`),
  );
  return write(volid, ...ranges);
}

async function linkedClone(): Promise<string> {
  const { storage } = bed.services;
  const base = await allocate('qcow2', size, 200);
  await write(base, '-P 9 0 7M');
  return storage.linkedClone(await storage.makeBase(base), vmid);
}

test.each([
  [1, 'a raw image', () => allocate('raw')],
  [2, 'a linked clone', linkedClone],
])(
  'leaves a whole or a blocked VM at every interruption, and resumes (seed %i, %s)',
  async (seed, _title, create) => {
    const random = seededNumbers(seed);
    const volid = await create();
    await vm.configure({ scsi0: volid });
    await scribble(volid, random);
    const saved = await hashOf(volid);
    const archive = await vm.backUp();
    let partlyWritten = 0;
    for (let step = 0, isInterrupted = true; isInterrupted; step++) {
      await scribble(volid, random);
      await vm.configure({ name: 'changed' });
      const changed = await hashOf(volid);
      isInterrupted = await vm.interruptAt(step, archive, { takesSnapshot: !volid.endsWith('.raw') });
      const { lock, name } = vm.file.properties;
      const present = await hashOf(volid);
      if (lock === undefined) expect(present).toBe(name === 'saved' ? saved : changed);
      else {
        expect(() => qemu.lifecycle.assertStartable(bed.services, vmid, true)).toThrow(archive);
        expect(backupsInUse(bed.services.store).inUse).toEqual([archive]);
        if (present !== saved && present !== changed) partlyWritten++;
      }
      await vm.restore(archive, { takesSnapshot: false });
      expect(await hashOf(volid)).toBe(saved);
      expect(vm.file.properties.name).toBe('saved');
      qemu.lifecycle.assertStartable(bed.services, vmid, false);
      expect(backupsInUse(bed.services.store).inUse).toEqual([]);
    }
    expect(partlyWritten).toBeGreaterThan(0);
  },
  timeout,
);

test(
  'keeps an unfinished VM blocked after an unlock, until it is rolled back',
  async () => {
    const volid = await allocate('qcow2');
    await vm.configure({ scsi0: volid });
    await scribble(volid, seededNumbers(3));
    const archive = await vm.backUp();
    await scribble(volid, seededNumbers(4));
    const changed = await hashOf(volid);
    await vm.interruptAt(5, archive);
    expect(await hashOf(volid)).not.toBe(changed);
    await vm.configure({ lock: undefined });
    expect(() => assertGuestUnlocked(vm.file.properties)).toThrow("snapshot 'before-restore'");
    await rollbackGuest(bed.services, qemu, vmid, 'before-restore', testTask());
    expect(await hashOf(volid)).toBe(changed);
    qemu.lifecycle.assertStartable(bed.services, vmid, false);
  },
  timeout,
);

test(
  'compares indexes only while the disk and its base are unchanged',
  async ({ skip }) => {
    const volid = await linkedClone();
    await vm.configure({ scsi0: volid });
    const states: [archive: string, hash: string][] = [];
    for (const pattern of [1, 2]) {
      await write(volid, `-P ${pattern} 5M 64k`);
      states.push([await vm.backUp(), await hashOf(volid)]);
    }
    const { stdout } = await run('stat', ['--file-system', '--format=%T', bed.root]);
    if (stdout.trim() === 'tmpfs') skip('the ctime of tmpfs is not trusted');
    for (const [archive, hash] of states) {
      await vm.restore(archive);
      expect(vm.log).toMatch(/is known.*1 of 3 chunks differed, 64/s);
      expect(await hashOf(volid)).toBe(hash);
    }
    const [archive = '', hash] = states[1] ?? [];
    for (const image of [volid, 'local:200/base-200-disk-0.qcow2']) {
      await write(image, `-P 7 ${image === volid ? 1 : 2}M 512`);
      await vm.restore(archive, { takesSnapshot: false });
      expect(vm.log).toMatch(/comparing.*1 of 3 chunks differed/s);
      expect(await hashOf(volid)).toBe(hash);
    }
  },
  timeout,
);

test(
  'handles disks that were grown, added, removed, excluded or shared since the backup',
  async () => {
    const { storage, store } = bed.services;
    const keys = ['scsi0', 'scsi1', 'scsi2', 'scsi3', 'scsi4', 'efidisk0', 'tpmstate0'];
    for (const [index, key] of keys.entries()) {
      const volid = await allocate('raw', mib);
      await write(volid, `-P ${index + 1} 0 1M`);
      await vm.configure({ [key]: key === 'scsi3' ? `${volid},backup=0` : volid });
    }
    await store.commit([], [{ path: guestFirewall(vmid), text: '[OPTIONS]\nenable: 1\n' }]);
    const archive = await vm.backUp();
    await store.commit([], [{ path: guestFirewall(vmid), text: '[OPTIONS]\nenable: 0\n' }]);
    const volumes = keys.map(volumeAt);
    const [grown = '', removed = '', nowExcluded = '', excluded = '', shared = ''] = volumes;
    for (const volid of volumes) await write(volid, '-P 99 0 1M');
    await storage.resize(grown, 6 * mib);
    await write(grown, '-P 99 1M 4M');
    const added = await allocate('raw', mib);
    await storage.remove(removed, 'requested');
    await vm.configure({ scsi1: undefined, scsi2: `${nowExcluded},backup=0`, scsi5: added });
    await registerGuest(store, 'qemu', 'pve1', 101, `scsi0: ${shared}\n`, 'test');

    await vm.restore(archive, { takesSnapshot: false });
    const { properties } = vm.file;
    expect(await hashOf(grown)).toBe(sha(Buffer.concat([Buffer.alloc(mib, 1), Buffer.alloc(5 * mib)])));
    expect(properties.scsi0).toBe(`${grown},size=6M`);
    for (const index of [1, 2, 4, 5, 6])
      expect(await hashOf(volumeAt(keys[index] ?? ''))).toBe(sha(Buffer.alloc(mib, index + 1)));
    expect(['scsi3', 'efidisk0', 'tpmstate0'].map(volumeAt)).toEqual([excluded, ...volumes.slice(5)]);
    expect(['unused0', 'unused1', 'unused2'].map(volumeAt).sort()).toEqual(
      [nowExcluded, shared, added].sort(),
    );
    for (const volid of [nowExcluded, excluded, shared])
      expect(await hashOf(volid)).toBe(sha(Buffer.alloc(mib, 99)));
    expect(properties.scsi5).toBeUndefined();
    expect(store.get(guestFirewall(vmid))?.text).toContain('enable: 1');
  },
  timeout,
);

test('restores an encrypted disk in place', { timeout }, async () => {
  const volid = await allocate('luks', mib);
  await vm.configure({ scsi0: volid });
  const options = { name: volid, run: bed.services.paths.run, writable: true, ...testTask() };
  const image = await bed.services.storage.imageSource(volid);
  const saved = Buffer.alloc(mib).fill(1, 0, 4096);
  await withImage(image, options, (disk) => disk.write(0, saved));
  const archive = await vm.backUp();
  await withImage(image, options, (disk) => disk.write(0, Buffer.alloc(mib, 2)));
  await vm.restore(archive, { takesSnapshot: false });
  const restored = Buffer.alloc(mib);
  await withImage(image, options, (disk) => disk.read(0, restored));
  expect([volumeAt('scsi0'), sha(restored)]).toEqual([volid, sha(saved)]);
});

test('changes nothing if a needed chunk is damaged and there is no snapshot', { timeout }, async () => {
  const volid = await allocate('raw');
  await vm.configure({ scsi0: volid });
  await write(volid, '-P 1 0 4M', '-P 2 4M 4M');
  const archive = await vm.backUp();
  await write(volid, '-P 3 0 8M');
  const changed = await hashOf(volid);
  const digest = sha(Buffer.alloc(4 * mib, 2));
  const { stdout } = await run('find', [bed.root, '-name', digest]);
  const chunk = await open(stdout.trim(), 'r+');
  await chunk.truncate(20).finally(() => chunk.close());
  await expect(vm.restore(archive, { takesSnapshot: false })).rejects.toThrow('is damaged');
  expect(await hashOf(volid)).toBe(changed);
  qemu.lifecycle.assertStartable(bed.services, vmid, false);
});

test('does not finish with a backup that lacks a partly written disk', { timeout }, async () => {
  await vm.configure({ scsi0: await allocate('raw') });
  const withOneDisk = await vm.backUp();
  await vm.configure({ scsi1: await allocate('raw') });
  expect(await vm.interruptAt(2, await vm.backUp(), { takesSnapshot: false })).toBe(true);
  await expect(vm.restore(withOneDisk)).rejects.toThrow("partly written 'scsi1'");
});

test('refuses to overwrite a disk that cannot be snapshotted', { timeout }, async () => {
  await vm.configure({ scsi0: await allocate('raw') });
  const archive = await vm.backUp();
  await vm.configure({ name: 'changed' });
  const before = vm.file;
  await expect(vm.restore(archive)).rejects.toThrow(/feature is not available.*--force 1.*--snapshot 0/);
  expect(vm.file).toEqual(before);
});

test('refuses an archive, and the backup of another guest unless that is allowed', { timeout }, async () => {
  await vm.configure({ scsi0: await allocate('raw') });
  const archive = await vm.backUp();
  await vm.configure({ meta: 'uid=other', name: 'other' });
  await expect(vm.restore('local:backup/vzdump-qemu-100-2026_01_31-01_02_03.vma')).rejects.toThrow(
    'qmrestore',
  );
  await expect(vm.restore(archive)).rejects.toThrow('backup of another guest');
  await vm.restore(archive, { allowsIdentityMismatch: true, takesSnapshot: false });
  expect(vm.file.properties).toMatchObject({ name: 'saved', meta: expect.stringContaining('uid=other') });
});

test(
  'keeps its own MAC address when it takes the backup of a VM that still exists',
  async () => {
    const [original, own] = ['virtio=BC:24:11:00:00:01', 'virtio=BC:24:11:00:00:02'];
    await vm.configure({ scsi0: await allocate('raw'), net0: original });
    const archive = await vm.backUp();
    await vm.configure({ meta: 'uid=copy', net0: own, name: 'copy' });
    await registerGuest(
      bed.services.store,
      'qemu',
      'pve1',
      300,
      `meta: uid=own\nnet0: ${original}\n`,
      'test',
    );
    await vm.restore(archive, { allowsIdentityMismatch: true, takesSnapshot: false });
    expect(vm.file.properties).toMatchObject({ name: 'saved', net0: own });
  },
  timeout,
);
