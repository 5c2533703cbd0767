/** Handlers for the quotas of pools and for the pools of a group's members. */
import { poolProvision, quotaList, quotaSet } from '@ryokan/api/methods/access/quotas.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { assertPoolExists } from '../../../access/pools.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { applyQuotaChange, updateQuota } from '../../../guests/core/quota/quotas.ts';
import { quotaReport } from '../../../guests/core/quota/report.ts';
import { memberPlanOf, provisionMembers, requireMembers } from '../../../launch/members/provision.ts';
import { requireTemplate } from '../../../launch/members/templates.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function quotaHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  table.on(quotaList, (_params, call) =>
    quotaReport(store, (pool) => call.can(`/pool/${pool}`, ['Pool.Audit', 'Pool.Allocate'], true)),
  );
  table.on(quotaSet, async ({ poolid, ...change }, call) => {
    assertPoolExists(store, poolid);
    await updateQuota(store, poolid, call.user, (quota) => applyQuotaChange(quota, change));
    return null;
  });
  table.onTask(poolProvision, {
    check(params, call) {
      for (const vmid of splitList(params.templates ?? '')) call.authorize(`/vms/${vmid}`, ['VM.Clone']);
      const plan = memberPlanOf(store, params);
      call.authorize(`/access/groups/${plan.group}`, ['Sys.Audit', 'User.Modify', 'Group.Allocate'], true);
      // The privilege must propagate to the nested pools.
      call.authorize(`/pool/${params.poolid}/member`, ['Pool.Allocate']);
      for (const vmid of plan.templates) requireTemplate(services, vmid);
      for (const user of requireMembers(store, plan))
        skipInDryRun(`gives '${user}' a pool, permissions and clones, unless they exist`);
    },
    run: (params, task) => provisionMembers(services, params, task),
  });
}
