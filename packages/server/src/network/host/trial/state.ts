/**
 * On-disk state of a host network trial, stored in DATA/network-trial. The trial process writes the state.
 * The daemon and workers read it and write the user's decision next to it. Times are in seconds since boot,
 * so that clock adjustments cannot shorten or extend the trial.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type AnyText, reviveTexts } from '@ryokan/api/text.ts';
import { readTextIfPresent, writeFileAtomic } from '../../../host/files.ts';
import { readPidFile } from '../../../host/process/pidfile.ts';
import { uptime } from '../../../host/process/procfs.ts';
import type { GuestPort } from '../guest-ports.ts';
import type { ManagerChange } from '../migration/migration.ts';
import type { ReachCheck, ReachTarget } from './reach.ts';

export type TrialPhase = 'applying' | 'waiting' | 'keeping' | 'kept' | 'reverting' | 'reverted' | 'failed';

export interface TrialState {
  readonly phase: TrialPhase;
  /** ID of the boot in which the trial started. After a reboot there is nothing to revert. */
  readonly boot: string;
  /** Trial duration, from the first change to the start of the revert. */
  readonly seconds: number;
  /** Time at which the revert starts, in seconds since boot. 0 before the first change. */
  readonly deadline: number;
  /** Time at which the new config finished loading, in seconds since boot. */
  readonly loadedAt?: number;
  /** The user who applied the change. */
  readonly user: string;
  /**
   * SHA-256 hash of the confirmation code. If there is no code, the user's next API requests confirm the
   * change.
   */
  readonly code?: string | undefined;
  /** Set if the trial migrates the host from another network manager to ifupdown2, or back. */
  readonly managers?: ManagerChange | undefined;
  /** Set if the trial loads an SDN plan. Identifies the apply, which alone may confirm the trial. */
  readonly sdn?: string | undefined;
  readonly targets: readonly ReachTarget[];
  readonly checks: readonly ReachCheck[];
  /** Time of `checks`, in seconds since boot. */
  readonly checkedAt?: number;
  readonly ports: readonly GuestPort[];
  readonly log: readonly AnyText[];
  /** Reason for the revert. */
  readonly reason?: AnyText;
}

/**
 * Seconds from the first change to the start of the revert. This leaves time for the revert to finish within
 * the promised 60 seconds.
 */
export const trialSeconds = 45;

interface TrialHost {
  readonly paths: { readonly root: string };
}

export const trialFolder = ({ paths }: TrialHost): string => join(paths.root, 'network-trial');

export const bootId = (): string => readTextIfPresent('/proc/sys/kernel/random/boot_id')?.trim() ?? '';

export const trialFiles = (folder: string) => ({
  state: join(folder, 'state.json'),
  /**
   * `next` is the config to try. `old` is the active config, plus the options that keep guest ports attached.
   */
  next: join(folder, 'interfaces.new'),
  old: join(folder, 'interfaces.old'),
  answer: join(folder, 'answer'),
  pid: join(folder, 'pid'),
  log: join(folder, 'process.log'),
});

export function readTrial(folder: string): TrialState | undefined {
  const text = readTextIfPresent(trialFiles(folder).state);
  return text === undefined ? undefined : (reviveTexts(JSON.parse(text)) as TrialState);
}

export const writeTrial = (folder: string, state: TrialState): Promise<void> =>
  writeFileAtomic(trialFiles(folder).state, `${JSON.stringify(state, null, 1)}\n`, { mode: 0o600 });

const final: ReadonlySet<TrialPhase> = new Set(['kept', 'reverted', 'failed']);
export const isTrialFinished = ({ phase }: TrialState): boolean => final.has(phase);

/** Returns true if the trial process is alive. */
export const isTrialRunning = (folder: string): boolean => readPidFile(trialFiles(folder).pid) !== undefined;

export const remainingSeconds = ({ deadline }: TrialState): number =>
  Math.max(0, Math.ceil(deadline - uptime()));

/** Removes the files of the previous trial. */
export function emptyTrialFolder(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
}

export type TrialDecision = 'keep' | 'revert';

export const writeTrialDecision = (folder: string, answer: TrialDecision): void => {
  // The trial process would take a file that is still empty for a revert.
  const path = trialFiles(folder).answer;
  writeFileSync(`${path}.${process.pid}`, answer);
  renameSync(`${path}.${process.pid}`, path);
};

/** Reads the pending decision and deletes it, so that it is handled only once. */
export function takeTrialDecision(folder: string): TrialDecision | undefined {
  const { answer } = trialFiles(folder);
  const text = readTextIfPresent(answer);
  if (text === undefined) return undefined;
  rmSync(answer, { force: true });
  return text === 'keep' ? 'keep' : 'revert';
}

export const codeHash = (code: string): string => createHash('sha256').update(code).digest('hex');

export const matchesConfirmationCode = ({ code }: TrialState, given: string): boolean =>
  code !== undefined && timingSafeEqual(Buffer.from(code), Buffer.from(codeHash(given)));
