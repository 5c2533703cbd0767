/** Lists installed Debian packages and their pending updates. Nothing is downloaded or installed. */

import { createHash } from 'node:crypto';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeAptVersions } from '@ryokan/api/methods/node/packages.ts';
import type { DataPaths } from '../../host/paths.ts';
import { run } from '../../host/process/exec.ts';
import { deadline } from '../../util/deadline.ts';
import { hideCredentials } from '../../util/url-credentials.ts';
import { parseStanzas, type Stanza } from './apt.ts';
import { PlanCache, type Update, type UpgradePlan } from './plan-cache.ts';

export type { Update, UpgradePlan };

type Installed = ResultOf<typeof nodeAptVersions>[number];

/** An interrupted installation can leave unmet dependencies, with which apt refuses to work unless it may fix them. */
export const upgradeArgs = ['--fix-broken', 'dist-upgrade'];

const keyPackages =
  /^(?:ryokan(?:-.+)?|linux-image-.+|qemu-(?:system-x86|utils)|ovmf|swtpm|lxc|lxcfs|etcd-server|nftables|ifupdown2|lvm2|btrfs-progs|zfsutils-linux|ceph-common)$/;

/** Current states by dpkg's name. Packages in the other states are not installed. */
const states: Readonly<Record<string, Installed['CurrentState']>> = {
  installed: 'Installed',
  'triggers-awaited': 'Installed',
  'triggers-pending': 'Installed',
  unpacked: 'UnPacked',
  'half-configured': 'HalfConfigured',
  'half-installed': 'HalfInstalled',
};

export class Packages {
  private readonly cache = new PlanCache(() => this.simulateUpgrade());

  constructor(private readonly runProgram: typeof run = run) {}

  /**
   * Rejects if apt fails, because an empty list would mean that the node is up to date. With `paths`, the plan is
   * shared with the node's other processes and survives a restart.
   */
  plan(paths?: DataPaths): Promise<UpgradePlan> {
    return this.cache.get(paths);
  }

  /** Runs apt, and stores the result for `plan`. */
  refreshPlan(paths: DataPaths): Promise<UpgradePlan> {
    return this.cache.refresh(paths);
  }

  clearCache(): void {
    this.cache.clear();
  }

  async updates(paths?: DataPaths): Promise<Update[]> {
    return [...(await this.plan(paths)).updates];
  }

  async versions(paths?: DataPaths): Promise<Installed[]> {
    // biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query expands the fields
    const format = '--showformat=${Package} ${binary:Package}\n';
    const names = (await this.output('dpkg-query', ['--show', format]))
      .split('\n')
      .map((line) => line.split(' '))
      .flatMap(([name = '', qualified = '']) => (keyPackages.test(name) ? qualified : []));
    if (names.length === 0) return [];
    // The installed versions matter most when apt is broken.
    const updates = await this.updates(paths).catch(() => []);
    return parseStanzas(await this.output('dpkg-query', ['--status', ...names])).flatMap((stanza) => {
      const CurrentState = states[stanza.Status?.split(' ')[2] ?? ''];
      if (!CurrentState) return [];
      const row = packageRow(stanza);
      const { Version, Origin } = updates.find((update) => update.Package === row.Package) ?? row;
      return [{ ...row, Version, Origin, OldVersion: row.Version, CurrentState }];
    });
  }

  /** Like `plan`, but never cached. */
  async simulateUpgrade(): Promise<UpgradePlan> {
    const [output, fixes] = await Promise.all([
      this.output('apt-get', ['--simulate', '-o', 'Debug::NoLocking=1', ...upgradeArgs]),
      this.findSecurityFixes(),
    ]);
    // Example: Inst libc6 [2.36-9] (2.36-9+deb12u1 Debian:12.1/stable, Debian-Security:12/stable-security [amd64])
    const steps = [...output.matchAll(/^Inst (\S+) (?:\[(\S+)\] )?\((\S+) (.*?)\[(\S+)\]\)/gm)];
    const wanted = steps.map(([, name, , version]) => `${name}=${version}`);
    const stanzas =
      steps.length === 0 ? [] : parseStanzas(await this.output('apt-cache', ['show', ...wanted]));
    const updates = steps.map(
      ([, qualified = '', OldVersion, Version = '', sources = '', Arch = '']): Update => {
        const [Package = ''] = qualified.split(':');
        return {
          ...packageRow(stanzas.find((stanza) => stanza.Package === Package) ?? {}),
          Package,
          Version,
          Arch,
          Origin: /^([^:,]+):/.exec(sources)?.[1] ?? 'unknown',
          ...(OldVersion === undefined ? {} : { OldVersion }),
          ...(/-security\b/i.test(sources) || fixes.available.has(qualified) ? { Security: 1 } : {}),
        };
      },
    );
    const removals = [...output.matchAll(/^(?:Remv|Purg) (\S+)/gm)].map(([, name = '']) => name);
    const keptBack = /kept back:\n((?: .*\n)+)/.exec(output)?.[1]?.trim().split(/\s+/) ?? [];
    return {
      updates,
      removals,
      held: [...new Set([...keptBack, ...fixes.pinned])],
      broken: await this.brokenPackages(),
      digest: createHash('sha1')
        .update([...wanted, ...removals].sort().join())
        .digest('hex'),
      sources: new Map(stanzas.map(({ Package = '', Source = Package }) => [Package, Source])),
    };
  }

