/** Adds a version to a release folder: its downloads, its packages, the manual and the download pages. */
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { filesBelow, writeManual } from '../build/build.ts';
import { inProject } from '../checkout.ts';
import { aptSource, keyringName, publish } from '../package/repository.ts';
import { createScratchFolder, removeScratchFolder } from '../package/scratch-folder.ts';
import type { SigningKey } from '../package/signing-key.ts';
import { downloadPage, downloadPageNames } from './download-page.ts';
import {
  aptFolder,
  checksumsName,
  manualFolder,
  signatureName,
  sourceCodeFolder,
  sourceCodeListName,
  sourceName,
} from './layout.ts';

export interface ReleaseSite {
  readonly output: string;
  /** Ends with a slash. */
  readonly baseUrl: string;
  readonly key: SigningKey;
}

interface Build {
  readonly version: string;
  /** The files for the folder of the version. */
  readonly downloads: readonly string[];
  readonly debs: readonly string[];
  /** The files of the source packages. */
  readonly sourceCode: readonly string[];
}

const stagingPrefix = '.partial';
const assets = ['favicon.svg', 'theme.js'];
const pageNames = [manualFolder, ...assets, ...Object.values(downloadPageNames)];

export const aptSourceOf = ({ baseUrl }: ReleaseSite): string => aptSource(`${baseUrl}${aptFolder}`);

/** Creates the folder, and throws if it cannot take `version`. */
export async function prepareSite(site: ReleaseSite, version: string): Promise<void> {
  const { output, key } = site;
  // The web server runs as another user.
  process.umask(0o022);
  mkdirSync(output, { recursive: true });
  if (existsSync(join(output, version)))
    throw new Problem(`${output} already has version ${version}; a released version must not change`);
  const repository = join(output, aptFolder);
  const keyring = join(repository, keyringName);
  if (existsSync(keyring) && !(await key.isInKeyring(keyring)))
    throw new Problem(
      `${repository} is signed with another key, and nodes would reject their updates; pass that key with --key`,
    );
  const source = readTextIfPresent(join(repository, sourceName));
  const taken = pageNames.filter((name) => existsSync(join(output, name)));
  if (source === undefined && taken.length > 0)
    throw new Problem(
      `${output} is not a release folder, and its ${taken.join(', ')} would be replaced; choose another folder`,
    );
  if (source !== undefined && source !== aptSourceOf(site))
    note(
      `the base URL has changed; existing nodes still get their updates from ${/^URIs: (.*)/m.exec(source)?.[1]}`,
    );
  for (const name of readdirSync(output))
    if (name.startsWith(stagingPrefix)) rmSync(join(output, name), { recursive: true });
}

/** Writes all new files to a staging folder first, so that a full disk or an interruption changes nothing. */
export async function addVersion(
  site: ReleaseSite,
  { version, downloads, debs, sourceCode }: Build,
): Promise<void> {
  const { output, key } = site;
  const staging = createScratchFolder(join(output, stagingPrefix));
  try {
    const list = await stageSourceCode(staging, output, sourceCode);
    await writeDownloads(join(staging, version), [...downloads, list], key);
    await publish(join(staging, aptFolder), debs, key, join(output, aptFolder));
    writeFileSync(join(staging, aptFolder, sourceName), aptSourceOf(site));
    const earlier = readdirSync(output).filter((name) => /^\d[\w.~]*\+/.test(name));
    await writePages(staging, site, await newestFirst([version, ...earlier]));
    await run('sync', filesBelow(staging));
    moveIntoPlace(staging, output, version);
  } finally {
    removeScratchFolder(staging);
  }
}

/** The folder of the version comes last, because a release can be repeated until that folder exists. */
function moveIntoPlace(staging: string, output: string, version: string): void {
  const isSignedIndex = (path: string) => Number(basename(path) === 'InRelease');
  const sharedFiles = [sourceCodeFolder, aptFolder]
    .flatMap((name) => filesBelow(join(staging, name)))
    .map((path) => relative(staging, path))
    .sort((a, b) => isSignedIndex(a) - isSignedIndex(b));
  for (const path of sharedFiles) mkdirSync(dirname(join(output, path)), { recursive: true });
  for (const path of [...sharedFiles, ...pageNames, version]) {
    if (path === manualFolder) rmSync(join(output, path), { recursive: true, force: true });
    renameSync(join(staging, path), join(output, path));
  }
}

/** A plain copy keeps the mode of its source, which depends on the umask of the checkout. */
function copyPublicFile(file: string, folder: string): void {
  copyFileSync(file, join(folder, basename(file)));
  chmodSync(join(folder, basename(file)), 0o644);
}

/** Stages the files that no earlier version has published. Returns the path of a list of all files. */
async function stageSourceCode(staging: string, output: string, files: readonly string[]): Promise<string> {
  mkdirSync(join(staging, sourceCodeFolder));
  let checksums = '';
  for (const file of files) {
    if (!existsSync(join(output, sourceCodeFolder, basename(file))))
      copyPublicFile(file, join(staging, sourceCodeFolder));
    checksums += (await run('sha256sum', [basename(file)], { cwd: dirname(file) })).stdout;
  }
  const list = join(staging, sourceCodeListName);
  writeFileSync(list, checksums);
  return list;
}

async function writeDownloads(folder: string, files: readonly string[], key: SigningKey): Promise<void> {
  mkdirSync(folder);
  for (const file of files) copyPublicFile(file, folder);
  const { stdout } = await run('sha256sum', readdirSync(folder).sort(), { cwd: folder });
  writeFileSync(join(folder, checksumsName), stdout);
  await key.signDetached(join(folder, checksumsName), join(folder, signatureName));
}

/** `sort` follows Debian's order, in which 0.3.0~rc1 comes before 0.3.0. */
async function newestFirst(versions: readonly string[]): Promise<string[]> {
  const { stdout } = await run('sort', ['--version-sort', '--reverse'], { input: versions.join('\n') });
  return stdout.trim().split('\n');
}

async function writePages(
  folder: string,
  { baseUrl, key }: ReleaseSite,
  versions: readonly string[],
): Promise<void> {
  await writeManual(join(folder, manualFolder), { root: '../', manual: '', home: 'download' });
  for (const name of assets) copyPublicFile(inProject('packages/web/public', name), folder);
  const facts = { baseUrl, versions, fingerprint: await key.fingerprint() };
  for (const language of ['en', 'ja'] as const)
    writeFileSync(join(folder, downloadPageNames[language]), downloadPage(language, facts));
}
