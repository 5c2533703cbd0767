import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg, Text } from '@ryokan/api/text.ts';
import { every } from '../../../host/every.ts';
import { writeFileAtomic } from '../../../host/files.ts';
import { installedPath } from '../../../host/install-layout.ts';
import type { Logger } from '../../../host/log.ts';
import { launch } from '../../../host/process/launch.ts';
import { writeSystemFile } from '../../../host/system-files.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { FirewallHost } from '../../firewall/node-facts.ts';
import { InterfacesFile } from '../../interfaces-file.ts';
import { assertNewConnection } from '../../new-connection.ts';
import {
  type AppliedSdn,
  appliedFile,
  isAppliedDamaged,
  readApplied,
  withSdnSource,
} from '../../sdn/runtime/applied.ts';
import { convertedText, convertFromIfupdown } from '../conversion.ts';
import { draftPath, readNetworkFiles } from '../draft.ts';
import { keepGuestPorts } from '../edit.ts';
import { assertNetworkEditable } from '../manager.ts';
import { pendingManagerChange } from '../migration/migration.ts';
import { lostTargets, mountedServers, type ReachTarget } from './reach.ts';
import {
  bootId,
  codeHash,
  emptyTrialFolder,
  isTrialFinished,
  isTrialRunning,
  readTrial,
  type TrialDecision,
  type TrialState,
  trialFiles,
  trialFolder,
  writeTrial,
  writeTrialDecision,
} from './state.ts';
import { waitForChange } from './wait.ts';

interface TrialHost {
  readonly paths: { readonly root: string };
}

const script = installedPath('network-trial.js');

/** Returns the trial in progress, or undefined if there is none. */
export function activeTrial(host: TrialHost): TrialState | undefined {
  const state = readTrial(trialFolder(host));
  return state && !isTrialFinished(state) && state.boot === bootId() ? state : undefined;
}

/**
 * Throws RyokanError if the pending changes cannot be applied at this time, or if there are none and `mayReload`
 * is false.
 */
export function assertDraftApplicable(host: TrialHost, { mayReload }: { mayReload: boolean }): void {
  assertNetworkEditable();
  if (activeTrial(host))
    throw new RyokanError(
      'locked',
      msg`[network.trialRuns] another network change is on trial. Confirm or revert it first`,
    );
  if (!mayReload && readNetworkFiles().draft === undefined)
    throw new RyokanError('state', msg`[network.noChanges] there are no pending network changes to apply`);
}

export interface TrialRequest {
  readonly user: string;
  /** Confirmation code. If omitted, the next API requests from `user` confirm the change. */
  readonly code?: string | undefined;
  /** The other cluster nodes. */
  readonly members: readonly ReachTarget[];
  /** Trial duration, from the first change to the start of the revert. */
  readonly seconds: number;
  /** Tries this SDN state with the active config. The draft stays pending. */
  readonly sdn?: { readonly id: string; readonly next: AppliedSdn };
}

/**
 * Starts a trial of the draft, or of the active config if there is none, in a background process. If this rejects
 * with RyokanError, nothing has been changed.
 */
export async function startTrial(
  host: TrialHost,
  { user, code, members, seconds, sdn }: TrialRequest,
): Promise<void> {
  assertDraftApplicable(host, { mayReload: true });
  const { current = '', draft: pending } = readNetworkFiles();
  const folder = trialFolder(host);
  emptyTrialFolder(folder);
  const files = trialFiles(folder);
  const old = InterfacesFile.parse(current);
  convertFromIfupdown(old);
  keepGuestPorts(old);
  const next = sdn ? withSdnSource(old.toString()) : await completeDraft(host, pending ?? old.toString());
  await Promise.all([
    sdn && appliedFile.write(folder, sdn.next),
    writeFileAtomic(files.next, next),
    writeFileAtomic(files.old, old.toString()),
  ]);
  await writeTrial(folder, {
    phase: 'applying',
    boot: bootId(),
    seconds,
    deadline: 0,
    user,
    code: code === undefined ? undefined : codeHash(code),
    managers: sdn ? undefined : pendingManagerChange(),
    sdn: sdn?.id,
    targets: [...members, ...mountedServers()],
    checks: [],
    ports: [],
    log: [],
  });
  launchTrial(folder);
}

/** A draft that was written by hand is not converted yet, and an old one may not include the VNets. */
async function completeDraft(host: TrialHost, draft: string): Promise<string> {
  // The return to another manager restores its file as it was.
  if (pendingManagerChange()?.to === 'manager') return draft;
  const hasSdn = readApplied(host.paths.root).plan.interfaces.length > 0 || isAppliedDamaged(host.paths.root);
  const next = hasSdn ? withSdnSource(convertedText(draft)) : convertedText(draft);
  if (next !== draft) await writeSystemFile(draftPath(), next);
  return next;
}

