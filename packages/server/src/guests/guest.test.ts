import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { membersPath } from '../cluster/members-document.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { createLogger } from '../host/log.ts';
import { dataPaths } from '../host/paths.ts';
import { testTask } from '../node/testing/services.ts';
import { createStorageManager } from '../storage/core/configured-storages.ts';
import { UndoTable } from '../tasks/undo.ts';
import { waitUntil } from '../util/wait-until.ts';
import { settleBaseUndo, settleCopyUndo } from './core/copy/undo-names.ts';
import type { GuestServices } from './core/guest-services.ts';
import { guestOwner, registerGuest } from './core/guest-store.ts';
import { settleRemovalUndo } from './core/removal.ts';
import { loadGuest, withLockedGuest } from './guest.ts';
import { guestUndos } from './guest-undos.ts';
import { startInOrder } from './startup-order.ts';

let folder: string;
let services: GuestServices;
let heldLocks: Set<string>;

const ignore = () => {};
const task = testTask({ log: ignore, warn: ignore, undo: ignore });

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-guest-'));
  const paths = dataPaths(folder);
  const store = new MemoryStore();
  const log = createLogger('test', 'silent');
  heldLocks = new Set();
  services = {
    settings: { node: 'test1', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    storage: createStorageManager({ store, paths, node: 'test1', log }),
    locks: {
      with(name, work) {
        heldLocks.add(name);
        return work().finally(() => heldLocks.delete(name));
      },
      holder: () => undefined,
    },
    log,
    beforeStart: () => Promise.reject(new Error(`canceled while holding ${[...heldLocks]}`)),
    beforeConfigRemoval: async () => {},
  };
});
afterEach(() => rm(folder, { recursive: true }));

describe.each([
  { type: 'qemu', key: 'scsi0', other: 'lxc' },
  { type: 'lxc', key: 'rootfs', other: 'qemu' },
] as const)('a guest of type $type', ({ type, key, other }) => {
  const volid = 'local:100/vm-100-disk-0.raw';
  const register = (node: string, text = `${key}: ${volid}\n`) =>
    registerGuest(services.store, type, node, 100, text, 'test');

  test('is loaded with its driver and disks from any node', async () => {
    await register('test2');
    const guest = loadGuest(services, 100);
    expect([guest.driver.type, guest.node, guest.disks()]).toEqual([type, 'test2', [{ key, volid }]]);
  });

  test('runs beforeStart under the guest lock and does not start if it rejects', async () => {
    await register('test1');
    await expect(withLockedGuest(services, 100, task, (guest) => guest.start())).rejects.toThrow(
      `canceled while holding ${type}-100`,
    );
  });

  test('can be stopped although its config is damaged', async () => {
    await register('test1', 'not a config line\n');
    expect(() => loadGuest(services, 100)).toThrow();
    await withLockedGuest(services, 100, task, (guest) => guest.stop());
  });

  test('is not destroyed by a task that was started for the other guest type', async () => {
    await register('test1');
    const destroy = withLockedGuest(services, { type: other, vmid: 100 }, task, (guest) =>
      guest.destroy({ unreferenced: false }),
    );
    await expect(destroy).rejects.toMatchObject({ code: 'not-found' });
    expect(guestOwner(services.store, 100)?.type).toBe(type);
  });
});

describe('an unknown VMID', () => {
  test('cannot be loaded or locked', async () => {
    expect(() => loadGuest(services, 100)).toThrow('guest 100 does not exist');
    await expect(withLockedGuest(services, 100, task, async () => {})).rejects.toMatchObject({
      code: 'not-found',
    });
  });

  test('is cleaned up by the copy undo, and skipped by the undos that need a guest config', async () => {
    const images = join(folder, 'storage/images/100');
    await mkdir(images, { recursive: true });
    await writeFile(join(images, 'vm-100-disk-0.raw'), 'x');
    const volid = 'local:100/vm-100-disk-0.raw';
    const undos = new UndoTable();
    guestUndos(undos, services);
    await undos.run({ name: settleBaseUndo, args: { vmid: 100, volid } });
    await undos.run({ name: settleRemovalUndo, args: { vmid: 100, volumes: volid } });
    expect(await readdir(images)).toEqual(['vm-100-disk-0.raw']);
    await undos.run({ name: settleCopyUndo, args: { vmid: 100, volid } });
    expect(await readdir(join(images, '..'), { recursive: true })).not.toContain('100/vm-100-disk-0.raw');
  });
});

