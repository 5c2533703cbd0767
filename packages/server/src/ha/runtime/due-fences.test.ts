/** @module-tag safety */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ConfigTree } from '../../config-files/config-tree.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { moveVolume } from '../../guests/core/copy/move.ts';
import { readingDisksOf } from '../../guests/core/copy/tolerated-fences.ts';
import { destroyGuest } from '../../guests/core/destroy.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, removeGuest } from '../../guests/core/guest-store.ts';
import { fenceDisks } from '../../guests/core/storage-fencing.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { fenceAttachedIfDue, fenceBeforeUse, fenceWritesFor } from '../../guests/due-fences.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { testTask } from '../../node/testing/services.ts';
import { allDueFences } from '../../storage/core/activation/due-fence-records.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import type { StorageDriver } from '../../storage/core/driver.ts';
import type { StorageType } from '../../storage/core/registry.ts';
import * as reservations from '../../storage/hardware/san/reservations.ts';
import { retryDueFences } from './due-fences.ts';

const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-due-fences-')));
const name = 'vm-100-disk-0';
const volid = `ceph:${name}`;
const configOn = (node: string, vmid = 100) => `nodes/${node}/qemu-server/${vmid}.conf`;
let store: MemoryStore;
let services: GuestServices;
let events: string[];
let exists: boolean;
/** Runs while a fence lists the clients. */
let listClients: () => Promise<unknown>;

const write = (path: string, text: string | null) => store.commit([], [{ path, text }]);
const due = () => allDueFences(store).map((entry) => entry.volid);
const takeOver = (config = `scsi0: ${volid}\n`) =>
  store.commit([], fenceWritesFor(store, 100, 'qemu', config));
const detach = () => write(configOn('pve1'), `unused0: ${volid}\n`);
const denyFences = () => {
  listClients = () => Promise.reject(new Error('access denied'));
};

function createDriver(): StorageDriver {
  const note = (event: string) => async () => void events.push(event);
  return partial({
    capabilities: partial({}),
    activate: async () => {},
    async info() {
      if (!exists) throw new RyokanError('not-found', 'no such image');
      return { name, content: 'images', format: 'raw', size: 1, vmid: 100 };
    },
    blockSource: () => ({ driver: 'rbd' }),
    async seize(_name, confirm) {
      await listClients();
      await confirm?.();
      events.push('fence');
    },
    prepare: note('open'),
    remove: note('remove'),
    snapshotRollback: note('rollback'),
    async rename() {
      events.push('rename');
      return 'vm-101-disk-0';
    },
  });
}

