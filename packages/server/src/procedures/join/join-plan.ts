/**
 * Plans the changes needed to merge a joining node's config into the cluster's. This module writes nothing.
 * The plan is shown to the user first, and `documents/rules.ts` then applies it.
 */

import { msg, type Text } from '@ryokan/api/text.ts';
import { adminUser } from '../../access/initialize.ts';
import { type Group, parseUserConfig, type User, type UserConfig } from '../../access/user-config.ts';
import { firstStorage, isUnchangedDefaultJob } from '../../backup/core/default-job.ts';
import { cephJoinBlockers } from '../../ceph/config/join.ts';
import { acmeJoinNotes } from '../../certificates/acme/join.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { readOptions } from '../../config-store/documents/options-document.ts';
import { parseSections, type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner, guestPath, usedVmids } from '../../guests/core/guest-store.ts';
import { metricServers } from '../../metrics/exporters/config.ts';
import { notificationsCfg } from '../../notifications/config.ts';
import { replicationJobs } from '../../replication/jobs.ts';
import { defaultStorageConfig, parseStorageConfig } from '../../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import { parseVzdumpCron, vzdumpCron } from '../../tasks/jobs/vzdump-cron.ts';
import { unusedName } from '../../util/text/unused-name.ts';
import { planNetworks } from './documents/networks.ts';
import { realmNotes } from './documents/realms.ts';
import { commonSharedVolumes, isOtherGuest } from './guest-comparison.ts';
import { renameStorageInOption, retentionConflict } from './joined-backups.ts';
import type { Documents, PlanParts } from './plan-parts.ts';

/** Maps from old names to new names. */
export interface Renames {
  readonly vmids: ReadonlyMap<number, number>;
  readonly storages: ReadonlyMap<string, string>;
  readonly jobs: ReadonlyMap<string, string>;
  readonly groups: ReadonlyMap<string, string>;
  readonly roles: ReadonlyMap<string, string>;
  /** VMIDs of the guests that are not transferred. */
  readonly omitted: ReadonlySet<number>;
}

export const noRenames: Renames = {
  vmids: new Map(),
  storages: new Map(),
  jobs: new Map(),
  groups: new Map(),
  roles: new Map(),
  omitted: new Set(),
};

export interface JoinPlan {
  readonly renames: Renames;
  /** Problems that the user must fix before the node can join. */
  readonly blockers: readonly Text[];
  /** Conflicts, each with its planned resolution. */
  readonly conflicts: readonly Text[];
  /** Other changes that affect the node's users. */
  readonly notes: readonly Text[];
}

