/** Runs shell scripts in a stack. Compose reads any file that a project names, so it never runs on the node. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { stackScript } from '@ryokan/api/schema/images/stack.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Deadline, deadline } from '../../util/deadline.ts';
import { printable } from '../../util/text/printable.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { type GuestFile, putFilesInGuest } from '../exec/files.ts';
import { type GuestRunOptions, type GuestRunResult, runInGuest } from '../exec/run.ts';

/** A stack on this node, and the signal of the work on it. */
export interface Stack {
  readonly services: GuestServices;
  readonly vmid: number;
  readonly signal?: AbortSignal | undefined;
}

const commandTimeout = deadline(120_000, 'load');

const longCommandTimeout = deadline(6 * 3_600_000, 'fixed');
const serviceTimeout = deadline(900_000, 'load');

/** For pulls, builds and copies, which can have any size. */
export const forTransfers = { timeout: longCommandTimeout } as const;
/** For commands that stop services, each of which can have a grace period. */
export const forServices = { timeout: serviceTimeout } as const;

/** Each command has a time limit, because the way back cannot be canceled. */
type ScriptOptions = Omit<GuestRunOptions, 'timeout' | 'signal'> & { readonly timeout?: number | Deadline };

export const isStack = (properties: ConfigProperties): boolean => properties.stack === '1';

/** Also resolves if the script fails. */
export const tryScript = (
  { services, vmid, signal }: Stack,
  script: string,
  args: readonly string[] = [],
  options: ScriptOptions = {},
): Promise<GuestRunResult> =>
  runInGuest(services, vmid, stackScript(script, args), { timeout: commandTimeout, signal, ...options });

/** Returns the standard output. Use it only for Docker's own programs, whose errors may appear in a task log. */
export async function runScript(...call: Parameters<typeof tryScript>): Promise<string> {
  const { code, stdout, stderr } = await tryScript(...call);
  if (code === 0) return stdout;
  throw new RyokanError(
    'failed',
    msg`[stack.commandFailed] a command failed in guest ${call[0].vmid}: ${errorSummary(stderr) || code}`,
  );
}

export const putFiles = (
  { services, vmid, signal }: Stack,
  folder: string,
  files: readonly GuestFile[],
): Promise<void> => putFilesInGuest(services, vmid, folder, files, { signal, timeout: commandTimeout });

/** Returns the last lines of an error output, without warnings, progress and the text that Compose quotes from `.env`. */
export function errorSummary(stderr: string): string {
  const lines = stderr
    .split('\n')
    .map((line) => line.trim().replace(/(in variable name|unterminated quoted value) .*/, '$1'))
    .filter(
      (line) =>
        line !== '' && !/level=warning|^(?:Container|Network|Volume) .*(?:ing|ed|Healthy)$/.test(line),
    );
  return printable(lines.slice(-3).join(' '), 600);
}
