/**
 * Merges a joining node's documents into the cluster's. The functions are pure, so the merge can be repeated
 * at any time.
 */

import {
  formatSavedKeys,
  formatShadow,
  parseSavedKeys,
  parseShadow,
  sshKeysCfg,
} from '../../access/access-documents.ts';
import { formatTokenSecrets, parseTokenSecrets } from '../../access/auth/token-secrets.ts';
import { adminUser } from '../../access/initialize.ts';
import { formatTfaConfig, parseTfaConfig } from '../../access/second-factor/tfa-config.ts';
import { aclNode, parseUserConfig, type RoleFlags, rootUser } from '../../access/user-config.ts';
import { formatUserConfig } from '../../access/user-config-text.ts';
import { isGuestJob } from '../../backup/core/job-selection.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type Approvals, approvalsDocument, approvalsPath } from '../../config-store/documents/approvals.ts';
import {
  formatSections,
  parseSections,
  type Section,
  sectionValue,
  withValues,
} from '../../config-store/documents/section-document.ts';
import { formatStorageConfig } from '../../storage/core/config/storage-config.ts';
import { broughtRealms, conflictingRealms } from './documents/realms.ts';
import {
  broughtJobs,
  isRejoin,
  isWithinNode,
  jobsOf,
  ownStoragesOf,
  type Renames,
  storagesOf,
} from './join-plan.ts';
import { renameStorageInOption } from './joined-backups.ts';
import type { Documents, PlanParts } from './plan-parts.ts';

export type Parts = Pick<PlanParts, 'node' | 'own' | 'cluster'>;

/**
 * Renames storages in the volume IDs of a guest config. A volume ID is matched at the start of a value or of
 * one of its parts.
 */
export function renameStorages(text: string, { storages }: Pick<Renames, 'storages'>): string {
  const renamed = (line: string): string =>
    line.replace(/(^[a-z]+\d*: |[,=])([A-Za-z][\w.-]+)(?=:\S)/g, (whole, before: string, storage: string) =>
      storages.has(storage) ? `${before}${storages.get(storage)}` : whole,
    );
  // Skip descriptions, which are free text, and network devices, because a MAC address looks like a volume
  // ID.
  const isOther = (line: string): boolean => line.startsWith('#') || /^net\d+: /.test(line);
  return text
    .split('\n')
    .map((line) => (isOther(line) ? line : renamed(line)))
    .join('\n');
}

const withNode = (nodes: string | undefined, node: string): string | undefined =>
  nodes === undefined || nodes.split(',').includes(node) ? nodes : `${nodes},${node}`;

export function mergeStorages({ node, own, cluster }: Parts, { storages }: Renames): string {
  const mine = ownStoragesOf(own).filter(
    ({ properties }) => withNode(properties.nodes, node) === properties.nodes,
  );
  const shared = new Set(mine.map(({ storage }) => storage).filter((storage) => !storages.has(storage)));
  const theirs = storagesOf(cluster).map((config) => {
    const nodes = shared.has(config.storage)
      ? withNode(config.properties.nodes, node)
      : config.properties.nodes;
    return { ...config, properties: { ...config.properties, ...(nodes === undefined ? {} : { nodes }) } };
  });
  const known = new Set(theirs.map(({ storage }) => storage));
  const added = mine
    .map((config) => ({ ...config, storage: storages.get(config.storage) ?? config.storage }))
    .filter(({ storage }) => !known.has(storage))
    // Restrict the storage to the joining node, because the other nodes may not have access to it.
    .map((config) => ({ ...config, properties: { ...config.properties, nodes: node } }));
  return formatStorageConfig([...theirs, ...added]);
}

export function mergeJobs({ node, own, cluster }: Parts, renames: Renames): string | undefined {
  const mine = broughtJobs(own).map((job): Section => {
    const lines = job.lines.map(([key, value]): [string, string] => {
      if (key !== 'vmid' && key !== 'exclude')
        return [key, renameStorageInOption(key, value, renames.storages)];
      const vmids = value.split(/[,;\s]+/).filter(Boolean);
      return [key, vmids.map((vmid) => renames.vmids.get(Number(vmid)) ?? vmid).join(',')];
    });
    const has = (option: string) => lines.some(([key]) => key === option);
    // Without a restriction to the node, the job would extend to the guests of the whole cluster.
    const needsNode = job.type === 'vzdump' || (isGuestJob(job) && !has('vmid') && !has('class'));
    const onNode = !needsNode || has('node');
    return {
      ...job,
      id: renames.jobs.get(job.id) ?? job.id,
      lines: onNode ? lines : [...lines, ['node', node]],
    };
  });
  // A section with the ID of a job in the cluster's vzdump.cron would override that job on all nodes.
  const known = new Set(jobsOf(cluster).map(({ id }) => id));
  const realms = broughtRealms({ own, cluster }).map(({ id }) => id);
  // The sync job of a realm that the cluster has too would add and remove the cluster's users.
  const isOwn = (job: Section) =>
    job.type !== 'realm-sync' || realms.includes(sectionValue(job, 'realm') ?? '');
  const added = mine.filter((job) => !known.has(job.id) && isOwn(job));
  return addSections(sectionsOf(cluster, 'jobs.cfg'), added, cluster.get(catalog.jobs.path())?.text);
}

