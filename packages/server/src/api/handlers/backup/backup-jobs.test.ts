/** Tests the report of which guests lack a backup, and why. */
import { backupJobs, backupJobUpdate, guestsNotBackedUp } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import { expect, it, onTestFinished } from 'vitest';
import { bootTestFinder, updateBackupState } from '../../../backup/core/guest-state.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import type { GuestSummary } from '../../../guests/core/summary.ts';
import { testServices } from '../../../node/testing/services.ts';
import { type Call, HandlerTable } from '../../handler-table.ts';
import { Testbed } from '../storage/testing/storage-testbed.ts';
import { backupJobHandlers } from './backup-jobs.ts';

const jobs = `vzdump: nightly
	schedule 22:00
	vmid 100,101,102

vzdump: old
	schedule 22:00
	enabled 0
	vmid 103
`;

it('reports guests with no job, a disabled job, a failed backup or excluded disks', async () => {
  const store = new MemoryStore();
  const vmids = [100, 101, 102, 103, 104];
  const conf = (vmid: number) =>
    `scsi0: local:${vmid}/vm-${vmid}-disk-0.raw,size=1G\n${vmid === 101 ? 'scsi1: local:101/vm-101-disk-1.raw,backup=0,size=1G\n' : ''}`;
  const documents = vmids.flatMap((vmid) => [
    { path: `nodes/pve1/qemu-server/${vmid}.conf`, text: conf(vmid) },
    { path: `vmlist/${vmid}`, text: 'qemu pve1\n' },
  ]);
  await store.commit([], [...documents, { path: 'jobs.cfg', text: jobs }]);
  await updateBackupState(store, 100, {
    backup: { time: 1, volume: 'local:backup/a' },
    test: { time: 2, seconds: 9 },
  });
  await updateBackupState(store, 101, { backup: { time: 1, volume: 'local:backup/b' }, sameDisk: true });
  await updateBackupState(store, 102, { backup: { time: 1, problem: 'the storage is full' } });
  const table = new HandlerTable();
  const guests = {
    all: () => [
      ...vmids.map((vmid) => partial<GuestSummary>({ vmid, type: 'qemu', node: 'pve1' })),
      // The first copy of an import is not reported.
      partial<GuestSummary>({ vmid: 105, type: 'qemu', node: 'pve1', lock: 'create' }),
    ],
  };
  let backups: object[] = [
    { volid: 'local:backup/a', vmid: 100, size: 1 },
    { volid: 'local:backup/b', vmid: 101, size: 1 },
  ];
  const storage = { list: async () => backups };
  const paths = { root: '/data', storage: '/data/storage' };
  backupJobHandlers(table, testServices({ store, guests, paths, storage }));
  const callHandler = async (id: string) => {
    const entry = table.get(id);
    if (entry?.kind !== 'call') throw new Error(`${id} has no handler`);
    return entry.handle({}, partial<Call>({ user: 'root@pam', can: () => true }));
  };
  expect(await callHandler(guestsNotBackedUp.id)).toEqual([
    { vmid: 101, type: 'qemu', reason: 'disks-excluded', disks: ['scsi1'] },
    { vmid: 102, type: 'qemu', reason: 'backup-failed' },
    { vmid: 103, type: 'qemu', reason: 'job-disabled' },
    { vmid: 104, type: 'qemu', reason: 'no-job' },
  ]);
  const states = (await callHandler(guestBackupStates.id)) as { vmid: number; findings: string[] }[];
  expect(states.map(({ findings }) => findings)).toEqual([
    [],
    ['disks-excluded', 'same-disk', 'never-tested'],
    ['backup-failed'],
    ['no-backup', 'job-disabled'],
    ['no-backup', 'no-job'],
  ]);
  expect(states[0]).toMatchObject({ jobs: ['nightly'], overdue: 1 });
  expect(states[3]).toMatchObject({ jobs: [] });
  backups = [{ volid: 'local:backup/b', vmid: 101, size: 1, unreadable: 'EIO' }];
  expect(await callHandler(guestsNotBackedUp.id)).toMatchObject([
    { vmid: 100, reason: 'backup-missing' },
    { vmid: 101, reason: 'backup-unreadable' },
    {},
    {},
    {},
  ]);
});

it('returns the next run of a disabled job, which Ansible reads for every job', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'jobs.cfg', text: jobs }]);
  const table = new HandlerTable();
  backupJobHandlers(table, testServices({ store }));
  const entry = table.get(backupJobs.id);
  expect(entry?.kind === 'call' && (await entry.handle({}, {} as Call))).toMatchObject([
    { enabled: 1, 'next-run': expect.any(Number) },
    { enabled: 0, 'next-run': expect.any(Number) },
  ]);
});

it('keeps the boot test of a backup after a newer backup has been tested', async () => {
  const store = new MemoryStore();
  await updateBackupState(store, 100, {
    test: { time: 1, volume: 'a', problem: 'timeout' },
    testNode: 'pve1',
  });
  await updateBackupState(store, 100, { test: { time: 2, volume: 'b', seconds: 9 }, testNode: 'pve2' });
  const find = bootTestFinder(store);
  expect(['a', 'b', 'c'].map((volid) => find(100, volid))).toEqual([
    { time: 1, problem: 'timeout' },
    { time: 2, seconds: 9, node: 'pve2' },
    undefined,
  ]);
});

it('changes the notes and the protection of a job without its storage being repeated', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store } = bed.services;
  await store.commit([], [{ path: 'jobs.cfg', text: jobs.replace('vmid 103', 'vmid 103\n\tstorage local') }]);
  const table = new HandlerTable();
  backupJobHandlers(table, testServices(bed.services));
  const update = async (id: string) => {
    const entry = table.get(backupJobUpdate.id);
    const params = requireValid(backupJobUpdate.params, { id, 'notes-template': 'web', protected: '1' });
    if (entry?.kind === 'call')
      await entry.handle(params, partial<Call>({ user: 'root@pam', can: () => true, authorize() {} }));
  };
  await update('old');
  expect(store.get('jobs.cfg')?.text).toMatch(/notes-template web/);
  await expect(update('nightly')).rejects.toMatchObject({ errors: { storage: expect.anything() } });
});
