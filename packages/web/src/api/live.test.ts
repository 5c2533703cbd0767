import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { describe, expect, it, vi } from 'vitest';
import {
  changesOnlyUsage,
  guestOfDocument,
  patchResources,
  patchTasks,
  refreshBackupCoverage,
} from './live.ts';
import { callKey, queryClient } from './query.ts';
import type { Resource, ResourceChange, Task } from './rows.ts';

const row = (vmid: number, status: string): Resource => ({
  id: `qemu/${vmid}`,
  type: 'qemu',
  vmid,
  node: 'n',
  status,
});
const task = (n: number, endtime?: number): Task => ({
  upid: `UPID:n:${n}`,
  node: 'n',
  pid: n,
  pstart: 0,
  starttime: n,
  type: 'qmstart',
  id: '100',
  user: 'root@pam',
  ...(endtime === undefined ? {} : { endtime, status: 'OK' }),
});

describe('live event patching', () => {
  it('updates, removes and adds resources while preserving the order of the rest', () => {
    const next = patchResources(
      [row(100, 'stopped'), row(101, 'running'), row(102, 'running')],
      new Map<string, Resource | { id: string; removed: 1 }>([
        ['qemu/100', row(100, 'running')],
        ['qemu/101', { id: 'qemu/101', removed: 1 }],
        ['qemu/103', row(103, 'stopped')],
        ['qemu/999', { id: 'qemu/999', removed: 1 }],
      ]),
    );
    expect(next.map((resource) => [resource.vmid, resource.status])).toEqual([
      [100, 'running'],
      [102, 'running'],
      [103, 'stopped'],
    ]);
  });
  it('may delay a change of usage figures, but no other change', () => {
    const running = { ...row(100, 'running'), lock: 'backup' };
    const mayWait = (change: ResourceChange) => changesOnlyUsage([running], new Map([[change.id, change]]));
    expect(mayWait({ ...running, cpu: 0.5, uptime: 9 })).toBe(true);
    const others = [
      { ...running, status: 'stopped' },
      { ...running, name: 'web' },
      row(100, 'running'),
      row(101, 'running'),
      { id: running.id, removed: 1 as const },
    ];
    expect(others.filter(mayWait)).toEqual([]);
  });
  it('sorts running tasks first, then newest first, without duplicates', () => {
    const next = patchTasks(
      [task(3), task(2, 20), task(1, 10)],
      new Map([task(3, 30), task(1)].map((entry) => [entry.upid, entry])),
    );
    expect(next.map((entry) => [entry.starttime, entry.endtime])).toEqual([
      [1, undefined],
      [3, 30],
      [2, 20],
    ]);
  });
});

describe('guestOfDocument', () => {
  it('extracts the node and VMID from a guest config path and ignores other paths', () => {
    expect(guestOfDocument('nodes/pve1/qemu-server/100.conf')).toEqual({ node: 'pve1', vmid: 100 });
    expect(guestOfDocument('storage.cfg')).toBeUndefined();
  });
});

it('invalidates the backup findings of guests when a backup has ended', async ({ onTestFinished }) => {
  onTestFinished(() => queryClient.clear());
  const key = callKey(guestBackupStates, {});
  queryClient.setQueryData(key, []);
  refreshBackupCoverage([{ ...task(1, 2), type: 'vzdump' }]);
  await vi.waitFor(() => expect(queryClient.getQueryState(key)?.isInvalidated).toBe(true));
});
