/** Runs ifupdown2's own syntax check on a config without loading it. */

import { msg, type Text } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { InterfacesFile } from '../interfaces-file.ts';
import { namesInSdnFile } from '../sdn/runtime/host-facts.ts';
import { withoutHarmlessErrors } from '../sdn/runtime/reload.ts';
import { convertedText } from './conversion.ts';
import { includedFiles } from './included-files.ts';

/** Exit code of ifupdown2 when another instance is running. */
export const ifupdownBusyExitCode = 89;

const isHarmlessInSdn = (error: string): boolean =>
  withoutHarmlessErrors(`error: ${error}`) === '' && namesInSdnFile().includes(error.split(':')[0] ?? '');

let last: { readonly text: string; readonly complaint: Text | undefined } | undefined;

/**
 * Returns ifupdown2's error message, or undefined if it accepts the file. The check takes half a second, so
 * the result for the last files is cached. Warnings are ignored, because even the common `bridge-ports none`
 * causes one. `text` is the content of the file at `path`, and is checked as it would be after its conversion.
 */
export async function checkInterfacesSyntax(path: string, text: string): Promise<Text | undefined> {
  const allText = [text, ...includedFiles(InterfacesFile.parse(text)).values()].join('\0');
  if (last?.text === allText) return last.complaint;
  const input = convertedText(text);
  const command = ['--all', '--syntax-check', '--interfaces', input === text ? path : '-'];
  const { stderr, code } = await run('ifup', command, {
    ...(input === text ? {} : { input }),
    timeout: 60_000,
    okCodes: [0, 1, ifupdownBusyExitCode],
  });
  if (code === ifupdownBusyExitCode) return undefined;
  const errors = [...stderr.matchAll(/^error: *(.+)/gm)]
    .map(([, line = '']) => line)
    // Only an included file can still have this method. ifupdown2 continues, and `problemsOf` warns about it.
    .filter((line) => !line.endsWith("unsupported address method 'auto'"))
    .filter((line) => !isHarmlessInSdn(line));
  const complaint =
    errors.length === 0
      ? undefined
      : msg`[network.syntax] ifupdown2 does not accept the configuration: ${errors.slice(0, 3).join('; ')}`;
  last = { text: allText, complaint };
  return complaint;
}
