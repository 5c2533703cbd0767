/**
 * Runs the hook script of a backup job with the arguments `<phase> [<mode> <vmid>]`. Further details are
 * passed in environment variables.
 */

import type { GuestServices } from '../guests/core/guest-services.ts';
import type { GuestType } from '../guests/core/guest-store.ts';
import { runApprovedScript } from '../guests/core/hookscript.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { BackupSettings } from './options.ts';

export type HookPhase =
  | `job-${'init' | 'start' | 'end' | 'abort'}`
  | `backup-${'start' | 'end' | 'abort'}`
  | 'pre-stop'
  | 'pre-restart'
  | 'post-restart'
  | 'log-end';

export interface HookGuest {
  readonly type: GuestType;
  readonly vmid: number;
  readonly name: string;
  /** Path of the archive, once it is known. */
  readonly target?: string | undefined;
  readonly log?: string | undefined;
}

/** Rejects when the script fails. */
export type Hook = (phase: HookPhase, guest?: HookGuest) => Promise<void>;

export function hookOf(services: GuestServices, settings: BackupSettings, task: TaskContext): Hook {
  const { script, storage, mode } = settings;
  if (script === undefined) return async () => {};
  return async (phase, guest) => {
    const env = { STOREID: storage, ...(guest ? variablesOf(guest) : {}) };
    const args = guest ? [phase, mode, String(guest.vmid)] : [phase];
    // Omit the abort signal, because the script must also run for an aborted job.
    const log = { log: task.log, warn: task.warn };
    await runApprovedScript(services, script, args, env, log);
  };
}

const variablesOf = ({ type, name, target, log }: HookGuest): Record<string, string> => ({
  VMTYPE: type,
  HOSTNAME: name,
  ...(target === undefined ? {} : { TARGET: target }),
  ...(log === undefined ? {} : { LOGFILE: log }),
});
