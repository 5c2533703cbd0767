/** Lists, adds, enables and disables the apt repositories of the machine. */

import { createHash } from 'node:crypto';
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { digestMismatch, messageOf, ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeAptRepositories } from '@ryokan/api/methods/node/repositories.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import { ensureDir, readDirOrEmpty, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { hideCredentials } from '../../util/url-credentials.ts';
import { sourceProblems } from './source-check.ts';
import { parseSourceFile, type Repository, type SourceEntry } from './source-files.ts';

type Listing = ResultOf<typeof nodeAptRepositories>;

interface SourceFile {
  readonly path: string;
  readonly type: Repository['FileType'];
  readonly text: string;
  readonly entries: readonly SourceEntry[];
  readonly error?: string;
}

/** `suffix` follows the code name of the release in the suite. */
const standardRepositories = [
  { handle: 'debian', name: 'Debian', suffix: '', component: 'main' },
  { handle: 'debian-security', name: 'Debian Security', suffix: '-security', component: 'main' },
  { handle: 'debian-updates', name: 'Debian Updates', suffix: '-updates', component: 'main' },
  { handle: 'debian-backports', name: 'Debian Backports', suffix: '-backports', component: 'main' },
  { handle: 'debian-contrib', name: 'Debian contrib (ZFS)', suffix: '', component: 'contrib' },
  { handle: 'debian-firmware', name: 'Debian non-free-firmware', suffix: '', component: 'non-free-firmware' },
  {
    handle: 'debian-security-contrib',
    name: 'Debian Security for contrib',
    suffix: '-security',
    component: 'contrib',
  },
  {
    handle: 'debian-security-firmware',
    name: 'Debian Security for non-free-firmware',
    suffix: '-security',
    component: 'non-free-firmware',
  },
] as const;
type Standard = (typeof standardRepositories)[number];

const releases = ['buster', 'bullseye', 'bookworm', 'trixie', 'forky', 'duke'];
const movingSuites = ['oldoldstable', 'oldstable', 'stable', 'testing', 'unstable', 'sid', 'experimental'];

const signingKeys = ({ Options }: Repository) =>
  Options?.find(({ Key }) => Key.toLowerCase() === 'signed-by')?.Values;

/** Mirrors have any host name, but keep the folder name of the archive. Vendors use it too, with their own key. */
function isDebianMirror(repository: Repository): boolean {
  const hasDebianKey = signingKeys(repository)?.some((key) => /\/debian[^/]*$/.test(key)) ?? true;
  return repository.URIs.some(
    (uri) =>
      /\.debian\.org(?:\/|$)/.test(uri) ||
      (hasDebianKey && /\/debian(?:-security)?(?:\.list|\/)?$/.test(uri)),
  );
}

const sha256 = (text: string): Buffer => createHash('sha256').update(text).digest();

export class Repositories {
  constructor(private readonly root = '/') {}

  list(): Listing {
    const files = this.read();
    const codename = this.codename();
    return {
      digest: digestOf(files),
      files: files
        .filter(({ error }) => error === undefined)
        .map(({ path, type, text }) => {
          const shown = hideCredentials(text);
          const repositories = parseSourceFile(type, shown).map(({ repository }) => repository);
          return { path, 'file-type': type, digest: [...sha256(shown)], repositories };
        }),
      errors: files.flatMap(({ path, error }) => (error === undefined ? [] : [{ path, error }])),
      infos: files.flatMap(({ path, entries }) =>
        entries.flatMap(({ repository }, index) =>
          infosOf(repository, codename).map((info) => ({ path, index: String(index), ...info })),
        ),
      ),
      'standard-repos': standardRepositories.map((standard) => {
        const status = findStandard(files, standard, codename)?.entry.repository.Enabled;
        return { handle: standard.handle, name: standard.name, ...(status === undefined ? {} : { status }) };
      }),
    };
  }

  /** Like `list`, with the errors that only apt finds. Their files stay listed, so that the entry can be disabled. */
  async listChecked(): Promise<Listing> {
    const listing = this.list();
    const folder = join(this.root, 'etc/apt');
    const problems = await sourceProblems(folder, this.read()).catch((error: unknown) => [
      { path: folder, reason: messageOf(error) },
    ]);
    const errors = problems.map(({ path, reason }) => ({ path, error: String(reason) }));
    return { ...listing, errors: [...listing.errors, ...errors] };
  }

