/** @module-tag safety */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { catalog } from '../config-store/catalog/catalog.ts';
import { hasStandbyMark, standbyMarkWrite } from '../guests/core/config/standby-mark.ts';
import { dataPaths } from '../host/paths.ts';
import { testServices } from '../node/testing/services.ts';
import { askForReports, beginBootHold, startHold } from './boot-hold.ts';
import { nowSeconds, type Report, requirePartner, updateReport } from './documents.ts';
import { sitesCheck } from './health.ts';
import { changeGrant, invitePartner } from './partners.ts';
import { receiveReport } from './reports.ts';

let services: ReturnType<typeof testServices>;
const write = (path: string, text: string) => services.store.commit([], [{ path, text }]);
const held = () => [100, 101].filter((vmid) => startHold(services, vmid) !== undefined);
const report = (standby: string, active = '') =>
  receiveReport(services.store, 'dr', { standby, active }, 'test', async () => ['u100', 'u101']);

async function bootWith(withoutAnswer: 'start' | 'wait'): Promise<void> {
  await invitePartner(services.store, 'dr', { storages: ['vault'], withoutAnswer }, 'test');
  await report('u100');
  await beginBootHold(services);
}

function passOneMinute(): Promise<void> {
  const earlier = ({ boots }: Report) =>
    Object.fromEntries(
      Object.entries(boots).map(([node, boot]) => [node, { ...boot, uptime: boot.uptime - 60 }]),
    );
  return updateReport(services.store, 'dr', (stored) => ({ ...stored, boots: earlier(stored) }), 'test');
}

beforeEach(async () => {
  services = testServices({ paths: dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-hold-'))) });
  mkdirSync(services.paths.run, { recursive: true });
  for (const vmid of [100, 101]) {
    await write(catalog.guestClaim.path(vmid), 'qemu pve1\n');
    await write(catalog.vmConfig.path('pve1', vmid), `meta: uid=u${vmid}\n`);
  }
});
afterEach(() => rmSync(services.paths.root, { recursive: true }));

test('holds no guest for a site with which no storage is shared any more', async () => {
  await bootWith('wait');
  await changeGrant(services.store, 'dr', { storages: [] }, 'test');
  await askForReports(services);
  expect([held(), requirePartner(services.store, 'dr').withoutAnswer]).toEqual([[], undefined]);
});

test('holds only followed guests, until a report arrives after the boot was recorded', async () => {
  await bootWith('wait');
  await report('u100');
  expect(held()).toEqual([100]);
  await askForReports(services);
  expect(held()).toEqual([100]);
  await report('u100');
  expect(held()).toEqual([]);
});

test.each([
  ['start', []],
  ['wait', [100]],
] as const)("with '%s' and no answer for a minute, holds %j", async (withoutAnswer, expected) => {
  await bootWith(withoutAnswer);
  await askForReports(services);
  await passOneMinute();
  expect(held()).toEqual(expected);
});

test('does not take the answer for an earlier boot', async () => {
  await bootWith('wait');
  await askForReports(services);
  await report('u100');
  await beginBootHold(services);
  expect(held()).toEqual([100]);
});

test('holds all guests if the report is damaged', async () => {
  await bootWith('wait');
  await write(catalog.siteReport.path('dr'), '{');
  expect(held()).toEqual([100, 101]);
});

test('holds only followed guests if the settings are damaged', async () => {
  await bootWith('start');
  await askForReports(services);
  await passOneMinute();
  await write(catalog.sitePartner.path('dr'), '{');
  expect(held()).toEqual([100]);
});

test('locks a guest once for each failover, so that a repeated report does not undo an unlock', async () => {
  await bootWith('wait');
  await report('', 'u100');
  expect([100, 101].filter((vmid) => hasStandbyMark(services.store, vmid))).toEqual([100]);
  await services.store.commit([], [standbyMarkWrite(100, undefined)]);
  await report('', 'u100');
  expect(hasStandbyMark(services.store, 100)).toBe(false);
  await report('u100');
  await report('', 'u100');
  expect(hasStandbyMark(services.store, 100)).toBe(true);
});

test('locks a guest that the user has unlocked again only if it fails over again', async () => {
  await bootWith('wait');
  await report('', 'u100:1');
  await services.store.commit([], [standbyMarkWrite(100, undefined)]);
  await report('u101', 'u100:1');
  expect(hasStandbyMark(services.store, 100)).toBe(false);
  await report('u101', 'u100:2');
  expect(hasStandbyMark(services.store, 100)).toBe(true);
});

test('reports a guest that stays locked although its failover has been withdrawn', async () => {
  await bootWith('wait');
  const findings = async () => {
    const all = await sitesCheck(
      partial({ store: services.store }),
      () => false,
      () => false,
    ).run();
    return all.map(({ id, guests }) => [id, guests]);
  };
  await report('', 'u100:1,u101:1');
  await report('u101', 'u100:2');
  expect(await findings()).toEqual([]);
  const earlier = { since: nowSeconds() - 1000, site: 'dr' };
  await services.store.commit([], [standbyMarkWrite(100, earlier), standbyMarkWrite(101, earlier)]);
  expect(await findings()).toEqual([['site-stranded:dr', [101]]]);
});
