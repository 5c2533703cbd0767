/** Access to guest configs in the config store: reads, VMID claims and compare-and-set updates. */

import { digestMismatch, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog, guestDocumentPaths } from '../../config-store/catalog/catalog.ts';
import { configDigest, keyedDigest } from '../../config-store/digest.ts';
import { endGuestMutes } from '../../config-store/documents/health-mutes.ts';
import { leftoverJobReason } from '../../config-store/documents/replication-config.ts';
import { commitWithUsedId, usedBeforeReason } from '../../config-store/documents/used-guest-ids.ts';
import { type CommitOptions, type ConfigStore, ConflictError, type Write } from '../../config-store/store.ts';
import {
  type ConfigProblem,
  type ConfigProperties,
  type GuestConfigFile,
  newConfigFile,
  parseConfigFile,
  salvageConfigFile,
  serializeConfigFile,
} from './config/config-file.ts';
import { mayHaveSecrets } from './config/config-secrets.ts';
import { differOnlyInLabels, haveSameLabels, withLabelsOf } from './config/labels.ts';
import { salvageCached } from './config/parse-cache.ts';
import { assertNoUnfinishedRestore } from './config/unfinished-restore.ts';
import { cancelDiskExpiry } from './disk-expiry.ts';

export type GuestType = 'qemu' | 'lxc';

/** Returns the name of a guest type in messages. */
export const guestLabel = (type: GuestType): 'VM' | 'CT' => (type === 'qemu' ? 'VM' : 'CT');

/** Returns the CLI command that manages a guest type. */
export const guestCommand = (type: GuestType): 'qm' | 'pct' => (type === 'qemu' ? 'qm' : 'pct');

const folders: Readonly<Record<GuestType, string>> = { qemu: 'qemu-server', lxc: 'lxc' };

export function guestPath(type: GuestType, node: string, vmid: number): string {
  return `nodes/${node}/${folders[type]}/${vmid}.conf`;
}

export const claimPath = (vmid: number): string => catalog.guestClaim.path(vmid);

/** Returns the path prefix of all guest configs of one type on a node. */
export function guestPrefix(type: GuestType, node: string): string {
  return `nodes/${node}/${folders[type]}/`;
}

/** Extracts the type, node and VMID from a guest config path. Returns undefined for any other path. */
export function parseGuestPath(path: string): { type: GuestType; node: string; vmid: number } | undefined {
  const match = /^nodes\/([^/]+)\/(qemu-server|lxc)\/([1-9]\d{2,8})\.conf$/.exec(path);
  if (!match) return undefined;
  return { node: match[1] as string, type: match[2] === 'lxc' ? 'lxc' : 'qemu', vmid: Number(match[3]) };
}

/**
 * Returns true if a file such as `100.conf~` or `100.conf.bak` exists. Editors and users rename a config in /etc/pve that
 * way, so a missing guest may be about to return.
 */
export function hasRenamedConfig(store: Pick<ConfigStore, 'list'>, vmid: number): boolean {
  const renamed = new RegExp(`^nodes/[^/]+/(?:qemu-server|lxc)/${vmid}\\.(?!conf$)`);
  return store.list('nodes/').some(({ path }) => renamed.test(path));
}

export interface StoredGuest {
  readonly vmid: number;
  readonly path: string;
  readonly revision: number;
  /** The value that clients see and send back. */
  readonly digest: string;
  /** The SHA-1 of the text, which nodes exchange. It reveals weak secrets, so it is never shown. */
  readonly textHash: string;
  readonly file: GuestConfigFile;
}

/** Without secrets, the digest is the SHA-1 of the file, as in Proxmox VE. */
function digestsOf(store: ConfigStore, text: string): Pick<StoredGuest, 'digest' | 'textHash'> {
  const textHash = configDigest(text);
  return { textHash, digest: mayHaveSecrets(text) ? keyedDigest(store, text) : textHash };
}

/** Exists if the guest's latest migration went to another cluster. See ha/failover-locks.ts. */
export const remoteMigrationPath = (vmid: number): string => catalog.remoteMigration.path(vmid);

/** Path of the guest's backup state. See backup/core/guest-state.ts. */
export const backupStatePath = (vmid: number): string => catalog.backupState.path(vmid);

/**
 * Reads a guest config. Throws 'not-found' if it is missing (clients match on the message text) and 'failed'
 * if it is damaged.
 */
