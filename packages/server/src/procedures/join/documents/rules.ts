/** Applies the `onJoin` policy of each document. The functions are pure, so a merge can be repeated at any time. */

import { parseUserConfig } from '../../../access/user-config.ts';
import { bringsCeph } from '../../../ceph/config/join.ts';
import { joinedAcmeDocuments, withAcmeRenames } from '../../../certificates/acme/join.ts';
import {
  catalog,
  type DocumentName,
  documentsWhere,
  identifyDocument,
  type NamesWith,
} from '../../../config-store/catalog/catalog.ts';
import type { DocumentKind } from '../../../config-store/catalog/define.ts';
import type { Doc, Write } from '../../../config-store/store.ts';
import { renameJobsInMarks } from '../../../guests/core/snapshots/marks.ts';
import { setAsideRecordId } from '../../../storage/deletion/set-aside-records.ts';
import { isRejoin, type Renames, storagesOf } from '../join-plan.ts';
import { joinedBackupState } from '../joined-backups.ts';
import {
  mergeAccess,
  mergeApprovals,
  mergeJobs,
  mergeMappings,
  mergeSections,
  mergeStorages,
  type Parts,
  renameStorages,
} from '../merged-documents.ts';
import { rejoinedHaDocuments } from '../rejoined-ha.ts';
import { broughtRealms, mergeRealms } from './realms.ts';

export type JoinAction = 'keep' | 'merge' | 'replace' | 'discard';

interface MergeRule {
  /** Runs once, even if several documents share it. An undefined `text` leaves the cluster's document unchanged. */
  readonly writes?: (parts: Parts, renames: Renames) => [path: string, text: string | null | undefined][];
  /** The outcome for a document that is transferred whole or not at all. `keys` are the values in its path. */
  readonly action?: (parts: Parts, renames: Renames, keys: Readonly<Record<string, string>>) => JoinAction;
}

const keepIf = (isKept: boolean): JoinAction => (isKept ? 'keep' : 'replace');

const each = (kind: DocumentKind, merge: (parts: Parts, path: string) => string | undefined): MergeRule => ({
  writes: (parts) => kind.list(parts.own).map(({ path }) => [path, merge(parts, path)]),
});

function mergeLines({ own, cluster }: Parts, path: string): string {
  const lines = [cluster, own].flatMap((store) => store.get(path)?.text.split('\n') ?? []);
  return [...new Set(lines)].map((line) => line && `${line}\n`).join('');
}

/** A pool that the cluster already has keeps its settings, so that a join never limits or stops the cluster's guests. */
function mergeQuotas({ own, cluster }: Parts): string | undefined {
  const { pools } = parseUserConfig(cluster.get(catalog.users.path())?.text ?? '');
  const brought = Object.entries(catalog.poolQuotas.read(own) ?? {}).filter(([pool]) => !pools.has(pool));
  if (brought.length === 0) return undefined;
  return catalog.poolQuotas.format({ ...catalog.poolQuotas.read(cluster), ...Object.fromEntries(brought) });
}

const bringsStorage = ({ cluster }: Parts, { storages }: Renames, name: string): boolean =>
  storages.has(name) || !storagesOf(cluster).some(({ storage }) => storage === name);

const access: MergeRule = { writes: mergeAccess };
const acme: MergeRule = { writes: joinedAcmeDocuments };
const jobs: MergeRule = { writes: (parts, renames) => [[catalog.jobs.path(), mergeJobs(parts, renames)]] };
const ha: MergeRule = {
  writes: rejoinedHaDocuments,
  action: (parts) => (isRejoin(parts) ? 'merge' : 'replace'),
};
const ceph: MergeRule = {
  writes: (parts) =>
    bringsCeph(parts)
      ? documentsWhere(parts.own, ({ scope }) => scope === 'ceph').map(({ path, text }) => [path, text])
      : [],
  action: (parts) => keepIf(bringsCeph(parts)),
};
const realmSecret: MergeRule = {
  writes: mergeRealms,
  action: (parts, _renames, { realm }) => keepIf(broughtRealms(parts).some(({ id }) => id === realm)),
};
// `storageSecretWrites` transfers these two before any guest, in as many transactions as they need.
const encryptionKey: MergeRule = {};
const storageSecret: MergeRule = {
  action: (parts, renames, { storage = '' }) => keepIf(bringsStorage(parts, renames, storage)),
};

