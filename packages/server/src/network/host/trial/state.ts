/**
 * A change of the host's network on trial, as it stands on disk below DATA/network-trial. The trial process writes the
 * state; daemon and workers read it and leave their answer beside it. Times are seconds since boot: a clock that is set
 * meanwhile must not shorten or stretch the trial.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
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
  /** Of the boot in which it began: after another one there is nothing to revert. */
  readonly boot: string;
  /** From the first change until the revert begins. */
  readonly seconds: number;
  /** Seconds since boot at which the old configuration comes back; 0 before the first change. */
  readonly deadline: number;
  /** Seconds since boot at which the new configuration was in effect. */
  readonly loadedAt?: number;
  /** The user who applied the change. */
  readonly user: string;
  /** SHA-256 of the confirmation code; without one the caller's next queries confirm. */
  readonly code?: string | undefined;
  /** The host changes from another network manager to ifupdown2, or back. */
  readonly managers?: ManagerChange | undefined;
  readonly targets: readonly ReachTarget[];
  readonly checks: readonly ReachCheck[];
  readonly ports: readonly GuestPort[];
  readonly log: readonly AnyText[];
  /** Why it is reverted. */
  readonly reason?: AnyText;
}

/** Seconds from the first change until the revert begins; the revert itself needs some, and 60 are promised. */
export const trialSeconds = 45;

interface TrialHost {
  readonly paths: { readonly root: string };
}

export const trialFolder = ({ paths }: TrialHost): string => join(paths.root, 'network-trial');

export const bootId = (): string => readTextIfPresent('/proc/sys/kernel/random/boot_id')?.trim() ?? '';

export const trialFiles = (folder: string) => ({
  state: join(folder, 'state.json'),
  /** The configuration to try, and the one in effect with what keeps guests connected. */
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
export const isOver = ({ phase }: TrialState): boolean => final.has(phase);

/** Its process lives. */
export const isTrialRunning = (folder: string): boolean => readPidFile(trialFiles(folder).pid) !== undefined;

export const remainingSeconds = ({ deadline }: TrialState): number =>
  Math.max(0, Math.ceil(deadline - uptime()));

/** Removes what an earlier trial has left. */
export function emptyTrialFolder(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
}

export type Answer = 'keep' | 'revert';

export const giveAnswer = (folder: string, answer: Answer): void =>
  writeFileSync(trialFiles(folder).answer, answer);

/** Each answer counts once. */
export function takeAnswer(folder: string): Answer | undefined {
  const { answer } = trialFiles(folder);
  const text = readTextIfPresent(answer);
  if (text === undefined) return undefined;
  rmSync(answer, { force: true });
  return text === 'keep' ? 'keep' : 'revert';
}

export const codeHash = (code: string): string => createHash('sha256').update(code).digest('hex');

export const isCode = ({ code }: TrialState, given: string): boolean =>
  code !== undefined && timingSafeEqual(Buffer.from(code), Buffer.from(codeHash(given)));