export function planJoin(parts: PlanParts): JoinPlan {
  const { node, own, cluster } = parts;
  const networks = planNetworks(parts);
  const blockers: Text[] = [...cephJoinBlockers(parts), ...networks.blockers];
  const conflicts: Text[] = [];
  const notes: Text[] = [];
  if (readMembers(cluster)?.witness?.name === node)
    blockers.push(
      msg`[join.nameOfWitness] The witness of the cluster has the name of this node, '${node}'. Remove the witness, or give this node another name`,
    );
  const users = usersOf(own);
  const theirs = usersOf(cluster);
  const storages = planStorages(parts, conflicts);
  const guests = planGuests(parts, storages, blockers, conflicts);
  const renames: Renames = {
    ...guests,
    storages,
    jobs: planJobs(parts, { ...guests, storages }, conflicts),
    groups: planGroups(node, users, theirs, conflicts),
    roles: planRoles(node, users, theirs, conflicts),
  };
  planUsers(users, theirs, conflicts);
  for (const id of users.pools.keys())
    if (theirs.pools.has(id))
      notes.push(msg`[join.pool] Pool '${id}' exists in both: the guests of both are merged into one pool`);
  for (const [path] of users.acl)
    if (!isWithinNode(path, parts) && !isDefaultAccess(users, path))
      notes.push(
        msg`[join.broadAccess] Permissions on '${path}' are not transferred, because they would apply to the whole cluster`,
      );
  notes.push(
    ...acmeJoinNotes(parts),
    ...realmNotes(parts),
    ...defaultJobNotes(parts),
    ...networks.notes,
    ...datacenterNotes(parts, conflicts),
    ...widenedAccessNotes(parts, renames),
  );
  if (own.get(catalog.clusterFirewall.path()))
    notes.push(msg`[join.firewall] The datacenter firewall of the cluster replaces that of this node`);
  if (!isRejoin(parts) && metricServers(own as ConfigStore).length > 0)
    notes.push(msg`[join.metricServers] The metric servers of the cluster replace those of this node`);
  const notifications = parseSections(own.get(notificationsCfg)?.text ?? '').map(({ id }) => id);
  if (notifications.length > 0)
    notes.push(
      msg`[join.notifications] The notification targets and matchers of the cluster replace those of this node: ${notifications.join(', ')}. After the join, create the missing ones again`,
    );
  if (!isRejoin(parts) && parseSections(own.get(catalog.haResources.path())?.text ?? '').length > 0)
    notes.push(
      msg`[join.haResources] HA resources are not transferred. After the join, add the guests again with 'ha-manager add'`,
    );
  const endedJobs = replicationJobs(own)
    .filter(({ vmid, removal }) => !removal && guestOwner(own as ConfigStore, vmid)?.node === node)
    .map(({ id }) => id);
  if (endedJobs.length > 0)
    notes.push(
      msg`[join.replicationJobs] Replication jobs are not transferred: ${endedJobs.join(', ')}. After the join, check 'pvesr list' and create the missing ones with 'pvesr create-local-job'`,
    );
  return { renames, blockers, conflicts, notes };
}

function datacenterNotes({ own, cluster }: PlanParts, conflicts: Text[]): Text[] {
  const notes: Text[] = [];
  const options = Object.keys(readOptions(own, catalog.datacenterOptions.path()).options);
  if (options.length > 0)
    notes.push(
      msg`[join.options] The datacenter options of the cluster replace those of this node: ${options.join(', ')}`,
    );
  const [key, clusterKey] = [own, cluster].map((store) => store.get(catalog.recoveryKey.path())?.text);
  // A key that the user has stored is replaced only with the user's consent.
  if (key !== undefined && key !== clusterKey)
    (clusterKey === undefined ? notes : conflicts).push(
      clusterKey === undefined
        ? msg`[join.recoveryKeyAdopted] Unless the cluster has a node recovery key, it adopts that of this node, which then decrypts the configuration of all nodes`
        : msg`[join.recoveryKeyReplaced] The node recovery key of the cluster replaces that of this node. Keep the old key for the copies that were made before the join`,
    );
  const { storageFolders, guestFolders, hookscripts } = catalog.approvals.read(own) ?? {};
  const approved = Object.keys({ ...storageFolders, ...guestFolders, ...hookscripts });
  if (approved.length > 0)
    notes.push(
      msg`[join.approvals] These folders and hook scripts become approved in the whole cluster: ${approved.join(', ')}`,
    );
  return notes;
}

/** Reports the permissions on pools and storages that the cluster has too. */
function widenedAccessNotes(parts: PlanParts, { storages }: Renames): Text[] {
  const common = [
    ...[...usersOf(parts.cluster).pools.keys()].map((pool) => `/pool/${pool}`),
    ...storagesOf(parts.cluster).flatMap(({ storage }) =>
      storages.has(storage) ? [] : `/storage/${storage}`,
    ),
  ];
  return [...usersOf(parts.own).acl.keys()]
    .filter((path) => common.includes(path) && isWithinNode(path, parts))
    .map(
      (path) =>
        msg`[join.widenedAccess] The permissions of this node's users on '${path}' will also cover what the cluster has there`,
    );
}

