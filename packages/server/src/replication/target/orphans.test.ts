import { mkdtemp, rm } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { unusedVmid } from '../../guests/core/next-vmid.ts';
import { removeWithVolumes } from '../../guests/core/removal.ts';
import { dataPaths } from '../../host/paths.ts';
import { replicationJobs, requestReplicaRemoval } from '../jobs.ts';
import { ReplicationScheduler } from '../scheduler.ts';
import { prepareReplicaVolumes } from './receive.ts';
import { readReplica, removeReplica, writeReplica } from './replica.ts';

const volid = 'local:100/vm-100-disk-0.raw';
const volumes = new Set<string>();
let services: GuestServices;

beforeEach(async () => {
  volumes.add(volid);
  const storage = {
    configs: () => [],
    remove: async (id: string) => void volumes.delete(id),
    async info(id: string) {
      if (!volumes.has(id)) throw new RyokanError('not-found', id);
    },
  };
  const locks = { with: (_name: string, work: () => Promise<void>) => work() };
  const paths = dataPaths(await mkdtemp('/tmp/ryokan-orphans-'));
  services = {
    store: new MemoryStore(),
    settings: { node: 'pve2' },
    log: { warn() {} },
    paths,
    storage,
    locks,
  } as never;
  await writeReplica(paths, '100-0', { vmid: 100, moments: ['a'], volumes: [volid] });
});
afterEach(() => rm(services.paths.root, { recursive: true }));

const addJob = (extra = '') =>
  services.store.commit(
    [],
    [{ path: 'replication.cfg', text: `local: 100-0\n\ttarget pve2\n\tsource pve1\n${extra}` }],
  );

/** Runs the target's scheduler once and waits until it has dealt with the job and the replica. */
async function runScheduler(): Promise<void> {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const scheduler = new ReplicationScheduler({
    services,
    isOnline: () => true,
    hasQuorum: () => true,
    run: async () => {},
  });
  scheduler.open();
  vi.advanceTimersByTime(5000);
  scheduler.close();
  vi.useRealTimers();
  await vi.waitFor(() => {
    expect(replicationJobs(services.store)).toEqual([]);
    expect(readReplica(services.paths, '100-0') ?? { isOrphaned: true }).toHaveProperty('isOrphaned');
  }, 10_000);
}

test.each([
  ['its guest is missing', () => addJob()],
  ['its job is missing', () => registerGuest(services.store, 'qemu', 'pve1', 100, '', 'test')],
  ['its job is removed with --keep', () => addJob('\tremove_job local\n')],
])('keeps a replica when %s', async (_title, prepare) => {
  await prepare();
  await runScheduler();
  expect(volumes).toContain(volid);
});

test('a later job with the same ID neither overwrites nor removes an orphaned replica', async () => {
  await runScheduler();
  const offer = { vmid: 100, volumes: [], hadGuest: true };
  await expect(prepareReplicaVolumes(services, '100-0', offer, {} as never)).rejects.toThrow(/last copy/);
  expect(await removeReplica(services, '100-0')).toBe(false);
  expect(volumes).toContain(volid);
  volumes.clear();
  const { replica } = await prepareReplicaVolumes(services, '100-0', offer, {} as never);
  expect(replica.moments).toEqual([]);
});

test('removes the replica of a guest that was destroyed while the target was offline', async () => {
  await registerGuest(services.store, 'qemu', 'pve1', 100, '', 'test');
  await addJob();
  const source = {
    ...services,
    settings: { node: 'pve1' },
    beforeConfigRemoval: (vmid: number, author: string) =>
      requestReplicaRemoval(services.store, vmid, author),
  } as never;
  await removeWithVolumes(source, { type: 'qemu' } as never, 100, new Set(), {
    undo() {},
    user: 'test',
  } as never);
  await runScheduler();
  expect(volumes).not.toContain(volid);
});

test.each(['', '\tremove_job local\n'])(
  'a new guest cannot inherit a leftover job with %j',
  async (extra) => {
    const create = () => registerGuest(services.store, 'qemu', 'pve1', 100, '', 'test');
    await addJob(extra);
    expect(await unusedVmid(services)).toBe(101);
    await expect(create()).rejects.toThrow(/replication job '100-0'/);
    await runScheduler();
    await create();
    expect(volumes).toContain(volid);
  },
);

test('the VMID of a destroyed guest can be reused at once', async () => {
  await addJob();
  await requestReplicaRemoval(services.store, 100, 'test');
  await expect(registerGuest(services.store, 'qemu', 'pve1', 100, '', 'test')).resolves.toBeUndefined();
});
