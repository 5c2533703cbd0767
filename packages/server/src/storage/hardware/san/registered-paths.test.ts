/** @module-tag safety */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { RegisteredPaths } from './registered-paths.ts';
import { ReservationPath } from './reservation-commands.ts';
import { readRegisteredPaths } from './reservations.ts';
import type { LunPath, SanDevice } from './topology.ts';

const paths = ['sdb', 'sdc'].map((device) => partial<LunPath>({ device, isUsable: true }));
const lun = partial<SanDevice>({ wwid: '36', paths });
let root: string;
let registered: RegisteredPaths;
/** Whether each path is registered. A path without an entry fails. */
let array: Record<string, boolean>;

const missing = async () => (await registered.findUnregistered(lun, '0x1')).map(({ device }) => device);
const published = () => readRegisteredPaths(root).filter(Boolean).sort();

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-paths-'));
  await mkdir(join(root, 'run'));
  registered = new RegisteredPaths(root);
  vi.spyOn(ReservationPath.prototype, 'keys').mockResolvedValue(['0x1', '0x1']);
  vi.spyOn(ReservationPath.prototype, 'isRegistered').mockImplementation(async function (
    this: ReservationPath,
  ) {
    const state = array[this.device];
    if (state === undefined) throw new Error('not ready');
    return state;
  });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await rm(root, { recursive: true });
});

test('registers the other paths while one fails, and that one when it recovers', async () => {
  array = { sdc: false };
  expect([await missing(), published()]).toEqual([['sdc'], []]);
  array = { sdc: true };
  expect([await missing(), published()]).toEqual([[], ['36 sdb', '36 sdc']]);
  array = { sdb: false, sdc: true };
  expect([await missing(), published()]).toEqual([['sdb'], ['36 sdc']]);
});

test('reports the error and no registration if all paths fail', async () => {
  array = {};
  await expect(missing()).rejects.toThrow('not ready');
  expect(published()).toEqual([]);
});