/** Returns whether the joining node is a former member of this cluster. */
export const isRejoin = ({ node, cluster }: Pick<PlanParts, 'node' | 'cluster'>): boolean =>
  readMembers(cluster)?.removed?.[node] !== undefined;

const usersOf = (store: Documents): UserConfig =>
  parseUserConfig(store.get(catalog.users.path())?.text ?? '');

/** Returns whether an ACL path covers only resources that the joining node brings into the cluster. */
export function isWithinNode(path: string, { node, own }: Pick<PlanParts, 'node' | 'own'>): boolean {
  const [, kind = '', id = ''] = path.split('/');
  if (kind === 'vms') return own.get(catalog.guestClaim.path(id)) !== undefined;
  if (kind === 'nodes') return id === node;
  return (kind === 'storage' || kind === 'pool') && id !== '' && id !== 'local';
}

/**
 * Returns whether the ACL entry contains only the default grant to the admin user. Every node has this entry,
 * so the plan does not need to mention it.
 */
function isDefaultAccess(users: UserConfig, path: string): boolean {
  const entry = users.acl.get(path);
  return path === '/' && entry?.groups.size === 0 && [...entry.users.keys()].every((id) => id === adminUser);
}

function planGuests(
  { node, own, cluster, isRunning }: PlanParts,
  storages: Renames['storages'],
  blockers: Text[],
  conflicts: Text[],
) {
  const renames = new Map<number, number>();
  const omitted = new Set<number>();
  const taken = new Set([...usedVmids(cluster as ConfigStore), ...usedVmids(own as ConfigStore)]);
  for (const vmid of usedVmids(own as ConfigStore)) {
    const inCluster = guestOwner(cluster as ConfigStore, vmid);
    const owner = guestOwner(own as ConfigStore, vmid)?.node ?? node;
    if (owner !== node) {
      omitted.add(vmid);
      // The node was not lost after all, and the cluster still has the guest.
      if (
        inCluster &&
        (!isOtherGuest(own, cluster, vmid) || commonSharedVolumes(own, cluster, vmid).length > 0)
      )
        continue;
      conflicts.push(
        msg`[join.foreignGuest] Guest ${vmid} belongs to the former node '${owner}' and is not transferred. To keep it, first run 'pvecm recover-guests ${owner} --powered-off 1'`,
      );
      continue;
    }
    // Under this node's name, the cluster may have the guests of an earlier installation.
    if (!inCluster || (inCluster.node === node && !isOtherGuest(own, cluster, vmid))) continue;
    const name = nameOfGuest(own, vmid);
    // A second VMID would make two guests write to the same disk.
    const volid = commonSharedVolumes(own, cluster, vmid).find((id) => !storages.has(id.split(':')[0] ?? ''));
    if (volid !== undefined) {
      omitted.add(vmid);
      if (isRunning(vmid))
        blockers.push(
          msg`[join.runningTakenOver] Guest ${vmid} (${name}) runs on this node, but node '${inCluster.node}' has taken it over with its disk '${volid}': stop it here`,
        );
      else
        conflicts.push(
          msg`[join.takenOver] Node '${inCluster.node}' has taken over guest ${vmid} (${name}) with its disk '${volid}': the configuration in the cluster is kept, and that on this node is dropped`,
        );
      continue;
    }
    if (isRunning(vmid)) {
      blockers.push(
        msg`[join.runningGuest] VMID ${vmid} (${name}) is in use on node '${inCluster.node}', and the guest on this node is running: shut it down, so that it can get another VMID`,
      );
      continue;
    }
    let free = 100;
    while (taken.has(free)) free++;
    taken.add(free);
    renames.set(vmid, free);
    conflicts.push(
      msg`[join.guest] VMID ${vmid} (${name}) is in use on node '${inCluster.node}': the guest on this node gets VMID ${free}`,
    );
  }
  return { vmids: renames, omitted };
}

