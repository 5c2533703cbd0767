/** Tests recovery from guest removals and template conversions whose worker died partway. */

import { access, link, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { AnyText } from '@ryokan/api/text.ts';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { createLogger } from '../host/log.ts';
import { dataPaths } from '../host/paths.ts';
import { testTask } from '../node/testing/services.ts';
import { createStorageManager } from '../storage/core/configured-storages.ts';
import type { StorageDriver } from '../storage/core/driver.ts';
import { UndoTable, undoRecords } from '../tasks/undo.ts';
import { assertNoBaseVolume } from './core/copy/base-volume.ts';
import { moveStopped, moveVolume } from './core/copy/move.ts';
import { makeTemplate } from './core/copy/template.ts';
import { planCopy } from './core/copy/volume-copy.ts';
import type { GuestServices } from './core/guest-services.ts';
import {
  claimGuest,
  readGuest,
  registerGuest,
  updateGuestConfigFile,
  writeGuest,
} from './core/guest-store.ts';
import { removeDroppedVolumes } from './core/owned-volumes.ts';
import { removeWithVolumes } from './core/removal.ts';
import { guestUndos } from './guest-undos.ts';
import { lxcDriver } from './lxc/driver.ts';
import { qemuDriver } from './qemu/driver.ts';

const disks = { scsi0: 'vm-100-disk-0.raw', scsi1: 'vm-100-disk-1.raw', scsi2: 'vm-100-disk-2.raw' };
const volumes = Object.values(disks).map((name) => `local:100/${name}`);
let folder: string;
let services: GuestServices;
let undos: UndoTable;
let records: { name: string; args: Readonly<Record<string, string | number>> }[];
let lines: string[];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-interrupted-'));
  const paths = dataPaths(folder);
  const store = new MemoryStore();
  const log = createLogger('test', 'silent');
  services = {
    beforeStart: async () => {},
    beforeConfigRemoval: async () => {},
    settings: { node: 'test1', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    storage: createStorageManager({ store, paths, node: 'test1', log }),
    locks: { with: (_name, work) => work(), holder: () => undefined },
    log,
  };
  undos = new UndoTable();
  guestUndos(undos, services);
  records = [];
  lines = [];
  await claimGuest(store, 'qemu', 'test1', 100, 'test');
  for (const name of Object.values(disks))
    await services.storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2, name });
  const properties = Object.fromEntries(
    Object.entries(disks).map(([key, name]) => [key, `local:100/${name},size=1M`]),
  );
  const guest = readGuest(store, 'qemu', 'test1', 100);
  await writeGuest(store, guest, { ...guest.file, properties }, 'test');
});
afterEach(() => rm(folder, { recursive: true }));

const task = () =>
  testTask({
    log: (line: AnyText) => lines.push(String(line)),
    warn: (line: AnyText) => lines.push(String(line)),
    undo: (name: string, args: Record<string, string | number>) => records.push({ name, args }),
  });
const images = () => readdir(join(folder, 'storage/images/100')).catch(() => undefined);
const config = () => readGuest(services.store, 'qemu', 'test1', 100).file.properties;

/**
 * Simulates a killed worker by failing the storage method after `count` successful calls, then runs the
 * recorded undos.
 */
async function killedAfter(count: number, method: 'remove' | 'makeBase', work: () => Promise<void>) {
  const { storage } = services;
  const original = storage[method].bind(storage) as (volid: string) => Promise<never>;
  let done = 0;
  const failing = (volid: string) => (done++ < count ? original(volid) : Promise.reject(new Error('killed')));
  Object.assign(storage, { [method]: failing });
  await expect(work()).rejects.toThrow('killed');
  Object.assign(storage, { [method]: original });
  await undos.runAll(undoRecords(records), 'UPID', (line) => lines.push(String(line)));
}