const sectionsOf = (store: Documents, path: string): Section[] => parseSections(store.get(path)?.text ?? '');

export const mergeSections = ({ own, cluster }: Parts, path: string): string | undefined =>
  addSections(sectionsOf(cluster, path), sectionsOf(own, path), cluster.get(path)?.text);

/** Appends the node's sections that the cluster lacks. Returns undefined if there is nothing to add. */
function addSections(
  theirs: readonly Section[],
  mine: readonly Section[],
  theirText = '',
): string | undefined {
  const known = new Set(theirs.map(({ id }) => id));
  const added = mine.filter(({ id }) => !known.has(id));
  return added.length === 0 ? undefined : formatSections([...theirs, ...added], theirText);
}

/** Merges resource mappings, which have one `map` line per node. */
export function mergeMappings({ node, own, cluster }: Parts, path: string): string | undefined {
  const mine = sectionsOf(own, path);
  if (mine.length === 0) return undefined;
  const isOwn = (value: string) => value.split(',').includes(`node=${node}`);
  const theirs = sectionsOf(cluster, path).map((section) => {
    const maps = mine.find(({ id }) => id === section.id)?.lines.filter(([key]) => key === 'map') ?? [];
    const others = section.lines.filter(([key, value]) => key === 'map' && !isOwn(value));
    const values = [...others, ...maps].map(([, value]) => value);
    return maps.length === 0 ? section : withValues(section, { map: values });
  });
  const theirText = cluster.get(path)?.text;
  return addSections(theirs, mine, theirText) ?? formatSections(theirs, theirText);
}

export function mergeApprovals(own: Documents, cluster: Documents, renames: Renames): string | undefined {
  const read = (store: Documents) => approvalsDocument.read(store) ?? {};
  const [mine, theirs] = [read(own), read(cluster)];
  const scripts = Object.entries(mine.hookscripts ?? {}).map(([volid, approval]) => {
    const [storage = '', name = ''] = volid.split(/:(.*)/s);
    return [`${renames.storages.get(storage) ?? storage}:${name}`, approval] as const;
  });
  if (own.get(approvalsPath) === undefined) return undefined;
  const merged: Approvals = {
    ...theirs,
    storageFolders: { ...mine.storageFolders, ...theirs.storageFolders },
    guestFolders: { ...mine.guestFolders, ...theirs.guestFolders },
    hookscripts: { ...Object.fromEntries(scripts), ...theirs.hookscripts },
  };
  return `${JSON.stringify(merged, null, 1)}\n`;
}

/**
 * Merges the users, groups, roles and pools that the cluster lacks, along with the permissions on the node's
 * own resources.
 */
