/**
 * Tests removals on a storage that another host uses too.
 *
 * @module-tag safety
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, utimesSync } from 'node:fs';
import { appendFile, mkdir, mkdtemp, readdir, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ReclaimReport } from '@ryokan/api/methods/storage/reclaim.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { msg } from '@ryokan/api/text.ts';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../api/handlers/storage/testing/storage-testbed.ts';
import { removeOldVolumes } from '../backup/restore/replaced-guest.ts';
import { ClusterClient } from '../cluster/rpc/cluster-client.ts';
import { markNodeRestored } from '../config-store/backup-files.ts';
import type { CopyPlan } from '../guests/core/copy/copy-plan.ts';
import { moveVolume } from '../guests/core/copy/move.ts';
import { destroyGuest } from '../guests/core/destroy.ts';
import { readGuest, registerGuest, removeGuest, writeGuest } from '../guests/core/guest-store.ts';
import { removeDroppedVolumes } from '../guests/core/owned-volumes.ts';
import { removeWithVolumes } from '../guests/core/removal.ts';
import { setAsideVolume } from '../guests/core/set-aside.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { removeState } from '../guests/qemu/saved-state/volume.ts';
import { rescanDisks } from '../guests/rescan.ts';
import { assertAdoptable } from '../import/adopt/disk-checks.ts';
import { testTask } from '../node/testing/services.ts';
import { assertDiskIdle } from '../storage/deletion/disk-activity.ts';
import { InheritedVolumes } from '../storage/deletion/inherited-volumes.ts';
import type { TaskContext } from '../tasks/task.ts';
import { assertReclaimable } from './remove.ts';

vi.setConfig({ testTimeout: 60_000 });

const volid = 'nas:200/vm-200-disk-0.raw';
let bed: Testbed;
let image: string;
beforeEach(async () => {
  bed = await Testbed.make();
  const path = await mkdtemp(join(tmpdir(), 'ryokan-nas-'));
  onTestFinished(() => rm(path, { recursive: true }));
  image = join(path, 'images/200/vm-200-disk-0.raw');
  await mkdir(join(path, 'images/200'), { recursive: true });
  await writeFile(image, Buffer.alloc(4096));
  const text = `${bed.services.store.get('storage.cfg')?.text}\ndir: nas\n\tpath ${path}\n\tshared 1\n\tcontent images,backup\n`;
  await bed.services.store.commit([], [{ path: 'storage.cfg', text }]);
});
afterEach(() => bed.cleanup());

const candidates = async () =>
  (await bed.call('GET', '/nodes/pve1/storage/nas/reclaimable')).data as ReclaimReport;
const free = async () => (await bed.task('DELETE', `/nodes/pve1/storage/nas/content/${volid}`)).status;
const age = () => utimes(image, 1_700_000_000, 1_700_000_000);

function reclaim(acceptsUnknown: boolean): Promise<void> {
  const client = new ClusterClient({
    transport: async (_node, { path }) => (path.includes('/tasks') ? [] : candidates()),
  });
  const caller = { can: () => true, authorize() {} };
  const context = { ...bed.services, nodes: ['pve1'], caller, clientFor: () => client };
  return assertReclaimable(context, bed.services, volid, acceptsUnknown);
}

/** Opens the image as the QEMU of Proxmox VE does, without file locks. */
async function openWithoutLocks(): Promise<void> {
  const options = `driver=raw,file.filename=${image},file.locking=off`;
  const holder = spawn('qemu-io', ['--image-opts', options]);
  onTestFinished(async () => {
    holder.stdin.end();
    await once(holder, 'close');
  });
  await once(holder.stdout, 'data');
}

test('lists a disk without a record apart, and requires a confirmation to remove it', async () => {
  await age();
  expect(await candidates()).toMatchObject({
    items: [],
    unknown: [{ kind: 'unknown-disk', name: volid, 'last-write': 1_700_000_000 }],
  });
  await expect(reclaim(false)).rejects.toThrow('--unknown-origin 1');
  await reclaim(true);
  expect([await free(), existsSync(image)]).toEqual(['OK', false]);
});

test('keeps a recently written disk of unknown origin despite the confirmation', async () => {
  expect((await candidates()).unknown).toMatchObject([{ active: 1 }]);
  await expect(reclaim(true)).rejects.toThrow('it was written at');
});

test('offers a set-aside disk only while nothing has it open', async () => {
  await setAsideVolume(bed.services, volid, { reason: msg`[storage.keptUnreadable] it cannot be read` });
  await reclaim(false);
  await openWithoutLocks();
  await expect(reclaim(false)).rejects.toThrow('in use by qemu-io');
});

