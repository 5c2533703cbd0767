/**
 * Tests volumes that are attached to another guest than their owner, as the Kubernetes CSI driver does.
 *
 * @module-tag safety
 */

import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { forbidden } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Caller } from '../../access/caller.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { testTask } from '../../node/testing/services.ts';
import { defaultStorageConfig } from '../../storage/core/config/storage-config.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { createOrphanFilter } from '../../storage/deletion/orphans.ts';
import { guestDrivers } from '../drivers.ts';
import { updateContainer } from '../lxc/update.ts';
import { createCloudInitDrive } from '../qemu/cloud-init/drive.ts';
import { createVm } from '../qemu/lifecycle/create.ts';
import { updateVm } from '../qemu/update.ts';
import { rescanDisks } from '../rescan.ts';
import type { ConfigChange } from './config/config-file.ts';
import { parseConfigFile } from './config/config-file.ts';
import { checkMove } from './copy/move-request.ts';
import { planTemplateConversion } from './copy/template.ts';
import { destroyGuest } from './destroy.ts';
import type { GuestServices } from './guest-services.ts';
import { guestPath, readGuest, registerGuest } from './guest-store.ts';

const volid = 'local:9999/vm-9999-pvc-1.raw';
let folder: string;
let services: GuestServices;

const task = testTask({ warn: (line: unknown) => expect.fail(`warning: ${line}`) });

const allocate = (name: string) =>
  services.storage.allocate('local', { vmid: 9999, format: 'raw', size: 1024 ** 2, name });

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-foreign-'));
  const paths = dataPaths(folder);
  const store = new MemoryStore();
  const log = createLogger('test', 'silent');
  await store.commit([], [{ path: 'storage.cfg', text: defaultStorageConfig(paths) }]);
  await mkdir(paths.run, { recursive: true });
  services = {
    settings: { node: 'pve1', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    storage: createStorageManager({ store, paths, node: 'pve1', log }),
    locks: { with: (_name, work) => work(), holder: () => undefined },
    log,
    beforeStart: async () => {},
    beforeConfigRemoval: async () => {},
  };
  await allocate('vm-9999-pvc-1.raw');
});
afterEach(() => rm(folder, { recursive: true }));

const changeOf = (parts: Partial<ConfigChange>): ConfigChange => ({
  set: {},
  delete: [],
  revert: [],
  force: false,
  ...parts,
});

/** Returns a user who may use the storage and has all privileges on the guests. */
function userOf(...vmids: number[]): Caller {
  const can = (path: string, privileges: readonly Privilege[]) =>
    path === '/storage/local'
      ? !privileges.includes('Datastore.Allocate')
      : vmids.some((vmid) => path === `/vms/${vmid}`);
  const authorize = (path: string, privileges: readonly Privilege[]) => {
    if (!can(path, privileges)) throw forbidden(path, privileges);
  };
  return partial<Caller>({ isRoot: false, can, authorize });
}