beforeEach(async () => {
  store = new MemoryStore();
  const log = createLogger('test', 'silent');
  const type = partial<StorageType>({ create: createDriver, defaultContent: ['images'] });
  services = {
    beforeStart: async () => {},
    beforeConfigRemoval: async () => {},
    settings: { node: 'pve1', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    log,
    locks: { with: (_name, work) => work(), holder: () => undefined },
    storage: createStorageManager({
      store,
      paths,
      node: 'pve1',
      log,
      types: { rbd: type, lvm: type },
      fenceGate: (id, use) => fenceBeforeUse(services, id, use),
    }),
  };
  events = [];
  exists = true;
  listClients = async () => {};
  await write('cluster.json', '{"nodes":{"pve1":{},"pve2":{}}}');
  await write('storage.cfg', 'rbd: ceph\n\tpool guests\n\tcontent images\n');
  await write('vmlist/100', 'qemu pve1\n');
  await write(configOn('pve1'), `scsi0: ${volid}\n`);
});
afterEach(() => vi.restoreAllMocks());
afterAll(() => rmSync(paths.root, { recursive: true, force: true }));

const uses = {
  open: () => services.storage.imageSource(volid),
  rename: () => services.storage.rename(volid, 101),
  rollback: async () => (await services.storage.driver('ceph')).snapshotRollback(name, 'before'),
  remove: () => services.storage.remove(volid, 'requested'),
};

describe('a volume whose fence is due', () => {
  beforeEach(async () => void (await takeOver()));

  test.each(Object.entries(uses))('is fenced before %s, even after it was detached', async (event, use) => {
    await detach();
    await use();
    expect(events).toEqual(['fence', event]);
    expect(due()).toEqual([]);
  });

  test('takes a failed fence along to the trash, and is fenced before it returns', async () => {
    const aside = 'vm-100-aside-0123abcd';
    denyFences();
    await services.storage.rename(volid, 100, { name: aside });
    expect(due()).toEqual([`ceph:${aside}`]);
    const restore = () => services.storage.rename(`ceph:${aside}`, 101);
    await expect(restore()).rejects.toThrow(/could not be locked out/);
    listClients = async () => {};
    await restore();
    expect([events, due()]).toEqual([['rename', 'fence', 'rename'], []]);
  });

  test.each(['open', 'rename', 'rollback'] as const)('refuses %s if the fence fails', async (event) => {
    denyFences();
    await expect(uses[event]()).rejects.toThrow(/could not be locked out.*access denied/);
    expect(events).toEqual([]);
    expect(due()).toEqual([volid]);
  });

  test('fails the check before a rollback if the fence fails', async () => {
    denyFences();
    await expect(fenceAttachedIfDue(services, 100)).rejects.toThrow('access denied');
  });

  test('is fenced after its guest was removed', async () => {
    await removeGuest(store, 'qemu', 'pve1', 100, 'test');
    await uses.open();
    expect(events).toEqual(['fence', 'open']);
  });

  test('does not cause a fence for the other disks of a later guest with that VMID', async () => {
    await services.storage.imageSource('ceph:vm-100-disk-1');
    expect(events).toEqual(['open']);
  });

  test('is fenced before a running guest hotplugs it', async () => {
    await detach();
    await write(configOn('pve1', 101), `[PENDING]\nscsi0: ${volid}\n`);
    vi.spyOn(guestDrivers.qemu.lifecycle, 'isRunning').mockReturnValue(true);
    await uses.open();
    expect(events).toEqual(['fence', 'open']);
  });

  test.each([
    ['runs', async () => {}],
    ['runs without a config', () => removeGuest(store, 'qemu', 'pve1', 100, 'test')],
  ])('is not fenced while its guest %s', async (_title, change) => {
    await change();
    vi.spyOn(guestDrivers.qemu.lifecycle, 'isRunning').mockReturnValue(true);
    await uses.open();
    await retryDueFences(services);
    expect(events).toEqual(['open']);
  });

  test('is not fenced by the target of a live migration', async () => {
    await write(configOn('pve1'), null);
    await write(configOn('pve2'), `scsi0: ${volid}\n`);
    await uses.open();
    expect(events).toEqual(['open']);
  });

  test('stays due if the guest was taken over again during the fence', async () => {
    listClients = takeOver;
    await uses.open();
    expect(due()).toEqual([volid]);
  });

  test('stays due after a takeover without that volume', async () => {
    await takeOver('scsi0: ceph:vm-100-disk-1\n');
    expect(due()).toEqual([volid, 'ceph:vm-100-disk-1']);
  });

  test('can be read by a disk move if the fence fails', async () => {
    denyFences();
    const plan = () => uses.open().then(() => Promise.reject(new Error('copies')));
    await expect(
      moveVolume(services, guestDrivers.qemu, partial({ vmid: 100 }), partial({ plan }), testTask()),
    ).rejects.toThrow('copies');
    expect(due()).toEqual([volid]);
  });

  test('can be read for a VM but not mounted for a container if the fence fails', async () => {
    denyFences();
    await expect(readingDisksOf('lxc', testTask(), uses.open)).rejects.toThrow('access denied');
    expect(events).toEqual([]);
    await readingDisksOf('qemu', testTask(), uses.open);
    expect(events).toEqual(['open']);
  });

  test('is fenced before a second VM that has attached it starts', async () => {
    await write('vmlist/101', 'qemu pve1\n');
    await write(configOn('pve1', 101), `scsi0: ${volid}\n`);
    await fenceDisks(services, guestDrivers.qemu.config, 101);
    await uses.open();
    expect(events).toEqual(['fence', 'open']);
  });

  const destroy = () => {
    vi.spyOn(guestDrivers.qemu.lifecycle, 'kill').mockResolvedValue();
    return destroyGuest(services, guestDrivers.qemu, 100, partial({}), testTask());
  };

  test('is destroyed with its guest on Ceph if the fence fails', async () => {
    denyFences();
    await destroy();
    expect(events).toEqual(['rename']);
  });

  test('keeps its space on a LUN after a failed lockout, unless it no longer exists', async () => {
    vi.spyOn(reservations, 'usersOfVolume').mockReturnValue([partial({ node: 'pve2' })]);
    vi.spyOn(reservations, 'fenceVolume').mockRejectedValue(new Error('not locked out'));
    await expect(destroy()).rejects.toThrow('may still write');
    expect(events).toEqual([]);
    exists = false;
    await destroy();
    expect(guestOwner(store, 100)).toBeUndefined();
  });
});

describe('a disk that guests on two nodes have attached', () => {
  const attach = async (node: string, vmid: number, text = `scsi0: ${volid}\n`) => {
    await write(`vmlist/${vmid}`, `qemu ${node}\n`);
    await write(configOn(node, vmid), text);
  };
  const takeOverOnOtherNode = async () => {
    await write(configOn('pve1'), null);
    await attach('pve2', 100);
    await takeOver();
  };
  beforeEach(
    async () => void (await write('cluster.json', JSON.stringify({ nodes: { pve1: {}, pve2: {} } }))),
  );

  test.each([
    ['starts', `scsi0: ${volid}\n`],
    ['hotplugs it', `[PENDING]\nscsi0: ${volid}\n`],
  ])('is refused to a rescue VM that %s until the other guest has detached it', async (_title, text) => {
    await takeOverOnOtherNode();
    await attach('pve1', 101, text);
    await expect(uses.open()).rejects.toThrow(/guest 100 on node 'pve2'/);
    expect(events).toEqual([]);
    await attach('pve2', 100, `unused0: ${volid}\n`);
    await uses.open();
    expect(events).toEqual(['fence', 'open']);
  });

  test('is fenced by the node of a rescue VM on a LUN, where a lockout spares online nodes', async () => {
    await write('storage.cfg', 'lvm: ceph\n\tvgname guests\n\tshared 1\n\tcontent images\n');
    vi.spyOn(reservations, 'usersOfVolume').mockReturnValue([partial({ node: 'pve3' })]);
    const lockout = vi.spyOn(reservations, 'fenceVolume').mockRejectedValue(new Error('not locked out'));
    await takeOverOnOtherNode();
    await attach('pve1', 101, `[PENDING]\nscsi0: ${volid}\n`);
    await expect(uses.open()).rejects.toThrow(/^another node may still write.*not locked out$/);
    lockout.mockResolvedValue();
    await uses.open();
    expect(due()).toEqual([]);
  });

  test.each([
    ['one takeover', async () => {}],
    ['a second takeover', takeOver],
  ])('is fenced for its own guest after %s, although a rescue VM has attached it', async (_title, next) => {
    await takeOver();
    await attach('pve2', 101);
    await next();
    await uses.open();
    expect(events).toEqual(['fence', 'open']);
  });

  test('is fenced by the retry, because HA skips a disk of two guests', async () => {
    await write('ha/resources.cfg', 'vm: 100\n\tstate stopped\n');
    await takeOver();
    await attach('pve2', 101);
    await retryDueFences(services);
    expect(events).toEqual(['fence']);
  });

  test('is not fenced by the target of a live migration', async () => {
    await takeOverOnOtherNode();
    await uses.open();
    expect(events).toEqual(['open']);
  });

  test.each([
    ['the guest that was taken over', 100, 101],
    ['the other guest', 101, 100],
  ])('opens for %s without a fence if they shared it before', async (_title, local, remote) => {
    await write(configOn('pve1'), null);
    await attach('pve1', local);
    await attach('pve2', remote);
    await takeOver();
    await uses.open();
    await retryDueFences(services);
    expect(events).toEqual(['open']);
  });
});

describe('the retry', () => {
  beforeEach(async () => void (await takeOver()));

  test('reports a failure until the fence succeeds, and takes no lock', async () => {
    const lock = vi.spyOn(services.locks, 'with');
    denyFences();
    expect(String((await retryDueFences(services)).get(100))).toContain('access denied');
    listClients = async () => {};
    expect((await retryDueFences(services)).size).toBe(0);
    await retryDueFences(services);
    expect(events).toEqual(['fence']);
    expect(lock).not.toHaveBeenCalled();
  });

  test.each([
    [
      'is in the state error',
      () => write('ha/manager_status', '{"service_status":{"vm:100":{"state":"error"}}}'),
    ],
    ['has detached it', detach],
  ])('leaves a disk to HA until the guest %s', async (_title, change) => {
    await write('ha/resources.cfg', 'vm: 100\n\tstate started\n');
    await retryDueFences(services);
    expect(events).toEqual([]);
    await change();
    await retryDueFences(services);
    expect(events).toEqual(['fence']);
  });

  test.each([
    ['an unused disk', `unused0: ${volid}\n`],
    ['a disk of a snapshot', `[before]\nscsi0: ${volid}\n`],
  ])('spares a task that begins to copy %s while the clients are listed', async (_title, config) => {
    await write(configOn('pve1'), config);
    const holder = vi.spyOn(services.locks, 'holder');
    listClients = async () => holder.mockImplementation((lock) => (lock === 'qemu-100' ? 'UPID' : undefined));
    expect((await retryDueFences(services)).size).toBe(0);
    expect(events).toEqual([]);
    listClients = async () => {};
    holder.mockReturnValue(undefined);
    await retryDueFences(services);
    expect(events).toEqual(['fence']);
  });

  test('spares a client that has opened the volume while the clients were listed', async () => {
    listClients = () => {
      listClients = async () => {};
      return uses.open();
    };
    expect((await retryDueFences(services)).size).toBe(0);
    expect(events).toEqual(['fence', 'open']);
  });

  test('fences nothing without a quorum', async () => {
    vi.spyOn(store, 'commit').mockRejectedValue(new RyokanError('unavailable', 'no quorum'));
    await retryDueFences(services);
    expect(events).toEqual([]);
  });
});

describe('a config in /etc/pve', () => {
  const moves = {
    moved: (tree: ConfigTree) => tree.rename(configOn('pve1'), configOn('pve2')),
    async 'deleted and written'(tree: ConfigTree) {
      await tree.remove(configOn('pve1'));
      await tree.write(configOn('pve2'), `scsi0: ${volid}\n`, 0);
    },
    async 'moved through another name'(tree: ConfigTree) {
      await tree.rename(configOn('pve1'), 'saved.conf');
      await tree.rename('saved.conf', configOn('pve2'));
    },
  };
  const treeWithNode = async (state: string) => {
    await write('ha/manager_status', JSON.stringify({ node_status: { pve1: state } }));
    return new ConfigTree(store, 'pve2', () => undefined);
  };

  test.each(Object.entries(moves))(
    'makes a fence due if it is %s from a failed node',
    async (_title, move) => {
      await move(await treeWithNode('unknown'));
      expect(due()).toEqual([volid]);
    },
  );

  test.each(Object.entries(moves))(
    'makes no fence due if it is %s from an online node',
    async (_title, move) => {
      await move(await treeWithNode('online'));
      expect(due()).toEqual([]);
    },
  );

  test('makes no fence due if an editor replaces it', async () => {
    const tree = await treeWithNode('unknown');
    await tree.remove(configOn('pve1'));
    await tree.write(configOn('pve1'), `scsi0: ${volid}\n`, 0);
    expect(due()).toEqual([]);
  });

  test('makes no fence due for a template', async () => {
    await write(configOn('pve1'), 'scsi0: ceph:base-100-disk-0\ntemplate: 1\n');
    await moves.moved(await treeWithNode('unknown'));
    expect(due()).toEqual([]);
  });
});
