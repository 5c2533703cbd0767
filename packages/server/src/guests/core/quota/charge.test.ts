import { mkdtemp, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { runDryRun, withDryRunSupport } from '../../../config-store/dry-run.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { dataPaths } from '../../../host/paths.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { createStorageManager } from '../../../storage/core/configured-storages.ts';
import { withGuestHooks } from '../../transaction-hooks.ts';
import { claimGuest, guestPath, removeGuest } from '../guest-store.ts';
import { admitFile, chargeTemporaryGuest, storableBytes, withCharge } from './charge.ts';
import { chargedVolumes } from './charged-volumes.ts';
import { applyQuotaChange, type PoolQuota, type QuotaChange, updateQuota } from './quotas.ts';
import { type ChargeServices, measureSnapshotData, releaseRemovedVolumes } from './release.ts';
import { quotaReport } from './report.ts';

const mib = 1024 ** 2;
const author = 'ann@pve';
const refusal = 'limits backups, uploads';
const users = `user:ann@pve:1:0::::::
user:operator@pve:1:0::::::
pool:class::::
pool:class/ann::100::
acl:1:/pool/class/ann:ann@pve:PVEVMAdmin:
acl:1:/vms:operator@pve:PVEVMAdmin:
`;

async function setUp(limits: PoolQuota['limits'] = { 'extra-storage': 1 }, pool = 'class/ann') {
  const store = withDryRunSupport(new MemoryStore(), withGuestHooks);
  const folder = await mkdtemp(join(tmpdir(), 'charge-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const core = testServices({ store, paths: dataPaths(folder) });
  const storage = createStorageManager({
    ...core,
    node: 'pve1',
    admitFile: (file, adopt) => admitFile(services, file, adopt),
  });
  const services: ChargeServices = { ...core, storage };
  const write = (path: string, text: string) => store.commit([], [{ path, text }], { author });
  const configure = (text: string) => write(guestPath('qemu', 'pve1', 100), text);
  await write('user.cfg', users);
  await write('vmlist/100', 'qemu pve1\n');
  await configure('memory: 128\n');
  await updateQuota(store, pool, author, () => ({ limits }));
  let count = 10;
  async function adopt(content: 'iso' | 'backup', name: string, sizeMib: number, user: string) {
    const source = join(folder, `staged-${name}`);
    await writeFile(source, '');
    await truncate(source, sizeMib * mib);
    return storage.adopt('local', content, name, source, testTask({ user }));
  }
  const request = { user: author, storage: 'local', vmid: 100 };
  return {
    services,
    store,
    storage,
    request,
    configure,
    backUp: (sizeMib: number, user = author) =>
      adopt('backup', `vzdump-qemu-100-2026_01_01-00_00_${count++}.vma`, sizeMib, user),
    upload: (sizeMib: number) => adopt('iso', `${count++}.iso`, sizeMib, author),
    allocate: (sizeMib: number) =>
      withCharge(services, request, sizeMib * mib, () =>
        storage.allocate('local', { vmid: 100, format: 'raw', size: sizeMib * mib }),
      ),
    usedMib: () => (quotaReport(store, (id) => id === pool)[0]?.used['extra-storage'] ?? 0) * 1024,
  };
}

test.each(['class/ann', 'class'])(
  'adds up backups, uploads and spare volumes for a limit on %s',
  async (pool) => {
    const { store, storage, request, backUp, upload, allocate, usedMib } = await setUp(undefined, pool);
    await backUp(300);
    await upload(300);
    await allocate(300);
    for (const add of [backUp, upload, allocate]) await expect(add(300)).rejects.toThrow(refusal);
    await expect(runDryRun(store, () => allocate(300))).rejects.toThrow(refusal);
    expect([usedMib(), storableBytes(store, request) / mib]).toEqual([900, 124]);
    expect(await storage.list('local')).toHaveLength(3);
  },
);

test('admits only as many parallel requests as fit', async () => {
  const { backUp, usedMib } = await setUp();
  const results = await Promise.allSettled(Array.from({ length: 6 }, () => backUp(400)));
  expect([results.filter(({ status }) => status === 'fulfilled').length, usedMib()]).toEqual([2, 800]);
});

test('neither refuses nor counts the backups of administrators', async () => {
  const { backUp, usedMib } = await setUp({ 'extra-storage': 0 });
  for (const user of ['root@pam', 'operator@pve']) await backUp(2000, user);
  expect(usedMib()).toBe(0);
});

test('leaves a pool with only a disk limit as it was', async () => {
  const { store, backUp, allocate, configure } = await setUp({ disk: 1 });
  await backUp(2000);
  await allocate(2000);
  await configure('[a]\nmemory: 4096\nvmstate: local:100/vm-100-state-a.raw\n');
  expect(chargedVolumes(store)).toEqual([]);
});

test('keeps a charge after its guest is removed and while its storage is unreadable', async () => {
  const { services, store, storage, backUp, upload, usedMib } = await setUp();
  const volid = await backUp(1000);
  await removeGuest(store, 'qemu', 'pve1', 100, author);
  await rm(await storage.path(volid));
  vi.spyOn(storage, 'list').mockRejectedValueOnce(new Error('offline'));
  await releaseRemovedVolumes(services);
  expect(usedMib()).toBe(1000);
  await upload(100);
  expect(usedMib()).toBe(100);
});

test('counts a spare volume as a disk while it is attached', async () => {
  const { allocate, configure, usedMib } = await setUp();
  await configure(`scsi0: ${await allocate(500)},size=500M\n`);
  expect(usedMib()).toBe(0);
  await configure('memory: 128\n');
  expect(usedMib()).toBe(500);
});

test('keeps a reservation only while its creation runs', async () => {
  const { services, store, request, usedMib } = await setUp();
  const failing = withCharge(services, request, 500 * mib, async () => {
    await releaseRemovedVolumes(services);
    throw new Error(`failed at ${usedMib()}`);
  });
  await expect(failing).rejects.toThrow('failed at 500');
  const ofDeadWorker = {
    pool: 'class/ann',
    node: 'pve1',
    bytes: 1,
    creator: { pid: process.pid, started: 1 },
  };
  await store.commit([], [{ path: 'quota-volumes/a.json', text: JSON.stringify(ofDeadWorker) }]);
  await releaseRemovedVolumes(services);
  expect(chargedVolumes(store)).toEqual([]);
});

test('drops the charges together with the quota of their pool', async () => {
  const { store, backUp } = await setUp();
  await backUp(10);
  await updateQuota(store, 'class/ann', author, () => ({}));
  expect(chargedVolumes(store)).toEqual([]);
});

test('keeps counting a backup for the parent pool after the quota of its own pool is removed', async () => {
  const { store, backUp, usedMib } = await setUp(undefined, 'class');
  await updateQuota(store, 'class/ann', author, () => ({ owner: author }));
  await backUp(10);
  await updateQuota(store, 'class/ann', author, () => ({}));
  expect([usedMib(), chargedVolumes(store)[0]?.pool]).toEqual([10, 'class']);
});

test('counts the saved memory of snapshots', async () => {
  const { configure, usedMib } = await setUp();
  const snapshot = (name: string) => `[${name}]\nmemory: 128\nvmstate: local:100/vm-100-state-${name}.raw\n`;
  await configure(snapshot('one'));
  expect(usedMib()).toBe(756);
  await expect(configure(snapshot('one') + snapshot('two'))).rejects.toThrow(refusal);
});

test('refuses another snapshot once the data of the earlier ones exceeds the limit', async () => {
  const { services, storage, allocate, configure } = await setUp();
  const volid = await allocate(100);
  const config = `scsi0: ${volid},size=100M\n[one]\nsnaptime: 1\n`;
  await configure(config);
  vi.spyOn(storage, 'info').mockResolvedValue({ ...(await storage.info(volid)), used: 1200 * mib });
  await measureSnapshotData(services, 100);
  await expect(configure(`${config}[two]\nsnaptime: 2\n`)).rejects.toThrow(refusal);
});

test("counts the temporary guest of a member's boot test", async () => {
  const { store } = await setUp({ guests: 1 });
  await claimGuest(store, 'qemu', 'pve1', 101, author, 'create');
  await chargeTemporaryGuest({ store }, 101, 100, 'root@pam');
  await expect(chargeTemporaryGuest({ store }, 101, 100, author)).rejects.toThrow('limits guests');
});

test.each<[PoolQuota['limits'], QuotaChange, number | undefined]>([
  [undefined, { disk: 5 }, 5],
  [undefined, { disk: 5, 'extra-storage': 1 }, 1],
  [undefined, { disk: 5, delete: 'extra-storage' }, undefined],
  [{ disk: 5 }, { disk: 9 }, undefined],
  [{ guests: 5 }, { guests: 9 }, undefined],
  [{ disk: 5, 'extra-storage': 5 }, { disk: 9 }, 9],
  [{ disk: 5, 'extra-storage': 5 }, { delete: 'disk' }, undefined],
  [{ disk: 5, 'extra-storage': 1 }, { disk: 9 }, 1],
])('changes %j with %j to an extra storage of %s', (limits, change, expected) => {
  expect(applyQuotaChange({ limits }, change).limits?.['extra-storage']).toBe(expected);
});
