/** Writes the downloads, the manual and the download pages of a release folder. */
import { copyFileSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { writeManual } from '../build/build.ts';
import { inProject } from '../checkout.ts';
import type { SigningKey } from '../package/signing-key.ts';
import { downloadPage, downloadPageNames } from './download-page.ts';
import { checksumsName, manualFolder, signatureName } from './layout.ts';

/** Creates the folder of a version, with `files` and their signed checksums. It appears only when it is complete. */
export async function addVersion(
  output: string,
  version: string,
  files: readonly string[],
  key: SigningKey,
): Promise<void> {
  const partial = join(output, '.partial');
  rmSync(partial, { recursive: true, force: true });
  mkdirSync(partial, { recursive: true });
  for (const file of files) copyFileSync(file, join(partial, basename(file)));
  const { stdout } = await run('sha256sum', readdirSync(partial).sort(), { cwd: partial });
  writeFileSync(join(partial, checksumsName), stdout);
  await key.signDetached(join(partial, checksumsName), join(partial, signatureName));
  renameSync(partial, join(output, version));
}

export async function writePages(output: string, baseUrl: string, key: SigningKey): Promise<void> {
  await writeManual(join(output, manualFolder), { root: '../', manual: '', home: 'download' });
  for (const name of ['favicon.svg', 'theme.js'])
    copyFileSync(inProject('packages/web/public', name), join(output, name));
  const versions = readdirSync(output)
    .filter((name) => /^\d[\w.~]*\+/.test(name))
    .sort((a, b) => b.localeCompare(a, 'en', { numeric: true }));
  const facts = { baseUrl, versions, fingerprint: await key.fingerprint() };
  for (const language of ['en', 'ja'] as const)
    writeFileSync(join(output, downloadPageNames[language]), downloadPage(language, facts));
}