test('neither removes nor adopts a disk that a QEMU without file locks has open', async () => {
  await age();
  await openWithoutLocks();
  const { services } = bed;
  expect(await free()).toContain('in use by qemu-io');
  await expect(assertAdoptable(image, 'raw', testTask().signal)).rejects.toThrow('in use by qemu-io');
  await removeDroppedVolumes(services, 200, [volid], testTask());
  await registerGuest(services.store, 'qemu', 'pve1', 200, `scsi0: ${volid}\n`, 'test');
  await expect(
    removeWithVolumes(services, guestDrivers.qemu, 200, new Set([volid]), testTask()),
  ).rejects.toThrow('in use by qemu-io');
  expect(existsSync(image)).toBe(true);
});

test('watches a recently written disk, and objects only if it changes', async () => {
  const check = (watch: () => Promise<void>) =>
    assertDiskIdle(bed.services.storage, volid, testTask(), watch);
  await expect(check(() => appendFile(image, 'data'))).rejects.toThrow('has just written');
  await check(async () => {});
});

async function restoreNodeWith(config: string): Promise<void> {
  const { store, paths } = bed.services;
  await registerGuest(store, 'qemu', 'pve1', 200, config, 'test');
  await markNodeRestored(paths.root);
  await new InheritedVolumes(paths).markAll(store);
}

const destroy = (task = testTask()) =>
  destroyGuest(bed.services, guestDrivers.qemu, 200, { unreferenced: true }, task);
const removals = Object.entries<(task: TaskContext) => Promise<void>>({
  'a destroy': destroy,
  'a forced restore': (task) => removeOldVolumes(bed.services, 200, [volid], task),
  'a config change': (task) => removeDroppedVolumes(bed.services, 200, [volid], task),
  'a move': (task) => {
    const plan = async () => partial<CopyPlan>({ source: { volid }, storage: 'local' });
    const request = { vmid: 200, disk: 'scsi0', storage: 'local', delete: true };
    return moveVolume(
      bed.services,
      guestDrivers.qemu,
      request,
      { plan, async move() {}, limitFor: () => undefined },
      task,
    );
  },
});

test.each(removals)(
  'after restore-node, %s keeps an idle shared disk of the original',
  async (_name, remove) => {
    await age();
    await restoreNodeWith(`unused0: ${volid}\n`);
    const warn = vi.fn();
    await remove(testTask({ warn }));
    expect(warn.mock.calls.join()).toContain(`pvesm free ${volid}`);
    expect([existsSync(image), (await candidates()).items]).toEqual([true, []]);
  },
);

test.each(removals)('%s removes a shared disk that this cluster has just written', async (_name, remove) => {
  await registerGuest(bed.services.store, 'qemu', 'pve1', 200, `unused0: ${volid}\n`, 'test');
  await remove(testTask());
  expect(existsSync(image)).toBe(false);
});

test('after restore-node, a resume removes the saved memory that it has used', async () => {
  await restoreNodeWith(`vmstate: ${volid}\n`);
  await removeState(bed.services, volid, testTask());
  expect(existsSync(image)).toBe(false);
});

test('after restore-node, a destroy keeps a disk that the original has added since', async () => {
  await restoreNodeWith('memory: 32\n');
  await age();
  await destroy();
  expect((await candidates()).unknown).toMatchObject([{ name: volid }]);
});

test('a restored node removes local disks, a freed disk, and a new disk with its name', async () => {
  const { storage } = bed.services;
  const request = { vmid: 200, format: 'raw', size: 4096 } as const;
  await age();
  await restoreNodeWith(`scsi0: ${volid}\nscsi1: ${await storage.allocate('local', request)}\n`);
  await destroy();
  expect([await storage.list('local', { content: 'images' }), await free()]).toEqual([[], 'OK']);
  expect(await storage.allocate('nas', request)).toBe(volid);
  await removeDroppedVolumes(bed.services, 200, [volid], testTask());
  expect(existsSync(image)).toBe(false);
});

test('refuses to destroy a guest while another host keeps writing to its disk', async () => {
  await registerGuest(bed.services.store, 'qemu', 'pve1', 200, `scsi0: ${volid}\n`, 'test');
  const writer = setInterval(() => utimesSync(image, new Date(), new Date()), 1);
  await expect(destroy().finally(() => clearInterval(writer))).rejects.toThrow('has just written');
});

test('keeps an unreferenced shared disk that another host has written since the guest was created', async () => {
  await registerGuest(bed.services.store, 'qemu', 'pve1', 200, 'memory: 32\n', 'test');
  await age();
  const task = testTask({ warn: vi.fn() });
  await destroy(task);
  expect(existsSync(image)).toBe(true);
  expect(task.warn).toHaveBeenCalledWith(expect.objectContaining({ id: 'guest.unknownSharedVolume' }));
});