export function readGuest(store: ConfigStore, type: GuestType, node: string, vmid: number): StoredGuest {
  const { path, doc } = guestDocument(store, type, node, vmid);
  const file = parseConfigFile(doc.text, path);
  return { vmid, path, revision: doc.revision, ...digestsOf(store, doc.text), file };
}

/**
 * Like `readGuest`, but skips invalid lines and reports them in `problems`. For operations that must work
 * even if the config is damaged.
 */
export function salvageGuest(
  store: ConfigStore,
  type: GuestType,
  node: string,
  vmid: number,
): StoredGuest & { readonly text: string; readonly problems: readonly ConfigProblem[] } {
  const { path, doc } = guestDocument(store, type, node, vmid);
  const { text, revision } = doc;
  return { vmid, path, revision, text, ...digestsOf(store, text), ...salvageConfigFile(text) };
}

/** Like `salvageGuest`, for a caller that needs only the main section. */
export function guestProperties(
  store: ConfigStore,
  type: GuestType,
  node: string,
  vmid: number,
): ConfigProperties {
  return salvageCached(guestDocument(store, type, node, vmid).doc.text).file.properties;
}

/** Like `guestProperties`, but throws 'failed' if the config is damaged. */
export function intactProperties(
  store: ConfigStore,
  type: GuestType,
  node: string,
  vmid: number,
): ConfigProperties {
  const { path, doc } = guestDocument(store, type, node, vmid);
  const { file, problems } = salvageCached(doc.text);
  return (problems.length > 0 ? parseConfigFile(doc.text, path) : file).properties;
}

/** Reads the config of a local guest, or returns undefined if the guest is not on this node. */
export function tryReadGuest(
  services: { readonly store: ConfigStore; readonly settings: { readonly node: string } },
  type: GuestType,
  vmid: number,
): StoredGuest | undefined {
  try {
    return readGuest(services.store, type, services.settings.node, vmid);
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found') return undefined;
    throw error;
  }
}

function guestDocument(store: ConfigStore, type: GuestType, node: string, vmid: number) {
  const path = guestPath(type, node, vmid);
  const doc = store.get(path);
  if (!doc)
    throw new RyokanError(
      'not-found',
      msg`[guest.noConfiguration] Configuration file '${path}' does not exist`,
    );
  return { path, doc };
}

/** Returns the type and node of the guest with this VMID, anywhere in the cluster. */
export function guestOwner(
  store: Pick<ConfigStore, 'get'>,
  vmid: number,
): { type: GuestType; node: string } | undefined {
  const [type, node] = store.get(claimPath(vmid))?.text.trim().split(' ') ?? [];
  return type && node ? { type: type === 'lxc' ? 'lxc' : 'qemu', node } : undefined;
}

/** Like `guestOwner`, but throws 'not-found' if there is no such guest. */
export function requireGuestOwner(store: ConfigStore, vmid: number): { type: GuestType; node: string } {
  const owner = guestOwner(store, vmid);
  if (owner) return owner;
  throw new RyokanError('not-found', msg`[guest.missing] guest ${vmid} does not exist`, {
    context: { vmid },
  });
}

/** Every VMID in use in the cluster. */
export function usedVmids(store: ConfigStore): Set<number> {
  return new Set(store.list('vmlist/').map((doc) => Number(doc.path.slice('vmlist/'.length))));
}

/**
 * Claims a VMID by creating a locked, empty config. If several callers race, exactly one wins and the others
 * get 'exists'. From now on, the guest counts toward the quota of `pool`.
 */
export function claimGuest(
  store: ConfigStore,
  type: GuestType,
  node: string,
  vmid: number,
  author: string,
  lock: 'create' | 'clone' = 'create',
  pool?: string,
): Promise<void> {
  return registerGuest(store, type, node, vmid, serializeConfigFile(newConfigFile({ lock })), author, {
    pool,
  });
}

/**
 * Like `claimGuest`, but does not record the VMID as used. Remove the guest with `isTemporary`. The claim names its
 * task, so that an undo that was registered before the claim can tell it from the claim of a competing task.
 */
export const claimTemporaryGuest = (
  store: ConfigStore,
  type: GuestType,
  node: string,
  vmid: number,
  task: { readonly upid: string; readonly user: string },
): Promise<void> =>
  registerGuest(store, type, node, vmid, temporaryClaimText(task.upid), task.user, { isTemporary: true });

export const temporaryClaimText = (upid: string): string =>
  serializeConfigFile(newConfigFile({ lock: 'create', description: upid }));

