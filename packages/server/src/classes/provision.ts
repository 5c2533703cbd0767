/** `pveum pool provision`: a class of a group and templates, whose end date is that of its pool. */
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { poolProvision } from '@ryokan/api/methods/access/quotas.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { applyQuotaChange, updateQuota } from '../guests/core/quota/quotas.ts';
import { type ClassChange, planChange } from './change.ts';
import { readClass, type StoredClass, saveMember } from './documents.ts';
import { presentMembers } from './ownership.ts';
import { reconcile, storeChange } from './reconcile.ts';
import type { ClassRun } from './run.ts';

type Request = ParamsOf<typeof poolProvision>;

export function planProvision(
  services: GuestServices,
  caller: Caller,
  { templates, end: _end, delete: removed = '', ...request }: Request,
): Promise<ClassChange> {
  for (const vmid of splitList(templates ?? '')) caller.authorize(`/vms/${vmid}`, ['VM.Clone']);
  // Rejects the names of the settings that this method does not have.
  applyQuotaChange({}, { delete: removed });
  const stored = readClass(services, request.poolid);
  if (!stored && request.group === undefined)
    throw new ParameterError({
      group: msg`[quota.groupRequired] specify the group whose members get a pool`,
    });
  caller.authorize(`/pool/${request.poolid}/member`, ['Pool.Allocate']);
  return planChange(services, caller, {
    ...request,
    node: stored?.plan.node ?? services.settings.node,
    image: templates === undefined ? undefined : splitList(templates).map((vmid) => String(Number(vmid))),
    delete: removed,
    keepsLogin: true,
  });
}

async function keepRolesOfFormerMembers(
  { services: { store }, task }: ClassRun,
  target: StoredClass,
): Promise<void> {
  const present = new Set(presentMembers(readUserConfig(store), target).values());
  for (const member of target.members)
    if (!present.has(member)) await saveMember(store, member, { roles: [] }, task.user);
}

export async function provisionClass(run: ClassRun, request: Request): Promise<void> {
  const { services, caller, task } = run;
  const change = await planProvision(services, caller, request);
  if (change.before?.keepsFormerRoles) await keepRolesOfFormerMembers(run, change.next);
  const target = await storeChange(run, change);
  await updateQuota(services.store, target.pool, task.user, (quota) => ({
    ...quota,
    end: applyQuotaChange(quota, request).end,
  }));
  await reconcile(run, target);
}