async function allocateIdleDisk(): Promise<void> {
  await rm(image);
  expect(await bed.services.storage.allocate('nas', { vmid: 200, format: 'raw', size: 4096 })).toBe(volid);
  await age();
}

test('removes an unreferenced shared disk that this node has allocated, but no later disk with its name', async () => {
  await registerGuest(bed.services.store, 'qemu', 'pve1', 200, 'memory: 32\n', 'test');
  await allocateIdleDisk();
  await destroy();
  expect(existsSync(image)).toBe(false);
  await registerGuest(bed.services.store, 'qemu', 'pve1', 200, 'memory: 32\n', 'test');
  await mkdir(dirname(image), { recursive: true });
  await writeFile(image, Buffer.alloc(4096));
  await age();
  await destroy();
  expect(existsSync(image)).toBe(true);
});

test('does not count an older shared disk as an unreferenced disk of a guest', async () => {
  await allocateIdleDisk();
  const later = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 60_000);
  await registerGuest(bed.services.store, 'qemu', 'pve1', 200, 'memory: 32\n', 'test');
  later.mockRestore();
  const task = testTask({ warn: vi.fn() });
  await destroy(task);
  expect(task.warn).toHaveBeenCalledWith(expect.objectContaining({ id: 'guest.olderSharedVolume' }));
  expect(existsSync(image)).toBe(true);
});

/** A rescan skips a disk that is older than its guest, and the times of files lag the clock by some milliseconds. */
async function registerEarlierGuest(): Promise<void> {
  const earlier = vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 60_000);
  await registerGuest(bed.services.store, 'qemu', 'pve1', 200, 'memory: 32\n', 'test');
  earlier.mockRestore();
}

async function unusedAfterRescan(task: TaskContext): Promise<string | undefined> {
  await rescanDisks(guestDrivers.qemu, bed.services, {}, task);
  return readGuest(bed.services.store, 'qemu', 'pve1', 200).file.properties.unused0;
}

test('does not add a shared disk in a rescan while another guest runs on it', async () => {
  await registerEarlierGuest();
  await age();
  await openWithoutLocks();
  const warn = vi.fn();
  const prepare = vi.spyOn(await bed.services.storage.driver('nas'), 'prepare');
  expect(await unusedAfterRescan(testTask({ warn }))).toBeUndefined();
  expect(prepare).not.toHaveBeenCalled();
  expect(warn.mock.calls.join()).toContain('in use by qemu-io');
});

test('adds an idle shared disk in a rescan, and says that its origin is unknown', async () => {
  await registerEarlierGuest();
  await age();
  const task = testTask({ log: vi.fn() });
  expect(await unusedAfterRescan(task)).toBe(volid);
  expect(task.log).toHaveBeenCalledWith(expect.objectContaining({ id: 'guest.rescanUnknownOrigin' }));
});

test.each([
  ['keeps', 'unused0', true],
  ['removes', 'scsi0', false],
])('%s a rescanned shared disk with its guest if it is %s', async (_verb, key, isKept) => {
  const { store } = bed.services;
  await registerEarlierGuest();
  await age();
  await unusedAfterRescan(testTask());
  const guest = readGuest(store, 'qemu', 'pve1', 200);
  const { unused0: _unused, ...others } = guest.file.properties;
  await writeGuest(store, guest, { ...guest.file, properties: { ...others, [key]: volid } }, 'test');
  await age();
  await destroy(testTask({ warn: vi.fn() }));
  expect(existsSync(image)).toBe(isKept);
});

test('keeps a rescanned shared disk when a node with another data folder destroys the guest', async () => {
  const { paths } = bed.services;
  await registerEarlierGuest();
  await age();
  const before = new Set(await readdir(paths.root));
  await unusedAfterRescan(testTask());
  for (const name of await readdir(paths.root))
    if (!before.has(name)) await rm(join(paths.root, name), { recursive: true });
  await age();
  await destroy(testTask({ warn: vi.fn() }));
  expect(existsSync(image)).toBe(true);
});

test('offers the backups of its own deleted guest, but not those of another host', async () => {
  const { store, storage } = bed.services;
  const text = (vmid: number) => `meta: uid=${String(vmid).repeat(7).slice(0, 20)}\n`;
  for (const vmid of [100, 101]) {
    const backup = await (await storage.driver('nas')).datastore?.begin({ type: 'ct', vmid, time: 1000 });
    await backup?.addBlob('pct.conf', Buffer.from(text(vmid)));
    await backup?.finish();
  }
  await registerGuest(store, 'lxc', 'pve1', 100, text(100), 'test');
  await removeGuest(store, 'lxc', 'pve1', 100, 'test');
  expect(await candidates()).toMatchObject({
    items: [{ kind: 'backup', vmid: 100 }],
    unknown: [{ kind: 'unknown-disk' }, { kind: 'backup', vmid: 101 }],
  });
});