  async add(handle: string, digest?: string): Promise<void> {
    const standard = standardRepositories.find((candidate) => candidate.handle === handle);
    if (!standard) {
      const handles = standardRepositories.map((candidate) => candidate.handle).join(', ');
      throw new ParameterError({
        handle: msg`[updates.unknownHandle] unknown repository. Use one of: ${handles}`,
      });
    }
    const files = this.readUnchanged(digest);
    const codename = this.codename();
    if (!codename)
      throw new RyokanError(
        'unsupported',
        msg`[updates.notDebian] the machine does not run a release of Debian. Edit the files in /etc/apt yourself`,
      );
    const path = join(this.root, 'etc/apt/sources.list.d', `${handle}.sources`);
    const found = findStandard(files, standard, codename);
    if (found) return this.writeChecked(found.path, found.entry.withEnabled(true));
    // Appending keeps the file's other entries, also if it is damaged.
    const before = readTextIfPresent(path)?.trimEnd();
    await this.writeChecked(path, `${before ? `${before}\n\n` : ''}${stanzaOf(standard, codename, files)}`);
  }

  /** Only a file that `list` reports can be changed. */
  async change(path: string, index: number, enabled: boolean | undefined, digest?: string): Promise<void> {
    const entry = this.readUnchanged(digest).find((file) => file.path === path)?.entries[index];
    if (!entry)
      throw new RyokanError(
        'not-found',
        msg`[updates.noRepository] there is no repository at index ${index} of '${path}'`,
      );
    if (enabled) await this.writeChecked(path, entry.withEnabled(true));
    else if (enabled === false) await write(path, entry.withEnabled(false));
  }

  /**
   * Returns whether apt gets the security updates of the installed release. `listsFolder` alone does not show
   * that, because it keeps the lists of a disabled repository until the next refresh.
   */
  hasSecuritySource(listsFolder: string): boolean {
    const codename = this.codename();
    const enabled = this.read()
      .flatMap(({ entries }) => entries.map(({ repository }) => repository))
      .filter(({ Enabled, Types }) => Enabled && Types.includes('deb'))
      .filter(hasMainArchive);
    const suites = enabled.flatMap(({ Suites }) => Suites);
    return readDirOrEmpty(listsFolder)
      .filter((name) => suites.some((suite) => isReleaseFileOf(suite, name)))
      .some((name) => isSecurityRelease(readTextIfPresent(join(listsFolder, name)) ?? '', codename));
  }

  /** A file that already has a problem does not block the change. */
  private async writeChecked(path: string, text: string): Promise<void> {
    const folder = join(this.root, 'etc/apt');
    const files = this.read();
    const faulty = [...files.filter(({ error }) => error), ...(await sourceProblems(folder, files))];
    const changed = [...files.filter((file) => file.path !== path), { path, text }];
    const added = (await sourceProblems(folder, changed)).find(
      (problem) => !faulty.some((file) => file.path === problem.path),
    );
    if (added)
      throw new RyokanError(
        'state',
        msg`[updates.sourcesRejected] the repository was not changed, because apt could not use it: ${added.reason}. Correct the file first`,
      );
    await write(path, text);
  }

  private readUnchanged(digest: string | undefined): SourceFile[] {
    const files = this.read();
    if (digest !== undefined && digest !== digestOf(files)) throw digestMismatch();
    return files;
  }

  private read(): SourceFile[] {
    const main = join(this.root, 'etc/apt/sources.list');
    // apt ignores files with other names.
    const parts = readDirOrEmpty(`${main}.d`).filter((name) =>
      /^[\w:-][\w.:-]*\.(?:list|sources)$/.test(name),
    );
    const paths = [
      ...(existsSync(main) ? [main] : []),
      ...parts.sort().map((name) => join(`${main}.d`, name)),
    ];
    return paths.map((path) => {
      const type = path.endsWith('.list') ? 'list' : 'sources';
      try {
        const text = readFileSync(path, 'utf8');
        return { path, type, text, entries: parseSourceFile(type, text) };
      } catch (error) {
        return { path, type, text: '', entries: [], error: messageOf(error) };
      }
    });
  }

  /** Returns the code name of the installed Debian release, or undefined on another system. */
  private codename(): string | undefined {
    const text = readTextIfPresent(join(this.root, 'etc/os-release')) ?? '';
    return /^ID=debian$/m.test(text) ? /^VERSION_CODENAME=(\w+)$/m.exec(text)?.[1] : undefined;
  }
}