test('warns about a requested guest that is on another node', async () => {
  await registerGuest(services.store, 'qemu', 'test2', 100, 'onboot: 1\n', 'test');
  const warnings: string[] = [];
  const warn = (text: unknown) => void warnings.push(String(text));
  await startInOrder(services, { only: new Set([100]), force: true }, { ...task, warn });
  expect(warnings).toEqual([
    expect.stringContaining("Guest 100 was skipped, because it is not on node 'test1'"),
  ]);
});

test('starts no more guests once the node has begun to shut down', async () => {
  for (const vmid of [100, 101])
    await registerGuest(services.store, 'qemu', 'test1', vmid, 'onboot: 1\n', 'test');
  let attempts = 0;
  const beforeStart = () => Promise.reject(new Error(`attempt ${++attempts}`));
  await startInOrder(
    { ...services, beforeStart },
    { only: undefined, force: false, hasShutdownBegun: () => attempts > 0 },
    { ...task, progress: ignore, rollBack: async () => {} },
  );
  expect(attempts).toBe(1);
});

test('starts containers of one order side by side, and alone those that others may rely on', async () => {
  const configs = ['', '', '', 'hookscript: local:snippets/a\n', '', '', 'startup: order=1\n'];
  for (const [index, text] of configs.entries())
    await registerGuest(services.store, 'lxc', 'test1', 100 + index, `onboot: 1\n${text}`, 'test');
  const starting = new Set<number>();
  const seen: string[] = [];
  const beforeStart = async (vmid: number) => {
    seen.push([...starting.add(vmid)].join());
    // These starts end only after the next one has begun.
    if ([100, 101, 104].includes(vmid))
      await waitUntil(() => seen.at(-1)?.endsWith(String(vmid + 1)), { intervalMs: 1 });
    await sleep(20);
    starting.delete(vmid);
    throw new Error('not started');
  };
  const branch = { ...task, progress: ignore, rollBack: async () => {} };
  const options = { only: undefined, force: true, maxAtOnce: 2 };
  await startInOrder({ ...services, beforeStart }, options, { ...branch, branch: () => branch });
  expect(seen).toEqual(['106', '100', '100,101', '101,102', '103', '104', '104,105']);
  expect(starting.size).toBe(0);
});

test.each([
  [true, 1],
  [false, 0],
])('warns about a skipped HA guest only if the start is forced (%s)', async (force, count) => {
  await registerGuest(services.store, 'qemu', 'test1', 100, 'onboot: 1\n', 'test');
  await services.store.commit(
    [],
    [
      { path: membersPath, text: '{"nodes":{}}' },
      { path: 'ha/resources.cfg', text: 'vm: 100\n\tstate stopped\n' },
    ],
  );
  const warnings: string[] = [];
  const warn = (text: unknown) => void warnings.push(String(text));
  await startInOrder(services, { only: undefined, force }, { ...task, progress: ignore, warn });
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining("Use 'qm start 100'")));
});

test.each([
  ['leaves an HA guest stopped while HA is disarmed with freeze', 'freeze', 'HA is disarmed'],
  ['starts an HA guest like any other while HA is disarmed with ignore', 'ignore', 'start attempted'],
])('%s', async (_title, mode, expected) => {
  await registerGuest(services.store, 'qemu', 'test1', 100, 'onboot: 1\n', 'test');
  await services.store.commit(
    [],
    [
      { path: membersPath, text: '{"nodes":{}}' },
      { path: 'ha/resources.cfg', text: 'vm: 100\n' },
      { path: 'ha/manager_status', text: JSON.stringify({ disarm: { mode, state: 'disarmed' } }) },
    ],
  );
  const warnings: string[] = [];
  const warn = (text: unknown) => void warnings.push(String(text));
  await startInOrder(
    { ...services, beforeStart: () => Promise.reject(new Error('start attempted')) },
    { only: undefined, force: false },
    { ...task, progress: ignore, rollBack: async () => {}, warn },
  );
  expect(warnings).toEqual([expect.stringContaining(expected)]);
});
