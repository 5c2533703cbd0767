/** @module-tag safety */
import { beforeEach, expect, test } from 'vitest';
import { updateBackupState } from '../backup/core/guest-state.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { hasStandbyMark, mustStayPaused, standbyMarkWrite } from '../guests/core/config/standby-mark.ts';
import { reportOf } from './documents.ts';
import { invitePartner } from './partners.ts';
import { receiveReport } from './reports.ts';

let store: MemoryStore;
const vmids = [100, 101, 102];
const paused = () => vmids.filter((vmid) => mustStayPaused(store, vmid));
const report = (standby: string, active: string, stored: readonly string[] = []) =>
  receiveReport(store, 'dr', { standby, active }, 'test', async () => stored);

beforeEach(async () => {
  store = new MemoryStore();
  const documents = vmids.flatMap((vmid) => [
    { path: catalog.guestClaim.path(vmid), text: 'qemu pve1\n' },
    { path: catalog.vmConfig.path('pve1', vmid), text: `meta: uid=u${vmid}\n` },
  ]);
  await store.commit([], documents);
  await invitePartner(store, 'dr', { storages: ['vault'], withoutAnswer: 'wait' }, 'test');
  await updateBackupState(store, 100, { destinations: { vault: { storedAt: 1 } } });
  await updateBackupState(store, 101, { destinations: { private: { storedAt: 1 } } });
});

test('neither holds, locks nor pauses a guest without a backup on a shared storage', async () => {
  await report('u100,u101,u102', '');
  expect(reportOf(store, 'dr').standby).toEqual(['u100']);
  await report('', 'u100:1,u101:1,u102:1');
  expect([vmids.filter((vmid) => hasStandbyMark(store, vmid)), paused()]).toEqual([[100], [100]]);
});

test('accepts a guest whose backup is on the storage without a record, also after it was pruned', async () => {
  await report('u102', '', ['u102']);
  await report('', 'u102:1');
  expect(paused()).toEqual([102]);
});

test('does not pause a guest again that was unlocked, until its next failover', async () => {
  await report('', 'u100:1');
  await store.commit([], [standbyMarkWrite(100, undefined)]);
  await report('', 'u100:1');
  expect(paused()).toEqual([]);
  await report('', 'u100:2');
  expect(paused()).toEqual([100]);
});