/** An entry with only Debian's optional components brings no updates for the base system. */
const hasMainArchive = ({ Components = [] }: Repository): boolean =>
  Components.length === 0 || Components.some((name) => !/(?:^|\/)(?:contrib|non-free[\w-]*)$/.test(name));

/** apt names a list after its URL, with `_` for `/` and some characters percent-encoded. */
function isReleaseFileOf(suite: string, fileName: string): boolean {
  const path = fileName
    .replaceAll('_', '/')
    .replace(/%([\da-f]{2})/gi, (_match, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  const folder = /^(.*\/)(?:In)?Release$/.exec(path)?.[1];
  // A suite that ends with a slash is the folder of a flat repository.
  return folder?.endsWith(suite.endsWith('/') ? suite : `/dists/${suite}/`) ?? false;
}

function isSecurityRelease(text: string, codename: string | undefined): boolean {
  const release = /^Codename: ([a-z]+)/m.exec(text)?.[1] ?? '';
  const isForOtherRelease = codename !== undefined && releases.includes(release) && release !== codename;
  return !isForOtherRelease && /^(?:Label|Suite|Codename): .*-security\b/im.test(text);
}

/** Auditors can read the digest, so it must not allow guessing a password. */
const digestOf = (files: readonly SourceFile[]): string =>
  sha256(JSON.stringify(files.map(({ path, text }) => [path, hideCredentials(text)]))).toString('hex');

/** Prefers an enabled entry. */
function findStandard(files: readonly SourceFile[], { suffix, component }: Standard, codename = '') {
  const found = files
    .flatMap(({ path, entries }) => entries.map((entry) => ({ path, entry })))
    .filter(({ entry: { repository } }) => {
      const { Types, Suites, Components = [] } = repository;
      const hasSuite = Suites.includes(`${codename}${suffix}`) || Suites.includes(`stable${suffix}`);
      return (
        Types.includes('deb') && isDebianMirror(repository) && hasSuite && Components.includes(component)
      );
    });
  return found.find(({ entry }) => entry.repository.Enabled) ?? found[0];
}

/** apt rejects all sources if two entries of the same archive and suite name different keys. */
function stanzaOf({ suffix, component }: Standard, codename: string, files: readonly SourceFile[]): string {
  const archive = `deb.debian.org/debian${suffix === '-security' ? suffix : ''}`;
  const suite = `${codename}${suffix}`;
  const siblings = files
    .flatMap(({ entries }) => entries.map(({ repository }) => repository))
    .filter(({ URIs }) => URIs.some((uri) => uri.replace(/^\w+:\/\/|\/$/g, '') === archive))
    .filter(({ Suites }) => Suites.includes(suite));
  const sibling = siblings.find(({ Enabled }) => Enabled) ?? siblings[0];
  const keys = sibling ? signingKeys(sibling) : ['/usr/share/keyrings/debian-archive-keyring.gpg'];
  return [
    'Types: deb',
    `URIs: http://${archive}`,
    `Suites: ${suite}`,
    `Components: ${component}`,
    ...(keys ? [`Signed-By: ${keys.join(' ')}`] : []),
    '',
  ].join('\n');
}

function infosOf(repository: Repository, codename: string | undefined) {
  const isDebian = isDebianMirror(repository);
  const warnings = repository.Suites.flatMap((suite) => {
    const [base = ''] = suite.split(/[-/]/);
    if (codename && releases.includes(base) && base !== codename)
      return [`suite '${suite}' belongs to another release than ${codename}`];
    return isDebian && movingSuites.includes(base)
      ? [`suite '${suite}' moves to the next release by itself`]
      : [];
  });
  return [
    ...warnings.map((message) => ({ kind: 'warning', property: 'Suites', message })),
    ...(isDebian ? [{ kind: 'origin', message: 'Debian' }] : []),
  ];
}

/** Keeps the mode of the file, which may hold credentials, and a symbolic link to it. */
async function write(path: string, text: string): Promise<void> {
  if (readTextIfPresent(path) === text || skipInDryRun(`changes ${path}`)) return;
  const stat = statSync(path, { throwIfNoEntry: false });
  if (stat) return writeFileAtomic(realpathSync(path), text, { mode: stat.mode & 0o777 });
  if (!existsSync(dirname(path))) await ensureDir(dirname(path));
  await writeFileAtomic(path, text);
}
