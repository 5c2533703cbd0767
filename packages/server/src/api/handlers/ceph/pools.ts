/** Handlers for the pools, CRUSH rules and file systems of the managed Ceph cluster. */
import { cephFsCreate, cephFsDestroy, cephFsList } from '@ryokan/api/methods/ceph/filesystems.ts';
import {
  cephPoolCreate,
  cephPoolDestroy,
  cephPoolIndex,
  cephPoolList,
  cephPoolStatus,
  cephPoolUpdate,
  cephRules,
} from '@ryokan/api/methods/ceph/pools.ts';
import { requireCeph } from '../../../ceph/config/local-files.ts';
import { checkNewFilesystem, createFilesystem } from '../../../ceph/filesystems/create.ts';
import { checkFilesystemRemoval, destroyFilesystem } from '../../../ceph/filesystems/destroy.ts';
import { listFilesystems } from '../../../ceph/filesystems/read.ts';
import { addsStorage, checkNewPool, createPool } from '../../../ceph/pools/create.ts';
import { checkPoolRemoval, destroyPool, storagesOf } from '../../../ceph/pools/destroy.ts';
import { listPools, listRules, readPoolStatus } from '../../../ceph/pools/read.ts';
import { checkPoolUpdate, updatePool } from '../../../ceph/pools/settings.ts';
import { authorizeOverride } from '../../../ceph/safety/ask.ts';
import { reportConsequences } from '../../../config-store/dry-run.ts';
import type { Services } from '../../../node/services.ts';
import { poolName } from '../../consequences/access.ts';
import { storageDependents } from '../../consequences/dependents.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

export function cephPoolHandlers(table: HandlerTable, services: Services): void {
  const query = <T>(read: () => Promise<T>): Promise<T> => {
    requireCeph(services);
    return read();
  };
  table.on(cephPoolList, () => query(listPools));
  table.on(cephPoolIndex, () => childrenOf(cephPoolIndex, 'name'));
  table.on(cephPoolStatus, ({ name, verbose = false }) => query(() => readPoolStatus(name, verbose)));
  table.on(cephRules, () => query(listRules));
  table.on(cephFsList, () => query(listFilesystems));
  poolTaskHandlers(table, services);
  filesystemTaskHandlers(table, services);
}

function authorizeOptions(call: Call, override: boolean | undefined, changesStorages?: boolean): void {
  authorizeOverride(call.user, override);
  if (changesStorages) call.authorize('/storage', ['Datastore.Allocate']);
}

function poolTaskHandlers(table: HandlerTable, services: Services): void {
  table.onTask(cephPoolCreate, {
    async check(params, call) {
      authorizeOptions(call, params.override, addsStorage(params));
      await checkNewPool(services, params);
    },
    run: ({ node: _, ...request }, task) => createPool(services, task, request),
  });

  table.onTask(cephPoolUpdate, {
    async check(params, call) {
      authorizeOptions(call, params.override);
      await checkPoolUpdate(services, params);
    },
    run: (params, task) => updatePool(services, task, params),
  });

  table.onTask(cephPoolDestroy, {
    async check(params, call) {
      authorizeOptions(call, params.override, params.remove_storages);
      await checkPoolRemoval(services, params);
    },
    plan({ name }) {
      reportConsequences([{ action: 'delete', kind: 'pool', id: name, name: poolName(name) }]);
      for (const { storage } of storagesOf(services, name))
        reportConsequences(storageDependents(services.store, storage));
    },
    run: (params, task) => destroyPool(services, task, params),
  });
}

function filesystemTaskHandlers(table: HandlerTable, services: Services): void {
  table.onTask(cephFsCreate, {
    async check(params, call) {
      authorizeOptions(call, false, params['add-storage']);
      await checkNewFilesystem(services, params);
    },
    run: (params, task) => createFilesystem(services, task, params),
  });

  table.onTask(cephFsDestroy, {
    async check(params, call) {
      authorizeOptions(call, params.override, params['remove-storages']);
      await checkFilesystemRemoval(services, params);
    },
    run: (params, task) => destroyFilesystem(services, task, params),
  });
}
