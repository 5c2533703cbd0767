/** Handlers for classes. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import { poolProvision } from '@ryokan/api/methods/access/quotas.ts';
import {
  classApply,
  classDelegate,
  classExtend,
  classList,
  classLogins,
  classMembers,
  classPassword,
  classPreview,
  classRemoval,
  classRemove,
  classReset,
  classShutdown,
  classStart,
} from '@ryokan/api/methods/guests/classes.ts';
import { taskList, taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { volumeDelete } from '@ryokan/api/methods/storage/storage.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import type { Caller } from '../../../access/caller.ts';
import { type ClassAction, extendMembers, shutDownMembers, startMembers } from '../../../classes/actions.ts';
import { authorizeClass, authorizeMemberRole, delegatePool, managesClass } from '../../../classes/ceiling.ts';
import { type ClassChange, planChange } from '../../../classes/change.ts';
import { readClass, requireClass } from '../../../classes/documents.ts';
import { namedMembers, plannedUsers } from '../../../classes/ownership.ts';
import { replacePasswords } from '../../../classes/passwords.ts';
import { previewRoster } from '../../../classes/preview.ts';
import { classRequestOf, provisionClass } from '../../../classes/provision.ts';
import { applyClass } from '../../../classes/reconcile.ts';
import {
  planRemoval,
  planReset,
  removeFromClass,
  requireRemoval,
  resetMembers,
} from '../../../classes/removal.ts';
import { listClasses, loginsCsv, memberRows } from '../../../classes/report.ts';
import type { RosterProblem } from '../../../classes/roster/parse-roster.ts';
import { type ClassRun, withClassLock } from '../../../classes/run.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import type { Services } from '../../../node/services.ts';
import { changePrivateNetworks } from '../../../procedures/sdn/private-networks.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { deletedHoldings, leavingMembers } from '../../consequences/classes.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { urlReach } from '../../policy/url-policy.ts';
import { callOf, withSteps } from './launch.ts';

export function classHandlers(table: HandlerTable, services: Services): void {
  queryHandlers(table, services);
  taskHandlers(table, services);
  table.on(classDelegate, async (params, call) => {
    await delegatePool(services, params, call.user);
    return null;
  });
}

function managedClass(services: Services, caller: Caller, pool: string) {
  authorizeClass(caller, pool);
  return requireClass(services, pool);
}

function queryHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  table.on(classList, (_params, call) => listClasses(services, (pool) => managesClass(call, pool)));
  table.on(classMembers, ({ poolid }, call) => memberRows(services, managedClass(services, call, poolid)));
  table.on(classLogins, ({ poolid, member, language = 'en' }, call) => {
    const target = managedClass(services, call, poolid);
    authorizeMemberRole(store, call, poolid, target.plan.role);
    const isRemote = call.remote !== 'local' && !call.isForwarded;
    const host = isRemote ? /^([\w.-]+)(?::\d+)?$/.exec(call.host ?? '')?.[1] : undefined;
    return { csv: loginsCsv(services, target, namedMembers(store, target, member), { host, language }) };
  });
  table.on(classPreview, async (params, call) => {
    const { poolid, 'login-prefix': prefix } = params;
    authorizeClass(call, poolid);
    const preview = await previewRoster(store, readClass(services, poolid), params, prefix);
    const described = ({ row, message, isQuestion }: RosterProblem) => ({
      row,
      ...withTexts({ message }),
      question: isQuestion ? (1 as const) : undefined,
    });
    return {
      members: preview.members.map(({ row, user, name, isNew }) => ({
        row,
        userid: user,
        name,
        new: isNew ? (1 as const) : (0 as const),
      })),
      leaving: preview.leaving,
      ignored: [...preview.ignored],
      errors: preview.errors.map(described),
      warnings: preview.warnings.map(described),
      layout: preview.layout,
    };
  });
  table.on(classRemoval, (scope, call) => {
    const { items, digest } = planRemoval(store, managedClass(services, call, scope.poolid), scope);
    return { items, digest };
  });
}

function taskHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const runOf = (task: TaskContext): ClassRun => ({
    services,
    caller: callOf(services, task),
    reach: urlReach(services, task.user),
    client: clusterClient(services, { signal: task.signal, user: task.user, pollMs: 100, sendsSteps: true }),
    task: withSteps(table, services, task),
    changeNetworks: (change) => changePrivateNetworks(services, task, change),
    async removeVolume(params) {
      const client = clusterClient(services, { signal: task.signal, pollMs: 100 });
      await client.waitForTask(String(await client.send(params.node, volumeDelete, params)), task.warn);
    },
    async abortShutdowns(node, vmid) {
      const client = clusterClient(services, { signal: task.signal });
      for (const { type, upid } of await client.send(node, taskList, { node, vmid, source: 'active' }))
        if (/^(?:qm|vz)(?:shutdown|reboot)$/.test(type)) await client.send(node, taskStop, { node, upid });
    },
  });
  const locked =
    <Params extends { readonly poolid: string }>(work: (run: ClassRun, params: Params) => Promise<void>) =>
    (params: Params, task: TaskContext) => {
      const run = runOf(task);
      return withClassLock(run, params.poolid, () => work(run, params));
    };
  const describe = (change: ClassChange) => {
    reportConsequences(leavingMembers(store, change));
    for (const user of plannedUsers(readUserConfig(store), change.next.plan))
      skipInDryRun(`gives '${user}' a pool, permissions and clones, unless they exist`);
  };
  table.onTask(classApply, {
    check: async (params, call) => describe(await planChange(services, call, params)),
    run: locked(applyClass),
  });
  table.onTask(poolProvision, {
    check: async (params, call) =>
      describe(await planChange(services, call, classRequestOf(services, params))),
    run: locked(provisionClass),
  });
  const check = ({ poolid, member }: ParamsOf<typeof classStart>, call: Caller) =>
    void namedMembers(store, managedClass(services, call, poolid), member);
  const perform =
    (action: ClassAction) =>
    (run: ClassRun, { poolid, member }: ParamsOf<typeof classStart>) => {
      const target = requireClass(services, poolid);
      return action(run, target, namedMembers(store, target, member));
    };
  // These two write no record, so they need not wait for another task of the class.
  table.onTask(classStart, { check, run: (params, task) => perform(startMembers)(runOf(task), params) });
  table.onTask(classShutdown, {
    check,
    run: (params, task) => perform(shutDownMembers)(runOf(task), params),
  });
  table.onTask(classReset, {
    check,
    plan({ poolid, member }) {
      const target = requireClass(services, poolid);
      const { holdings } = planReset(store, target, namedMembers(store, target, member));
      reportConsequences(deletedHoldings(holdings));
    },
    run: locked(perform(resetMembers)),
  });
  table.onTask(classPassword, { check, run: locked(perform(replacePasswords)) });
  table.onTask(classExtend, {
    check,
    run: locked((run, { poolid, member, end }: ParamsOf<typeof classExtend>) => {
      const target = requireClass(services, poolid);
      return extendMembers(run, target, namedMembers(store, target, member), end);
    }),
  });
  table.onTask(classRemove, {
    check(params, call) {
      const { items, holdings } = requireRemoval(store, managedClass(services, call, params.poolid), params);
      reportConsequences(deletedHoldings(holdings));
      for (const { kind, id, kept } of items) if (!kept) skipInDryRun(`deletes the ${kind} '${id}'`);
    },
    run: locked((run, params: ParamsOf<typeof classRemove>) => {
      const target = requireClass(services, params.poolid);
      return removeFromClass(run, target, requireRemoval(store, target, params));
    }),
  });
}
