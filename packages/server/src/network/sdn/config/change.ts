/** Transactions on the SDN configuration: edits, the lock, rollback and the record of an apply. */
import { randomUUID } from 'node:crypto';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { joinTexts, msg, type Text } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import { privilegesOnPath } from '../../../access/permissions.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { scanSections } from '../../../config-store/documents/section-document.ts';
import { type ConfigStore, ConflictError, queueUpdate, type Write } from '../../../config-store/store.ts';
import { assertVnetSetsUnused } from '../../firewall/references/follow.ts';
import type { PendingConfig, RunningConfig, SdnConfig, SdnObject } from '../model.ts';
import type { Host } from './cluster-rules.ts';
import {
  formatRunningConfig,
  parseRunningConfig,
  pendingWrites,
  readPendingConfig,
  readRunningConfig,
  readRunningOrPending,
} from './documents.ts';
import { kinds } from './kinds.ts';
import { pendingChanges } from './pending.ts';
import { describeProblem, type SdnProblem } from './problem.ts';
import { removedAccessWrites } from './removed-access.ts';
import { sdnProblems } from './validate.ts';
import { withWireguardKeys } from './wireguard-keys.ts';

export interface SdnEdit {
  readonly author: string;
  readonly lockToken?: string | undefined;
}

interface FinalEdit extends SdnEdit {
  /** True by default. */
  readonly releaseLock?: boolean | undefined;
}

const lockPath = catalog.sdnLock.path();
const runningPath = catalog.sdnRunning.path();
const submittedPath = catalog.sdnSubmitted.path();
const filePaths = [...new Set(Object.values(kinds).map(({ path }) => path))];
const maxAttempts = 50;

/** Rules span the files, so a concurrent change to any of them repeats `plan`. */
function transact(store: ConfigStore, author: string, plan: () => readonly Write[]): Promise<void> {
  return queueUpdate(store, lockPath, async () => {
    for (let attempt = 1; ; attempt++) {
      const conditions = [lockPath, runningPath, catalog.users.path(), ...filePaths].map((path) => ({
        path,
        revision: store.get(path)?.revision ?? 0,
      }));
      try {
        const writes = plan();
        const all = new Map(
          [...writes, ...removedAccessWrites(store, writes)].map((write) => [write.path, write]),
        );
        await store.commit(conditions, [...all.values()], { author });
        return;
      } catch (error) {
        if (!(error instanceof ConflictError) || attempt >= maxAttempts) throw error;
      }
    }
  });
}

const storedToken = (store: ConfigStore): string | undefined => store.get(lockPath)?.text.trim();
export const isSdnLocked = (store: ConfigStore): boolean => storedToken(store) !== undefined;

export function assertLockToken(store: ConfigStore, lockToken: string | undefined): void {
  if (isSdnLocked(store) && storedToken(store) !== lockToken)
    throw new RyokanError(
      'locked',
      msg`[sdnConfig.locked] invalid lock token provided! The SDN configuration is locked. Pass the token, or release the lock with 'pvesh delete /cluster/sdn/lock --force 1'`,
    );
}

const releaseWrites = (store: ConfigStore, { lockToken, releaseLock = true }: FinalEdit): Write[] =>
  releaseLock && lockToken !== undefined && storedToken(store) === lockToken
    ? [{ path: lockPath, text: null }]
    : [];

const isError = ({ severity }: SdnProblem): boolean => severity === 'error';
const identify = ({ kind, id, option, text }: SdnProblem): string => [kind, id, option, text.id].join(' ');

/**
 * Edits the pending configuration and returns the warnings that the edit causes. Only new errors refuse it, so that
 * those of an edited file can be corrected one at a time. `edit` may run more than once.
 */
export async function changeSdn(
  store: ConfigStore,
  { author, lockToken, host }: SdnEdit & { readonly host?: Host | undefined },
  edit: (config: PendingConfig) => PendingConfig,
  otherWrites: () => readonly Write[] = () => [],
): Promise<Text[]> {
  let added: SdnProblem[] = [];
  await transact(store, author, () => {
    assertLockToken(store, lockToken);
    const previous = readPendingConfig(store);
    const { config: next, writes } = withWireguardKeys(store, previous, edit(previous));
    const known = new Set(sdnProblems(store, previous, host).map(identify));
    added = sdnProblems(store, next, host).filter((problem) => !known.has(identify(problem)));
    const errors = added
      .filter((problem) => isError(problem) || problem.refusesEdit)
      .map((problem) => [problem.option, describeProblem(problem)] as const);
    if (errors.length > 0) throw new ParameterError(Object.fromEntries(errors));
    assertRemovedVnetsUnused(store, author, previous, next);
    return [...pendingWrites(store, previous, next), ...writes, ...otherWrites()];
  });
  return added.map(describeProblem);
}

function assertRemovedVnetsUnused(
  store: ConfigStore,
  author: string,
  previous: SdnConfig,
  next: SdnConfig,
): void {
  const remaining = new Set(next.vnets.map(({ id }) => id));
  const removed = previous.vnets.map(({ id }) => id).filter((id) => !remaining.has(id));
  const can = (path: string, privileges: readonly Privilege[]) =>
    privileges.some((privilege) => privilegesOnPath(readUserConfig(store), author, path).set.has(privilege));
  assertVnetSetsUnused(store, { can }, removed, [...remaining]);
}

