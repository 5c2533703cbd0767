/** Stores the plan of a class and brings the cluster in line with it. Repeating a run completes an interrupted one. */
import { msg, type Text } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { UserConfigView } from '../access/user-config.ts';
import { withClusterLock } from '../cluster/cluster-lock.ts';
import { configDigest } from '../config-store/digest.ts';
import { authorizeGrowth } from './ceiling.ts';
import { type ClassChange, type ClassRequest, missingUsers, planChange } from './change.ts';
import { deleteHoldings } from './deletion.ts';
import { forgetClass, loginOf, type Member, type StoredClass, savePlan } from './documents.ts';
import { applyAccess, applyQuotas, baseRole, publishInQuotas, recordMembers } from './enrollment.ts';
import { applyGrants } from './grants.ts';
import type { Holding } from './holdings.ts';
import { ClassImages } from './images.ts';
import { connectGuests, type Predecessor, provideGuests } from './member-guests.ts';
import { provideNetworks, removeNetworks } from './networks.ts';
import { isTemplateReplaced, otherGuests, presentMembers } from './ownership.ts';
import { assertImagesUsable, assertReplaceable } from './replacement.ts';
import { assertNoneFailed, type ClassRun, forEachMember } from './run.ts';

/** Hashing the passwords of another large class can take minutes. */
const ceilingLockTimeoutMs = 1_800_000;

/** The caller must hold the lock of the class, here and for every other action that writes a record. */
export async function applyClass(run: ClassRun, request: ClassRequest): Promise<void> {
  await reconcile(run, await storeChange(run, await planChange(run.services, run.caller, request)));
}

/** Classes under one ceiling take turns, so that they cannot exceed its number of members together. */
function storeChange(run: ClassRun, { before, next }: ClassChange): Promise<StoredClass> {
  const { services, caller, task } = run;
  const [topPool = ''] = next.pool.split('/');
  const work = async () => {
    const users = missingUsers(services, next);
    authorizeGrowth(services, caller, before, next, users.length);
    await savePlan(services.store, next, {}, task.user);
    for (const image of next.plan.images)
      if (
        before &&
        isTemplateReplaced(services.store, before, image) &&
        !isTemplateReplaced(services.store, next.plan, image)
      )
        task.warn(msg`[class.templateRenewed] The class now uses the new template with the VMID ${image}`);
    await recordMembers(run, next, users);
    return next;
  };
  const options = { node: services.settings.node, signal: task.signal, timeout: ceilingLockTimeoutMs };
  return withClusterLock(services.store, `class-members-${configDigest(topPool)}`, work, options);
}

function formerMemberText({ acl }: UserConfigView, { pool, record: { user } }: Member): Text {
  const roles = acl.get(`/pool/${pool}`)?.users.get(user)?.keys() ?? [];
  const kept = [...roles].filter((role) => role !== baseRole).join(', ');
  return kept === ''
    ? msg`[class.memberLeft] ${user} is no longer a member. The guests in pool '${pool}' are kept until you remove them`
    : msg`[class.memberKeepsRole] ${user} is no longer a member, but keeps ${kept} on pool '${pool}'. An administrator can revoke it with 'pveum acl delete'`;
}

/**
 * The part of a reset or a removal that is not stored. A stored request could outlast a failed run, and a later run
 * would then delete what the member has worked on since.
 */
interface Discard {
  readonly holdings: readonly Holding[];
  /** Only these members get the guests and networks that they lack. */
  readonly provided: readonly Member[];
  readonly endsClass?: boolean;
}

export async function reconcile(run: ClassRun, target: StoredClass, discard?: Discard): Promise<void> {
  const { services, task } = run;
  const { store } = services;
  const { holdings = [], provided = target.members, endsClass }: Partial<Discard> = discard ?? {};
  const images = new ClassImages(run, target);
  if (discard && provided.length > 0) await assertImagesUsable(images, target);
  // The limits come before the permissions, so that a member is never without them.
  await applyQuotas(run, target);
  const refused = new Set(await applyAccess(run, target));
  const present = new Set(presentMembers(readUserConfig(store), target).values());
  const enrolled = new Set(provided.filter((member) => present.has(member) && !refused.has(member)));
  const isData = ({ kind }: Holding) => kind === 'guest' || kind === 'volume';
  const data = Map.groupBy(holdings.filter(isData), ({ member }) => member);
  const members = [...new Set([...provided, ...holdings.flatMap(({ member }) => member ?? [])])];
  const reconcileMember = async (member: Member) => {
    if (enrolled.has(member)) await assertReplaceable(run, images, member, data.get(member) ?? []);
    const predecessors = new Map<string, Predecessor>();
    try {
      await deleteHoldings(run, target, data.get(member) ?? [], predecessors);
    } finally {
      // Even if a deletion fails, the guests that were deleted before it are replaced, and ports are closed.
      if (enrolled.has(member)) await provideGuests(run, target, images, member, predecessors);
      else if (!present.has(member)) await connectGuests(run, target, member, false);
    }
    if (enrolled.has(member))
      task.log(msg`[quota.memberReady] ${loginOf(member)}: pool '${member.pool}' is ready`);
    else if (!discard) task.log(formerMemberText(readUserConfig(store), member));
  };
  const former = members.filter((member) => !present.has(member));
  const failed = members.filter((member) => refused.has(member));
  // Former members go first, so that their ports close even if an image cannot be used.
  failed.push(...(await forEachMember(run, former, reconcileMember)));
  if (!discard) await applyGrants(run, target, images);
  if (target.plan['own-networks']) await provideNetworks(run, [...enrolled]);
  const current = members.filter((member) => present.has(member) && !refused.has(member));
  failed.push(...(await forEachMember(run, current, reconcileMember)));
  const enrollments = holdings.filter((item) => !isData(item));
  await deleteHoldings(run, target, enrollments);
  for (const item of holdings) if (item.kind === 'pool' && item.keptBecause) task.warn(item.keptBecause);
  await publishInQuotas(run, target);
  if (endsClass) await applyGrants(run, target, undefined);
  if (endsClass && target.members.length === 0) await forgetClass(store, target.pool, task.user);
  if (!discard && !target.plan['own-networks']) {
    // A guest that a member has created herself is not moved, so it may still need her network.
    const unused = target.members.filter(
      (member) =>
        member.record.network && !failed.includes(member) && otherGuests(store, member).length === 0,
    );
    await removeNetworks(run, unused);
  }
  assertNoneFailed(failed, members.length);
}
