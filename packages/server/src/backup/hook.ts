/** The hook script of a backup run: `<phase> [<mode> <vmid>]`, and what there is to know in its environment. */
import type { GuestServices } from '../guests/core/guest-services.ts';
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
  readonly type: 'qemu' | 'lxc';
  readonly vmid: number;
  readonly name: string;
  /** Path of the archive, once it has one. */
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
    // An interrupted run has something to say to its script, too.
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
