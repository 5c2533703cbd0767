/** Gets the first-boot script. This happens before the first write, so that a missing script erases nothing. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Answer } from '../answer/answer.ts';
import type { LiveSystem } from '../run/live-system.ts';
import { fetchWithRetries } from './http.ts';
import { isoFiles } from './settings.ts';

/** Returns why Linux could not run the file, as the rest of a sentence. A login page is a typical case. */
export function scriptProblem(script: Buffer): string | undefined {
  const [firstLine = ''] = script.toString('latin1', 0, 256).split('\n');
  if (firstLine.startsWith('\x7fELF')) return undefined;
  if (!firstLine.startsWith('#!')) return 'cannot be run; it must start with a line such as #!/bin/sh';
  return firstLine.endsWith('\r') ? 'has Windows line endings; convert them to LF' : undefined;
}

export async function fetchFirstBootScript(
  { source, url = '', 'cert-fingerprint': fingerprint }: NonNullable<Answer['first-boot']>,
  system: LiveSystem,
): Promise<Buffer> {
  const path = join(system.mediumFolder, isoFiles.firstBoot);
  if (source === 'from-iso' && !existsSync(path))
    throw new Error("the ISO has no first-boot script. Add it with 'prepare-iso --on-first-boot'");
  const script = await (source === 'from-iso'
    ? readFile(path)
    : fetchWithRetries({ url, fingerprint }, system));
  const problem = scriptProblem(script);
  if (problem) throw new Error(`the first-boot script ${problem}`);
  return script;
}
