/** What ifupdown2 itself finds wrong with a configuration, without loading it. */
import { msg, type Text } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';

/** Exit code of ifupdown2 while another call of it is at work. */
export const busy = 89;

let last: { readonly text: string; readonly complaint: Text | undefined } | undefined;

/**
 * Undefined when it accepts the file. It needs half a second, so it is asked once for each `text`. Its warnings are no complaint:
 * `bridge-ports none`, which everybody writes, is one of them.
 */
export async function syntaxComplaint(path: string, text: string): Promise<Text | undefined> {
  if (last?.text === text) return last.complaint;
  const command = ['--all', '--syntax-check', '--interfaces', path];
  const { stderr, code } = await run('ifup', command, { timeout: 60_000, okCodes: [0, 1, busy] });
  if (code === busy) return undefined;
  const errors = [...stderr.matchAll(/^error: *(.+)/gm)].map(([, line = '']) => line);
  const complaint =
    errors.length === 0
      ? undefined
      : msg('network.syntax')`ifupdown2 does not accept the configuration: ${errors.slice(0, 3).join(' ')}`;
  last = { text, complaint };
  return complaint;
}
