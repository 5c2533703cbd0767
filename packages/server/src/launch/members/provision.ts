/**
 * Gives each member of a group a pool, permissions and clones. It calls the API as the task's user, so it can grant
 * nothing that the user could not. Each step is skipped once it is done, so repeating the task also completes an interrupted one.
 */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { aclUpdate } from '@ryokan/api/methods/access/access-rules.ts';
import { poolCreate } from '@ryokan/api/methods/access/pools.ts';
import type { poolProvision } from '@ryokan/api/methods/access/quotas.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { quotaResources } from '@ryokan/api/schema/pools/quota.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { isBuiltinRole } from '../../access/user-config.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { configDigest } from '../../config-store/digest.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { applyQuotaChange, type PoolQuota, readQuotas, updateQuota } from '../../guests/core/quota/quotas.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { cloneForMember, grantTemplateUse, type Provisioning, requireTemplate } from './templates.ts';

type Request = ParamsOf<typeof poolProvision>;
type MemberPlan = NonNullable<PoolQuota['plan']>;

/** Combines a request with the settings of the previous one. */
export function memberPlanOf(store: ConfigStore, request: Request): MemberPlan {
  const saved = readQuotas(store).get(request.poolid)?.plan;
  const { group = saved?.group, role = saved?.role ?? 'PVEVMAdmin', templates } = request;
  if (group === undefined)
    throw new ParameterError({
      group: msg('quota.groupRequired')`specify the group whose members get a pool`,
    });
  if (request.poolid.split('/').length > 2)
    throw new ParameterError({
      poolid: msg('quota.tooDeep')`a pool on the third level cannot contain other pools`,
    });
  return {
    group,
    role,
    templates:
      templates === undefined ? (saved?.templates ?? []) : [...new Set(splitList(templates).map(Number))],
    limits: applyQuotaChange({ limits: saved?.limits }, request).limits ?? {},
  };
}

/** Throws if the group or the role does not exist. */
export function requireMembers(store: ConfigStore, { group, role }: MemberPlan): string[] {
  const { groups, roles } = readUserConfig(store);
  const members = groups.get(group)?.users;
  if (!members) throw new ParameterError({ group: msg('access.noGroup')`group '${group}' does not exist` });
  if (!isBuiltinRole(role) && !roles.has(role))
    throw new ParameterError({ role: msg('access.noRole')`role '${role}' does not exist` });
  return [...members].sort();
}

export function provisionMembers(
  services: GuestServices,
  request: Request,
  task: TaskContext,
): Promise<void> {
  const { signal, user } = task;
  const client = clusterClient(services, { signal, user, pollMs: 100 });
  return withClusterLock(
    services.store,
    `member-pools-${configDigest(request.poolid)}`,
    () => provision({ services, client, task }, request),
    { node: services.settings.node, signal },
  );
}

/** The caller must exclude another run for the same pool. */
export async function provision(run: Provisioning, request: Request): Promise<void> {
  const { services, client, task } = run;
  const { store, settings } = services;
  const { poolid } = request;
  const plan = memberPlanOf(store, request);
  const members = requireMembers(store, plan);
  const templates = plan.templates.map((vmid) => requireTemplate(services, vmid));
  if (!readUserConfig(store).pools.has(poolid)) await client.send(settings.node, poolCreate, { poolid });
  await updateExistingPools(run, poolid, plan);
  await updateQuota(store, poolid, task.user, (quota) => ({
    ...quota,
    plan,
    end: applyQuotaChange(quota, request).end,
  }));
  if (request['allow-create'])
    for (const template of templates) await grantTemplateUse(run, template, plan.group);
  let failures = 0;
  for (const [index, user] of members.entries()) {
    task.progress(index / members.length, user);
    try {
      const pool = await providePool(run, poolid, user, plan);
      for (const template of templates) await cloneForMember(run, template, pool, user);
      task.log(msg('quota.memberReady')`${user}: pool '${pool}' is ready`);
    } catch (error) {
      task.signal.throwIfAborted();
      failures++;
      task.warn(msg('quota.memberFailed')`The pool of ${user} is incomplete: ${textOf(error)}`);
    }
  }
  for (const [user, pool] of memberPools(store, poolid))
    if (!members.includes(user))
      task.log(
        msg('quota.formerMember')`${user} has left the group, but keeps pool '${pool}' and its permissions`,
      );
  if (failures > 0)
    throw new RyokanError(
      'failed',
      msg(
        'quota.incomplete',
      )`${failures} of ${members.length} pools are incomplete. Correct the causes in the task log and repeat the action`,
    );
}

/** Returns the pool of each user. */
function memberPools(store: ConfigStore, parent: string): Map<string, string> {
  const pools = new Map<string, string>();
  for (const [pool, { owner }] of readQuotas(store))
    if (owner !== undefined && pool.slice(0, pool.lastIndexOf('/')) === parent) pools.set(owner, pool);
  return pools;
}

/** Applies what has changed since the previous run. A limit that was adjusted for one member is kept. */
async function updateExistingPools(
  { services, client, task }: Provisioning,
  parent: string,
  plan: MemberPlan,
): Promise<void> {
  const { store, settings } = services;
  const saved = readQuotas(store).get(parent)?.plan;
  if (!saved) return;
  for (const [user, pool] of memberPools(store, parent)) {
    await updateQuota(store, pool, task.user, (quota) => {
      const limits = { ...quota.limits };
      for (const name of quotaResources)
        if (limits[name] === saved.limits[name]) limits[name] = plan.limits[name];
      return { ...quota, limits };
    });
    const entry = { path: `/pool/${pool}`, users: user };
    if (
      saved.role === plan.role ||
      !readUserConfig(store).acl.get(entry.path)?.users.get(user)?.has(saved.role)
    )
      continue;
    await client.send(settings.node, aclUpdate, { ...entry, roles: plan.role });
    await client.send(settings.node, aclUpdate, { ...entry, roles: saved.role, delete: true });
  }
}

async function providePool(
  { services, client, task }: Provisioning,
  parent: string,
  user: string,
  plan: MemberPlan,
): Promise<string> {
  const { store, settings } = services;
  const known = memberPools(store, parent).get(user);
  const poolid = known ?? freePoolId(store, parent, user);
  // The limits come before the permissions, so that the member is never without them.
  if (!known) await updateQuota(store, poolid, task.user, () => ({ owner: user, limits: plan.limits }));
  const { pools, acl } = readUserConfig(store);
  if (!pools.has(poolid)) await client.send(settings.node, poolCreate, { poolid, comment: user });
  const path = `/pool/${poolid}`;
  if (!acl.get(path)?.users.has(user))
    await client.send(settings.node, aclUpdate, { path, users: user, roles: `${plan.role},PVEPoolUser` });
  return poolid;
}

/** Never returns an existing pool, because it may contain the guests of a user with a similar name. */
function freePoolId(store: ConfigStore, parent: string, user: string): string {
  const name =
    user
      .slice(0, user.lastIndexOf('@'))
      .match(/[A-Za-z0-9]+/g)
      ?.join('-') ?? 'member';
  const quotas = readQuotas(store);
  for (let number = 1; ; number++) {
    const pool = `${parent}/${name}${number > 1 ? `-${number}` : ''}`;
    if (!readUserConfig(store).pools.has(pool) && !quotas.has(pool)) return pool;
  }
}