/** Spawns the trial process in its own session, so that it survives when the daemon or a worker is killed. */
function launchTrial(folder: string): void {
  const command = ['--mount', '--propagation', 'slave', '--', process.execPath, script, folder];
  // The process uses no TLS, and parsing extra certificates can take Node.js longer than the rest of its start.
  const { NODE_EXTRA_CA_CERTS: _certificates, ...env } = process.env;
  launch('unshare', command, { log: trialFiles(folder).log, env });
}

/**
 * Recovers an orphaned trial. Called at daemon startup and periodically. If the trial process was killed,
 * starts a new process that reverts the change. A trial from before a reboot is only marked as reverted,
 * because the reboot already restored the old config.
 */
export async function adoptTrial(host: TrialHost): Promise<void> {
  const folder = trialFolder(host);
  const state = readTrial(folder);
  if (!state || isTrialFinished(state) || isTrialRunning(folder)) return;
  if (state.boot === bootId()) return launchTrial(folder);
  const line = msg`[network.restartedInTrial] the node restarted during the trial and came back with the previous configuration`;
  await writeTrial(folder, { ...state, phase: 'reverted', reason: line, log: [...state.log, line] });
}

/** Time to wait for the trial process to act on a decision. */
const decisionTimeoutMs = 15_000;

/**
 * Confirms the change if the caller's connection proves that the node is reachable. Rejects like
 * `assertNewConnection` and `decideNetworkTrial`.
 */
export async function confirmNetworkTrial(
  host: FirewallHost,
  connectedAt: number | undefined,
): Promise<void> {
  const trial = activeTrial(host);
  if (trial?.sdn)
    throw new RyokanError(
      'state',
      msg`[sdnNode.confirmsItself] an SDN change is on trial. It is confirmed automatically once all nodes have loaded it`,
    );
  if (trial?.phase === 'applying')
    throw new RyokanError(
      'state',
      msg`[network.stillLoading] the new network configuration is still being loaded. Confirm it after that`,
    );
  if (trial) await assertNewConnection(host, connectedAt, trial.loadedAt);
  await decideNetworkTrial(host, 'keep');
}

/**
 * Tells the trial process to keep or revert the change and waits for the outcome. Rejects with RyokanError
 * 'state' if there is no trial or the change cannot be kept.
 */
export async function decideNetworkTrial(host: TrialHost, decision: TrialDecision): Promise<void> {
  const folder = trialFolder(host);
  const before = activeTrial(host);
  if (!before)
    throw new RyokanError('state', msg`[network.noTrial] no network change is on trial on this node`);
  writeTrialDecision(folder, decision);
  const isCarriedOut = () => {
    const state = readTrial(folder);
    if (!state || state.phase === (decision === 'keep' ? 'kept' : 'reverted')) return true;
    if (decision === 'revert' && state.phase === 'reverting') return true;
    const refused =
      decision === 'keep' &&
      state.log
        .slice(before.log.length)
        .some((line) => line instanceof Text && line.id === 'network.trialRefused');
    if (refused || isTrialFinished(state) || state.phase === 'reverting') {
      const missing = lostTargets(state.checks).map(({ target }) => target);
      throw new RyokanError(
        'state',
        missing.length > 0
          ? msg`[network.notKept] the change was not kept, because these no longer respond: ${missing.join(', ')}`
          : msg`[network.alreadyReverted] the change has been reverted already`,
      );
    }
    return false;
  };
  if (await waitForChange(folder, isCarriedOut, { intervalMs: 100, timeoutMs: decisionTimeoutMs })) return;
  throw new RyokanError('failed', msg`[network.noAnswer] the trial of the network change did not respond`);
}

/** Time allowed for the trial process to start. If it is not running after that, it is presumed killed. */
const startTimeoutMs = 8000;

/** Calls `report` for each new line of the trial's log and resolves with the final state. */
export async function followTrial(
  host: TrialHost,
  report: (line: AnyText) => void,
  signal: AbortSignal,
): Promise<TrialState | undefined> {
  const folder = trialFolder(host);
  let reportedLines = 0;
  let lastSeenAt = performance.now();
  const follow = async () => {
    const state = readTrial(folder);
    if (isTrialRunning(folder)) lastSeenAt = performance.now();
    else if (performance.now() - lastSeenAt > startTimeoutMs) {
      lastSeenAt = performance.now();
      await adoptTrial(host);
    }
    for (const line of state?.log.slice(reportedLines) ?? []) report(line);
    reportedLines = state?.log.length ?? 0;
    return (!state || isTrialFinished(state)) && { state };
  };
  return (await waitUntil(follow, { intervalMs: 250, signal })).state;
}

const watchIntervalMs = 5000;

/** Replaces a killed trial process even if no task follows the trial anymore. Returns a function that stops watching. */
export function watchTrials(host: TrialHost, log: Logger): () => Promise<void> {
  const follow = (signal: AbortSignal) => activeTrial(host) && followTrial(host, () => {}, signal);
  return every('the supervision of the network trial', watchIntervalMs, follow, { log }).stop;
}