const mergeRules: Partial<Record<DocumentName, MergeRule>> = {
  users: access,
  passwords: access,
  tokenSecrets: access,
  secondFactors: access,
  sshKeys: access,
  realms: { writes: mergeRealms },
  realmPassword: realmSecret,
  realmKey: realmSecret,
  approvals: {
    writes: ({ own, cluster }, renames) => [
      [catalog.approvals.path(), mergeApprovals(own, cluster, renames)],
    ],
  },
  acmeAccount: acme,
  acmePlugins: acme,
  jobs,
  cronJobs: jobs,
  recoveryKey: {
    ...each(catalog.recoveryKey, ({ own, cluster }, path) => (cluster.get(path) ?? own.get(path))?.text),
    action: ({ cluster }) => keepIf(!cluster.get(catalog.recoveryKey.path())),
  },
  poolQuotas: each(catalog.poolQuotas, mergeQuotas),
  usedGuestIds: each(catalog.usedGuestIds, mergeLines),
  multipath: each(catalog.multipath, mergeSections),
  cpuModels: each(catalog.cpuModels, mergeSections),
  pciMappings: each(catalog.pciMappings, mergeMappings),
  usbMappings: each(catalog.usbMappings, mergeMappings),
  directoryMappings: each(catalog.directoryMappings, mergeMappings),
  storages: { writes: (parts, renames) => [[catalog.storages.path(), mergeStorages(parts, renames)]] },
  storagePassword: storageSecret,
  storageEncryptionKey: storageSecret,
  storageMasterKey: storageSecret,
  storageKeyring: storageSecret,
  // It arrives as the storage's keyring, so the file itself is saved.
  storageCephFsSecret: {},
  retainedBackupKey: encryptionKey,
  diskMasterKey: encryptionKey,
  diskKey: encryptionKey,
  failedVerifications: each(catalog.failedVerifications, mergeLines),
  haResources: ha,
  haRules: ha,
  cephConf: ceph,
  cephKeyring: ceph,
  cephHolds: ceph,
  cephSetup: ceph,
  cephReplacement: ceph,
  cephRestart: ceph,
} satisfies Record<NamesWith<{ onJoin: 'merge' }>, MergeRule>;

/** Applies the renames to a document that is transferred whole. Returns undefined if nothing of it is still valid. */
type Adapter = (doc: Doc, parts: Parts, renames: Renames) => Write | undefined;

const guestConfig: Adapter = ({ path, text }, _parts, renames) => ({
  path,
  text: renameJobsInMarks(renameStorages(text, renames), renames.jobs),
});

const setAside: Adapter = ({ path, text }, parts, renames) => {
  const record = catalog.sharedSetAside.inspect(text).value;
  // On a storage of the cluster, the guest from which the volume was separated may be one of the cluster's.
  if (record && 'isSeparated' in record && !bringsStorage(parts, renames, record.storage)) return undefined;
  const storage = record && renames.storages.get(record.storage);
  if (!record || !storage) return { path, text };
  return {
    path: path.replace(/[^/]+$/, `${setAsideRecordId(storage, record.name)}.json`),
    text: catalog.sharedSetAside.format({ ...record, storage }),
  };
};