function nameOfGuest(own: Documents, vmid: number): string {
  const owner = guestOwner(own as ConfigStore, vmid);
  const text = owner && own.get(guestPath(owner.type, owner.node, vmid))?.text;
  return /^(?:name|hostname): (\S+)/m.exec(text ?? '')?.[1] ?? 'guest';
}

/** Properties that describe how a storage is used rather than where it is located. */
const usageKeys = new Set([
  ...['bwlimit', 'content', 'content-dirs', 'disable', 'format', 'maxfiles', 'nodes', 'preallocation'],
  ...['prune-backups', 'shared', 'max-protected-backups', 'mkdir', 'create-base-path', 'create-subdirs'],
]);

function locationKeyOf({ type, properties }: StorageConfig): string {
  const location = Object.entries(properties).filter(([key]) => !usageKeys.has(key));
  return JSON.stringify([type, location.sort(([a], [b]) => (a < b ? -1 : 1))]);
}

function planStorages({ node, own, cluster }: PlanParts, conflicts: Text[]): Map<string, string> {
  const theirs = new Map(storagesOf(cluster).map((config) => [config.storage, config]));
  const mine = ownStoragesOf(own);
  const names = new Set([...theirs.keys(), ...mine.map(({ storage }) => storage)]);
  const renames = new Map<string, string>();
  for (const ownStorage of mine) {
    const inCluster = theirs.get(ownStorage.storage);
    if (!inCluster) continue;
    if (locationKeyOf(inCluster) === locationKeyOf(ownStorage)) {
      if (own.list('vmlist/').length > 0) conflicts.push(...retentionConflict(ownStorage, inCluster));
      continue;
    }
    const name = freeName(ownStorage.storage, node, names);
    renames.set(ownStorage.storage, name);
    conflicts.push(
      msg`[join.storage] The cluster has a different storage '${ownStorage.storage}': that of this node is renamed to '${name}'`,
    );
  }
  return renames;
}

/** Without storage.cfg, a cluster has the default storage. */
export const storagesOf = (store: Documents): readonly StorageConfig[] =>
  parseStorageConfig(store.get(catalog.storages.path())?.text ?? defaultStorageConfig({ storage: 'storage' }))
    .storages;

/** A joining node brings its default storage only if one of its guests uses it. */
export const ownStoragesOf = (own: Documents): readonly StorageConfig[] =>
  own.get(catalog.storages.path()) || own.list('nodes/').some(({ text }) => text.includes(': local:'))
    ? storagesOf(own)
    : [];

function freeName(name: string, node: string, taken: Set<string>): string {
  const free = unusedName(`${name}-${node}`, (candidate) => taken.has(candidate));
  taken.add(free);
  return free;
}

/** Returns the jobs of `jobs.cfg`, and those of `vzdump.cron` that it does not override. */
export function jobsOf(store: Documents): Section[] {
  const stored = parseSections(store.get(catalog.jobs.path())?.text ?? '');
  const { jobs } = parseVzdumpCron(store.get(vzdumpCron)?.text ?? '');
  return [...stored, ...jobs.filter((job) => !stored.some(({ id }) => id === job.id))];
}

/**
 * Returns the jobs that the node brings into the cluster. Its default job stays behind, unless the user has changed it,
 * or has added a storage for the backups of its guests.
 */
export function broughtJobs(own: Documents): Section[] {
  const hasGuests = own.list('vmlist/').length > 0;
  const isChosen = (job: Section) => hasGuests && sectionValue(job, 'storage') !== firstStorage;
  return jobsOf(own).filter((job) => !isUnchangedDefaultJob(job) || isChosen(job));
}

function defaultJobNotes({ own, cluster }: PlanParts): Text[] {
  const isDropped = broughtJobs(own).length < jobsOf(own).length && own.list('vmlist/').length > 0;
  if (!isDropped || jobsOf(cluster).some(isUnchangedDefaultJob)) return [];
  return [
    msg`[join.defaultJob] The default backup job of this node is not transferred. After the join, check that a job of the cluster covers its guests`,
  ];
}

