import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, onTestFinished, test } from 'vitest';
import { addToPool } from '../../../access/pools.ts';
import { runDryRun, withDryRunSupport } from '../../../config-store/dry-run.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { dataPaths } from '../../../host/paths.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { createStorageManager } from '../../../storage/core/configured-storages.ts';
import { prepareDrive } from '../../qemu/disks.ts';
import { qemuDriver } from '../../qemu/driver.ts';
import { rescanDisks } from '../../rescan.ts';
import { withGuestHooks } from '../../transaction-hooks.ts';
import { claimGuest, type GuestType, guestPath, removeGuest } from '../guest-store.ts';
import { type PoolQuota, quotasPath, updateQuota } from './quotas.ts';
import { quotaReport } from './report.ts';
import { reserveConfig, reserveDiskSpace, reserveStart } from './reserve.ts';
import { settleIdleGuests } from './settle.ts';

const author = 'member@pve';
const disk = (vmid: number) => `local:${vmid}/vm-${vmid}-disk-0.raw`;
const base = (vmid: number) => `cores: 2\nmemory: 1024\nscsi0: ${disk(vmid)},size=4G\n`;
const write = (store: ConfigStore, path: string, text: string | null) =>
  store.commit([], [{ path, text }], { author });
const put = (store: ConfigStore, vmid: number, text: string, type: GuestType = 'qemu') =>
  store.commit(
    [],
    [
      { path: guestPath(type, 'pve1', vmid), text },
      { path: `vmlist/${vmid}`, text: `${type} pve1\n` },
    ],
    { author },
  );
const used = (store: ConfigStore) => quotaReport(store, (pool) => pool === 'a')[0]?.used;

/** Guest 100 is in the pool `a`, 101 in `a/b` and 102 in none. */
async function setUp(quota: PoolQuota, engine = new MemoryStore()): Promise<ConfigStore> {
  const store = withDryRunSupport(engine, withGuestHooks);
  await write(store, 'user.cfg', 'pool:a::100::\npool:a/b::101::\n');
  for (const vmid of [100, 101, 102]) await put(store, vmid, base(vmid));
  await updateQuota(store, 'a', author, () => quota);
  return store;
}

test('stores nothing without quotas', async () => {
  const store = await setUp({});
  await reserveStart(testServices({ store }), 100);
  await claimGuest(store, 'qemu', 'pve1', 103, author, 'create', 'a');
  expect([...store.list('quota'), ...store.list(quotasPath)]).toEqual([]);
});

test.each([
  ['sockets: 2\n', 'CPUs'],
  ['smp: 2\n', 'CPUs'],
  ['[PENDING]\nsmp: 2\n', 'CPUs'],
  ['vga: qxl,memory=64\n', 'memory'],
  ['[PENDING]\nmemory: current=1025\n', 'memory'],
  ['[PENDING]\nscsi1: local:101/vm-101-disk-1.raw,size=1G\n', 'disk space'],
  ['[first]\nsnaptime: 1\n', 'snapshots'],
])('refuses %j in a nested pool, also in a dry run', async (added, resource) => {
  const store = await setUp({ limits: { cpus: 4, memory: 2048, disk: 8, snapshots: 0 } });
  const change = () => put(store, 101, base(101) + added);
  await expect(change()).rejects.toThrow(`limits ${resource}`);
  await expect(runDryRun(store, change)).rejects.toThrow(`limits ${resource}`);
});

test('allows shrinking, migration and a rewrite of user.cfg in a pool above its limits', async () => {
  const store = await setUp({ limits: { guests: 0, cpus: 0, disk: 0 } });
  await put(store, 100, `${base(100)}cores: 1\n`);
  await store.commit(
    [],
    [
      { path: guestPath('qemu', 'pve1', 101), text: null },
      { path: guestPath('qemu', 'pve2', 101), text: base(101).replace('4G', '5G') },
      { path: 'vmlist/101', text: 'qemu pve2\n' },
    ],
    { author },
  );
  await write(store, 'user.cfg', null);
  await write(store, 'user.cfg', 'pool:a::100,101::\n');
  expect(used(store)).toMatchObject({ guests: 2, cpus: 3, disk: 9 });
  await expect(addToPool(store, 'a', 102, author)).rejects.toThrow('limits guests');
});

test('keeps counting a detached disk until it is removed', async () => {
  const store = await setUp({ limits: { disk: 8 } });
  await put(store, 100, `unused0: ${disk(100)}\n`);
  expect(used(store)?.disk).toBe(8);
  await put(store, 100, 'cores: 1\n');
  expect(used(store)?.disk).toBe(4);
});

test('counts a guest from its claim until the claim is removed', async () => {
  const store = await setUp({ limits: { guests: 3 } });
  const claim = (vmid: number) => claimGuest(store, 'qemu', 'pve1', vmid, author, 'create', 'a/b');
  await claim(103);
  await expect(claim(104)).rejects.toThrow('limits guests');
  await removeGuest(store, 'qemu', 'pve1', 103, 'undo');
  await claim(104);
  await addToPool(store, 'a/b', 104, author);
  expect(used(store)?.guests).toBe(3);
});

test('refuses a container without a CPU count or a volume size', async () => {
  const store = await setUp({ limits: { cpus: 99, disk: 99 } });
  await claimGuest(store, 'lxc', 'pve1', 103, author, 'create', 'a');
  await expect(put(store, 103, 'memory: 64\n', 'lxc')).rejects.toThrow("'cores'");
  await expect(put(store, 103, 'cores: 1\nrootfs: z:subvol-103-disk-0,size=0\n', 'lxc')).rejects.toThrow(
    'needs a size',
  );
});

