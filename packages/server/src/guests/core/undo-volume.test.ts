import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { NodeDb } from '../../tasks/node-db.ts';
import { TaskManager } from '../../tasks/task-manager.ts';
import { UndoTable, undoRecords } from '../../tasks/undo.ts';
import { guestUndos } from '../guest-undos.ts';
import type { GuestServices } from './guest-services.ts';
import { type GuestType, guestOwner, registerGuest } from './guest-store.ts';
import { volumeExists } from './owned-volumes.ts';

const volid = 'local:100/vm-100-disk-0.raw';
let folder: string;
let services: GuestServices;
let undos: UndoTable;
let cluster: { isClustered: boolean; catchUp: () => Promise<void> };

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-undo-volume-'));
  const paths = dataPaths(folder);
  const store = new MemoryStore();
  const log = createLogger('test', 'silent');
  services = {
    beforeStart: async () => {},
    beforeConfigRemoval: async () => {},
    settings: { node: 'here', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    storage: createStorageManager({ store, paths, node: 'here', log }),
    locks: { with: (_name, work) => work(), holder: () => undefined },
    log,
  };
  cluster = { isClustered: true, catchUp: async () => {} };
  undos = new UndoTable(cluster);
  guestUndos(undos, services);
  await services.storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
});
afterEach(() => rm(folder, { recursive: true }));

function shareStorage(): void {
  const config = services.storage.config('local');
  services.storage.config = () => ({ ...config, properties: { ...config.properties, shared: '1' } });
}
const place = (node: string, vmid: number, text: string, type: GuestType = 'qemu') =>
  registerGuest(services.store, type, node, vmid, text, 'test');
const exists = () => volumeExists(services, volid);
async function undo(name: string, args: Record<string, string> = {}): Promise<string> {
  const lines: string[] = [];
  const records = undoRecords([{ name, args: { vmid: 100, volid, ...args } }]);
  await undos.runAll(records, 'UPID', (line) => lines.push(String(line)), { interrupted: true });
  return lines.join('\n');
}

describe.each(['volume.remove', 'copy.settle', 'qemu.settle-move'])('%s', (name) => {
  test.each<[GuestType, string]>([
    ['qemu', `scsi0: ${volid},size=1M`],
    ['qemu', `unused0: ${volid}`],
    ['qemu', `[PENDING]\nscsi0: file=${volid}`],
    ['qemu', `[before]\nvmstate: ${volid}`],
    ['lxc', `mp0: ${volid},mp=/data`],
  ])('keeps a shared volume that a %s guest on another node refers to as %j', async (type, text) => {
    shareStorage();
    cluster.catchUp = async () => {
      if (!guestOwner(services.store, 200)) await place('there', 200, text, type);
    };
    expect(await undo(name)).toContain("guest 200 on node 'there' uses it");
    expect(await exists()).toBe(true);
  });

  test('keeps an unreferenced shared volume of a guest on another node', async () => {
    shareStorage();
    await place('there', 100, 'cores: 1');
    expect(await undo(name)).toContain('its storage is shared');
    expect(await exists()).toBe(true);
  });

  test.each([`scsi0 ${volid}`, `scsi0: none\n[first\nscsi0: ${volid}`, 'garbage vm-100-disk-0.raw'])(
    'keeps a volume that the damaged configuration %j may name',
    async (text) => {
      await place('here', 200, text);
      expect(await undo(name)).toContain('is damaged');
      expect(await exists()).toBe(true);
    },
  );

  test('deletes a volume that a damaged configuration does not name', async () => {
    await place('here', 200, 'memory: 1\nmemory 2\nscsi0: local:200/vm-200-disk-0.raw');
    await undo(name);
    expect(await exists()).toBe(false);
  });

  test('deletes the local copy that a failed migration left on the target', async () => {
    await place('there', 100, `scsi0: ${volid}`);
    await undo(name);
    expect(await exists()).toBe(false);
  });
});

test('does not complete the removal of a guest that another node has recovered', async () => {
  await place('there', 100, `scsi0: ${volid}`);
  await undo('guest.settle-removal', { volumes: `local:100/vm-100-disk-1.raw\n${volid}` });
  expect(await exists()).toBe(true);
  expect(guestOwner(services.store, 100)?.node).toBe('there');
});

test.each(['regains its quorum', 'leaves the cluster'])(
  'defers an undo until the node %s',
  async (event) => {
    const db = new NodeDb(join(folder, 'node.db'));
    const row = { upid: 'UPID:dead', node: 'here', pid: 2 ** 30, pstart: 1, starttime: 1 };
    db.insertTask({ ...row, type: 'qmmove', id: '100', user: 'root@pam' }, 'move');
    db.addUndo(row.upid, { name: 'copy.settle', args: { vmid: 100, volid } });
    cluster.catchUp = () => Promise.reject(new RyokanError('unavailable', 'no quorum'));
    const manager = new TaskManager({
      node: 'here',
      db,
      undos,
      log: services.log,
      workerCommand: ['/bin/false'],
      logFolder: join(folder, 'tasks'),
      socket: join(folder, 'worker.sock'),
      onTask: vi.fn(),
      onLog: vi.fn(),
    });
    try {
      await manager.open();
      await manager.wait(row.upid);
      expect(db.deferredTasks()).toEqual([row.upid]);
      expect(await exists()).toBe(true);
      cluster.catchUp = async () => {};
      cluster.isClustered = event === 'regains its quorum';
      await manager.undosSettled();
      expect(await exists()).toBe(!cluster.isClustered);
    } finally {
      manager.close();
      db.close();
    }
  },
  20_000,
);
