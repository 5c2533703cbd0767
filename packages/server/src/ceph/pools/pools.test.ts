import { describe, expect, it } from 'vitest';
import type { CephTask } from '../ceph-services.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { isDataObject } from './contents.ts';
import { planPools, withNewPools } from './create.ts';
import type { Pool } from './read.ts';
import { pendingChanges, redundancyObjection, targetSizeBytes } from './settings.ts';
import { storageUser } from './storages.ts';

const pool = {
  ...{ size: 3, min_size: 2, crush_rule: 0, pg_num: 20, pg_num_target: 32, pg_autoscale_mode: 'warn' },
  options: { pg_num_min: 16 },
} as Pool;

describe('pendingChanges', () => {
  it('skips the values that the pool has or is moving to', () => {
    const wanted = { size: 3, min_size: 2, pg_num: 32, pg_num_min: 16, crush_rule: 'fast', target_size: '0' };
    expect(pendingChanges(pool, wanted, 0)).toEqual([]);
  });

  it('sets an unchanged min_size again after size', () => {
    expect(pendingChanges(pool, { min_size: 2, size: 2 })).toEqual([
      ['size', '2'],
      ['min_size', '2'],
    ]);
  });

  it('keeps pg_num_min at or below pg_num in both directions', () => {
    const order = (pg_num: number) =>
      pendingChanges(pool, { pg_num, pg_num_min: pg_num }).map(([name]) => name);
    expect(order(64)).toEqual(['pg_num', 'pg_num_min']);
    expect(order(8)).toEqual(['pg_num_min', 'pg_num']);
  });
});

it.each([
  ['512', 512],
  ['1.5K', 1536],
  ['2T', 2 ** 41],
])('converts the target size %s to bytes', (text, bytes) => {
  expect(targetSizeBytes(text)).toBe(bytes);
});

it('objects to a min_size that leaves no redundancy, also for erasure coding', () => {
  expect(redundancyObjection('a', { size: 3, min_size: 2 })).toBeUndefined();
  expect(String(redundancyObjection('a', { size: 3, min_size: 1 }))).toContain('without any redundancy');
  expect(redundancyObjection('a', { size: 6, min_size: 5 }, 4)).toBeUndefined();
  expect(String(redundancyObjection('a', { size: 6, min_size: 4 }, 4))).toContain('without any redundancy');
});

it('applies the copies and the rule of an erasure-coded pool only to its metadata pool', () => {
  const request = { name: 'a', 'erasure-coding': 'k=4,m=2', size: 4, crush_rule: 'fast', target_size: '1T' };
  const [data, metadata] = planPools(request).pools;
  expect(data).toEqual({
    name: 'a-data',
    settings: { application: 'rbd', pg_num: 128, pg_autoscale_mode: 'warn', target_size: '1T' },
    erasureCoding: { k: 4, m: 2, profile: 'pve_ec_a', isOwnProfile: true },
  });
  expect(metadata).toEqual({
    name: 'a-metadata',
    settings: {
      application: 'rbd',
      pg_num: 32,
      pg_autoscale_mode: 'warn',
      size: 4,
      min_size: 2,
      crush_rule: 'fast',
    },
  });
});

it.each([
  ['\trbd_directory', false],
  ['tenant\trbd_trash', false],
  ['\trbd_header.10ab', true],
  ['\trbd_directory.old', true],
  ['rbd_info\tphoto', true],
])('classifies the object %j as data: %s', (line, isData) => {
  expect(isDataObject(line)).toBe(isData);
});

it('keeps the former data pools in the key of a storage', () => {
  expect(storageUser('rbd', { pool: 'x', 'data-pool': 'c' }, ['c', 'b']).name).toBe('ryokan-rbd-x+b+c');
});

it('limits the key of a storage to its pools', () => {
  const caps = 'profile rbd pool=a, profile rbd pool=b';
  expect(storageUser('rbd', { pool: 'a', 'data-pool': 'b' })).toEqual({
    name: 'ryokan-rbd-a+b',
    caps: ['mon', 'profile rbd', 'osd', caps, 'mgr', caps],
  });
});

it('reduces only a default pg_num that exceeds the limit per OSD', async () => {
  fakePrograms({
    ceph: {
      'create a --pg_num 128': new Error('Error ERANGE: exceeds the mon_max_pg_per_osd value of 250'),
      'create a --pg_num 32': '',
      'pool ls detail': [{ ...pool, pool_name: 'a', application_metadata: { rbd: {} } }],
    },
  });
  const task: CephTask = { user: 'root@pam', signal: new AbortController().signal, log() {}, warn() {} };
  const create = (settings: object) => withNewPools(task, planPools({ name: 'a', ...settings }).pools, []);
  await create({});
  await expect(create({ pg_num: 128 })).rejects.toThrow('ERANGE');
  await expect(create({ pg_num_min: 128 })).rejects.toThrow('ERANGE');
});

it('limits the storage of a new pool to the requested content', () => {
  expect(planPools({ name: 'vms', content: 'images' }).storage.content).toBe('images');
});
