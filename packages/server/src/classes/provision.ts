/** `pveum pool provision`: a class of a group and templates, whose clones keep the login of their template. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { poolProvision } from '@ryokan/api/methods/access/quotas.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { applyQuotaChange, readQuotas, updateQuota } from '../guests/core/quota/quotas.ts';
import type { ClassRequest } from './change.ts';
import { readClass } from './documents.ts';
import { applyClass } from './reconcile.ts';
import type { ClassRun } from './run.ts';

type Request = ParamsOf<typeof poolProvision>;

export const classRequestOf = (
  services: GuestServices,
  { templates, ...request }: Request,
): ClassRequest => ({
  ...request,
  node: readClass(services, request.poolid)?.plan.node ?? services.settings.node,
  image: templates === undefined ? undefined : splitList(templates).map((vmid) => String(Number(vmid))),
  keepsLogin: true,
});

export async function provisionClass(run: ClassRun, request: Request): Promise<void> {
  const { store } = run.services;
  // An end date of the class's pool changes too, because it would override a later one of the class.
  if (readQuotas(store).get(request.poolid)?.end !== undefined)
    await updateQuota(store, request.poolid, run.task.user, (quota) => ({
      ...quota,
      end: applyQuotaChange(quota, request).end,
    }));
  await applyClass(run, classRequestOf(run.services, request));
}
