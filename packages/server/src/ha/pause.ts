/**
 * Disarms HA while a node's network config is on trial. The node may briefly lose its connection, and HA
 * would otherwise fence it and start its guests elsewhere. HA is rearmed afterward, even if the worker
 * or the daemon was killed, unless a user has disarmed it too. If trials on several nodes overlap, the last one
 * to end rearms HA. The other nodes end the trial's hold for a node that does not return.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../cluster/members-document.ts';
import { quorumLoss } from '../cluster/quorum.ts';
import { type ConfigStore, ConflictError } from '../config-store/store.ts';
import { every } from '../host/every.ts';
import { readTextIfPresent, writeFileAtomic } from '../host/files.ts';
import type { Logger } from '../host/log.ts';
import type { DataPaths } from '../host/paths.ts';
import { activeTrial } from '../network/host/trial/trial.ts';
import type { Locks } from '../tasks/locks.ts';
import { waitUntil } from '../util/wait-until.ts';
import { haPaths } from './configuration.ts';
import { type CrmCommand, formatCrmCommand, parseCrmCommand } from './manager/crm-commands.ts';
import { managerStatusDocument } from './status.ts';

interface PauseHost {
  readonly paths: DataPaths;
  readonly settings: { readonly node: string };
  readonly store: ConfigStore;
  readonly locks: Locks;
}

interface PauseOptions {
  readonly signal: AbortSignal;
  /** How long trials on other nodes may go on if this process is killed. */
  readonly remoteTrialSeconds?: number;
  /** The daemon retries a failed rearm, so this is only for a warning. */
  readonly onRearmFailure?: (error: unknown) => void;
}

/** Set while work on this node needs HA disarmed, which begins before its trial does. */
const pauseMark = 'ha-pause';
/** Keeps a slow rearm from undoing the next disarm. */
const switchLock = 'ha-switch';

/**
 * Time in seconds that the HA manager has to disarm. It first waits for guests that are being migrated or
 * recovered.
 */
const disarmTimeoutSeconds = 60;
/** Interval in ms at which the daemon checks whether HA needs to be rearmed. */
const checkIntervalMs = 5000;

/**
 * Time after which the hold of an offline node ends. A trial reverts itself within 60 s, and the trials that an SDN
 * apply starts on other nodes within about twice that. If the node is merely cut off, it has no guard and is not fenced.
 */
const lostHolderSeconds = 120;

/** Entry of a user's disarm among the holders. No node can have this name. */
const userHolder = '@user';

/** Exists while this node has to rearm HA. Contains the `remoteTrialSeconds` of work that has not ended normally. */
const marker = ({ paths }: PauseHost): string => join(paths.root, 'ha-disarmed-for-network');

const linesOf = (store: ConfigStore, path: string): string[] =>
  (store.get(path)?.text ?? '').split('\n').filter(Boolean);

/** Returns the last command in the manager's queue that arms or disarms HA. */
export const queuedSwitch = (store: ConfigStore): CrmCommand | undefined =>
  linesOf(store, haPaths.commands)
    .map(parseCrmCommand)
    .findLast((command) => command?.kind === 'arm' || command?.kind === 'disarm');

/** Returns whether HA is disarmed or being disarmed once the manager has handled its queue. */
function willBeDisarmed(store: ConfigStore): boolean {
  const command = queuedSwitch(store);
  return command ? command.kind === 'disarm' : managerStatusDocument.read(store)?.disarm !== undefined;
}

/** Includes nodes that have been removed from the cluster. */
const holdingNodes = (store: ConfigStore): string[] =>
  willBeDisarmed(store)
    ? linesOf(store, haPaths.networkTrials).filter((holder) => holder !== userHolder)
    : [];

/** Returns the other nodes and the user that keep HA disarmed. Their entries are void once a user has armed HA. */
function otherHolders({ store, settings }: PauseHost, node = settings.node): string[] {
  const nodes = readMembers(store)?.nodes ?? {};
  if (!willBeDisarmed(store)) return [];
  return linesOf(store, haPaths.networkTrials).filter(
    (holder) => holder === userHolder || (holder !== node && Object.hasOwn(nodes, holder)),
  );
}

/**
 * Adds a node to the holders or removes it. The first holder disarms HA and the last one rearms it, in the
 * same transaction. Returns false if another node's hold has already ended.
 */
async function setHolder(host: PauseHost, isHolder: boolean, node = host.settings.node): Promise<boolean> {
  const { store, settings } = host;
  for (;;) {
    const conditions = [haPaths.networkTrials, haPaths.commands].map((path) => ({
      path,
      revision: store.get(path)?.revision ?? 0,
    }));
    if (node !== settings.node && !holdingNodes(store).includes(node)) return false;
    const others = otherHolders(host, node);
    const holders = isHolder ? [...others, node] : others;
    const command: CrmCommand = isHolder ? { kind: 'disarm', mode: 'freeze' } : { kind: 'arm' };
    const queue = `${store.get(haPaths.commands)?.text ?? ''}${formatCrmCommand(command)}\n`;
    const writes = [
      { path: haPaths.networkTrials, text: holders.length === 0 ? null : `${holders.join('\n')}\n` },
      ...(others.length === 0 ? [{ path: haPaths.commands, text: queue }] : []),
    ];
    try {
      await store.commit(conditions, writes, { author: 'network trial' });
      return true;
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
    }
  }
}

