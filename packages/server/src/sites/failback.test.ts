/** @module-tag safety */
import { beforeEach, expect, test } from 'vitest';
import { catalog } from '../config-store/catalog/catalog.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { hasStandbyMark } from '../guests/core/config/standby-mark.ts';
import { reportOf, requirePartner } from './documents.ts';
import { coversGuest, guestsForFailback, narrowFailback } from './failback.ts';
import { invitePartner, redeemInvitation } from './partners.ts';
import { receiveReport } from './reports.ts';

let store: MemoryStore;
const vmids = [100, 101, 102];
const covered = () => vmids.filter((vmid) => coversGuest(store, 'hq', vmid));
const invite = (failback?: readonly string[]) =>
  invitePartner(
    store,
    'hq',
    { storages: ['vault'], withoutAnswer: 'wait', allowsSwitch: true, failback },
    'test',
  );

async function report(standby: string, active: string, running: readonly number[] = []): Promise<void> {
  await receiveReport(store, 'hq', { standby, active }, 'test', async () => vmids.map((vmid) => `u${vmid}`));
  await narrowFailback(store, 'hq', (vmid) => running.includes(vmid), 'test');
}

beforeEach(async () => {
  store = new MemoryStore();
  const documents = vmids.flatMap((vmid) => [
    { path: catalog.guestClaim.path(vmid), text: 'qemu pve1\n' },
    { path: catalog.vmConfig.path('pve1', vmid), text: `meta: uid=u${vmid}\n` },
  ]);
  await store.commit([], documents);
});

test('covers only the guests that have yet to return, and ends with the last one', async () => {
  await invite(['u100', 'u101']);
  await report('u100,u101', 'u102:1');
  expect([covered(), hasStandbyMark(store, 102)]).toEqual([[100, 101], false]);
  await report('u101', 'u100:1');
  expect([covered(), hasStandbyMark(store, 100)]).toEqual([[101], true]);
  await report('', 'u100:1,u101:1');
  expect(requirePartner(store, 'hq')).toMatchObject({ storages: [], allowsSwitch: false });
  expect(requirePartner(store, 'hq').withoutAnswer).toBeUndefined();
});

test('keeps the report while a guest runs at both sites', async () => {
  await invite(['u100']);
  await report('', 'u100:1', [100]);
  expect(reportOf(store, 'hq').active).toEqual(['u100']);
});

test('revokes the token of an earlier pairing, and stays limited when the code is renewed', async () => {
  await invite();
  await redeemInvitation(store, 'hq', 'hash', 'test');
  await invite(['u100']);
  await invite();
  expect([covered(), requirePartner(store, 'hq').tokenHash]).toEqual([[100], undefined]);
});

test('can be granted again after an interrupted switch has locked the guests', async () => {
  await invite(['u100', 'u101']);
  await report('u100,u101', '');
  const followedGuests = () => [
    { uid: 'u100', state: 'standby' as const },
    { uid: 'u101', state: 'active' as const },
  ];
  expect(guestsForFailback({ store, followedGuests }, 'hq').sort()).toEqual(['u100', 'u101']);
});

test('is refused without a failover, and if the site keeps standbys of other guests', async () => {
  expect(() => guestsForFailback({ store }, 'hq')).toThrow();
  const services = { store, followedGuests: () => [{ uid: 'u100', state: 'active' as const }] };
  expect(guestsForFailback(services, 'hq')).toEqual(['u100']);
  await invite();
  await report('u102', '');
  expect(() => guestsForFailback(services, 'hq')).toThrow();
});
