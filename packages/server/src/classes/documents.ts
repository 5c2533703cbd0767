/** Reads and writes the plan of a class and the records of its members. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { splitUserId } from '../access/realms/realm.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { PoolQuota } from '../guests/core/quota/quotas.ts';
import { jobs, removeJob } from '../tasks/jobs/jobs.ts';

export type ClassPlan = NonNullable<ReturnType<typeof catalog.classPlan.read>>;
export type MemberRecord = NonNullable<ReturnType<typeof catalog.classMember.read>>;
export type GuestRecord = MemberRecord['guests'][number];

export interface Member {
  /** Last part of `pool`. It is derived from the login and can equal another member's login, so it is never a name. */
  readonly id: string;
  readonly pool: string;
  /** Replaced by `saveMember`. */
  record: MemberRecord;
}

export interface StoredClass {
  readonly pool: string;
  /** Replaced by `savePlan`. */
  plan: ClassPlan;
  members: Member[];
}

/** The member's only name. An account that the class has created logs in without a realm. */
export const loginOf = ({ record: { user, hash } }: Member): string =>
  hash === undefined ? user : splitUserId(user).name;

export const parentOf = (pool: string): string => pool.slice(0, Math.max(0, pool.lastIndexOf('/')));
const nameOf = (pool: string): string => pool.replaceAll('/', '+');
const memberPath = ({ id, pool }: Member): string => catalog.classMember.path(nameOf(parentOf(pool)), id);

export const classPools = (store: ConfigStore): string[] =>
  catalog.classPlan
    .list(store)
    .flatMap(({ path }) => catalog.classPlan.match(path)?.name?.replaceAll('+', '/') ?? [])
    .sort();

export function readClass({ store }: { readonly store: ConfigStore }, pool: string): StoredClass | undefined {
  const plan = catalog.classPlan.read(store, nameOf(pool));
  return plan && { pool, plan, members: readClassMembers(store, pool) };
}

export function readClassMembers(store: ConfigStore, pool: string): Member[] {
  const records = new Map<string, MemberRecord>();
  for (const { path, text } of store.list(`${catalog.classMember.prefix}${nameOf(pool)}=`)) {
    const id = catalog.classMember.match(path)?.member;
    const record = id === undefined ? undefined : catalog.classMember.parse(text, nameOf(pool), id);
    if (id !== undefined && record) records.set(id, record);
  }
  const members = [...records].map(([id, record]) => ({ id, pool: `${pool}/${id}`, record }));
  return members.sort((a, b) => (a.id < b.id ? -1 : 1));
}

export function requireClass(services: Parameters<typeof readClass>[0], pool: string): StoredClass {
  const found = readClass(services, pool);
  if (found) return found;
  throw new RyokanError('not-found', msg`[class.missing] class '${pool}' does not exist`);
}

/** The caller must hold the lock of the class, here and for the other writes. */
export async function savePlan(
  store: ConfigStore,
  target: StoredClass,
  change: Partial<ClassPlan>,
  author: string,
): Promise<void> {
  const plan = { ...target.plan, ...change };
  await catalog.classPlan.update(store, [nameOf(target.pool)], () => plan, { author });
  target.plan = plan;
}

export async function saveMember(
  store: ConfigStore,
  member: Member,
  change: Partial<MemberRecord>,
  author: string,
): Promise<void> {
  const record = { ...member.record, ...change };
  const write = { path: memberPath(member), text: catalog.classMember.format(record) };
  if (store.get(write.path)?.text !== write.text) await store.commit([], [write], { author });
  member.record = record;
}

/** Replaces the member's guest of that image. */
export function saveGuest(
  store: ConfigStore,
  member: Member,
  guest: GuestRecord,
  author: string,
): Promise<void> {
  const others = member.record.guests.filter(
    ({ image, vmid }) => image !== guest.image && vmid !== guest.vmid,
  );
  return saveMember(store, member, { guests: [...others, guest] }, author);
}

export async function forgetMember(store: ConfigStore, member: Member, author: string): Promise<void> {
  await store.commit([], [{ path: memberPath(member), text: null }], { author });
}

/** Also removes the jobs of the class, which would otherwise pass to the next class with that name. */
export async function forgetClass(store: ConfigStore, pool: string, author: string): Promise<void> {
  for (const job of jobs(store))
    if (sectionValue(job, 'class') === pool) await removeJob(store, job.type ?? '', job.id, author);
  await catalog.classPlan.update(store, [nameOf(pool)], () => null, { author });
}

/** Changes the quotas of many pools in one write. */
export async function editQuotas(
  store: ConfigStore,
  author: string,
  edit: (quotas: Map<string, PoolQuota>) => void,
): Promise<void> {
  const editAll = (stored: Readonly<Record<string, PoolQuota>> | undefined) => {
    const quotas = new Map(Object.entries(stored ?? {}));
    edit(quotas);
    const kept = [...quotas].filter(([, quota]) => Object.values(quota).some((value) => value !== undefined));
    return kept.length > 0 ? Object.fromEntries(kept) : null;
  };
  await catalog.poolQuotas.update(store, [], editAll, { author });
}
