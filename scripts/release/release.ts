/** Implements `./ryokan release`, which adds a tested build to a folder that any static web server can publish. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { note, Problem, parseOptions, printLine } from '@ryokan/admin/terminal.ts';
import { installedVersion } from '@ryokan/server/host/version.ts';
import { check } from '../check/check.ts';
import { buildIso, defaultIsoCache } from '../iso/iso.ts';
import { buildPackages, preparePackaging } from '../package/package.ts';
import { createScratchFolder, removeScratchFolder } from '../package/scratch-folder.ts';
import { SigningKey } from '../package/signing-key.ts';
import { shippedTinyImage } from '../package/tiny-image.ts';
import { uncommittedChanges } from '../test/changed.ts';
import { printMissingForRelease } from '../test/run-tests.ts';
import { billOfMaterials } from './bill-of-materials.ts';
import { downloadSources } from './debian-sources.ts';
import { billName } from './layout.ts';
import { addVersion, aptSourceOf, prepareSite } from './site.ts';

export interface ReleaseOptions {
  /** Ends with a slash. */
  readonly baseUrl: string;
  readonly output: string;
  readonly cache: string;
  readonly keyFile?: string | undefined;
}

export async function releaseCommand(args: string[]): Promise<number> {
  const { values } = parseOptions(args, {
    // Has no effect. The gate accepts skipped tests, unless a file skips all of them.
    'accept-skips': { type: 'boolean' },
    'base-url': { type: 'string' },
    key: { type: 'string' },
    output: { type: 'string' },
  });
  if (!values['base-url'] || !values.output)
    throw new Problem('specify the folder with --output, and its public address with --base-url', 2);
  const baseUrl = parseBaseUrl(values['base-url']);
  if (!process.env.DEBEMAIL)
    note(
      'DEBEMAIL is not set, so the packages will name no address for security reports; see docs/contributing.md',
    );
  const changes = await uncommittedChanges();
  if (changes.length > 0)
    throw new Problem(`the checkout has uncommitted changes; commit or remove them:\n${changes.join('\n')}`);
  if ((await printMissingForRelease()) > 0)
    throw new Problem(
      "this build has not passed the tests above; run 'sudo ./ryokan test gate --resume' and 'sudo ./ryokan test labs'",
    );
  if ((await check()) !== 0) throw new Problem("this build fails './ryokan check'; fix the problems above");
  const output = resolve(values.output);
  await buildRelease({ baseUrl, output, cache: defaultIsoCache, keyFile: values.key }).catch(
    (error: unknown) => {
      // A full disk or a wrong path needs no stack trace.
      throw error instanceof Error && 'syscall' in error
        ? new Problem(`could not write the release: ${error.message}`)
        : error;
    },
  );
  printLine(`publish ${output} at ${baseUrl}`);
  return 0;
}

/** The address appears in apt's configuration and in shell commands, so it must not need quoting. */
export function parseBaseUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text).href.replace(/\/*$/, '/') : '';
  if (/^https?:\/\/[\w.:[\]-]+\/[\w./~%-]*$/.test(url)) return url;
  throw new Problem(
    `'${text}' is not an HTTP address without a login, query or special characters, such as https://example.com/ryokan`,
    2,
  );
}

/** Changes the output folder only after everything has been built. An interrupted run can be repeated. */
export async function buildRelease({ baseUrl, output, cache, keyFile }: ReleaseOptions): Promise<void> {
  await preparePackaging();
  const version = installedVersion();
  mkdirSync(cache, { recursive: true, mode: 0o700 });
  const key = await SigningKey.open(keyFile);
  const work = createScratchFolder(join(cache, 'release-'));
  try {
    const site = { output, baseUrl, key };
    await prepareSite(site, version);
    const debs = await buildPackages(work, key);
    const { image, base } = await buildIso({
      packages: work,
      output: work,
      cache,
      aptSource: aptSourceOf(site),
    });
    note('listing the components and their licenses');
    const tiny = shippedTinyImage(join(work, 'source/files/ryokan'));
    writeFileSync(join(work, billName), await billOfMaterials(version, base, tiny, work));
    const sourceCode = await downloadSources(base, tiny, cache, work);
    note(`writing ${output}`);
    await addVersion(site, { version, downloads: [image, join(work, billName)], debs, sourceCode });
  } finally {
    removeScratchFolder(work);
    await key.close();
  }
}