describe.each([
  { type: 'qemu', key: 'scsi1', options: ',backup=0', update: updateVm },
  { type: 'lxc', key: 'mp0', options: ',mp=/data', update: updateContainer },
] as const)('a $type guest and a volume of another VMID', ({ type, key, options, update }) => {
  const driver = guestDrivers[type];
  const attachment = changeOf({ set: { [key]: volid + options } });
  const apply = (change: ConfigChange) => update(services, 100, { change, author: 'test' }, task);
  const properties = () => readGuest(services.store, type, 'pve1', 100).file.properties;

  beforeEach(() => registerGuest(services.store, type, 'pve1', 100, 'cores: 1\n', 'test'));

  it('requires permissions on both to attach it', () => {
    const { authorizeChange, authorizeCreate } = driver.permissions;
    expect(() => authorizeChange(services, userOf(100), 100, attachment)).toThrow('no access');
    expect(() => authorizeCreate(services, userOf(101), { vmid: 101 }, attachment)).toThrow('no access');
    authorizeChange(services, userOf(100, 9999), 100, attachment);
  });

  it('requires permissions on both to remove it in a move', async () => {
    const request = { kind: 'move', vmid: 100, disk: key, storage: 'local', delete: true } as const;
    const move = (user: Caller) =>
      checkMove(services, driver, request, user, async () => partial({ source: { volid } }));
    await expect(move(userOf(100))).rejects.toThrow('no access');
    await move(userOf(100, 9999));
  });

  it.each([false, true])('detaches it without keeping or removing it (force: %s)', async (force) => {
    await apply(attachment);
    expect(properties()[key]).toContain(volid);
    await apply(changeOf({ delete: [key], force }));
    expect(properties()).toEqual({ cores: '1' });
    await services.storage.info(volid);
  });

  it('does not offer it as an orphan while it is attached', async () => {
    await apply(attachment);
    const tasks = { list: () => ({ rows: [], total: 0 }) };
    expect(createOrphanFilter({ ...services, tasks }, 'local')(await services.storage.info(volid))).toBe(
      false,
    );
  });

  it('lists it as unused in a rescan of its owner only once it is detached', async () => {
    await registerGuest(services.store, 'qemu', 'pve1', 9999, 'cores: 1\n', 'test');
    const rescan = async () => {
      await rescanDisks(guestDrivers.qemu, services, { vmid: 9999, administers: () => true }, task);
      return readGuest(services.store, 'qemu', 'pve1', 9999).file.properties.unused0;
    };
    await apply(attachment);
    expect(await rescan()).toBeUndefined();
    await apply(changeOf({ delete: [key] }));
    expect(await rescan()).toBe(volid);
  });

  it('does not add it to its VMID in a rescan while it is an unused disk of the guest', async () => {
    await registerGuest(services.store, type, 'pve1', 101, `unused0: ${volid}\n`, 'test');
    await registerGuest(services.store, type, 'pve1', 9999, 'cores: 1\n', 'test');
    await rescanDisks(driver, services, { vmid: 9999, administers: () => true }, task);
    expect(readGuest(services.store, type, 'pve1', 9999).file.properties).toEqual({ cores: '1' });
  });

  it('stores it without options as an unused disk', async () => {
    await apply(changeOf({ set: { unused0: volid } }));
    expect(services.store.get(guestPath(type, 'pve1', 100))?.text).toContain(`unused0: ${volid}\n`);
  });

  it('keeps it when the guest is destroyed', async () => {
    await apply(attachment);
    const lifecycle = { ...driver.lifecycle, kill: async () => {} };
    await destroyGuest(services, { ...driver, lifecycle }, 100, { unreferenced: true }, task);
    await services.storage.info(volid);
  });

  it('keeps it as an unused disk when its VMID is destroyed with unreferenced disks', async () => {
    await registerGuest(services.store, type, 'pve1', 101, `unused0: ${volid}\n`, 'test');
    await registerGuest(services.store, type, 'pve1', 9999, 'cores: 1\n', 'test');
    const orphan = await allocate('vm-9999-disk-0.raw');
    const lifecycle = { ...driver.lifecycle, kill: async () => {} };
    await destroyGuest(
      services,
      { ...driver, lifecycle },
      9999,
      { unreferenced: true },
      { ...task, warn() {} },
    );
    await services.storage.info(volid);
    await expect(services.storage.info(orphan)).rejects.toMatchObject({ code: 'not-found' });
  });

  it("does not count another guest's linked clone of its base image as its own", () => {
    const text = `${key}: local:100/base-100-disk-0.raw/101/vm-101-disk-0.qcow2${options}\n`;
    expect(driver.config.ownedVolumes(100, parseConfigFile(text, '100.conf'))).toEqual([]);
  });

  it('does not convert it to a base image', async () => {
    await apply(attachment);
    await expect(planTemplateConversion(services, driver, 100)).rejects.toThrow('belongs to guest 9999');
  });

  it('refuses to attach a base image', async () => {
    const base = await services.storage.makeBase(await allocate('vm-9999-disk-0.raw'));
    await expect(apply(changeOf({ set: { [key]: base + options } }))).rejects.toThrow(
      'belongs to guest 9999',
    );
  });
});

describe.each([
  { type: 'qemu', key: 'scsi1', value: volid, update: updateVm },
  { type: 'lxc', key: 'mp0', value: `${volid},mp=/data`, update: updateContainer },
] as const)(
  'a $type guest and the local replica of a disk on another node',
  ({ type, key, value, update }) => {
    const set = (text: string) =>
      update(services, 100, { change: changeOf({ set: { [key]: text } }), author: 'test' }, task);

    beforeEach(() => registerGuest(services.store, type, 'pve2', 9999, `${key}: ${value}\n`, 'test'));

    it('refuses to attach it', async () => {
      await registerGuest(services.store, type, 'pve1', 100, 'cores: 1\n', 'test');
      await expect(set(value)).rejects.toThrow("on node 'pve2'");
    });

    it('changes its options if it was attached before its owner migrated', async () => {
      await registerGuest(services.store, type, 'pve1', 100, `${key}: ${value}\n`, 'test');
      await set(`${value},backup=0`);
    });
  },
);

it('refuses a disk of another VMID in a new or existing VM template', async () => {
  await registerGuest(services.store, 'qemu', 'pve1', 100, 'template: 1\n', 'test');
  const creation = changeOf({ set: { template: '1', scsi0: volid } });
  await expect(
    createVm(services, 100, creation, { major: 10, minor: 0, micro: 0, text: '10.0.0' }, task),
  ).rejects.toThrow('belongs to guest 9999');
  const change = changeOf({ set: { scsi0: volid } });
  await expect(updateVm(services, 100, { change, author: 'test' }, task)).rejects.toThrow(
    'belongs to guest 9999',
  );
});

it('does not give a VM the cloud-init drive of the VM that had its VMID before', async () => {
  const image = await allocate('vm-9999-cloudinit.raw');
  await registerGuest(services.store, 'qemu', 'pve1', 100, `ide2: ${image},media=cdrom\n`, 'test');
  const drive = { file: 'local:cloudinit', format: 'raw' };
  const create = () => createCloudInitDrive(services, 9999, drive, 'local', task);
  await expect(create()).rejects.toThrow('is used by guest 100');
  await registerGuest(services.store, 'qemu', 'pve1', 9999, `ide2: ${image},media=cdrom\n`, 'test');
  expect((await create()).file).toBe(image);
});
