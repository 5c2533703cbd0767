/** Turns a reset or a removal into the next plan and a list of holdings, and passes both to the reconciler. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { classRemoval, RemovalItem } from '@ryokan/api/methods/guests/classes.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import { configDigest } from '../config-store/digest.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { ClassAction } from './actions.ts';
import { type ClassPlan, loginOf, type Member, type StoredClass, savePlan } from './documents.ts';
import { type Holding, listHoldings } from './holdings.ts';
import { namedMembers, presentMembers } from './ownership.ts';
import { reconcile } from './reconcile.ts';
import type { ClassRun } from './run.ts';

type Scope = ParamsOf<typeof classRemoval>;

interface Removal {
  readonly change: Partial<ClassPlan>;
  readonly holdings: readonly Holding[];
  readonly endsClass: boolean;
  /** `holdings` as the user sees them. */
  readonly items: RemovalItem[];
  readonly digest: string;
}

export function planRemoval(store: ConfigStore, target: StoredClass, scope: Scope): Removal {
  if (scope.former && scope.member)
    throw new ParameterError({ former: msg`[class.formerOrMember] specify either members or 'former'` });
  const present = new Set(presentMembers(readUserConfig(store), target).values());
  const endsClass = !scope.former && !scope.member;
  const leaving =
    namedMembers(store, target, scope.member) ??
    target.members.filter((member) => endsClass || !present.has(member));
  // A named member also leaves the roster if her account was deleted, or the next change would recreate her.
  const dropped = new Set(scope.member ? leaving.map(({ record }) => record.user) : []);
  const change = endsClass
    ? { group: undefined, roster: [] }
    : { roster: target.plan.roster?.filter(({ user }) => !dropped.has(user)) };
  const pruning = scope.former ? [...present] : [];
  const includesOtherGuests = scope['other-guests'];
  const holdings = listHoldings(store, target, { leaving, pruning, includesOtherGuests, endsClass });
  const items = holdings.map(
    ({ kind, id, name, member, kept }): RemovalItem => ({
      kind,
      id,
      name,
      member: member && loginOf(member),
      kept: kept ? 1 : 0,
    }),
  );
  // A VMID can pass to another guest while the user reads the list.
  const identities = holdings.map((item) => item.kind === 'guest' && !item.kept && item.identity);
  return { change, holdings, endsClass, items, digest: configDigest(JSON.stringify([items, identities])) };
}

export function requireRemoval(
  store: ConfigStore,
  target: StoredClass,
  { digest, ...scope }: Scope & { readonly digest?: string | undefined },
): Removal {
  const removal = planRemoval(store, target, scope);
  if (digest === undefined || digest === removal.digest) return removal;
  throw new RyokanError(
    'conflict',
    msg`[class.removalChanged] the class has changed since the list was shown, so nothing was removed. Try again`,
  );
}

export async function removeFromClass(
  run: ClassRun,
  target: StoredClass,
  { change, holdings, endsClass }: Removal,
): Promise<void> {
  // The plan changes first, so that no later run recreates what an interrupted removal has deleted.
  await savePlan(run.services.store, target, change, run.task.user);
  await reconcile(run, target, { holdings, provided: [], endsClass });
}

export function planReset(store: ConfigStore, target: StoredClass, named: readonly Member[] | undefined) {
  const present = [...presentMembers(readUserConfig(store), target).values()];
  const former = named?.find((member) => !present.includes(member));
  if (former)
    throw new ParameterError({
      member: msg`[class.formerMember] '${loginOf(former)}' is a former member, whose guests can only be removed`,
    });
  const resetting = named ?? present;
  return { holdings: listHoldings(store, target, { resetting }), provided: resetting };
}

export const resetMembers: ClassAction = async (run, target, named) => {
  await reconcile(run, target, planReset(run.services.store, target, named));
};