function planJobs(
  parts: PlanParts,
  { vmids, storages }: Pick<Renames, 'vmids' | 'storages'>,
  conflicts: Text[],
): Map<string, string> {
  const { node, own, cluster } = parts;
  // On unrelated nodes, the same text is another job if it names a guest or storage that is renamed.
  const namesRenamed = ({ lines }: Section) =>
    !isRejoin(parts) &&
    lines.some(([key, value]) =>
      key === 'vmid'
        ? value.split(/[,;\s]+/).some((vmid) => vmids.has(Number(vmid)))
        : renameStorageInOption(key, value, storages) !== value,
    );
  const theirs = new Map(jobsOf(cluster).map((clusterJob) => [clusterJob.id, JSON.stringify(clusterJob)]));
  const names = new Set([...theirs.keys(), ...jobsOf(own).map(({ id }) => id)]);
  const renames = new Map<string, string>();
  for (const job of broughtJobs(own)) {
    const inCluster = theirs.get(job.id);
    if (inCluster === undefined || (inCluster === JSON.stringify(job) && !namesRenamed(job))) continue;
    const name = freeName(job.id, node, names);
    renames.set(job.id, name);
    conflicts.push(
      msg`[join.job] The cluster has a different job '${job.id}': that of this node is renamed to '${name}'`,
    );
  }
  return renames;
}

/**
 * Renames conflicting groups, so that local members do not gain the permissions of an unrelated cluster group
 * with the same name.
 */
function planGroups(node: string, users: UserConfig, theirs: UserConfig, conflicts: Text[]) {
  const names = new Set([...theirs.groups.keys(), ...users.groups.keys()]);
  const renames = new Map<string, string>();
  for (const [id, group] of users.groups) {
    // An identical group is not a conflict. A rejoining node still has the groups that it got from this
    // cluster.
    const inCluster = theirs.groups.get(id);
    if (!inCluster || sameGroup(group, inCluster)) continue;
    const name = freeName(id, node, names);
    renames.set(id, name);
    conflicts.push(msg`[join.group] Group '${id}' exists in both: that of this node is renamed to '${name}'`);
  }
  return renames;
}

const sameGroup = (group: Group, other: Group): boolean =>
  [...group.users].sort().join() === [...other.users].sort().join();

function planRoles(node: string, users: UserConfig, theirs: UserConfig, conflicts: Text[]) {
  const names = new Set([...theirs.roles.keys(), ...users.roles.keys()]);
  const renames = new Map<string, string>();
  const text = (privileges: ReadonlySet<string> | undefined) => [...(privileges ?? [])].sort().join();
  for (const [id, privileges] of users.roles) {
    if (!theirs.roles.has(id) || text(theirs.roles.get(id)) === text(privileges)) continue;
    const name = freeName(id, node, names);
    renames.set(id, name);
    conflicts.push(
      msg`[join.role] Role '${id}' has different privileges in the cluster: that of this node is renamed to '${name}'`,
    );
  }
  return renames;
}

function planUsers(users: UserConfig, theirs: UserConfig, conflicts: Text[]): void {
  for (const [id, user] of users.users) {
    // Only the pve realm can conflict. In other realms, the same ID means the same person on every node.
    if (!id.endsWith('@pve') || id === adminUser || !theirs.users.has(id)) continue;
    if (sameUser(user, theirs.users.get(id))) continue;
    conflicts.push(
      msg`[join.user] User '${id}' exists in both: the cluster account is kept, with its password and permissions`,
    );
  }
}

const sameUser = (user: User, other: User | undefined): boolean =>
  JSON.stringify({ ...user, tokens: [...user.tokens.keys()] }) ===
  JSON.stringify({ ...other, tokens: [...(other?.tokens.keys() ?? [])] });