const adapters: Partial<Record<DocumentName, Adapter>> = {
  vmConfig: guestConfig,
  containerConfig: guestConfig,
  sharedSetAside: setAside,
  localSetAside: setAside,
  nodeOptions: (doc, parts) => withAcmeRenames(parts, doc),
  backupState({ path, text: stored }, _parts, { vmids, storages }) {
    const text = joinedBackupState(stored, !vmids.has(identifyDocument(path).vmid ?? 0), storages);
    return text === undefined ? undefined : { path, text };
  },
};

export function policyOf(path: string): DocumentKind['onJoin'] {
  const { kind, node } = identifyDocument(path);
  if (kind) return kind.onJoin;
  if (node !== undefined) return 'keep';
  // A user's file in priv/, such as authorized_keys, could grant access to the cluster.
  return path.startsWith('priv/') ? 'replace' : 'add';
}

/** Returns the write for a document with the policy `keep` or `add`, unless the document stays behind. */
function transferOf(doc: Doc, parts: Parts, renames: Renames): Write | undefined {
  const { name, kind, vmid, node = parts.node } = identifyDocument(doc.path);
  const adapt = name && adapters[name];
  const write = adapt ? adapt(doc, parts, renames) : { path: doc.path, text: doc.text };
  if (!write || node !== parts.node) return undefined;
  if (policyOf(doc.path) === 'add') return isRejoin(parts) || isTaken(parts, write.path) ? undefined : write;
  if (!kind || vmid === undefined) return write;
  if (renames.omitted.has(vmid) || !parts.own.get(catalog.guestClaim.path(vmid))) return undefined;
  return { ...write, path: kind.fill({ ...kind.match(doc.path), vmid: renames.vmids.get(vmid) ?? vmid }) };
}

/** In /etc/pve, a file and a folder of the same name would hide each other. */
const isTaken = ({ cluster }: Parts, path: string): boolean =>
  cluster.list(`${path}/`).length > 0 ||
  path.split('/').some((_name, at, names) => cluster.get(names.slice(0, at + 1).join('/')));

const transfers = (policy: 'keep' | 'add', parts: Parts, renames: Renames): Write[] =>
  parts.own
    .list('')
    .flatMap((doc) => (policyOf(doc.path) === policy && transferOf(doc, parts, renames)) || []);

/** Returns one transaction with the node's own documents, followed by one per guest. */
export function ownDocuments(parts: Parts, renames: Renames): Write[][] {
  const byGuest = new Map<number | undefined, Write[]>([[undefined, []]]);
  for (const write of transfers('keep', parts, renames)) {
    const { vmid } = identifyDocument(write.path);
    byGuest.set(vmid, [...(byGuest.get(vmid) ?? []), write]);
  }
  return [...byGuest.values()];
}

/**
 * Returns the documents that the cluster lacks. Credentials come last, because the members begin to work with them at
 * once, and would create the documents that record the state of that work.
 */
export function addedDocuments(parts: Parts, renames: Renames): Write[] {
  const rank = ({ path }: Write) => Number(path.startsWith('priv/'));
  return transfers('add', parts, renames).sort((a, b) => rank(a) - rank(b));
}

/** Returns one transaction with the merged documents, except those that the merge does not change. */
export const sharedDocuments = (parts: Parts, renames: Renames): Write[] =>
  [...new Set(Object.values(mergeRules).map(({ writes }) => writes))]
    .flatMap((writes) => writes?.(parts, renames) ?? [])
    .flatMap(([path, text]) =>
      text === undefined || (text ?? '') === (parts.cluster.get(path)?.text ?? '') ? [] : [{ path, text }],
    );

export function joinActionOf(doc: Doc, parts: Parts, renames: Renames): JoinAction {
  const policy = policyOf(doc.path);
  if (policy === 'keep' || policy === 'add') return keepIf(transferOf(doc, parts, renames) !== undefined);
  const { name, kind } = identifyDocument(doc.path);
  return (name && mergeRules[name]?.action?.(parts, renames, kind?.match(doc.path) ?? {})) ?? policy;
}