  private async findSecurityFixes(): Promise<ReturnType<typeof securityFixes>> {
    // biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query expands the fields
    const format = '--showformat=${binary:Package} ${db:Status-Status}\n';
    const list = await this.output('dpkg-query', ['--show', format]);
    const installed = [...list.matchAll(/^(\S+) (?!config-files|not-installed)/gm)].map(
      ([, name = '']) => name,
    );
    const indexes = securityIndexes(await this.output('apt-cache', ['policy']));
    const policy = installed.length === 0 ? '' : await this.output('apt-cache', ['policy', ...installed]);
    return securityFixes(policy, indexes);
  }

  private async brokenPackages(): Promise<string[]> {
    // biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query expands the fields
    const list = await this.output('dpkg-query', ['--show', '--showformat=${Package} ${db:Status-Status}\n']);
    return [...list.matchAll(/^(\S+) (?:half-\w+|unpacked|triggers-\w+)$/gm)].map(([, name = '']) => name);
  }

  private async output(program: string, args: readonly string[]): Promise<string> {
    try {
      const options = { timeout: deadline(120_000, 'progress'), env: { ...process.env, LC_ALL: 'C' } };
      return (await this.runProgram(program, args, options)).stdout;
    } catch (error) {
      // apt quotes the URL of a faulty source with its password, and auditors can read the error.
      if (error instanceof Error) error.message = hideCredentials(error.message);
      throw error;
    }
  }
}

/** All users in a process share this instance and its cache. */
export const machinePackages = new Packages();

/** Returns the indexes of security repositories in the output of `apt-cache policy`. A mirror may rename the suite. */
const securityIndexes = (overview: string): Set<string> =>
  new Set(
    [...overview.matchAll(/^ *-?\d+ (.+)\n +release (?:.*,)?[aln]=[^,\n]*-security\b/gim)].map(
      ([, index = '']) => index,
    ),
  );

/**
 * Finds the packages that have a newer version in a security repository. For those in `available`, the update
 * reaches or passes it: a point release supersedes such versions, and the simulation only names the sources of the
 * newest one. For those in `pinned`, a pin or `APT::Default-Release` excludes it, which the simulation never mentions.
 */
function securityFixes(policy: string, indexes: ReadonlySet<string>) {
  const hasFix = (versions: string) =>
    [...versions.matchAll(/^ {6,}-?\d+ (.*)/gm)].some(
      ([, index = '']) => indexes.has(index) || /-security\b/i.test(index),
    );
  const [available, pinned] = [new Set<string>(), new Set<string>()];
  for (const block of policy.split(/^(?=\S)/m)) {
    const name = block.slice(0, block.indexOf(':\n'));
    const candidate = /^ {2}Candidate: (\S+)/m.exec(block)?.[1];
    // The table lists the newest version first, each with its sources, and marks the installed one with stars.
    const [newer = ''] = block.split(/^ \*{3} /m);
    const [excluded = '', reached = ''] = newer.split(`\n     ${candidate} `);
    if (hasFix(reached)) available.add(name);
    if (hasFix(excluded)) pinned.add(name);
  }
  return { available, pinned };
}

function packageRow(stanza: Stanza): Update {
  const [Title = '', ...lines] = (stanza.Description ?? stanza['Description-en'] ?? '').split('\n');
  return {
    Package: stanza.Package ?? '',
    Version: stanza.Version ?? '',
    Arch: stanza.Architecture ?? '',
    Origin: stanza.Origin ?? 'unknown',
    Priority: stanza.Priority ?? 'unknown',
    Section: stanza.Section ?? 'unknown',
    Title,
    Description: lines.map((line) => (line === ' .' ? '' : line.slice(1))).join('\n'),
  };
}
