/**
 * Tests saving the memory of a running guest in a snapshot and with suspend to disk. The guest is a minimal
 * Linux, and a shell variable shows whether its memory was restored.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { copyFile, mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { inGuest, waitForTinyGuestBoot } from '../../support/vm/serial-shell.ts';

let node: TestNode;
let admin: ApiSession;
const vmid = 320;

beforeAll(async () => {
  const tiny = await buildTinyGuest(testCacheDir());
  node = await startNode({ withoutTrash: true });
  admin = await node.admin();
  const folder = join(node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  await copyFile(tiny.iso, join(folder, 'tiny.iso'));
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    memory: 128,
    serial0: 'socket',
    boot: 'order=ide2',
    cores: 2,
    machine: 'q35',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    scsihw: 'virtio-scsi-single',
    scsi0: 'local:1,iothread=1',
    virtio0: 'local:1,format=qcow2',
    net0: 'virtio',
    vmgenid: '1',
  });
  await admin.run('POST', qemu('/status/start'));
  await waitForTinyGuestBoot(port());
}, 300_000);
afterAll(() => node?.stop());

const qemu = (path = '') => `${node.path}/qemu/${vmid}${path}`;
const port = () => node.guestSocket(vmid, 'serial0');
const shell = (command: string) => inGuest(port(), command);
const config = () => admin.get<Record<string, string>>(qemu('/config'));
const section = (name: string) => admin.get<Record<string, string>>(qemu(`/snapshot/${name}/config`));
const qmpStatus = async () => (await admin.get<{ qmpstatus: string }>(qemu('/status/current'))).qmpstatus;
const images = () => readdir(join(node.dataDir, 'storage/images', String(vmid)));
const states = async () => (await images()).filter((name) => name.includes('-state-'));

/**
 * Stores `word` in a shell variable and on both disks. A snapshot with memory must restore all three, as well
 * as the boot ID.
 */
const writeMarker = (word: string) =>
  shell(`W=${word}; for d in /dev/sda /dev/vda; do echo ${word} | dd of=$d conv=fsync 2>/dev/null; done`);
const readMarkers = () => shell('echo $W; for d in /dev/sda /dev/vda; do head -n 1 $d; done');
const bootId = () => shell('cat /proc/sys/kernel/random/boot_id');

describe('snapshot with memory', () => {
  test('creates a state volume and records the running machine type and CPU', async () => {
    await writeMarker('before');
    const { log } = await admin.run('POST', qemu('/snapshot'), { snapname: 'warm', vmstate: 1 });
    expect(log.join('\n')).toMatch(/created volume 'local:320\/vm-320-state-warm\.raw'/);
    expect(log.join('\n')).toMatch(/saved [\d.]+ MiB of memory/);
    expect(log.join('\n')).toMatch(/the guest was paused for \d+ ms/);
    expect(await section('warm')).toMatchObject({
      vmstate: 'local:320/vm-320-state-warm.raw',
      runningmachine: expect.stringMatching(/^pc-q35-\d+\.\d+(\+pve\d+)?$/),
      runningcpu: expect.stringMatching(/^max|^kvm64/),
    });
    expect(await states()).toEqual(['vm-320-state-warm.raw']);
    expect((await config()).vmstate).toBeUndefined();
    const rows = await admin.get<{ name: string; vmstate?: number }[]>(qemu('/snapshot'));
    expect(rows).toContainEqual(expect.objectContaining({ name: 'warm', vmstate: 1 }));
  });

  test('keeps the guest running and restores its exact state on rollback', async () => {
    expect(await qmpStatus()).toBe('running');
    const boot = await bootId();
    await writeMarker('after');
    expect(await readMarkers()).toBe('after\nafter\nafter');
    await admin.run('POST', qemu('/snapshot/warm/rollback'));
    expect(await qmpStatus()).toBe('running');
    expect(await readMarkers()).toBe('before\nbefore\nbefore');
    expect(await bootId()).toBe(boot);
    // Roll back a second time to check that a rollback does not consume the saved state.
    await writeMarker('again');
    await admin.run('POST', qemu('/snapshot/warm/rollback'), { start: 1 });
    expect(await readMarkers()).toBe('before\nbefore\nbefore');
  });

  test('leaves a paused guest paused and rejects a rollback when the state volume is missing', async () => {
    await admin.run('POST', qemu('/status/suspend'));
    await admin.run('POST', qemu('/snapshot'), { snapname: 'cold', vmstate: 1 });
    expect(await qmpStatus()).toBe('paused');
    await admin.run('POST', qemu('/status/resume'));
    expect(await readMarkers()).toBe('before\nbefore\nbefore');
    await rm(join(node.dataDir, 'storage/images/320/vm-320-state-cold.raw'));
    expect((await admin.request('POST', qemu('/snapshot/cold/rollback'))).reason).toMatch(
      /memory .* no longer exists/,
    );
    await admin.run('DELETE', qemu('/snapshot/cold'));
  });

  test('removes the state volume when the snapshot is deleted', async () => {
    await admin.run('DELETE', qemu('/snapshot/warm'));
    expect(await states()).toEqual([]);
    expect(await readMarkers()).toBe('before\nbefore\nbefore');
  });
});