test('checks the request to HA, but not the start by HA', async () => {
  const store = await setUp({ limits: { 'running-cpus': 2 } });
  await write(store, 'ha/resources.cfg', 'vm: 100\n');
  await expect(write(store, 'ha/resources.cfg', 'vm: 100\n\nvm: 101\n')).rejects.toThrow('running guests');
  await updateQuota(store, 'a', author, () => ({ limits: { 'running-cpus': 0 } }));
  await reserveStart(testServices({ store }), 100);
});

test('releases what a dead worker has reserved, even if it has left a config lock', async () => {
  const store = await setUp({ limits: { disk: 9 } });
  await reserveDiskSpace(store, 100, 1024 ** 3);
  for (const vmid of [100, 101]) await reserveStart(testServices({ store }), vmid);
  await put(store, 101, `${base(101)}lock: backup\n`);
  await expect(reserveDiskSpace(store, 101, 1024 ** 3)).rejects.toThrow('disk space');
  await settleIdleGuests(testServices({ store }), () => false);
  expect(used(store)).toMatchObject({ disk: 8, 'running-cpus': 0 });
});

test('refuses a loose volume beyond the limit as an unused disk, also in a rescan', async () => {
  const store = await setUp({ limits: { disk: 9 } });
  const folder = await mkdtemp(join(tmpdir(), 'quota-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const core = testServices({ store, paths: dataPaths(folder) });
  const storage = createStorageManager({ store, paths: core.paths, log: core.log, node: 'pve1' });
  const services = { ...core, storage };
  const volid = await storage.allocate('local', {
    vmid: 100,
    format: 'raw',
    size: 2 * 1024 ** 3,
    name: 'vm-100-disk-1.raw',
  });
  const warnings: string[] = [];
  const task = testTask({ warn: (text) => void warnings.push(String(text)) });
  const rescan = () => rescanDisks(qemuDriver, services, { vmid: 100, administers: () => true }, task);
  await rescan();
  expect(warnings.join()).toContain('limits disk space');
  expect(used(store)?.disk).toBe(8);
  await prepareDrive(services, 100, 'unused0', volid, testTask());
  await expect(put(store, 100, `${base(100)}unused0: ${volid}\n`)).rejects.toThrow('limits disk space');
  await updateQuota(store, 'a', author, () => ({ limits: { disk: 10 } }));
  await rescan();
  expect(used(store)?.disk).toBe(10);
});

test('counts a disk whose options merely contain the text of a CD-ROM drive', async () => {
  const store = await setUp({ limits: { disk: 8 } });
  const added = 'scsi1: local:100/vm-100-data.raw,serial=media=cdrom,size=1G\n';
  await expect(put(store, 100, base(100) + added)).rejects.toThrow('limits disk space');
});

test('checks the running limits for a new config only if the guest restarts with it', async () => {
  const store = await setUp({ limits: { 'running-cpus': 2 } });
  await reserveStart(testServices({ store }), 100);
  await reserveConfig(store, 100, { cores: '4' });
  await expect(reserveConfig(store, 100, { cores: '4' }, { restarts: true })).rejects.toThrow(
    'running guests',
  );
});

test('refuses a volume without a size before a restore removes anything', async () => {
  const store = await setUp({ limits: { disk: 99 } });
  await claimGuest(store, 'lxc', 'pve1', 103, author, 'create', 'a');
  await expect(reserveConfig(store, 103, { rootfs: 'z:0' })).rejects.toThrow('needs a size');
});

test('refuses only growth in pools while the quotas are damaged', async () => {
  const store = await setUp({ limits: { cpus: 99 } });
  await write(store, quotasPath, '{');
  await expect(put(store, 100, 'cores: 3\n')).rejects.toThrow(quotasPath);
  await put(store, 100, 'cores: 1\n');
  await put(store, 102, 'cores: 3\n');
});

test.each([1, 2, 3, 4, 5])(
  'never exceeds a limit when the commits of two nodes overlap (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    class SlowStore extends MemoryStore {
      override async commit(...transaction: Parameters<MemoryStore['commit']>) {
        for (let turns = random() * 20; turns > 0; turns--) await Promise.resolve();
        return super.commit(...transaction);
      }
    }
    const engine = new SlowStore();
    const limits = { guests: 6, cpus: 12, 'running-cpus': 5 };
    const [first, second] = [await setUp({ limits }, engine), withGuestHooks(new SlowStore(engine))];
    const seen: ReturnType<typeof used>[] = [];
    engine.watch('', () => seen.push(used(engine)));
    await Promise.allSettled(
      Array.from({ length: 12 }, async (_, index) => {
        const [store, vmid] = [index % 2 ? first : second, 200 + index];
        if (index < 6) await claimGuest(store, 'qemu', 'pve1', vmid, author, 'create', 'a');
        await put(store, vmid, `cores: ${1 + Math.floor(random() * 4)}\n`);
        await Promise.allSettled([
          addToPool(store, 'a', vmid, author),
          reserveStart(testServices({ store }), vmid),
          put(store, vmid, 'cores: 5\n'),
        ]);
      }),
    );
    expect(used(engine)?.guests).toBe(6);
    for (const [resource, limit] of Object.entries(limits))
      expect(Math.max(...seen.map((usage) => usage?.[resource] ?? 0))).toBeLessThanOrEqual(limit);
  },
);
