/** Starts, shuts down and extends the guests of some members or of all. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { powerState } from '@ryokan/api/guest-actions.ts';
import { qemuResume, qemuStatusCurrent } from '@ryokan/api/methods/qemu/qemu.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { type Guest, loadGuest } from '../guests/guest.ts';
import { powerMethods } from '../guests/power-methods.ts';
import { managesPools } from './ceiling.ts';
import { editQuotas, type Member, type StoredClass, savePlan } from './documents.ts';
import { endsEarlier, poolEndingBefore } from './enrollment.ts';
import { otherGuests, ownGuests, presentMembers } from './ownership.ts';
import { assertNoneFailed, type ClassRun, forEachMember, isRunning, separateSteps } from './run.ts';

/** `named` is undefined for the whole class. */
export type ClassAction = (run: ClassRun, target: StoredClass, named: Member[] | undefined) => Promise<void>;

const parallelGuests = 4;

const presentOf = (store: ConfigStore, target: StoredClass): Member[] => [
  ...presentMembers(readUserConfig(store), target).values(),
];

async function isPaused({ client }: ClassRun, { node, vmid, driver }: Guest): Promise<boolean> {
  return (
    driver.type === 'qemu' &&
    powerState(await client.send(node, qemuStatusCurrent, { node, vmid })) === 'paused'
  );
}

type PowerAction = 'start' | 'shutdown';

function guestsOfMember(store: ConfigStore, member: Member, action: PowerAction): number[] {
  const own = ownGuests(store, member).flatMap(({ vmid, identity }) => (identity ? vmid : []));
  return action === 'start' ? own : [...own, ...otherGuests(store, member)];
}

/** Returns the guests that `startMembers` or `shutDownMembers` acts on for the whole class. */
export function guestsOfClass(store: ConfigStore, target: StoredClass, action: PowerAction): number[] {
  const members = action === 'start' ? presentOf(store, target) : target.members;
  return members.flatMap((member) => guestsOfMember(store, member, action));
}

async function setPower(run: ClassRun, members: readonly Member[], action: PowerAction): Promise<void> {
  const { services } = run;
  const work = async (member: Member) => {
    for (const vmid of guestsOfMember(services.store, member, action)) {
      const guest = loadGuest(services, vmid);
      if (guest.config.properties.template === '1') continue;
      const steps = separateSteps(run, guest.node);
      const params = action === 'start' ? { vmid } : { vmid, forceStop: true };
      if ((await isRunning(run, guest)) !== (action === 'start'))
        await steps.step(powerMethods[guest.driver.type][action], params);
      else if (action === 'start' && (await isPaused(run, guest))) await steps.step(qemuResume, { vmid });
    }
  };
  assertNoneFailed(await forEachMember(run, members, work, parallelGuests), members.length);
}

export const startMembers: ClassAction = (run, target, named) =>
  setPower(run, named ?? presentOf(run.services.store, target), 'start');

/** Includes the guests that members have created themselves, and those of former members. */
export const shutDownMembers: ClassAction = (run, target, named) =>
  setPower(run, named ?? target.members, 'shutdown');

/** For the whole class, a member who already has a later date of her own keeps it. */
export async function extendMembers(
  { services: { store }, caller, task }: ClassRun,
  target: StoredClass,
  named: Member[] | undefined,
  end: number,
): Promise<void> {
  const { pool, plan } = target;
  const limiting = poolEndingBefore(store, pool, end);
  const movesPoolEnd = limiting === pool && !named && managesPools(caller, pool);
  if (limiting !== undefined && !movesPoolEnd) throw new ParameterError({ end: endsEarlier(limiting) });
  await editQuotas(store, task.user, (quotas) => {
    if (movesPoolEnd) quotas.set(pool, { ...quotas.get(pool), end });
    for (const member of named ?? target.members) {
      const quota = quotas.get(member.pool);
      const keepsOwn = !named && quota?.end !== plan.applied?.end && (quota?.end ?? 0) > end;
      if (quota && !keepsOwn) quotas.set(member.pool, { ...quota, end });
    }
  });
  if (!named)
    await savePlan(store, target, { end, applied: { limits: {}, ...plan.applied, end } }, task.user);
}