/** Registers a guest with the given config text, stored verbatim. Throws 'exists' if a guest or a leftover replication job has the VMID. */
export async function registerGuest(
  store: ConfigStore,
  type: GuestType,
  node: string,
  vmid: number,
  text: string,
  author: string,
  {
    isTemporary = false,
    isReturning = false,
    pool,
    relatedWrites = [],
  }: {
    readonly isTemporary?: boolean;
    /** True if this guest had the VMID before, so that it is not being reused. */
    readonly isReturning?: boolean;
    readonly pool?: string;
    readonly relatedWrites?: readonly Write[];
  } = {},
): Promise<void> {
  const path = guestPath(type, node, vmid);
  const reason = guestOwner(store, vmid)
    ? undefined
    : (leftoverJobReason(store, vmid) ?? (isReturning ? undefined : usedBeforeReason(store, vmid)));
  if (reason) throw new RyokanError('exists', reason, { context: { vmid } });
  if (!guestOwner(store, vmid)) await endGuestMutes(store, vmid, author);
  // An earlier guest leaves its backup state behind if it has left the cluster with its node.
  const setsState = relatedWrites.some((write) => write.path === backupStatePath(vmid));
  const staleState =
    !setsState && store.get(backupStatePath(vmid)) ? [{ path: backupStatePath(vmid), text: null }] : [];
  const usage = store.get(catalog.poolQuotas.path())
    ? [{ path: catalog.guestUsage.path(vmid), text: pool ? catalog.guestUsage.format({ pool }) : null }]
    : [];
  try {
    await commitWithUsedId(
      store,
      vmid,
      [
        { path: claimPath(vmid), revision: 0 },
        { path, revision: 0 },
      ],
      [
        { path: claimPath(vmid), text: `${type} ${node}\n` },
        { path, text },
        ...staleState,
        ...usage,
        ...relatedWrites,
      ],
      { author, isTemporary },
    );
  } catch (error) {
    if (!(error instanceof ConflictError)) throw error;
    const kind = guestLabel(type);
    const where = guestOwner(store, vmid)?.node ?? node;
    throw new RyokanError(
      'exists',
      msg`[guest.exists] unable to create ${kind} ${vmid}: config file already exists: ${kind} ${vmid} already exists on node '${where}'`,
      { context: { vmid } },
    );
  }
}

/** Removes all documents of a guest except its due fences, and releases its VMID. */
export async function removeGuest(
  store: ConfigStore,
  type: GuestType,
  node: string,
  vmid: number,
  author: string,
  {
    isTemporary = false,
    relatedWrites = [],
  }: { readonly isTemporary?: boolean; readonly relatedWrites?: readonly Write[] } = {},
): Promise<void> {
  // A claim has recorded its VMID already, unless it was made for a temporary guest.
  const isClaim = /^lock: create$/m.test(store.get(guestPath(type, node, vmid))?.text ?? '');
  await commitWithUsedId(
    store,
    vmid,
    [],
    [
      ...relatedWrites,
      ...guestDocumentPaths(node, vmid)
        .filter((path) => path !== catalog.dueFence.path(vmid))
        .map((path) => ({ path, text: null })),
    ],
    { author, isTemporary: isTemporary || isClaim },
  );
}

/**
 * Writes a guest config and returns the stored guest. Throws 'conflict' if the config has changed since it
 * was read.
 */
export async function writeGuest(
  store: ConfigStore,
  guest: StoredGuest,
  file: GuestConfigFile,
  author: string,
  options: Pick<CommitOptions, 'recordsFact'> = {},
): Promise<StoredGuest> {
  const write = (current: StoredGuest) =>
    writeRevision(
      store,
      current,
      current === guest ? file : withLabelsOf(current.file, file),
      author,
      options,
    );
  return haveSameLabels(guest.file, file) ? despiteLabelChanges(store, guest, write) : write(guest);
}

/**
 * Repeats a commit that has failed only because labels were saved since `guest` was read. During a backup, they are
 * saved without the guest lock, and that must not keep the backup from restarting or unlocking the guest.
 */
export async function despiteLabelChanges<T>(
  store: ConfigStore,
  guest: StoredGuest,
  commit: (current: StoredGuest) => Promise<T>,
): Promise<T> {
  try {
    return await commit(guest);
  } catch (error) {
    const isConflict =
      error instanceof ConflictError || (error instanceof RyokanError && error.code === 'conflict');
    const place = parseGuestPath(guest.path);
    if (!isConflict || guest.file.properties.lock !== 'backup' || !place || !store.get(guest.path))
      throw error;
    const current = readGuest(store, place.type, place.node, place.vmid);
    if (current.revision === guest.revision || !differOnlyInLabels(guest.file, current.file)) throw error;
    return despiteLabelChanges(store, current, commit);
  }
}