describe('guest removal', () => {
  const remove = () => removeWithVolumes(services, qemuDriver, 100, new Set(volumes), task());

  test.each([1, 2, 3])('completes a removal that was interrupted after %i disks', async (count) => {
    const work =
      count < 3
        ? remove
        : async () => {
            services.store.commit = () => Promise.reject(new Error('killed'));
            await remove().finally(() => Reflect.deleteProperty(services.store, 'commit'));
          };
    await killedAfter(count, 'remove', work);
    expect(await images()).toBeUndefined();
    expect(() => config()).toThrow(/does not exist/);
  });

  test('removes no disk of a template if one of them has a linked clone', async () => {
    const base = await services.storage.makeBase('local:100/vm-100-disk-2.raw');
    await services.storage.linkedClone(base, 200);
    const removal = removeWithVolumes(services, qemuDriver, 100, new Set(volumes.with(2, base)), task());
    await expect(removal).rejects.toThrow('still in use by linked clone');
    expect(await images()).toHaveLength(3);
  });

  test('creates no linked clone between the check for clones and the removal of its base', async () => {
    const { storage, store } = services;
    const base = await storage.makeBase('local:100/vm-100-disk-2.raw');
    // The wrapped driver is called after the check.
    const driver: StorageDriver = Reflect.get(await storage.driver('local'), 'driver');
    const remove = driver.remove.bind(driver);
    let clone: Promise<string> | undefined;
    driver.remove = async (name) => {
      // Continue once the clone exists or waits for the lock.
      await new Promise((resolve) => {
        const get = store.get.bind(store);
        store.get = (path) => {
          if (path.startsWith('priv/lock/')) resolve(undefined);
          return get(path);
        };
        clone = storage.linkedClone(base, 200);
        clone.then(resolve, resolve);
      });
      await remove(name);
    };
    await storage.remove(base, 'requested');
    await expect(clone).rejects.toMatchObject({ code: 'not-found' });
  });

  test('leaves the guest unchanged if interrupted before the first disk is removed', async () => {
    await killedAfter(0, 'remove', remove);
    expect(await images()).toHaveLength(3);
    expect(Object.keys(config())).toEqual(['scsi0', 'scsi1', 'scsi2']);
  });

  test('keeps the remaining disks in the config when removal fails partway', async () => {
    await services.storage.remove(volumes[0] ?? '', 'requested');
    const { storage } = services;
    const original = storage.remove.bind(storage);
    storage.remove = (volid, ground) =>
      volid === volumes[2] ? Promise.reject(new Error('the storage is offline')) : original(volid, ground);
    await expect(remove()).rejects.toThrow('offline');
    await undos.runAll(undoRecords(records), 'UPID', (line) => lines.push(String(line)));
    expect(Object.keys(config())).toEqual(['scsi2']);
    expect(lines.join('\n')).toMatch(
      /VM 100 was only partly removed: the storage is offline.*Remove it again/,
    );
  });
});

describe('a volume that another guest has attached', { tags: ['safety'] }, () => {
  const [attached = ''] = volumes;
  const attach = (volid = attached, node = 'test1') =>
    registerGuest(services.store, 'qemu', node, 101, `scsi0: ${volid},size=1M\n`, 'test');
  const destroy = (volids = volumes) => removeWithVolumes(services, qemuDriver, 100, new Set(volids), task());
  const warning = expect.stringMatching(/was kept because guest 101/);

  test('is kept when its owner is destroyed', async () => {
    await attach();
    await destroy();
    expect(await images()).toEqual([disks.scsi0]);
    expect(lines).toContainEqual(warning);
    expect(() => config()).toThrow(/does not exist/);
  });

  test('is kept when its owner deletes the disk', async () => {
    await attach();
    await updateGuestConfigFile(services, 100, 'test', (file) => ({ ...file, properties: {} }));
    await removeDroppedVolumes(services, 100, volumes, task(), { bypassesTrash: true });
    expect(await images()).toEqual([disks.scsi0]);
  });

  test('becomes an unused disk when its owner moves it with the delete option', async () => {
    await attach();
    const context = { ...task(), keep: () => {}, progress: () => {} };
    const [disk] = qemuDriver.config.disksOf(config());
    const request = { vmid: 100, disk: 'scsi0', storage: 'local', format: 'qcow2', delete: true };
    await moveVolume(
      services,
      qemuDriver,
      request,
      {
        plan: () => planCopy(services, qemuDriver, disk ?? expect.unreachable(), request),
        move: (copy) => moveStopped(services, qemuDriver, 100, copy, undefined, context),
        limitFor: () => undefined,
      },
      context,
    );
    expect(await images()).toContain(disks.scsi0);
    expect(config().unused0).toBe(attached);
    expect(lines).toContainEqual(warning);
  });

  test('is not confused with a local volume of the same name on another node', async () => {
    await attach(attached, 'test2');
    await destroy();
    expect(await images()).toBeUndefined();
  });

  test('still prevents the removal of a template with a linked clone', async () => {
    const base = await services.storage.makeBase(attached);
    const clone = await (await services.storage.driver('local')).linkedClone(
      base.slice('local:'.length),
      101,
    );
    await attach(`local:${clone}`);
    await expect(destroy([base])).rejects.toThrow(/still in use by linked clone/);
  });
});