/** Disarms HA until a user arms it, even if a trial that has disarmed it too ends before that. */
export async function disarmForUser(
  store: ConfigStore,
  command: Extract<CrmCommand, { kind: 'disarm' }>,
  author: string,
): Promise<void> {
  for (;;) {
    const queue = store.get(haPaths.commands);
    const writes = [
      { path: haPaths.networkTrials, text: `${userHolder}\n` },
      { path: haPaths.commands, text: `${queue?.text ?? ''}${formatCrmCommand(command)}\n` },
    ];
    try {
      await store.commit([{ path: haPaths.commands, revision: queue?.revision ?? 0 }], writes, { author });
      return;
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
    }
  }
}

/**
 * Runs `work` once the manager has disarmed HA, or at once if HA is not in use. Rejects with RyokanError if HA is not
 * disarmed in time.
 */
export async function withHaDisarmed<T>(
  host: PauseHost,
  options: PauseOptions,
  work: () => Promise<T>,
): Promise<T> {
  const earlierDelay = rearmDelay(host);
  const unmark = host.locks.mark?.(pauseMark);
  const { remoteTrialSeconds } = options;
  try {
    await disarm(host, options.signal);
    if (remoteTrialSeconds) await setRearmDelay(host, remoteTrialSeconds);
    return await work();
  } finally {
    try {
      unmark?.();
      if (remoteTrialSeconds) await setRearmDelay(host, earlierDelay);
      await rearmIfIdle(host, 0);
    } catch (error) {
      options.onRearmFailure?.(error);
    }
  }
}

const withSwitchLock = ({ locks }: PauseHost, work: () => Promise<void>): Promise<void> =>
  locks.with(switchLock, work, { timeout: disarmTimeoutSeconds * 1000 });

const rearmDelay = (host: PauseHost): number => Number(readTextIfPresent(marker(host)) ?? 0);

const setRearmDelay = (host: PauseHost, seconds: number): Promise<void> =>
  withSwitchLock(host, async () => {
    if (!mayBeHolder(host)) return;
    // A delay must survive a power failure. Clearing it must work on a full disk, and is safe to lose.
    if (seconds) await writeFileAtomic(marker(host), String(seconds));
    else writeFileSync(marker(host), '');
  });

async function disarm(host: PauseHost, signal: AbortSignal): Promise<void> {
  const { store } = host;
  const status = readMembers(store) && managerStatusDocument.read(store);
  // A node without quorum cannot reach the manager, and the change may be what repairs its network.
  if (!status || quorumLoss(host.paths)) return;
  await withSwitchLock(host, async () => {
    // If a user disarmed HA, rearming is up to that user.
    if (willBeDisarmed(store) && otherHolders(host).length === 0) return;
    writeFileSync(marker(host), '', { flag: 'a' });
    await setHolder(host, true);
  });
  const isDisarmed = () =>
    managerStatusDocument.read(store)?.disarm?.state === 'disarmed' && willBeDisarmed(store);
  if (await waitUntil(isDisarmed, { intervalMs: 1000, timeoutMs: disarmTimeoutSeconds * 1000, signal }))
    return;
  throw new RyokanError(
    'state',
    msg`[network.haNotDisarmed] high availability could not be disarmed, so the network was not changed. Wait until no guest is being moved or recovered, then try again`,
  );
}

/** The local store may not show a recent disarm yet, and a power failure can lose the marker. */
const mayBeHolder = (host: PauseHost): boolean =>
  existsSync(marker(host)) || linesOf(host.store, haPaths.networkTrials).includes(host.settings.node);

const isLeftDisarmed = (host: PauseHost): boolean =>
  mayBeHolder(host) && !host.locks.isMarked?.(pauseMark) && !activeTrial(host);

/** Releases this node's hold on HA if nothing needs it anymore. Rejects if there is no quorum. */
async function rearmIfIdle(host: PauseHost, idleSeconds: number): Promise<void> {
  if (!isLeftDisarmed(host)) return;
  await withSwitchLock(host, async () => {
    if (!isLeftDisarmed(host) || idleSeconds < rearmDelay(host)) return;
    await setHolder(host, false);
    rmSync(marker(host), { force: true });
  });
}

/**
 * Starts the daemon's periodic check that rearms HA if it was left disarmed. Returns a function that stops
 * the check.
 */
export function keepHaArmed(
  host: PauseHost,
  log: Logger,
  isOnline: (node: string) => boolean,
): () => Promise<void> {
  let idleChecks = 0;
  let offlineChecks = new Map<string, number>();
  const releaseLostHolders = async () => {
    // Without quorum, this node may be the one that is cut off.
    const holders = quorumLoss(host.paths) ? [] : holdingNodes(host.store);
    const offline = holders.filter((node) => node !== host.settings.node && !isOnline(node));
    offlineChecks = new Map(offline.map((node) => [node, (offlineChecks.get(node) ?? -1) + 1]));
    for (const [node, checks] of offlineChecks)
      if (checks * checkIntervalMs >= lostHolderSeconds * 1000 && (await setHolder(host, false, node)))
        log.warn(
          { part: 'ha' },
          `node '${node}' has not returned from its network trial, and no longer keeps HA disarmed`,
        );
  };
  const check = async () => {
    if (isLeftDisarmed(host)) await rearmIfIdle(host, (idleChecks++ * checkIntervalMs) / 1000);
    else idleChecks = 0;
    await releaseLostHolders();
  };
  return every('the rearming of high availability', checkIntervalMs, check, { log }).stop;
}