async function writeRevision(
  store: ConfigStore,
  guest: StoredGuest,
  file: GuestConfigFile,
  author: string,
  options: Pick<CommitOptions, 'recordsFact'>,
): Promise<StoredGuest> {
  const text = serializeConfigFile(file, parseGuestPath(guest.path)?.type);
  const digests = digestsOf(store, text);
  if (digests.textHash === guest.textHash) return { ...guest, file };
  const revision = await commitGuests(store, [{ guest, text }], { ...options, author });
  return { ...guest, file, revision, ...digests };
}

/** Throws 'unavailable' without a quorum, and 'conflict' if the config has changed since it was read. */
export async function assertGuestCurrent(store: ConfigStore, { path, revision }: StoredGuest): Promise<void> {
  await store.commit([{ path, revision }], []).catch((error: unknown) => {
    throw error instanceof ConflictError ? digestMismatch() : error;
  });
}

/** Writes the configs of several guests atomically. Throws 'conflict' like `writeGuest`. */
export async function writeGuests(
  store: ConfigStore,
  changes: readonly { readonly guest: StoredGuest; readonly file: GuestConfigFile }[],
  author: string,
): Promise<void> {
  const texts = changes.map(({ guest, file }) => ({
    guest,
    text: serializeConfigFile(file, parseGuestPath(guest.path)?.type),
  }));
  await commitGuests(store, texts, { author });
}

/** Commits the configs and returns their new revision. */
async function commitGuests(
  store: ConfigStore,
  changes: readonly { readonly guest: StoredGuest; readonly text: string }[],
  options: CommitOptions,
): Promise<number> {
  try {
    return await store.commit(
      changes.map(({ guest: { path, revision } }) => ({ path, revision })),
      changes.flatMap(({ guest: { path, vmid }, text }) => [
        { path, text },
        ...cancelDiskExpiry(store, backupStatePath(vmid), text),
      ]),
      options,
    );
  } catch (error) {
    if (error instanceof ConflictError) throw digestMismatch();
    throw error;
  }
}

/**
 * Reads, modifies and writes the config of a local guest. Relies on the guest lock to prevent concurrent
 * changes.
 */
export async function updateGuestConfigFile(
  { store, settings }: { readonly store: ConfigStore; readonly settings: { readonly node: string } },
  vmid: number,
  author: string,
  change: (file: GuestConfigFile) => GuestConfigFile,
  options: Pick<CommitOptions, 'recordsFact'> = {},
): Promise<void> {
  const { type } = requireGuestOwner(store, vmid);
  const guest = readGuest(store, type, settings.node, vmid);
  await writeGuest(store, guest, change(guest.file), author, options);
}

/** Returns the config without its `lock` key. */
export function withoutConfigLock(file: GuestConfigFile): GuestConfigFile {
  const { lock: _lock, ...properties } = file.properties;
  return { ...file, properties };
}

/**
 * Returns the config lock of a local guest, such as `backup`. Returns undefined if the guest is unlocked or
 * not on this node.
 */
export function lockOf(
  { store, settings }: { readonly store: ConfigStore; readonly settings: { readonly node: string } },
  vmid: number,
): string | undefined {
  const owner = guestOwner(store, vmid);
  if (owner?.node !== settings.node) return undefined;
  return salvageGuest(store, owner.type, owner.node, vmid).file.properties.lock;
}

/** Throws 'locked' if the config has a `lock` key, or the mark of an unfinished restore. */
export function assertGuestUnlocked(properties: ConfigProperties, type: GuestType = 'qemu'): void {
  assertNoUnfinishedRestore(properties, guestLabel(type));
  if (properties.lock) {
    throw new RyokanError('locked', msg`[guest.locked] ${guestLabel(type)} is locked (${properties.lock})`);
  }
}

/**
 * Throws 'locked' if the config of a local guest has a `lock` key, unless `skiplock` is set. Parses leniently,
 * so that a damaged config does not block the action.
 */
export function assertLocalGuestUnlocked(
  { store, settings }: { readonly store: ConfigStore; readonly settings: { readonly node: string } },
  type: GuestType,
  vmid: number,
  skiplock = false,
): void {
  const { file } = salvageGuest(store, type, settings.node, vmid);
  if (!skiplock) assertGuestUnlocked(file.properties, type);
}