/** Returns the configuration from which changes count as pending. While an apply runs, that is the one it applies. */
function baseline(store: ConfigStore, isApplying: boolean): RunningConfig {
  const text = isApplying ? store.get(submittedPath)?.text : undefined;
  return text ? parseRunningConfig(text) : readRunningConfig(store);
}

export async function lockSdn(
  store: ConfigStore,
  author: string,
  allowPending: boolean,
  isApplying: boolean,
): Promise<string> {
  const token = randomUUID();
  await transact(store, author, () => {
    assertLockToken(store, undefined);
    if (!allowPending && pendingChanges(store, baseline(store, isApplying)).length > 0)
      throw new RyokanError(
        'state',
        msg`[sdnConfig.hasPending] configuration has pending changes. Apply or discard them, or set allow-pending`,
      );
    return [{ path: lockPath, text: token }];
  });
  return token;
}

export const unlockSdn = (store: ConfigStore, { author, lockToken }: SdnEdit, force = false): Promise<void> =>
  transact(store, author, () => {
    if (!force) assertLockToken(store, lockToken);
    return [{ path: lockPath, text: null }];
  });

/** Discards the pending changes. */
export const rollBackSdn = (store: ConfigStore, edit: FinalEdit, isApplying: boolean): Promise<void> =>
  transact(store, edit.author, () => {
    assertLockToken(store, edit.lockToken);
    const pending = readPendingConfig(store);
    return [
      ...pendingWrites(store, pending, { ...pending, ...baseline(store, isApplying) }),
      ...releaseWrites(store, edit),
    ];
  });

/** Returns the pending configuration as the next running one, or throws if it must not be applied. Writes nothing. */
export function prepareApply(store: ConfigStore, lockToken: string | undefined): RunningConfig {
  assertLockToken(store, lockToken);
  return asNextRunning(store, readPendingConfig(store));
}

/**
 * Records what the next apply task loads, and releases the lock. Ansible does not wait for the task, and locks the
 * configuration for its next change right away.
 */
export const submitApply = (store: ConfigStore, edit: FinalEdit): Promise<void> =>
  transact(store, edit.author, () => [
    { path: submittedPath, text: formatRunningConfig(prepareApply(store, edit.lockToken)) },
    ...releaseWrites(store, edit),
  ]);

/** Validates the submitted configuration again, because a guest may have been connected while the task waited. */
export const prepareSubmitted = (store: ConfigStore): RunningConfig =>
  asNextRunning(store, { ...readPendingConfig(store), ...baseline(store, true) });

/** Returns the running configuration with the pending state of these zones. All other changes stay pending. */
export function prepareZones(store: ConfigStore, ids: readonly string[], lockToken?: string): RunningConfig {
  assertLockToken(store, lockToken);
  const [running, pending] = [readRunningConfig(store), readPendingConfig(store)];
  const zones = new Set(ids);
  const merge = <T extends SdnObject>(
    list: (config: SdnConfig) => readonly T[],
    zoneOf: (object: T) => string,
  ) =>
    [
      ...list(running).filter((object) => !zones.has(zoneOf(object))),
      ...list(pending).filter((object) => zones.has(zoneOf(object))),
    ].sort((a, b) => (a.id < b.id ? -1 : 1));
  return asNextRunning(store, {
    ...pending,
    ...running,
    zones: merge(
      ({ zones }) => zones,
      ({ id }) => id,
    ),
    vnets: merge(
      ({ vnets }) => vnets,
      ({ zone }) => zone,
    ),
    subnets: merge(
      ({ subnets }) => subnets,
      ({ zone }) => zone,
    ),
  });
}

function asNextRunning(store: ConfigStore, pending: PendingConfig): RunningConfig {
  // An object with a damaged header would otherwise count as deleted.
  const unreadable = filePaths.flatMap((path) =>
    scanSections(store.get(path)?.text ?? '')
      .invalidLines.slice(0, 1)
      .map((line) => msg`[sdnConfig.badLine] line ${line} of /etc/pve/${path} belongs to no section`),
  );
  const errors = [...unreadable, ...sdnProblems(store, pending).filter(isError).map(describeProblem)];
  if (errors.length > 0)
    throw new RyokanError(
      'state',
      msg`[sdnConfig.notApplied] correct the SDN configuration before you apply it: ${joinTexts(errors.slice(0, 5), '; ')}`,
    );
  const { ipams: _ipams, dns: _dns, ...config } = pending;
  return { ...config, version: readRunningOrPending(store).version + 1 };
}

/** Records the result of `prepareApply` as applied. Edits that were made in the meantime stay pending. */
export const commitRunning = (store: ConfigStore, config: RunningConfig, edit: SdnEdit): Promise<void> =>
  transact(store, edit.author, () => {
    if (readRunningOrPending(store).version >= config.version)
      throw new RyokanError(
        'conflict',
        msg`[sdnConfig.appliedMeanwhile] another task has applied the SDN configuration in the meantime. Apply it again`,
      );
    return [{ path: runningPath, text: formatRunningConfig(config) }];
  });
