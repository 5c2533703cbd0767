/** Runs ifupdown2's own syntax check on a config without loading it. */
import { msg, type Text } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';

/** Exit code of ifupdown2 when another instance is running. */
export const ifupdownBusyExitCode = 89;

let last: { readonly text: string; readonly complaint: Text | undefined } | undefined;

/**
 * Returns ifupdown2's error message, or undefined if it accepts the file. The check takes half a second, so
 * the result for the last `text` is cached. Warnings are ignored, because even the common `bridge-ports none`
 * causes one.
 */
export async function checkInterfacesSyntax(path: string, text: string): Promise<Text | undefined> {
  if (last?.text === text) return last.complaint;
  const command = ['--all', '--syntax-check', '--interfaces', path];
  const { stderr, code } = await run('ifup', command, {
    timeout: 60_000,
    okCodes: [0, 1, ifupdownBusyExitCode],
  });
  if (code === ifupdownBusyExitCode) return undefined;
  const errors = [...stderr.matchAll(/^error: *(.+)/gm)].map(([, line = '']) => line);
  const complaint =
    errors.length === 0
      ? undefined
      : msg('network.syntax')`ifupdown2 does not accept the configuration: ${errors.slice(0, 3).join(' ')}`;
  last = { text, complaint };
  return complaint;
}