describe('template conversion', () => {
  const convert = () => makeTemplate(services, qemuDriver, 100, undefined, 'test', task());

  test.each([1, 2])('completes a conversion that was interrupted after %i disks', async (count) => {
    await killedAfter(count, 'makeBase', convert);
    expect(await images()).toEqual(['base-100-disk-0.raw', 'base-100-disk-1.raw', 'base-100-disk-2.raw']);
    expect(config()).toMatchObject({ template: '1', scsi2: 'local:100/base-100-disk-2.raw,size=1M' });
  });

  test.each([0, 1])(
    'completes a conversion that was interrupted in the middle of renaming image %i',
    async (count) => {
      const path = (name: string) => join(folder, 'storage/images/100', name);
      await killedAfter(count, 'makeBase', async () => {
        await convert().finally(() =>
          link(path(`vm-100-disk-${count}.raw`), path(`base-100-disk-${count}.raw`)),
        );
      });
      expect(await images()).toEqual(['base-100-disk-0.raw', 'base-100-disk-1.raw', 'base-100-disk-2.raw']);
      expect(config().template).toBe('1');
    },
  );

  test('leaves the VM unchanged if interrupted before the first disk is converted', async () => {
    await killedAfter(0, 'makeBase', convert);
    expect(config().template).toBeUndefined();
    await access(join(folder, 'storage/images/100/vm-100-disk-0.raw'));
    expect(() => assertNoBaseVolume(qemuDriver.config, 100, config())).not.toThrow();
  });

  test('refuses to start a partly converted guest and names the command that completes it', () => {
    const base = (text: string) => text.replace('vm-', 'base-');
    expect(() => assertNoBaseVolume(qemuDriver.config, 100, { scsi0: base(config().scsi0 ?? '') })).toThrow(
      /'scsi0' of VM 100 is already a base image, .* 'qm template 100'/,
    );
    expect(() =>
      assertNoBaseVolume(lxcDriver.config, 101, { rootfs: 'local:101/basevol-101-disk-0.subvol' }),
    ).toThrow(/'pct template 101'/);
  });
});

test('undo keeps a completed guest and its volumes, but removes a guest that is still being created', async () => {
  const table = new UndoTable();
  guestUndos(table, services);
  const volumeUndo = { name: 'volume.remove', args: { volid: volumes[0] ?? '' } };
  const claimUndo = { name: 'guest.remove-claim', args: { vmid: 100 } };
  await table.runAll(undoRecords([claimUndo, volumeUndo]), 'UPID', (line) => lines.push(String(line)));
  expect(await images()).toHaveLength(3);
  expect(Object.keys(config())).toHaveLength(3);
  const guest = readGuest(services.store, 'qemu', 'test1', 100);
  await writeGuest(services.store, guest, { ...guest.file, properties: { lock: 'create' } }, 'test');
  await table.runAll(undoRecords([claimUndo, volumeUndo]), 'UPID', (line) => lines.push(String(line)));
  expect(await images()).toHaveLength(2);
  expect(() => config()).toThrow(/does not exist/);
});