test('restores a guest without corruption when its CPUs were busy during the snapshot', async () => {
  // An emulated guest keeps running while its memory is saved. If QEMU misses any of the guest's memory
  // writes, the guest kernel crashes within seconds of the rollback.
  const countKernelErrors = () => shell('dmesg | grep -cE "corruption|Oops|BUG:"');
  const before = await countKernelErrors();
  await shell('while [ ! -e /tmp/enough ]; do ls -R /sys; cat /proc/self/maps; done >/dev/null 2>&1 & true');
  await admin.run('POST', qemu('/snapshot'), { snapname: 'busy', vmstate: 1 });
  for (let round = 0; round < 2; round++) {
    await admin.run('POST', qemu('/snapshot/busy/rollback'));
    expect(await countKernelErrors()).toBe(before);
  }
  await shell('touch /tmp/enough');
  await admin.run('DELETE', qemu('/snapshot/busy'));
});

describe('suspend to disk', () => {
  test('saves the memory, stops QEMU and resumes from the saved state on start', async () => {
    const boot = await bootId();
    await writeMarker('asleep');
    await node.cli('qm', 'suspend', String(vmid), '--todisk', '1');
    const asleep = await config();
    expect(asleep.lock).toBe('suspended');
    expect(asleep.vmstate).toMatch(/^local:320\/vm-320-state-suspend-\d{4}-\d\d-\d\d\.raw$/);
    expect(await admin.get(qemu('/status/current'))).toMatchObject({ status: 'stopped', lock: 'suspended' });
    expect(await states()).toHaveLength(1);
    expect((await admin.request('POST', qemu('/snapshot'), { snapname: 'no' })).reason).toMatch(/locked/);
    await admin.run('POST', qemu('/status/start'));
    const awake = await config();
    for (const key of ['lock', 'vmstate', 'runningmachine', 'runningcpu']) expect(awake[key]).toBeUndefined();
    expect(await states()).toEqual([]);
    expect(await readMarkers()).toBe('asleep\nasleep\nasleep');
    expect(await bootId()).toBe(boot);
  });

  test('saves to the chosen state storage, rejects an unknown one and wakes with qm resume', async () => {
    const refused = await admin.request('POST', qemu('/status/suspend'), { todisk: 1, statestorage: 'none' });
    expect(refused.reason).toMatch(/storage 'none' does not exist/);
    await admin.run('POST', qemu('/status/suspend'), { todisk: 1, statestorage: 'local' });
    await node.cli('qm', 'resume', String(vmid));
    expect(await readMarkers()).toBe('asleep\nasleep\nasleep');
  });

  test('removes snapshot state volumes when the guest is destroyed', async () => {
    await admin.run('POST', qemu('/snapshot'), { snapname: 'last', vmstate: 1 });
    await admin.run('POST', qemu('/status/stop'));
    expect(await states()).toHaveLength(1);
    await admin.run('DELETE', qemu());
    expect(existsSync(join(node.dataDir, 'storage/images', String(vmid)))).toBe(false);
  });
});
