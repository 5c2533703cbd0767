/** Reads the changelogs of installed packages, and downloads those of updates through apt. */

import { existsSync } from 'node:fs';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeAptUpdateChangelogs } from '@ryokan/api/methods/node/package-history.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { hideCredentials } from '../../util/url-credentials.ts';
import { type AptServices, aptEnvironment, assertManagesPackages } from './apt.ts';
import { readMaybeCompressed, type Transaction } from './history.ts';
import { machinePackages } from './packages.ts';

type SourceChangelog = ResultOf<typeof nodeAptUpdateChangelogs>[number];
type Entry = SourceChangelog['entries'][number];

interface Upgrade {
  readonly name: string;
  readonly source: string;
  readonly from: string | undefined;
  readonly to: string;
}

/** A request that another node has forwarded must be answered within 30 s. */
const downloadTimeoutMs = 20_000;
const maxConcurrentDownloads = 4;
/** Number of entries to return if the changelog does not list the version that was installed. */
const maxUnboundedEntries = 10;

/** Parses the format of deb-changelog(5). */
export function parseChangelog(text: string): Entry[] {
  return text.split(/^(?=\S+ \(\S+\) [^;\n]+;)/m).flatMap((block) => {
    const [, name, version = '', distributions = '', options = '', body = ''] =
      /^(\S+) \((\S+)\) ([^;\n]+);([^\n]*)(.*)/s.exec(block) ?? [];
    if (!name) return [];
    const trailer = /^ -- (.*?>) +(.*)/m.exec(body);
    const urgency = /urgency=(\w+)/i.exec(options)?.[1];
    return {
      package: name,
      version,
      distributions,
      ...(urgency ? { urgency } : {}),
      changes: body.slice(0, trailer?.index).replace(/^\n+/, '').trimEnd(),
      ...(trailer ? { maintainer: trailer[1] ?? '', date: trailer[2] ?? '' } : {}),
    };
  });
}

/** Selects the entries after `from` up to `to`. A binary package may add an epoch or a rebuild suffix to a version. */
export function entriesBetween(
  entries: readonly Entry[],
  from: string | undefined,
  to: string | undefined,
): Pick<SourceChangelog, 'entries' | 'unlisted-version'> {
  const bare = (version: string) => version.replace(/^\d+:|\+b\d+$/g, '');
  const indexOf = (wanted: string) => entries.findIndex(({ version }) => bare(version) === bare(wanted));
  const start = to === undefined ? 0 : indexOf(to);
  const end = from === undefined ? entries.length : indexOf(from);
  const first = Math.max(0, start);
  const unlisted = start < 0 ? to : end < 0 ? from : undefined;
  return {
    entries: entries.slice(first, end < 0 ? first + maxUnboundedEntries : end),
    ...(unlisted === undefined ? {} : { 'unlisted-version': unlisted }),
  };
}

export async function installedChangelog(name: string): Promise<string> {
  const path = ['changelog.Debian.gz', 'changelog.gz']
    .map((file) => `/usr/share/doc/${name.split(':')[0]}/${file}`)
    .find((candidate) => existsSync(candidate));
  if (!path)
    throw new RyokanError(
      'not-found',
      msg`[updates.noChangelog] no changelog of the package '${name}' is installed`,
    );
  return readMaybeCompressed(path);
}

export async function downloadChangelog(
  services: AptServices,
  name: string,
  version: string | undefined,
  signal = AbortSignal.timeout(downloadTimeoutMs),
): Promise<string> {
  assertManagesPackages(services);
  try {
    signal.throwIfAborted();
    // Pattern-Only keeps apt from reading an unknown name as a regular expression.
    const options = ['-qq', '-o', 'APT::Cmd::Pattern-Only=true'];
    const args = ['changelog', ...options, version === undefined ? name : `${name}=${version}`];
    return (await run('apt-get', args, { env: aptEnvironment(services), signal })).stdout;
  } catch (error) {
    const output = hideCredentials(messageOf(error));
    throw new RyokanError(
      'failed',
      msg`[updates.changelogFailed] failed to download the changelog of '${name}': ${output}`,
    );
  }
}

export async function updateChangelogs(services: AptServices): Promise<SourceChangelog[]> {
  const { updates, sources } = await machinePackages.plan(services.paths);
  const upgrades = updates.map(({ Package: name, OldVersion: from, Version: to }) => {
    return { name, from, to, source: sources.get(name)?.split(' ')[0] ?? name };
  });
  const signal = AbortSignal.timeout(downloadTimeoutMs);
  return bySource(upgrades, ({ name, to }) => downloadChangelog(services, name, to, signal));
}

export async function transactionChangelogs({ packages }: Transaction): Promise<SourceChangelog[]> {
  // biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query expands the fields
  const { stdout } = await run('dpkg-query', ['--show', '--showformat=${Package} ${source:Package}\n']);
  const sources = new Map(stdout.split('\n').map((line) => line.split(' ') as [string, string]));
  const upgrades = packages
    .filter(({ action }) => action === 'upgrade')
    .map(({ package: name, 'old-version': from, 'new-version': to = '' }) => {
      return { name, from, to, source: sources.get(name) ?? name };
    });
  return bySource(upgrades, ({ name }) => installedChangelog(name));
}

/** Reads one changelog for each source package. A failure is reported in that package's row. */
async function bySource(
  upgrades: readonly Upgrade[],
  read: (upgrade: Upgrade) => Promise<string>,
): Promise<SourceChangelog[]> {
  const rows: SourceChangelog[] = [];
  const queue = new Set(upgrades.map(({ source }) => source)).values();
  const work = async () => {
    for (const source of queue) {
      const group = upgrades.filter((upgrade) => upgrade.source === source);
      const packages = group.map(({ name }) => name);
      const upgrade = group.find(({ from }) => from !== undefined) ?? group[0];
      if (!upgrade) continue;
      try {
        const entries = parseChangelog(await read(upgrade));
        // The whole history of a new package is not a change.
        const relevant = upgrade.from === undefined ? entries.slice(0, 1) : entries;
        rows.push({ source, packages, ...entriesBetween(relevant, upgrade.from, upgrade.to) });
      } catch (error) {
        rows.push({ source, packages, entries: [], error: messageOf(error) });
      }
    }
  };
  await Promise.all(Array.from({ length: maxConcurrentDownloads }, work));
  return rows.sort((a, b) => (a.source < b.source ? -1 : 1));
}
