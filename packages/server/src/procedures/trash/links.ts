/**
 * Records what refers to a removed guest by its VMID, and puts it back. The jobs that list the guest and its forwarded
 * ports return as they do after a restore from a backup (backup/restore/memberships.ts).
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { editAccess, readUserConfig } from '../../access/access-documents.ts';
import { aclEntries } from '../../access/acl.ts';
import { poolOf } from '../../access/pools.ts';
import {
  aclNode,
  entriesOf,
  rolePrivileges,
  splitTokenId,
  type UserConfig,
} from '../../access/user-config.ts';
import { isGuestJob, vmidsIn } from '../../backup/core/job-selection.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { replicationCfg, replicationJobSections } from '../../config-store/documents/replication-config.ts';
import {
  changeSections,
  parseSections,
  type Section,
  sectionValue,
  withValues,
} from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import type { TrashRecord } from '../../storage/trash/entries.ts';
import { changeJob, jobs } from '../../tasks/jobs/jobs.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntil } from '../../util/wait-until.ts';

export type Links = NonNullable<TrashRecord['links']>;
type StoredSection = Links['haRules'][number];

const [resourcesPath, rulesPath] = [catalog.haResources.path(), catalog.haRules.path()];

/** The other nodes remove the replicas of a removed guest within this time, and then free its VMID. */
export const replicaRemoval = { intervalMs: 500, timeoutMs: 90_000 };

const isMarkedForRemoval = (job: Section): boolean => sectionValue(job, 'remove_job') !== undefined;

const stored = ({ type = '', id, lines }: Section): StoredSection => ({
  type,
  id,
  lines: lines.map((line) => [...line]),
});
const revived = ({ type, id, lines }: StoredSection): Section => ({
  type,
  id,
  lines: lines.map(([key = '', value = '']) => [key, value]),
});
const membersOf = (rule: Section): string[] =>
  (sectionValue(rule, 'resources') ?? '').split(/[\s,;]+/).filter(Boolean);
const vmidOf = (sid: string): number => Number(sid.replace(/^\w+:/, ''));

export function readLinks(store: ConfigStore, vmid: number): Links {
  const users = readUserConfig(store);
  const sectionsOf = (path: string) => parseSections(store.get(path)?.text ?? '');
  const node = users.acl.get(`/vms/${vmid}`);
  return {
    pool: poolOf(users, vmid),
    acl: aclEntries({ ...users, acl: new Map(node ? [['', node]] : []) }).map(
      ({ path: _path, ...entry }) => entry,
    ),
    exclusions: jobs(store)
      .filter((job) => isGuestJob(job) && vmidsIn(sectionValue(job, 'exclude')).has(vmid))
      .map(({ type = '', id }) => ({ type, id })),
    haResources: sectionsOf(resourcesPath)
      .filter(({ id }) => id === String(vmid))
      .map(stored),
    haRules: sectionsOf(rulesPath)
      .filter((rule) => membersOf(rule).map(vmidOf).includes(vmid))
      .map(stored),
    replication: replicationJobSections(store)
      .filter((job) => job.vmid === vmid && !isMarkedForRemoval(job.section))
      .map(({ section }) => stored(section)),
  };
}

/** Gives a VMID the pool and the permissions of a removed guest, as far as their users, roles and pool still exist. */
export function applyAccess(config: UserConfig, { pool, acl }: Links, vmid: number): void {
  if (pool !== undefined) config.pools.get(pool)?.vms.add(vmid);
  for (const { type, ugid, roleid, propagate } of acl) {
    const token = splitTokenId(ugid);
    const exists = token
      ? config.users.get(token.user)?.tokens.has(token.token)
      : config[type === 'group' ? 'groups' : 'users'].has(ugid);
    if (exists && rolePrivileges(config, roleid))
      entriesOf(aclNode(config, `/vms/${vmid}`)[`${type}s`], ugid).set(roleid, propagate);
  }
}

/** A link that cannot be restored causes a warning. */
export async function restoreLinks(
  store: ConfigStore,
  links: Links,
  { former, vmid }: { readonly former: number; readonly vmid: number },
  task: Pick<TaskContext, 'user' | 'warn' | 'signal'>,
): Promise<void> {
  const edit = { author: task.user };
  const attempt = (what: Text, work: Promise<unknown>) =>
    work.catch((error: unknown) =>
      task.warn(msg`[guest.membershipNotRestored] could not restore ${what}: ${textOf(error)}`),
    );
  const add = (path: string, added: readonly Section[]) =>
    changeSections(store, path, edit, (sections) => [
      ...sections,
      ...added.filter(({ id }) => !sections.some((section) => section.id === id)),
    ]);

  for (const { type, id } of links.exclusions) {
    const exclude = (job: Section) =>
      withValues(job, {
        exclude: [[...new Set([...vmidsIn(sectionValue(job, 'exclude')), vmid])].join(',')],
      });
    // A job that now lists its guests has no exclusions.
    if (jobs(store, type).some((job) => job.id === id && sectionValue(job, 'vmid') === undefined))
      await attempt(
        msg`[trash.exclusion] the exclusion from job '${id}'`,
        changeJob(store, type, id, exclude, task.user),
      );
  }
  const replication = links.replication.map((job) => ({
    ...revived(job),
    id: job.id.replace(/^\d+/, String(vmid)),
  }));
  const restoreReplication = async () => {
    // The jobs that the removal has marked keep their IDs until their replicas are deleted.
    const findMarked = () =>
      replicationJobSections(store).find((job) => job.vmid === vmid && isMarkedForRemoval(job.section));
    await waitUntil(() => !findMarked(), { ...replicaRemoval, signal: task.signal });
    const marked = findMarked();
    if (marked)
      throw new RyokanError(
        'state',
        msg`[trash.replicaNotRemoved] job '${marked.section.id}' is still being removed. Add it again once node '${marked.target}' has deleted the replica`,
      );
    await add(replicationCfg, replication);
  };
  if (replication.length > 0)
    await attempt(msg`[trash.replication] the replication jobs`, restoreReplication());

  const [resource] = links.haResources;
  if (!resource) return;
  const sid = `${resource.type}:${vmid}`;
  const restoreHa = async () => {
    if (links.haRules.length > 0)
      await changeSections(store, rulesPath, edit, (rules) =>
        links.haRules
          .map(revived)
          .reduce((all, rule) => withRuleMember(store, all, rule, former, sid), rules),
      );
    await add(resourcesPath, [{ ...revived(resource), id: String(vmid) }]);
  };
  await attempt(msg`[trash.ha] the HA resource`, restoreHa());
}

/** The removal has deleted a rule that was left with too few members. */
function withRuleMember(
  store: ConfigStore,
  rules: readonly Section[],
  saved: Section,
  former: number,
  sid: string,
): Section[] {
  const withMembers = (rule: Section, others: readonly string[]) =>
    withValues(rule, { resources: [[...new Set([...others, sid])].join(',')] });
  if (rules.some(({ id }) => id === saved.id))
    return rules.map((rule) => (rule.id === saved.id ? withMembers(rule, membersOf(rule)) : rule));
  const others = membersOf(saved).filter((member) => vmidOf(member) !== former);
  const wentWithGuest = others.length === (saved.type === 'resource-affinity' ? 1 : 0);
  const isComplete = others.every((member) => guestOwner(store, vmidOf(member)));
  return wentWithGuest && isComplete ? [...rules, withMembers(saved, others)] : [...rules];
}

export const restoreAccess = (
  store: ConfigStore,
  links: Links,
  vmid: number,
  author: string,
): Promise<void> => editAccess(store, author, ({ config }) => applyAccess(config, links, vmid));
