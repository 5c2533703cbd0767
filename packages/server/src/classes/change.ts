/** Turns a request into the next plan of a class, and throws if the caller may not have it. It changes nothing. */
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { classApply } from '@ryokan/api/methods/guests/classes.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { classSettings } from '@ryokan/api/schema/pools/class.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import type { UserConfigView } from '../access/user-config.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { authorizeAllocateSpace } from '../guests/core/permissions.ts';
import { applyQuotaChange, readQuotas, withParents } from '../guests/core/quota/quotas.ts';
import { canForwardTo } from '../guests/network/port-forwards.ts';
import { authorizeBridgeUse } from '../network/bridge-access.ts';
import { privateNetworkProblem } from '../network/sdn/config/private-network.ts';
import {
  assertHoldsMembers,
  authorizeClass,
  authorizeGrowth,
  authorizeMemberRole,
  managesPools,
} from './ceiling.ts';
import { type ClassPlan, readClass, type StoredClass } from './documents.ts';
import { hasTeacher } from './grants.ts';
import { isTemplateId, resolveImage } from './images.ts';
import { isTemplateReplaced, plannedUsers, presentMembers } from './ownership.ts';
import { previewRoster } from './preview.ts';

export type ClassRequest = ParamsOf<typeof classApply> & Pick<ClassPlan, 'keepsLogin'>;

export interface ClassChange {
  readonly before: ClassPlan | undefined;
  readonly next: StoredClass;
}

export async function planChange(
  services: GuestServices,
  caller: Caller,
  request: ClassRequest,
): Promise<ClassChange> {
  const { store } = services;
  const { poolid: pool } = request;
  authorizeClass(caller, pool);
  assertHoldsMembers(store, pool);
  const stored = readClass(services, pool);
  if (stored && request.create)
    throw new ParameterError({
      poolid: msg`[class.exists] class '${pool}' exists. Choose another name, or change that class with Edit or 'ryokan class apply'`,
    });
  const before = stored?.plan;
  const plan = { ...withSettings(before, request), ...(await memberSource(services, stored, request)) };
  const next = { pool, plan, members: stored?.members ?? [] };
  const config = readUserConfig(store);
  const isChanged = (key: keyof ClassPlan) => plan[key] !== before?.[key];
  authorizeGrowth(services, caller, before, next, missingUsers(services, next).length);
  if (plan.group !== undefined && !config.groups.has(plan.group))
    throw new ParameterError({ group: msg`[access.noGroup] group '${plan.group}' does not exist` });
  authorizeMemberRole(store, caller, pool, plan.role);
  if (isChanged('teacher')) caller.authorize(`/pool/${pool}`, ['Permissions.Modify']);
  if (request.teacher !== undefined && !config.users.has(request.teacher))
    throw new ParameterError({
      teacher: msg`[access.userMissing] user '${request.teacher}' does not exist`,
    });
  if (isChanged('storage')) authorizeAllocateSpace(caller, plan.storage);
  if (isChanged('bridge')) authorizeBridgeUse(store, caller, plan);
  const networkProblem = plan['own-networks'] && isChanged('own-networks') && privateNetworkProblem();
  if (networkProblem) throw new ParameterError({ 'own-networks': networkProblem });
  if (before?.['own-networks'] && !plan['own-networks'] && plan.bridge === undefined)
    throw new ParameterError({
      bridge: msg`[class.bridgeRequired] specify the network to which the guests move from their own networks`,
    });
  const isShared = plan.bridge !== undefined && !plan['own-networks'];
  if (plan['forward-ssh'] && isShared && !canForwardTo(services, plan.bridge))
    throw new ParameterError({
      'forward-ssh': msg`[class.cannotForward] ports can be forwarded only into a private network or the NAT bridge. Omit the option, or choose another network`,
    });
  const images = new Set<string>();
  // A new template under a known VMID is accepted only if the request names it.
  const renewed = request.image?.filter((image) => isTemplateReplaced(store, plan, image)) ?? [];
  const known = Object.entries(plan.templates ?? {}).filter(([image]) => !renewed.includes(image));
  const resolving = { ...next, plan: { ...plan, templates: Object.fromEntries(known) } };
  const checked = isChanged('container') ? [] : plan.images.filter((image) => !renewed.includes(image));
  for (const image of request.image ?? plan.images)
    images.add(checked.includes(image) ? image : await resolveImage(services, caller, resolving, image));
  const templates = templateIdentities(store, resolving.plan, [...images]);
  const teacher = plannedTeacher(config, caller, stored, request, plan);
  const planned = { ...plan, ...teacher, images: [...images], templates };
  assertGuestsFit(store, pool, before, planned);
  return { before, next: { ...next, plan: planned } };
}

/** Keeps the recorded identities, and adds those of the templates that have none yet. */
function templateIdentities(
  store: ConfigStore,
  { templates }: ClassPlan,
  images: readonly string[],
): ClassPlan['templates'] {
  const entries = images.filter(isTemplateId).flatMap((image) => {
    const identity = templates?.[image] ?? currentIdentity(store, Number(image));
    return identity ? [[image, { uid: identity.uid, fingerprint: identity.fingerprint }] as const] : [];
  });
  return Object.fromEntries(entries);
}

