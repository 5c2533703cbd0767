/** @module-tag safety */
import { cephPoolDestroy } from '@ryokan/api/methods/ceph/pools.ts';
import { afterEach, expect, it, vi } from 'vitest';
import { CephConf } from '../../../ceph/config/ceph-conf.ts';
import * as localFiles from '../../../ceph/config/local-files.ts';
import * as lock from '../../../ceph/lock.ts';
import { managedNode } from '../../../ceph/testing/ceph-testbed.ts';
import { fakePrograms } from '../../../ceph/testing/fake-programs.fixture.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { HandlerTable } from '../../handler-table.ts';
import { cephPoolHandlers } from './pools.ts';

afterEach(() => vi.restoreAllMocks());

it('destroys a pool with data for root@pam with override, but not with force', async () => {
  vi.spyOn(localFiles, 'requireCeph').mockReturnValue(new CephConf(''));
  vi.spyOn(lock, 'withCephLock').mockImplementation((_services, _signal, work) => work(() => {}));
  const pools = [{ pool_name: 'vms', pool_snaps: [], type: 1 }];
  fakePrograms({
    ceph: { 'pool ls': pools, 'osd dump': { pools }, 'fs ls': [], 'pool rm': '' },
    rados: { ls: '\trbd_data.1' },
  });
  const table = new HandlerTable();
  cephPoolHandlers(table, testServices({ ...(await managedNode()), storage: { configs: () => [] } }));
  const entry = table.get(cephPoolDestroy.id);
  if (entry?.kind !== 'task') throw new Error('no handler');
  const log = vi.fn();
  const destroy = (params: object) =>
    entry.handler.run({ node: 'a', name: 'vms', ...params }, testTask({ user: 'root@pam', log }));

  await expect(destroy({ force: true })).rejects.toThrow(/contains data.*override/);
  await destroy({ override: true });
  expect(log.mock.calls.map(String)).toEqual(["destroyed the pool 'vms'"]);
});
