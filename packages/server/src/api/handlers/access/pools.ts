/** Handlers for pools. */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  poolCreate,
  poolDelete,
  poolDeleteByPath,
  poolList,
  poolRead,
  poolUpdate,
  poolUpdateByPath,
} from '@ryokan/api/methods/access/pools.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import { coveredAclPaths } from '../../../access/pool-networks.ts';
import { changePool, createPool, removePool, requirePool } from '../../../access/pools.ts';
import type { Pool, View } from '../../../access/user-config.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { updateQuota } from '../../../guests/core/quota/quotas.ts';
import { setPortRange } from '../../../guests/network/port-ranges.ts';
import { readPendingConfig } from '../../../network/sdn/config/documents.ts';
import { missingObject } from '../../../network/sdn/config/problem.ts';
import { findById } from '../../../network/sdn/model.ts';
import type { ResourceRow } from '../../../status/resource-row.ts';
import { rowVisibleTo } from '../../../status/resources.ts';
import { authorizePermissionChange } from '../../authorize.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { rewordError } from '../../reword-error.ts';

const audit: readonly Privilege[] = ['Pool.Audit'];

export function poolHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  const members = (pool: View<Pool>, type: MemberType | undefined, call: Call) =>
    membersOf(services, pool, call).filter((row) => type === undefined || row.type === type);

  table.on(poolList, ({ poolid, type }, call) => {
    const { pools } = readUserConfig(store);
    if (poolid === undefined) {
      return [...pools]
        .filter(([id]) => call.can(`/pool/${id}`, audit))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([id, pool]) => ({ poolid: id, ...commentOf(pool) }));
    }
    call.authorize(`/pool/${poolid}`, audit);
    const pool = requirePool(readUserConfig(store), poolid);
    return [{ poolid, ...commentOf(pool), ...networksOf(pool), members: members(pool, type, call) }];
  });
  table.on(poolRead, ({ poolid, type }, call) => {
    const pool = requirePool(readUserConfig(store), poolid);
    return { ...commentOf(pool), ...networksOf(pool), members: members(pool, type, call) };
  });
  table.on(poolCreate, async ({ poolid, comment = '' }, call) => {
    await createPool(store, poolid, comment, call.user);
    return null;
  });
  for (const method of [poolUpdate, poolUpdateByPath]) {
    table.on(method, (params, call) => change(services, params, call));
  }
  for (const method of [poolDelete, poolDeleteByPath]) {
    table.on(method, async ({ poolid }, call) => {
      const existing = {
        guest: (vmid: number) => guestOwner(store, vmid) !== undefined,
        storage: (storage: string) => hasStorage(services, storage),
      };
      await rewordError(
        ['not-found', 'state'],
        (reason) => msg`[access.deletePoolFailed] delete pool failed: ${reason}`,
        () => removePool(store, poolid, existing, call.user),
      );
      await updateQuota(store, poolid, call.user, () => ({}));
      await setPortRange(store, poolid, undefined, call.user);
      return null;
    });
  }
}

type MemberType = NonNullable<ParamsOf<typeof poolRead>['type']>;

const commentOf = ({ comment }: View<Pool>) => (comment === '' ? {} : { comment });

const networksOf = ({ networks = [] }: View<Pool>) =>
  networks.length > 0 ? { networks: [...networks] } : {};

const hasStorage = ({ storage }: DaemonServices, name: string): boolean =>
  storage.configs().some((config) => config.storage === name);

/**
 * Updates a pool. The users of a pool gain permissions on its members. To add or remove a member, the caller
 * must therefore be allowed to grant permissions on that member.
 */
async function change(
  services: DaemonServices,
  params: ParamsOf<typeof poolUpdate>,
  call: Call,
): Promise<null> {
  const { store } = services;
  const { poolid, comment, delete: remove = false, 'allow-move': allowMove = false } = params;
  const vms = splitList(params.vms ?? '').map(Number);
  const storages = splitList(params.storage ?? '');
  for (const vmid of vms) {
    authorizePermissionChange(`/vms/${vmid}`, call);
    if (!remove && !guestOwner(store, vmid)) {
      throw new RyokanError('not-found', msg`[guest.missing] guest ${vmid} does not exist`);
    }
  }
  for (const storage of storages) {
    authorizePermissionChange(`/storage/${storage}`, call);
    if (!remove && !hasStorage(services, storage)) {
      throw new RyokanError('not-found', msg`[storage.missing] storage '${storage}' does not exist`);
    }
  }
  const networks = splitList(params.network ?? '');
  for (const network of networks) {
    for (const path of coveredAclPaths(readUserConfig(store), network)) authorizePermissionChange(path, call);
    const [, zone, vnet] = network.split('/');
    if (!remove && zone !== 'localnetwork' && findById(readPendingConfig(store).vnets, vnet)?.zone !== zone)
      throw new RyokanError('not-found', missingObject('vnets', `${zone}/${vnet}`));
  }
  const authorizeRemovalFromPool = (pool: string) => call.authorize(`/pool/${pool}`, ['Pool.Allocate']);
  await changePool(
    store,
    poolid,
    { comment, vms, storages, networks, remove, allowMove },
    call.user,
    authorizeRemovalFromPool,
  );
  return null;
}

type Member = ResourceRow & { readonly node: string; readonly type: 'qemu' | 'lxc' | 'storage' };

/**
 * Lists the members of a pool. Anyone who may see the pool sees its members, but a member's status requires
 * permissions on that member.
 */
function membersOf({ resources, settings }: DaemonServices, pool: View<Pool>, call: Call): Member[] {
  const isMember = (row: ResourceRow): row is Member =>
    (row.vmid !== undefined && pool.vms.has(row.vmid)) ||
    (row.type === 'storage' && pool.storages.has(row.storage ?? ''));
  const rows = resources.list().filter(isMember);
  // A storage has a row on each node but is one member. Prefer the row of this node.
  const storageRows = new Map<string | undefined, Member>();
  for (const row of rows.filter(({ type }) => type === 'storage'))
    if (row.node === settings.node || !storageRows.has(row.storage)) storageRows.set(row.storage, row);
  return rows
    .filter((row) => row.type !== 'storage' || storageRows.get(row.storage) === row)
    .map((row) => {
      if (rowVisibleTo(call, row)) return row;
      const { id, node, type, vmid, storage, name } = row;
      return Object.fromEntries(
        Object.entries({ id, node, type, vmid, storage, name }).filter(([, value]) => value !== undefined),
      ) as unknown as Member;
    });
}