/** `ofAll` is true for a limit on all guests of a member. The others must allow at least one guest to run. */
const sizeLimits = [
  { option: 'guest-memory', resource: 'memory', ofAll: true },
  { option: 'guest-memory', resource: 'running-memory', ofAll: false },
  { option: 'guest-cores', resource: 'cpus', ofAll: true },
  { option: 'guest-cores', resource: 'running-cpus', ofAll: false },
  { option: 'guest-disk', resource: 'disk', ofAll: true },
] as const;

/** Throws if the change makes the guests of one member exceed her quota or a ceiling. A reset could not replace them. */
function assertGuestsFit(
  store: ConfigStore,
  pool: string,
  before: ClassPlan | undefined,
  next: ClassPlan,
): void {
  for (const { option, resource, ofAll } of sizeLimits) {
    const ceilings = withParents(pool).map((id) => readQuotas(store).get(id)?.limits?.[resource] ?? Infinity);
    const limitOf = (plan: ClassPlan) => Math.min(plan.limits[resource] ?? Infinity, ...ceilings);
    const needOf = (plan: ClassPlan) => (plan[option] ?? 0) * (ofAll ? Math.max(1, plan.images.length) : 1);
    const [need, limit] = [needOf(next), limitOf(next)];
    if (need > limit && !(before && need <= needOf(before) && limit >= limitOf(before)))
      throw new ParameterError({
        [option]: msg`[class.guestsTooLarge] each member would need ${need}, but the limit '${resource}' is ${limit}. Make the guests smaller, or raise the limit`,
      });
  }
}

/** A teacher who has lost her role or her account is dropped, so that neither she nor a namesake gets the role again. */
function plannedTeacher(
  config: UserConfigView,
  caller: Caller,
  stored: StoredClass | undefined,
  request: ClassRequest,
  { teacher }: ClassPlan,
): Pick<ClassPlan, 'teacher' | 'appointsTeacher'> {
  const { poolid: pool } = request;
  if (request.teacher !== undefined && caller.can(`/pool/${pool}`, ['Permissions.Modify']))
    return { teacher, appointsTeacher: true };
  if (!stored) return { teacher: managesPools(caller, pool) ? undefined : caller.user.replace(/!.*/, '') };
  return teacher !== undefined && hasTeacher(config, stored)
    ? { teacher }
    : { teacher: undefined, appointsTeacher: undefined };
}

/** Returns the users whom the plan lists, and who have no record yet. */
export function missingUsers({ store }: GuestServices, target: StoredClass): string[] {
  const config = readUserConfig(store);
  const present = presentMembers(config, target);
  return plannedUsers(config, target.plan).filter((user) => !present.has(user));
}

function withSettings(before: ClassPlan | undefined, request: ClassRequest): ClassPlan {
  const removed = splitList(request.delete ?? '');
  const isSetting = (name: string) => Object.hasOwn(classSettings, name);
  const limitNames = removed.filter((name) => !isSetting(name) && name !== 'image');
  const { limits = {}, end } = applyQuotaChange(
    { limits: before?.limits, end: before?.end },
    { ...request, delete: limitNames.join(',') },
  );
  const settings: Partial<ClassPlan> = Object.fromEntries([
    ...removed.filter(isSetting).map((name) => [name, undefined]),
    ...Object.entries(request).filter(([name, value]) => isSetting(name) && value !== undefined),
  ]);
  const plan = { ...(before ?? { keepsLogin: request.keepsLogin }), ...settings };
  const images = removed.includes('image') ? [] : (before?.images ?? []);
  return { ...plan, node: request.node, role: plan.role ?? 'PVEVMAdmin', images, limits, end };
}

async function memberSource(
  { store }: GuestServices,
  stored: StoredClass | undefined,
  request: ClassRequest,
): Promise<Pick<ClassPlan, 'group' | 'roster'>> {
  const { roster, group, 'login-prefix': prefix, delete: removed = '' } = request;
  if (roster === undefined ? group === undefined && !stored : group !== undefined)
    throw new ParameterError({ group: msg`[class.sourceRequired] specify either a group or a roster file` });
  if (roster === undefined) return group === undefined ? {} : { group, roster: undefined };
  const chosen = prefix ?? (splitList(removed).includes('login-prefix') ? '' : undefined);
  const { members, errors } = await previewRoster(store, stored, { ...request, roster }, chosen);
  const [first] = errors;
  if (first)
    throw new ParameterError({
      roster:
        errors.length === 1
          ? first.message
          : msg`[class.rosterErrors] the roster has ${errors.length} errors. The first is: ${first.message}`,
    });
  return {
    group: undefined,
    roster: members.map(({ user, name, number, email }) => ({ user, name, number, email })),
  };
}