export function mergeAccess(parts: Parts, renames: Renames): [path: string, text: string][] {
  const { own, cluster } = parts;
  const text = (store: Documents, path: string) => store.get(path)?.text ?? '';
  const mine = parseUserConfig(text(own, 'user.cfg'));
  const all = parseUserConfig(text(cluster, 'user.cfg'));
  // The same name in another directory is another person.
  const conflicting = conflictingRealms(parts);
  const isOfOtherDirectory = (id: string) => conflicting.some((realm) => id.endsWith(`@${realm}`));
  const added = [...mine.users].filter(
    ([id]) => !isOfOtherDirectory(id) && !all.users.has(id) && id !== rootUser && id !== adminUser,
  );
  for (const [id, user] of added) all.users.set(id, user);
  for (const [id, privileges] of mine.roles) {
    const name = renames.roles.get(id) ?? id;
    if (all.roles.has(name)) continue;
    all.roles.set(name, privileges);
    all.unknownPrivileges.set(name, mine.unknownPrivileges.get(id) ?? new Set());
  }
  for (const [id, group] of mine.groups) {
    const name = renames.groups.get(id) ?? id;
    const users = new Set([...group.users].filter((user) => !isOfOtherDirectory(user)));
    if (!all.groups.has(name)) all.groups.set(name, { ...group, users });
  }
  const pooled = new Set([...all.pools.values()].flatMap(({ vms }) => [...vms]));
  for (const [id, { comment, vms, storages }] of mine.pools) {
    const pool = all.pools.get(id) ?? { comment, vms: new Set<number>(), storages: new Set<string>() };
    for (const vmid of vms) {
      const next = renames.vmids.get(vmid) ?? vmid;
      if (!pooled.has(next) && !renames.omitted.has(vmid)) pool.vms.add(next);
    }
    for (const storage of storages) pool.storages.add(renames.storages.get(storage) ?? storage);
    all.pools.set(id, pool);
  }
  const isAdded = new Set(added.map(([id]) => id));
  const sshKeys = parseSavedKeys(text(cluster, sshKeysCfg));
  for (const [id, keys] of parseSavedKeys(text(own, sshKeysCfg))) {
    if (isAdded.has(id)) sshKeys.set(id, keys);
    // Root of a member controls the whole cluster anyway. A rejoin must not bring back a key that was revoked.
    else if (id === rootUser && !isRejoin(parts))
      sshKeys.set(id, [...new Set([...(sshKeys.get(id) ?? []), ...keys])]);
  }
  const shadow = parseShadow(text(cluster, 'priv/shadow.cfg'));
  const ownShadow = parseShadow(text(own, 'priv/shadow.cfg'));
  const secrets = parseTokenSecrets(text(cluster, 'priv/token.cfg'));
  const ownSecrets = parseTokenSecrets(text(own, 'priv/token.cfg'));
  // A node that rejoins gets back only what its leave has removed: the permissions on its guests. The cluster may
  // have revoked others since. An identical salted hash or token secret proves that the account came from here.
  const isReturning = (path: string) => isRejoin(parts) && path.startsWith('/vms/');
  const hasSamePassword = (name: string) => ownShadow.has(name) && ownShadow.get(name) === shadow.get(name);
  const hasSameSecret = (id: string) =>
    ownSecrets.get(id)?.equals(secrets.get(id) ?? Buffer.alloc(0)) === true;
  // In the pve realm, a cluster user with the same name may be a different person.
  const keeps = (id: string, path: string) =>
    isAdded.has(id) ||
    (all.users.has(id) &&
      !isOfOtherDirectory(id) &&
      (!id.endsWith('@pve') || (isReturning(path) && hasSamePassword(id.slice(0, -'@pve'.length)))));
  const rolesOf = (flags: RoleFlags): RoleFlags =>
    new Map([...flags].map(([role, propagate]) => [renames.roles.get(role) ?? role, propagate]));
  for (const [path, entry] of mine.acl) {
    if (!isWithinNode(path, parts) || renames.omitted.has(Number(/^\/vms\/(\d+)/.exec(path)?.[1]))) continue;
    const node = aclNode(all, renamePath(path, renames));
    for (const [id, flags] of entry.users) if (keeps(id, path)) node.users.set(id, rolesOf(flags));
    for (const [id, flags] of entry.tokens)
      if (isAdded.has(id.split('!')[0] ?? '') || (isReturning(path) && hasSameSecret(id)))
        node.tokens.set(id, rolesOf(flags));
    for (const [id, flags] of entry.groups) node.groups.set(renames.groups.get(id) ?? id, rolesOf(flags));
  }
  for (const [name, hash] of ownShadow) if (isAdded.has(`${name}@pve`)) shadow.set(name, hash);
  for (const [id, secret] of ownSecrets) if (isAdded.has(id.split('!')[0] ?? '')) secrets.set(id, secret);
  const factors = parseTfaConfig(text(cluster, 'priv/tfa.cfg'));
  for (const [id, entries] of Object.entries(parseTfaConfig(text(own, 'priv/tfa.cfg')).users))
    if (isAdded.has(id)) factors.users[id] = entries;
  if (
    added.length === 0 &&
    mine.acl.size <= 1 &&
    mine.pools.size === 0 &&
    mine.groups.size + mine.roles.size === 0
  )
    return [[sshKeysCfg, formatSavedKeys(sshKeys)]];
  return [
    ['user.cfg', formatUserConfig(all)],
    [sshKeysCfg, formatSavedKeys(sshKeys)],
    ['priv/shadow.cfg', formatShadow(shadow)],
    ['priv/token.cfg', formatTokenSecrets(secrets)],
    ...(Object.keys(factors.users).length === 0
      ? []
      : [['priv/tfa.cfg', formatTfaConfig(factors)] as [string, string]]),
  ];
}

function renamePath(path: string, { vmids, storages }: Renames): string {
  const [, kind, id = '', ...rest] = path.split('/');
  const next = kind === 'vms' ? vmids.get(Number(id)) : kind === 'storage' ? storages.get(id) : undefined;
  return next === undefined ? path : ['', kind, next, ...rest].join('/');
}
